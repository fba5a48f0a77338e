/**
 * Joins the modules of the source into few files, since most of what an import costs is spent for each file.
 *
 * Packages stay outside, and nothing is minified: a stack trace has the names of the source, and a `#region` comment
 * above each module names its file.
 */
import path from 'node:path'
import { build, type OutputChunk, type Plugin } from 'rolldown'

export interface Build {
  readonly source: string
  readonly dist: string
  /** Modules by their path below `source`, without an ending. Each becomes a file at that path below `dist`. */
  readonly entries: readonly string[]
}

/** The chunks of what `import 'quorate'` loads, each importing only those above it. The first that fits has a module. */
const LIBRARY: Readonly<Record<string, RegExp>> = {
  // All that the tools of analysis need.
  base: /^core\/(?:base|model\/quorum)\//,
  core: /^core\//,
  // `ws` has to load between these two, and the imports of a file load before all of its code.
  'temporary-require': /^runtime\/transport\/temporary-require\.ts$/,
  ws: /^runtime\/transport\/ws\.ts$/,
  library: /^/,
}

/** package.json says that no module has any. By that, what happens around the import of `ws` would be dropped. */
const SIDE_EFFECTS: Plugin = { name: 'side-effects', transform: () => ({ moduleSideEffects: true }) }

/** V8 keeps the source in memory, with two bytes for each character if a single one of them needs that. */
const ESCAPED: Plugin = {
  name: 'escaped',
  generateBundle(_, files) {
    for (const file of Object.values(files)) {
      if (file.type === 'chunk') file.code = file.code.replaceAll(/[\u0100-\uffff]/g, escapeOf)
    }
  },
}

function escapeOf(character: string): string {
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`
}

export async function bundle({ source, dist, entries, format }: Build & { format: 'esm' | 'cjs' }): Promise<void> {
  const ending = format === 'esm' ? 'js' : 'cjs'
  const { plugin, foldersOf } = placedModules(source)
  const library = libraryChunks(source)
  const { output } = await build({
    cwd: path.dirname(source),
    input: Object.fromEntries(entries.map((entry) => [entry, path.join(source, `${entry}.ts`)])),
    platform: 'node',
    preserveEntrySignatures: 'allow-extension',
    external: (specifier) => !specifier.startsWith('.') && !path.isAbsolute(specifier),
    plugins: [plugin, library.plugin, SIDE_EFFECTS, ESCAPED],
    // Warnings fail the build, and a busy machine must not.
    checks: { bundlerTimings: false },
    onLog: (level, log, tell) => tell(level === 'warn' ? 'error' : level, log),
    output: {
      dir: dist,
      format,
      entryFileNames: `[name].${ending}`,
      chunkFileNames: ({ moduleIds }) => `${foldersOf(moduleIds)[0] ?? 'chunks'}/[name]-[hash].${ending}`,
      codeSplitting: {
        includeDependenciesRecursively: false,
        groups: [
          { name: library.chunkOf, debugName: 'library' },
          // Nearly every command loads most of these small modules.
          { name: 'terminal', test: (id) => nameOf(id, { source }).startsWith('cli/terminal/') },
        ],
      },
      // Jest has no `import()` unless Node.js is started with a flag.
      dynamicImportInCjs: false,
      minifyInternalExports: false,
      comments: false,
    },
  })
  for (const { fileName, moduleIds } of output.filter((file): file is OutputChunk => file.type === 'chunk')) {
    const other = foldersOf(moduleIds).find((folder) => folder !== path.posix.dirname(fileName))
    if (other !== undefined)
      throw new Error(`${fileName} has a module that looks for files in ${other}: make it an entry`)
  }
}

/** Notes the modules that find files from their own place. They have to stay in their folders. */
function placedModules(source: string): { plugin: Plugin; foldersOf: (ids: readonly string[]) => string[] } {
  const folders = new Map<string, string>()
  const transform = (code: string, id: string): void => {
    if (!/(?<!`)import\.meta\.url/.test(code)) return
    folders.set(id, path.posix.dirname(nameOf(id, { source })))
  }
  return { plugin: { name: 'placed', transform }, foldersOf: (ids) => ids.flatMap((id) => folders.get(id) ?? []) }
}

/** Left to itself, the bundler makes a chunk for each set of commands that share a module: fifty for the library. */
function libraryChunks(source: string): { plugin: Plugin; chunkOf: (id: string) => string | undefined } {
  const loaded = new Set([path.join(source, 'index.ts')])
  const plugin: Plugin = {
    name: 'library',
    buildEnd() {
      for (const id of loaded) for (const imported of this.getModuleInfo(id)?.importedIds ?? []) loaded.add(imported)
    },
  }
  const chunkOf = (id: string): string | undefined => {
    if (!loaded.has(id)) return undefined
    return Object.entries(LIBRARY).find(([, pattern]) => pattern.test(nameOf(id, { source })))?.[0]
  }
  return { plugin, chunkOf }
}

function nameOf(file: string, { source }: Pick<Build, 'source'>): string {
  return path.relative(source, file).replaceAll('\\', '/')
}
