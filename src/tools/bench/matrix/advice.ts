/**
 * Which setting to choose. A setting wins only if its interval is apart from those of the others.
 */
import { USUAL_COPIES } from '../../../core/model/options/quorum-options.ts'
import { alterCommandText, handleOptionsText } from '../../../core/model/options/ways-to-tune.ts'
import type { Level } from '../../../core/model/quorum/level.ts'
import { dualText, isExpression } from '../../../core/model/quorum/quorum-text.ts'
import { lowest } from '../harness/intervals.ts'
import { span, type Row, type Section } from '../report/section.ts'
import { failedOf, lostOf, shareText, shortSpan, staleAfterWriteOf } from './figures.ts'
import { optionsText } from './settings.ts'
import type { CellResult } from './tally.ts'

/** The settings that no other is clearly faster than. Refusing its slow calls must not make one the fastest, so failures count first. */
export function fastestOf(results: readonly CellResult[]): CellResult[] {
  const answering = results.filter(({ all }) => all.samples > 0)
  const available = lowest(answering, ({ unavailableInterval }) => unavailableInterval)
  return lowest(available, ({ meanIntervalUs }) => meanIntervalUs).toSorted((a, b) => a.meanUs - b.meanUs)
}

function isSafe({ alwaysFresh, survives }: CellResult): boolean {
  return alwaysFresh && Math.min(survives.read, survives.write) > 0
}

/** What a table says, in a few sentences. */
export function conclusionOf(results: readonly CellResult[]): string[] {
  const [safe] = fastestOf(results.filter(isSafe))
  const shareIn = ({ staleFollowUps, followUps }: CellResult): number => staleFollowUps / Math.max(1, followUps)
  const [stalest] = results.filter(({ alwaysFresh }) => !alwaysFresh).toSorted((a, b) => shareIn(b) - shareIn(a))
  const sentences = [
    safe === undefined
      ? 'None of these settings is always fresh and survives a failure.'
      : `For reads that are always fresh, and calls that survive a failure, choose ${safe.setting}. Its mean call takes ${shortSpan(safe.meanUs)}.`,
  ]
  if (stalest === undefined) return sentences
  const seen =
    stalest.staleFollowUps === 0 ? '' : `, as ${shareText(staleAfterWriteOf(stalest))} of those after a set were`
  return [
    ...sentences,
    `With ${stalest.setting}, the mean call takes ${shortSpan(stalest.meanUs)}, and reads can be stale${seen}.`,
  ]
}

/** The fastest settings that are always fresh and survive a failure, and the fastest of all. */
export function adviceSections(
  { title, results }: { readonly title: string; readonly results: readonly CellResult[] },
  { part }: { readonly part: string },
): Section[] {
  const fastest = fastestOf(results)
  if (fastest.length === 0) return []
  const safe = fastestOf(results.filter(isSafe))
  const hasTie = safe.length > 1 || fastest.length > 1
  const chosen = [...new Set([...safe, ...fastest])]
  return [
    {
      part,
      title: `Which setting to choose: ${title}`,
      lead: [
        'The fastest setting that is always fresh and survives a failure, and the fastest of all.' +
          (hasTie ? ' The runs cannot tell settings apart that are joined by "or".' : ''),
      ],
      columns: ['the fastest', 'mean', 'setting', 'code'],
      endsInWords: true,
      isClosing: true,
      rows: [...rowsOf('always fresh', safe), ...rowsOf('of all', fastest)],
      notes: [
        ...(results.length > 1 && results.some(({ failedCalls }) => failedCalls > 0)
          ? ['Settings with clearly fewer failed calls rank first.']
          : []),
        ...(safe.length === 0 ? ['None of these settings is always fresh and survives a failure.'] : []),
        ...chosen.flatMap((result) => [
          `What ${result.setting} gives up: ${pricesOf(result)}.`,
          `${survivalText(result)} ${adoptionOf(result).note}`.trim(),
        ]),
        ...chosen.flatMap(levelCaveats),
      ],
    },
  ]
}

function rowsOf(name: string, tied: readonly CellResult[]): Row[] {
  return tied.map((result, at) => {
    const { setting, call, caller, meanUs, meanIntervalUs } = result
    return {
      name: at === 0 ? name : '  or',
      cells: [shortSpan(meanUs), setting, adoptionOf(result).code],
      figures: { choice: setting, call, caller, meanUs, meanIntervalUs, isTied: tied.length > 1 },
    }
  })
}

/**
 * How a program gets a setting for a map that it has already. A handle that names other quorums than the registered ones
 * would be refused, so they become levels, or a command.
 */
function adoptionOf({ call, options, n }: CellResult): { readonly code: string; readonly note: string } {
  const { n: _, r, w, read = r, write = w, sloppy, mode, conflicts, ...own } = options
  if (mode === 'cp')
    return { code: `store.${call}`, note: 'An AP map cannot become a CP map, so that takes a new name.' }
  const kind = conflicts === 'lww' ? "The map has to be created with conflicts: 'lww'. " : ''
  // A map derives the side that is left out from an expression. A handle and `alter` would keep the map's own.
  const besides = (other: unknown): Level => (isExpression(other) ? dualText(other) : 'quorum')
  const quorums = { read: (read ?? besides(write)) as Level, write: (write ?? besides(read)) as Level }
  const isSloppy = sloppy === true || undefined
  const alter = alterCommandText('NAME', { n, ...quorums, sloppy: isSloppy })
  const isMap = call.startsWith('map')
  if (n !== USUAL_COPIES || isSloppy === true || !isMap || Object.keys(own).length > 0) {
    const local = optionsText(own)
    return { code: alter, note: kind + (local && `The program then opens the map with { ${local} }.`) }
  }
  return {
    code: `store.map(name, ${handleOptionsText(quorums)})`,
    note: `${kind}To make it the map's own setting: ${alter}`,
  }
}

function survivalText({ survives, survivesZone }: CellResult): string {
  const replicas = `Of a key's replicas, ${survives.read} can fail for reads, and ${survives.write} for writes.`
  if (survivesZone === undefined) return `${replicas} All of them ran in one zone.`
  const stopped = (['read', 'write'] as const).filter((side) => !survivesZone[side]).map((side) => `${side}s`)
  return `${replicas} The loss of a zone ${stopped.length === 0 ? 'stops no call' : `can stop ${stopped.join(' and ')}`}.`
}

/** What a setting gives up, also where no run has shown it. */
export function pricesOf(result: CellResult): string {
  const { options, alwaysFresh, survives, staleReads, readsChecked, behindMaxMs, failedCalls } = result
  const lost = lostOf(result)
  const age = staleReads > 0 ? `, by up to ${span(1000 * behindMaxMs)}` : ''
  const afterWrite = result.followUps > 0 ? `, and ${result.staleFollowUps} of ${result.followUps} after a set` : ''
  const prices = [
    !alwaysFresh &&
      `reads can be stale${readsChecked > 0 ? ` (${staleReads} of ${readsChecked} were in the load${age}${afterWrite})` : ''}`,
    lost.count > 0 && `${shareText(lost)} of the acknowledged writes were lost`,
    failedCalls > 0 && `${shareText(failedOf(result))} of the calls failed`,
    result.copiesMin === 1 && 'one lost disk can lose acknowledged writes',
    survives.read < 1 && 'one replica that is down can stop reads',
    survives.write < 1 && 'one replica that is down can stop writes',
    options['conflicts'] === 'lww' && 'of concurrent writes only one is kept',
    'leader' in options && 'calls wait for an election when the leader fails',
    options['mode'] === 'cp' && 'a minority refuses all writes',
    options['mode'] !== 'cp' && !alwaysFresh && 'during a failure, an update can be lost',
  ]
  return prices.filter(Boolean).join('; ') || 'only time, and the calls of a minority in a partition'
}

/** In a single zone, a level that speaks of zones is the plain one. */
export function levelCaveats({ setting, options, zones }: CellResult): string[] {
  return (zones > 1 ? [] : ['read', 'write']).flatMap((side) => {
    const [, plain] = /^(?:local|each)[-_](one|quorum)$/i.exec(String(options[side])) ?? []
    if (plain === undefined) return []
    const asked = optionsText({ [side]: options[side] })
    return [`${setting}: the replicas have no zones, so ${asked} ran as '${plain.toLowerCase()}'.`]
  })
}
