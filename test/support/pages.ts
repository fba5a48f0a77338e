/** The programs of the manual, for tests that run them in other ways than they stand. */
import { readFileSync } from 'node:fs'

export function programsOn(page: string): readonly string[] {
  const text = readFileSync(new URL(`../../docs/${page}`, import.meta.url), 'utf8')
  return [...text.matchAll(/^```[jt]s\n([^]*?)^```$/gm)].map(([, code = '']) => code)
}
