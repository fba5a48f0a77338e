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

export async function bundle({ source, dist, entries, format }: Build & { format: 'esm' | 'cjs' }): Promise<void> {
  const ending = format === 'esm' ? 'js' : 'cjs'
  const { plugin, foldersOf } = placedModules(source)
  const { output } = await build({
    cwd: path.dirname(source),
    input: Object.fromEntries(entries.map((entry) => [entry, path.join(source, `${entry}.ts`)])),
    platform: 'node',
    external: (specifier) => !specifier.startsWith('.') && !path.isAbsolute(specifier),
    plugins: [plugin],
    onLog: (level, log, tell) => tell(level === 'warn' ? 'error' : level, log),
    output: {
      dir: dist,
      format,
      entryFileNames: `[name].${ending}`,
      chunkFileNames: ({ moduleIds }) => `${foldersOf(moduleIds)[0] ?? 'chunks'}/[name]-[hash].${ending}`,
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
    folders.set(id, path.relative(source, path.dirname(id)).replaceAll('\\', '/') || '.')
  }
  return { plugin: { name: 'placed', transform }, foldersOf: (ids) => ids.flatMap((id) => folders.get(id) ?? []) }
}
