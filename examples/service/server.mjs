/**
 * An Express service with sessions, a watched flag and a nightly job. The same file runs alone, under `node --watch`, as workers of PM2,
 * and as one of a fleet: see docs/start/services.md.
 *
 * Run it: `npm install express express-session`, then `node server.mjs`
 */
import express from 'express'
import session from 'express-session'
import { open } from 'quorate'
import { quorateSessions } from 'quorate/express-session'
import { once } from 'quorate/schedule'

const { PORT = '3000', SESSION_SECRET = 'for development only', REPORT_MS = '86400000' } = process.env

const store = await open()
const flags = store.map('flags')

let banner = ''
async function followBanner() {
  for await (const { value } of flags.watch({ key: 'banner' })) banner = typeof value === 'string' ? value : ''
}
followBanner().catch((error) => {
  if (error.code !== 'QUORATE_CLOSED') throw error
})

once(store, 'report', { every: Number(REPORT_MS) }, ({ due }) => console.log(`report for ${due.toISOString()}`))

const app = express()
const sessions = quorateSessions(session, store.map('sessions'))
app.use(session({ store: sessions, secret: SESSION_SECRET, resave: false, saveUninitialized: false }))
app.get('/', (request, response) => {
  request.session.visits = (request.session.visits ?? 0) + 1
  response.json({ visits: request.session.visits, banner })
})
app.put('/banner/:text', (request, response, next) => {
  flags.set('banner', request.params.text).then((receipt) => response.json(receipt), next)
})
const server = app.listen(Number(PORT), '127.0.0.1', () => console.log(`listens at http://127.0.0.1:${PORT}`))

// Finishes its requests first. A program without such a listener has its store closed for it.
// If its keys could not be handed over, `close()` rejects, and the process ends with that error.
const stop = () => server.close(() => void store.close().then(() => process.exit()))
process.once('SIGTERM', stop).once('SIGINT', stop)
