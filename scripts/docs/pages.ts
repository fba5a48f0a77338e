/**
 * The generated parts of the documents. A page marks where they go, and everything between such a comment and
 * `<!-- end -->` is replaced:
 *
 * - `<!-- options NodeOptions -->`: a table of the options of these interfaces. Types and descriptions come from the source,
 *   defaults and limits from what the code does with them, or from "… by default" in the description.
 * - `<!-- api src/index.ts Store Node -->`: these exports of an entry point. `*` stands for all that have no other place, with
 *   their types as code.
 * - `<!-- open dataDir secret -->`: the same table for a group of the options of `open()`. Each option has to be in one group.
 * - `<!-- brief NodeOptions.id -->`: single options, each with its default and the first sentence of its description.
 * - `<!-- help commands -->`: the output of `quorate --help`, and of `--help` of every command. The options with which
 *   commands connect to a cluster are printed once.
 */
import { readdirSync, readFileSync } from 'node:fs'
import path from 'node:path'
import { COMMANDS, commandList } from '../../src/cli/commands.ts'
import { CLIENT_NOTES, CLIENT_OPTIONS } from '../../src/cli/connection/cluster-client.ts'
import { helpOf, type Command } from '../../src/cli/terminal/command.ts'
import { resolveCore } from '../../src/core/model/options/options.ts'
import { resolveLimits } from '../../src/runtime/transport/limits.ts'
import { membersOf, ROOT, signatureOf, SourceFile, type Declaration, type Syntax } from './source-file.ts'

const MARKED = /^(<!-- (options|open|brief|api|help) ([^]*?) -->\n)[^]*?^(<!-- end -->)$/gm
const OPTION_HEAD = ['| option | type | default | limits | meaning |', '| --- | --- | --- | --- | --- |']

/** Every page that has generated parts, by its path, as it should be. */
export async function generatedPages(): Promise<ReadonlyMap<string, string>> {
  const help = await commandHelp()
  const names = readdirSync(path.join(ROOT, 'docs'), { recursive: true, encoding: 'utf8' }).toSorted()
  const files = names.filter((name) => name.endsWith('.md')).map((name) => path.join(ROOT, 'docs', name))
  const pages = files.map((file) => [file, readFileSync(file, 'utf8')] as const)
  const placed = new Set<Declaration>()
  for (const [, text] of pages) {
    for (const [, , kind = '', words = ''] of text.matchAll(MARKED)) {
      for (const [, declaration] of namedIn(kind, words)) placed.add(declaration)
    }
  }
  for (const owner of openOptions().values()) placed.add(SourceFile.at('src/index.ts').find(owner))
  checkGroups(pages.map(([, text]) => text))
  const generate = (_: string, begin: string, kind: string, words: string, end: string): string => {
    if (kind === 'help') return `${begin}${help}${end}`
    if (kind === 'brief') return `${begin}${briefTable(words)}${end}`
    if (kind === 'open') return `${begin}${groupTable(words)}${end}`
    const named = namedIn(kind, words)
    if (kind === 'options') return `${begin}${optionTable(named)}${end}`
    const rest = words.includes('*') ? restOf(words, placed) : []
    const isType = ([, { syntax }]: Named): boolean => syntax.type.startsWith('TS')
    const entries = [...named, ...rest.filter((one) => !isType(one))].map((one) => entryOf(...one))
    const types = rest
      .filter((one) => isType(one))
      .map(([, { syntax, doc, file }]) => `${comment(withoutTags(doc))}${file.code(syntax)}\n`)
    return `${begin}${entries.join('')}${types.length > 0 ? `\`\`\`ts\n${types.join('\n')}\`\`\`\n` : ''}${end}`
  }
  return new Map(pages.map(([file, text]) => [file, text.replaceAll(MARKED, generate)]))
}

/** A page without its generated parts. */
export function writtenPart(text: string): string {
  return text.replaceAll(MARKED, '')
}

async function commandHelp(): Promise<string> {
  const commands = await Promise.all([...COMMANDS.values()].map((load) => load()))
  const block = (text: string): string => `\`\`\`\n${text}\n\`\`\`\n\n`
  const sections = commands.map((command) => {
    const isClient = command.options['replica'] === CLIENT_OPTIONS['replica']
    const more = isClient ? 'This command also takes the [connection options](#connection-options).\n\n' : ''
    return `## ${command.name}\n\n${block(helpOf(isClient ? withoutConnection(command) : command))}${more}`
  })
  const common = helpOf({ name: '', summary: '', positionals: [], options: CLIENT_OPTIONS, examples: [] })
  const flags = common.split('\n').filter((line) => (/^ {2}--([\w-]+)/.exec(line)?.[1] ?? '') in CLIENT_OPTIONS)
  const connection = `## Connection options\n\n${block(`${flags.join('\n')}\n\n${CLIENT_NOTES}`)}`
  return [block(await commandList()), connection, ...sections].join('')
}

function withoutConnection({ notes = '', ...command }: Command): Command {
  const options = Object.entries(command.options).filter(([name, option]) => option !== CLIENT_OPTIONS[name])
  const own = notes.replace(CLIENT_NOTES, '').trim()
  return { ...command, options: Object.fromEntries(options), ...(own === '' ? {} : { notes: own }) }
}

/** The options of `open()`, each with the interface that declares it. */
function openOptions(): ReadonlyMap<string, string> {
  const owners = ['CoreOptions', 'NodeOptions', 'FleetOptions'].flatMap((owner) => {
    const declaration = SourceFile.at('src/index.ts').find(owner)
    return membersOf(declaration).map(({ key }) => [declaration.file.line(key as Syntax), owner] as const)
  })
  return new Map([...owners, ['replicas', 'ClientOptions']])
}

/** Throws unless each option of `open()` is in exactly one group of these pages. */
export function checkGroups(pages: readonly string[]): void {
  const grouped = pages
    .flatMap((text) => [...text.matchAll(MARKED)])
    .flatMap(([, , kind, words = '']) => (kind === 'open' ? words.split(/\s+/) : []))
  for (const name of openOptions().keys()) {
    const groups = grouped.filter((word) => word === name).length
    if (groups !== 1) throw new Error(`the option ${name} of open() is in ${groups} groups of configuration.md`)
  }
}

function groupTable(words: string): string {
  const owners = openOptions()
  const rows = words.split(/\s+/).map((name) => {
    const [option, type, usual, ...rest] = cellsOf(`${owners.get(name) ?? 'NodeOptions'}.${name}`)
    // `open()` requires no option.
    return `| ${[option, type, usual === 'required' ? 'none' : usual, ...rest].join(' | ')} |`
  })
  return [...OPTION_HEAD, ...rows, ''].join('\n')
}

type Named = readonly [name: string, declaration: Declaration]

function namedIn(kind: string, words: string): readonly Named[] {
  if (kind !== 'api' && kind !== 'options') return []
  const [entry = '', ...names] = `${kind === 'options' ? 'src/index.ts ' : ''}${words}`.split(/\s+/)
  return names.flatMap((name) => (name === '*' ? [] : [[name, SourceFile.at(entry).find(name)] as const]))
}

function restOf(words: string, placed: Set<Declaration>): readonly Named[] {
  const source = SourceFile.at(words.split(/\s/)[0] ?? '')
  const all = source.names.map((name) => [name, source.find(name)] as const)
  const rest = all.filter(([, declaration]) => !placed.has(declaration))
  for (const [, declaration] of rest) placed.add(declaration)
  return rest
}

function comment(doc: string): string {
  if (doc === '') return ''
  return doc.includes('\n') ? `/**\n${doc.replaceAll(/^/gm, ' * ').replaceAll(/ +$/gm, '')}\n */\n` : `/** ${doc} */\n`
}

function optionTable(interfaces: readonly Named[]): string {
  const rows = interfaces.flatMap(([owner, declaration]) =>
    membersOf(declaration).map((member) => `| ${optionCells(owner, declaration.file, member).join(' | ')} |`),
  )
  return [...OPTION_HEAD, ...rows, ''].join('\n')
}

function briefTable(words: string): string {
  const rows = words.split(/\s+/).map((word) => {
    const [option, , usual, , text = ''] = cellsOf(word)
    return `| ${option} | ${usual} | ${text.split(/(?<=\.)(?: |<br>)/)[0]} |`
  })
  return ['| option | default | meaning |', '| --- | --- | --- |', ...rows, ''].join('\n')
}

/** The cells of one option, such as `NodeOptions.id`. */
function cellsOf(word: string): readonly string[] {
  const [owner = '', name] = word.split('.')
  const declaration = SourceFile.at('src/index.ts').find(owner)
  const member = membersOf(declaration).find(({ key }) => declaration.file.line(key as Syntax) === name)
  if (member === undefined) throw new Error(`there is no ${word}`)
  return optionCells(owner, declaration.file, member)
}

/** Name, type, default, limits and description. */
function optionCells(owner: string, file: SourceFile, member: Syntax): readonly string[] {
  const name = file.line(member['key'] as Syntax)
  // Every option takes `undefined`.
  const type = file
    .line((member['typeAnnotation'] as Syntax)['typeAnnotation'] as Syntax)
    .replaceAll(' | undefined', '')
    .replace(/^\((\(.*)\)$/, '$1')
    .replace(/^.* in keyof (\w+)\].*$/, 'Partial<$1>')
  const bounds = boundsOf(owner, name)
  const text = textCell(file.docOf(member))
  const [, said = '', limits = ''] = /(?:^|[.:;>] ?)((?:[^.:;>]|\.\w)*?) by default(?:, (\d[^.;]*))?/.exec(text) ?? []
  const isRequired = member['optional'] !== true && said === ''
  const usual = isRequired ? 'required' : said.replace(/^[A-Z](?=[a-z ])/, (letter) => letter.toLowerCase())
  // A sentence that says no more than the default and the limits has columns of its own.
  const rest = text.replace(/[.:] (?:[^.:;>]|\.\w)*? by default(?:, \d[^.;]*)?\./, '.')
  return [`\`${name}\``, codeCell(type), bounds?.usual ?? usual, bounds?.limits ?? limits, rest]
}

/** Default and limits as the code has them: the limits are in the message that refuses anything else. */
function boundsOf(owner: string, name: string): { readonly usual: string; readonly limits: string } | undefined {
  const resolve = { CoreOptions: resolveCore, TransportLimits: resolveLimits }[owner]
  if (resolve === undefined) return undefined
  const usual = (resolve({}) as unknown as Readonly<Record<string, number>>)[name] ?? Number.NaN
  try {
    resolve({ [name]: Number.NaN })
  } catch (error) {
    const [, least, most] = /(?:use|from) ([\d.]+) to ([\d.]+)/.exec((error as Error).message) ?? []
    return { usual: figure(usual), limits: `${figure(Number(least))} to ${figure(Number(most))}` }
  }
  throw new Error(`${owner} takes anything for ${name}`)
}

function figure(value: number): string {
  return value.toLocaleString('en-US', { maximumFractionDigits: 3 })
}

function codeCell(code: string): string {
  return `\`${code.replaceAll('|', '\\|')}\``
}

/** Prose alone: examples have no room in a table. */
function textCell(doc: string): string {
  const text = withoutTags(doc.replaceAll(/```[^]*?```/g, '')).trim()
  return text.replaceAll('|', '\\|').replaceAll(/\n\n+/g, '<br>').replaceAll(/\s+/g, ' ')
}

/** Turns the tags of a comment into prose. */
function withoutTags(doc: string): string {
  return doc
    .replaceAll(/^@param (\w+) /gm, '`$1`: ')
    .replaceAll(/^@throws (?:QuorateError )?/gm, 'Throws ')
    .replaceAll(/\{@link ([\w.]+)\}/g, '`$1`')
}

function entryOf(name: string, declaration: Declaration): string {
  const { syntax, doc, file } = declaration
  const parts = [`### ${name}`]
  if (doc !== '') parts.push(withoutTags(doc))
  if (syntax.type !== 'ClassDeclaration' && syntax.type !== 'TSInterfaceDeclaration') {
    return `${[...parts, `\`\`\`ts\n${file.code(headOf(syntax))}\n\`\`\``].join('\n\n')}\n\n`
  }
  const head = file.line({ start: syntax.start, end: (syntax['body'] as Syntax).start }).replace(/^\w+ /, '')
  if (head !== name) parts.push(`\`${head}\``)
  const members = membersOf(declaration)
  const rows = members.map((member) => `| ${codeCell(signatureOf(file, member))} | ${textCell(file.docOf(member))} |`)
  if (rows.length > 0) parts.push(['| member | description |', '| --- | --- |', ...rows].join('\n'))
  return `${parts.join('\n\n')}\n\n`
}

/** A function without its body, a constant without its value. */
function headOf(syntax: Syntax): Pick<Syntax, 'start' | 'end'> {
  const { start, end } = syntax
  const [constant] = (syntax['declarations'] ?? []) as readonly { readonly id: Syntax }[]
  return { start, end: (syntax['body'] as Syntax | null | undefined)?.start ?? constant?.id.end ?? end }
}
