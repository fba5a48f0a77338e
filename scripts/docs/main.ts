/** `npm run docs`: regenerates the generated parts of the documents. */
import { writeFileSync } from 'node:fs'
import { generatedPages } from './pages.ts'

for (const [page, text] of await generatedPages()) writeFileSync(page, text)
