/**
 * Which types an entry point of the package shows in its signatures without exporting them.
 *
 * A program can receive a value of such a type, but cannot name the type. The declaration files say what a signature is;
 * they are read as text, since TypeScript 7 has no compiler API. Private members and type parameters do not count.
 */
import { readFileSync } from 'node:fs'
import path from 'node:path'
import { parseSync } from 'oxc-parser'

type Syntax = Readonly<Record<string, unknown>>

/** A declaration, or a name that comes from elsewhere: `from` is a file, or a package. */
interface Origin {
  readonly from: string
  readonly name: string
  /** Exported as a type alone, so that no program can construct it. */
  readonly typeOnly?: boolean
}

interface Declarations {
  /** Under its own name: an interface and a class of one name, or a function's overloads, are several. */
  readonly declared: ReadonlyMap<string, readonly Syntax[]>
  readonly imported: ReadonlyMap<string, Origin>
  /** By the name that importers use. */
  readonly exported: ReadonlyMap<string, Origin>
}

/** A file's text by its path. */
export type ReadFile = (file: string) => string

const readText: ReadFile = (file) => readFileSync(file, 'utf8')

/**
 * One line for each type that is missing, with a declaration that shows it.
 *
 * @param beside another entry point that every program with this one uses, so that its types can be named.
 */
export function unexportedTypes(entry: string, read: ReadFile = readText, beside?: string): string[] {
  const files = new Map<string, Declarations>()
  const fileAt = (file: string): Declarations => {
    const known = files.get(file) ?? declarationsIn(file, read(file))
    files.set(file, known)
    return known
  }
  /** Where a name is declared, through all files that pass it on. */
  const sourceOf = ({ from, name, typeOnly = false }: Origin): Origin => {
    if (!path.isAbsolute(from)) return { from, name }
    const { declared, exported } = fileAt(from)
    const found = exported.get(name)
    if (found === undefined) throw new Error(`${from} does not export ${name}`)
    const next = { ...found, typeOnly: typeOnly || found.typeOnly === true }
    return next.from === from && declared.has(next.name) ? next : sourceOf(next)
  }
  const idOf = ({ from, name }: Origin): string => `${name} of ${from}`

  const exportedBy = (from: string): Origin[] => {
    return [...fileAt(from).exported.keys()].map((name) => sourceOf({ from, name }))
  }
  const exported = exportedBy(entry)
  const known = new Set([...exported, ...(beside === undefined ? [] : exportedBy(beside))].map(idOf))
  const missing = new Map<string, string>()
  for (const { from, name, typeOnly = false } of exported) {
    if (!path.isAbsolute(from)) continue
    const { declared, imported } = fileAt(from)
    for (const used of (declared.get(name) ?? []).flatMap((declaration) => [...namesIn(declaration, { typeOnly })])) {
      const other = imported.get(used)
      const source = other === undefined ? { from, name: used } : sourceOf(other)
      const isPublic = source.from.startsWith('node:') || known.has(idOf(source))
      // What no file declares is a type of the language.
      if (isPublic || (other === undefined && !declared.has(used))) continue
      missing.set(idOf(source), `${source.name}, which ${name} shows`)
    }
  }
  return [...missing.values()].toSorted()
}

function declarationsIn(file: string, text: string): Declarations {
  const declared = new Map<string, Syntax[]>()
  const imported = new Map<string, Origin>()
  const exported = new Map<string, Origin>()
  const originOf = (source: Syntax, name: string): Origin => {
    const specifier = source['value'] as string
    if (!specifier.startsWith('.') && !specifier.startsWith('/')) return { from: specifier, name }
    return { from: path.resolve(path.dirname(file), specifier.replace(/\.[jt]s$/, '.d.ts')), name }
  }
  const declare = (declaration: Syntax): string[] => {
    const declarators = (declaration['declarations'] as Syntax[] | undefined) ?? [declaration]
    return declarators.map((declarator) => {
      const name = nameOf(declarator['id'])
      declared.set(name, [...(declared.get(name) ?? []), declarator])
      return name
    })
  }
  for (const statement of parseSync(file, text).program.body as unknown as Syntax[]) {
    const specifiers = (statement['specifiers'] as Syntax[] | undefined) ?? []
    const source = statement['source'] as Syntax | null | undefined
    if (statement['type'] === 'ImportDeclaration') {
      for (const { local, imported: name } of specifiers) {
        imported.set(nameOf(local), originOf(source as Syntax, name === undefined ? 'default' : nameOf(name)))
      }
    } else if (statement['type'] === 'ExportNamedDeclaration') {
      for (const name of statement['declaration'] ? declare(statement['declaration'] as Syntax) : []) {
        exported.set(name, { from: file, name })
      }
      for (const { local, exported: name, exportKind } of specifiers) {
        const origin = source ? originOf(source, nameOf(local)) : imported.get(nameOf(local))
        const typeOnly = exportKind === 'type' || statement['exportKind'] === 'type'
        exported.set(nameOf(name), { ...(origin ?? { from: file, name: nameOf(local) }), typeOnly })
      }
    } else if (statement['type'] === 'ExportAllDeclaration') {
      throw new Error(`${file} exports all of another file; name what it exports`)
    } else if (statement['id']) {
      declare(statement)
    }
  }
  return { declared, imported, exported }
}

function nameOf(identifier: unknown): string {
  return (identifier as { readonly name: string }).name
}

/** Every type that a declaration names, its own type parameters left out. */
function namesIn(declaration: Syntax, { typeOnly }: { readonly typeOnly: boolean }): ReadonlySet<string> {
  const names = new Set<string>()
  const parameters = new Set<string>()
  const visit = (syntax: unknown): void => {
    if (Array.isArray(syntax)) {
      for (const part of syntax) visit(part)
      return
    }
    if (typeof syntax !== 'object' || syntax === null) return
    const node = syntax as Syntax
    if (isPrivate(node) || (typeOnly && node['kind'] === 'constructor')) return
    if (node['type'] === 'TSTypeParameter') parameters.add(nameOf(node['name']))
    if (node['type'] === 'TSMappedType') parameters.add(nameOf(node['key']))
    if (node['type'] === 'TSImportType') throw new Error('a declaration imports a type in place; import it by name')
    for (const reference of [node['typeName'], node['superClass'], heritageOf(node)]) {
      if (reference) names.add(firstNameOf(reference as Syntax))
    }
    for (const part of Object.values(node)) visit(part)
  }
  visit(declaration)
  return new Set([...names].filter((name) => !parameters.has(name)))
}

function isPrivate({ accessibility, key }: Syntax): boolean {
  return accessibility === 'private' || (key as Syntax | null | undefined)?.['type'] === 'PrivateIdentifier'
}

/** What an interface extends or a class implements. */
function heritageOf({ type, expression }: Syntax): unknown {
  return type === 'TSInterfaceHeritage' || type === 'TSClassImplements' ? expression : undefined
}

/** `a` of `a.b.c`. */
function firstNameOf(reference: Syntax): string {
  const qualifier = (reference['left'] ?? reference['object']) as Syntax | undefined
  return qualifier === undefined ? nameOf(reference) : firstNameOf(qualifier)
}
