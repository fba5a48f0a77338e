/** The house rules about the source itself: which way imports point, what the core may not know, size and shape. */
import path from 'node:path'
import { codeOf, functionsOf, importsOf, lineAt } from './scan.ts'

/** A source file, its path relative to `src` and with forward slashes. */
export interface SourceFile {
  readonly path: string
  readonly text: string
}

export interface Finding {
  readonly path: string
  readonly line: number
  readonly problem: string
}

type Report = (line: number, problem: string) => void

/**
 * The subfolders of each folder, lowest first. Each may import only those before it; `.` stands for the loose files.
 */
const LAYERS: Readonly<Record<string, string>> = {
  '': 'core runtime api adapters http . tools cli',
  core:
    'base model protocol peers requests elections hints tombstones registry watch recovery anti-entropy registers ' +
    'reconfiguration dots reports fleet ap advice offers upgrade updates leader fast-path coordinator replica',
  'core/model': 'quorum records datatypes options membership hash-tree leases paxos',
  runtime: 'system upgrade codec telemetry transport storage access links fast-path membership . calls',
  'runtime/storage': '. memory disk',
  api: 'values calls status reports keyspaces maps leadership members node backup discovery . service',
  adapters: 'schedule .',
  http: 'json request routes dashboard .',
  tools: 'quorum-systems predict check sim virtual testing processes bench',
  'tools/check': 'history ap registers leadership .',
  'tools/sim': 'world plans workloads nemesis .',
  'tools/bench': 'harness report matrix headline .',
  cli: 'terminal connection keys transfer operate start tools .',
}

const ANALYSIS = ['core/base/', 'core/model/quorum/']
/** Folders that may import less than their layer allows. */
const ONLY: Readonly<Record<string, readonly string[]>> = {
  'tools/quorum-systems/': ANALYSIS,
  'tools/predict/': ANALYSIS,
  'tools/check/': ANALYSIS,
  'tools/sim/': ['core/', 'tools/quorum-systems/', 'tools/check/'],
}

/** The layer of a file in each folder above it; -1 where `LAYERS` does not list its folder. */
function layersOf(file: string): number[] {
  const folders = file.split('/').slice(0, -1)
  return [...folders, '.'].map((name, depth) => {
    return (LAYERS[folders.slice(0, depth).join('/')] ?? '.').split(' ').indexOf(name)
  })
}

function mayImport(file: string, target: string): boolean {
  const [own, only] = Object.entries(ONLY).find(([folder]) => file.startsWith(folder)) ?? []
  if (own !== undefined && ![own, ...(only ?? [])].some((folder) => target.startsWith(folder))) return false
  const theirs = layersOf(target)
  const differences = layersOf(file).map((layer, depth) => layer - (theirs[depth] ?? layer))
  return (differences.find((difference) => difference !== 0) ?? 0) >= 0
}

function checkDirection(file: SourceFile, report: Report): void {
  if (layersOf(file.path).includes(-1)) return report(1, 'stands in a folder that has no layer')
  const folder = path.posix.dirname(file.path)
  for (const { specifier, typeOnly, line } of importsOf(file.text)) {
    if (!specifier.startsWith('.')) {
      if (file.path.startsWith('core/')) report(line, `the core imports ${specifier}`)
      continue
    }
    const target = path.posix.join(folder, specifier)
    if (!mayImport(file.path, target)) report(line, `wrong arrow: ${folder} -> ${path.posix.dirname(target)}`)
    const isChecker = folder.startsWith('tools/sim') && target.startsWith('tools/check/')
    if (isChecker && !typeOnly) report(line, 'the simulator imports only the types of the checkers')
  }
}

/** What would let time, chance or the machine into the core, past its inputs. */
const BANNED = new RegExp(
  `\\b(?:Promise|async|await|setTimeout|setInterval|setImmediate|queueMicrotask|Date|Math\\s*\\.\\s*random|process|` +
    `console|Buffer|performance|crypto|fetch|globalThis)\\b`,
  'g',
)

function checkWords(file: SourceFile, report: Report): void {
  if (!file.path.startsWith('core/')) return
  const code = codeOf(file.text)
  for (const match of code.matchAll(BANNED)) report(lineAt(code, match.index), `banned in the core: ${match[0]}`)
}

const FUNCTION_LINES_MAX = 60

function checkSize(file: SourceFile, report: Report): void {
  for (const span of functionsOf(file.text)) {
    if (span.lines <= FUNCTION_LINES_MAX) continue
    report(span.line, `a function of ${span.lines} lines, at most ${FUNCTION_LINES_MAX}`)
  }
}

const DRAWER = /(?:^|\/)(?:utils?|helpers?|commons?|types?|managers?)(?:\.ts$|\/)/

function checkShape(file: SourceFile, report: Report): void {
  if (DRAWER.test(file.path)) report(1, 'named after no idea (utils, helpers, common, types, manager)')
  const code = codeOf(file.text)
  for (const match of code.matchAll(/\bexport\s+default\b|\bas\s+default\b/g)) {
    report(lineAt(code, match.index), 'a default export')
  }
  for (const match of code.matchAll(/\benum\s+\w+\s*\{/g)) report(lineAt(code, match.index), 'an enum')
}

function checkHead(file: SourceFile, report: Report): void {
  if (!/^(?:#!.*\n)?\/\*\*/.test(file.text)) report(1, 'opens without a head comment')
}

const DECLARATION = /^(?:(?:export )?(?:abstract )?(?:class|interface|type)|export (?:function\*?|const)) (\w+)/gm

/** No other type of the core has the name of an exported one, and no two exported functions or constants share a name. */
function namesakesIn(files: readonly SourceFile[]): Finding[] {
  const declared = files
    .filter((file) => file.path.startsWith('core/'))
    .flatMap((file) => {
      const code = codeOf(file.text)
      return [...code.matchAll(DECLARATION)].map((match) => {
        const isExported = match[0].startsWith('export')
        return { path: file.path, line: lineAt(code, match.index), name: match[1], isExported }
      })
    })
  const owners = new Map(declared.filter(({ isExported }) => isExported).map((type) => [type.name, type.path]))
  return declared
    .filter((type) => (owners.get(type.name) ?? type.path) !== type.path)
    .map((type) => ({
      path: type.path,
      line: type.line,
      problem: `${type.name} is exported by ${owners.get(type.name)}`,
    }))
}

/** Everything in `files` that breaks a rule. */
export function findings(files: readonly SourceFile[]): Finding[] {
  const found: Finding[] = []
  for (const file of files) {
    const report: Report = (line, problem) => found.push({ path: file.path, line, problem })
    for (const check of [checkDirection, checkWords, checkSize, checkShape, checkHead]) check(file, report)
  }
  return [...found, ...namesakesIn(files)]
}
