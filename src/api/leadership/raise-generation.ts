/**
 * Raises the generation of a group that is restored from a backup, so that its next leaders get higher fencing tokens than
 * those of the old cluster.
 */
import { QuorateError } from '../../core/base/errors.ts'
import type { GroupKind } from '../../core/model/leases/group.ts'
import { refusalText } from '../../core/protocol/refusal.ts'
import { Seat, type SeatSetting } from './seat.ts'
import { clearTimeout, setTimeout } from '../../runtime/system/timers.ts'

/** Leads once in a term above `above`, unless another process already does. */
export async function raise(
  setting: SeatSetting & { readonly above: number },
  kind: GroupKind,
  name: string,
): Promise<void> {
  const { above, limits } = setting
  const seat = new Seat(setting, kind, name, {})
  let timer: NodeJS.Timeout | undefined
  try {
    await new Promise<void>((resolve, reject) => {
      seat.once('elected', () => resolve())
      seat.on('leader', ({ leader }) => {
        if (leader !== undefined && leader.generation > above) resolve()
      })
      timer = setTimeout(() => reject(notRaised(seat, kind, limits.timeoutMs)), limits.timeoutMs)
    })
  } finally {
    clearTimeout(timer)
    seat.close()
  }
}

function notRaised({ group, leader, refused: refusal }: Seat, kind: GroupKind, timeoutMs: number): QuorateError {
  const by = leader === undefined ? '' : `; held by ${leader.id} (token ${leader.generation})`
  const why = refusal === undefined ? '' : `; a replica refused: ${refusalText(refusal)}`
  const message = `${kind} ${group}: its tokens could not be raised within ${timeoutMs} ms${by}${why}`
  return new QuorateError('QUORATE_TIMEOUT', message, { retry: 'safe' })
}
