/** Writes a small file as a whole, which only its owner may read. */
import { readFile, writeFile } from 'node:fs/promises'
import { renameFile } from './busy-files.ts'
import { keepName } from './sync-name.ts'

/**
 * The file has the old or the new text after a crash, and the new one once this has resolved. A file that has the text already is left
 * alone, since a tool that watches it, such as nodemon, would restart the process.
 */
export async function replaceFile(file: string, text: string): Promise<void> {
  if ((await readFile(file, 'utf8').catch(() => undefined)) !== text) {
    await writeFile(`${file}.new`, text, { flush: true, mode: 0o600 })
    await renameFile({ from: `${file}.new`, to: file })
  }
  await keepName(file)
}
