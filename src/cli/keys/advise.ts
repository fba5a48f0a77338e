/**
 * `quorate advise`: what other quorums would do to the calls that an application makes.
 */
import { ADVICE_MS } from '../../api/reports/advise.ts'
import type { Advice, AdvisedSetting, StaleShare } from '../../core/advice/advice.ts'
import { alterCommandText, handleOptionsText } from '../../core/model/options/ways-to-tune.ts'
import { CLIENT_NOTES, CLIENT_OPTIONS, measured, withClient } from '../connection/cluster-client.ts'
import { timeText } from '../terminal/amounts.ts'
import type { Command } from '../terminal/command.ts'
import { columns } from '../terminal/output.ts'
import { withProgress } from '../terminal/progress.ts'

export const adviseCommand: Command = {
  name: 'advise',
  summary: "Watch your application's calls on a map, and show what each pair of R and W would do to them.",
  positionals: ['MAP'],
  options: {
    duration: { value: 'SECONDS', help: `how long to watch; ${ADVICE_MS.usual / 1_000} by default` },
    ...CLIENT_OPTIONS,
  },
  notes: `Each row has the time of a read and of a write (the median and the 99th percentile), the share of reads that would
return an old value, and how many replicas of a key can fail while reads and writes go on. With zones, a further column says
whether they go on without a whole zone. "never" is proved, and any other share is a range for the watched period. A dash stands
for a time with too few calls, or at which calls would have failed.
A recommended setting that survives less than the current one says so.

The command only watches: it writes no key and changes no setting. It sees the calls of the members, and not those of clients.
It leaves out scans and watchers.
A client with restricted rights has to be allowed to read every key of the map.
${CLIENT_NOTES}`,
  examples: ['quorate advise carts', 'quorate advise carts --discover shop:7101 --duration 300 --json'],
  run: async (input, output) => {
    const limits = { min: ADVICE_MS.min / 1_000, max: ADVICE_MS.max / 1_000 }
    const seconds = input.number('duration', limits) ?? ADVICE_MS.usual / 1_000
    const advice = await withClient(input, async (client) => {
      await measured(client)
      const beganAtMs = performance.now()
      const progress = (): string => {
        const watched = Math.floor((performance.now() - beganAtMs) / 1_000)
        return watched < seconds
          ? `watched for ${watched} of ${seconds} s`
          : 'waiting for the last answers, and replaying the calls'
      }
      return withProgress(output, progress, client.advise(input.positional(0), { durationMs: 1_000 * seconds }))
    })
    output.print(advice, adviceText(advice))
  },
}

export function adviceText(advice: Advice): string {
  const { keyspace, reads, writes, durationMs, processes, settings } = advice
  const notes = advice.notes.map(({ message }) => message)
  if (advice.mode === 'cp') return notes.join('\n')
  const calls = `${counted(reads, 'read', 'reads')} and ${counted(writes, 'write', 'writes')}`
  const head = `${keyspace}: ${calls} in ${durationMs / 1_000} s, from ${counted(processes.length, 'process', 'processes')}, without scans and watchers`
  const titles = ['setting', 'read p50 / p99', 'write p50 / p99', 'stale reads', 'survives: reads, writes']
  const { zones = [] } = advice
  const rows = settings.map((setting) => rowOf(setting, zones))
  const table = columns([[...titles, ...(zones.length > 1 ? ['a lost zone'] : []), ''], ...rows]).replace(/^/gm, '  ')
  return [head, table, ...todayOf(advice), ...choicesOf(advice), ...notes].join('\n')
}

function counted(count: number, one: string, many: string): string {
  return `${count.toLocaleString('en-US')} ${count === 1 ? one : many}`
}

function nameOf({ read, write }: AdvisedSetting): string {
  return `r ${read}, w ${write}`
}

function rowOf(setting: AdvisedSetting, zones: readonly string[]): string[] {
  const { readMs, writeMs, stale, survives, survivesZones, isCurrent, failedShare } = setting
  const remarks = [isCurrent && 'now', failedShare > 0 && `${percentText(failedShare, Math.ceil)} % would fail`]
  const figures = [timesText(readMs), timesText(writeMs), staleText(stale), `${survives.reads}, ${survives.writes}`]
  const ofZones = (survived: readonly string[]): string =>
    survived.length === zones.length ? 'yes' : survived.length === 0 ? 'no' : 'some'
  if (survivesZones !== undefined) figures.push(`${ofZones(survivesZones.reads)}, ${ofZones(survivesZones.writes)}`)
  return [nameOf(setting), ...figures, remarks.filter(Boolean).join(', ')]
}

function timesText({ p50, p99 }: AdvisedSetting['readMs']): string {
  const text = (ms: number | undefined): string => ms?.toFixed(ms < 10 ? 1 : 0) ?? '-'
  return p50 === undefined ? '-' : `${text(p50)} / ${text(p99)} ms`
}

/** The ends are rounded outwards. */
function staleText(stale: StaleShare): string {
  if (stale === 'never') return stale
  if (stale.low === 0 && stale.high === 1) return 'unknown'
  return `${percentText(stale.low, Math.floor)} to ${percentText(stale.high, Math.ceil)} %`
}

function percentText(share: number, round: (value: number) => number): string {
  const steps = share < 0.001 ? 100 : share < 0.1 ? 10 : 1
  return String(round(100 * share * steps) / steps)
}

function todayOf({ today: { stale, behindMs }, reads }: Advice): string[] {
  if (stale === 'never' || reads === 0) return []
  const by = behindMs && `, typically by ${timeText(behindMs.p50)} and at most by ${timeText(behindMs.max)}`
  return [`Stale reads today: ${staleText(stale)}${by ?? ''}.`]
}

function choicesOf({ keyspace, recommended, givesUp, settings, reads, unknown, notes }: Advice): string[] {
  const current = settings.find(({ isCurrent }) => isCurrent)
  const safe = settings.filter(({ stale, survives }) => stale === 'never' && survives.reads > 0 && survives.writes > 0)
  const hasOwnLevels = notes.some(({ code }) => code === 'own-levels')
  const present = hasOwnLevels ? "the map's own setting, which some of your calls do not use." : 'what you have.'
  const lines: string[] = []
  if (recommended !== undefined) {
    const alter = alterCommandText(keyspace, { read: recommended.read, write: recommended.write })
    const when = Object.keys(unknown).length === 0 ? '' : ' once all replicas are there'
    const choice = recommended.isCurrent ? present : `${nameOf(recommended)}. To change to it${when}: ${alter}`
    lines.push(`Fastest that is always fresh and survives ${givesUp ? 'a failure' : 'as many failures'}: ${choice}`)
    if (givesUp !== undefined) lines.push(`The price: ${givesUp.join('; ')}.`)
  } else if (safe.length === 0) lines.push('No setting of this map is always fresh and also survives a failure.')
  else if (current !== undefined && !safe.includes(current) && reads > 0) {
    const others = safe.map(nameOf).join('; ')
    lines.push(
      `Nothing is recommended. These are always fresh and survive a failure, at the price that their rows show: ${others}.`,
    )
  }
  const weak = settings.find(({ read, write }) => read === 1 && write === current?.write)
  if (reads > 0 && !hasOwnLevels && weak !== undefined && weak !== current && weak.stale !== 'never')
    lines.push(
      `For reads that may be stale, add this to the options of the handle: ${handleOptionsText({ read: 'one' })}`,
    )
  return lines
}
