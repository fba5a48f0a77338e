/** `quorate recover` without a file: the running members give up the unreachable ones, after their ids were confirmed. */
import type { Client } from '../../api/node/client.ts'
import { setOf, type ClusterLayout } from '../../core/model/membership/layout.ts'
import { countIn, type MemberSet } from '../../core/model/membership/member-set.ts'
import { inEffect, placementOf, positionsOf, settledIn } from '../../core/model/membership/placement.ts'
import { indexOf } from '../../core/model/membership/membership.ts'
import type { KeyspaceDefinition } from '../../core/model/options/keyspace-definition.ts'
import { MovingKeys } from '../../core/recovery/moving-keys.ts'
import { quorumsOn } from '../../core/recovery/recovery-quorum.ts'
import { measured, withClient, timeoutOf } from '../connection/cluster-client.ts'
import { usage, type Command, type Input } from '../terminal/command.ts'
import { Failed } from '../terminal/failure.ts'
import type { Output } from '../terminal/output.ts'
import { withReasons } from '../terminal/progress.ts'
import { idsIn } from './members.ts'

export async function recoverInPlace(command: Command, input: Input, output: Output): Promise<void> {
  const text = input.text('confirm')
  const confirmed = text === undefined ? undefined : idsIn(text, 'confirm', command)
  const timeout = timeoutOf(input)
  await withClient(input, async (client) => {
    await measured(client)
    const changes = client.memberChanges
    const { layout: before, unreached: lost, debtors } = changes
    if (confirmed?.every((name) => debtors.includes(name)) === true) {
      for (const name of confirmed) await changes.remove(name, timeout)
      const line = `ok: calls no longer wait for ${confirmed.join(', ')}. Writes that no other member had are missing`
      return output.print({ givenUp: confirmed, members: client.members().map(({ id }) => id) }, line)
    }
    if (lost.length === 0 && debtors.length > 0) {
      const remedy = `To give up the writes that only replaced members have, use --confirm ${debtors.join(',')}`
      throw new Failed(`nothing was given up: all members can be reached. ${remedy}`, { givenUp: [] })
    }
    if (lost.length === 0) {
      throw new Failed('nothing was given up: all members can be reached.', { givenUp: [] })
    }
    const servedAlone = await warnOfSplit(client, before, lost, output)
    if (confirmed === undefined && !output.canAsk) {
      const problem = `--confirm is missing: ${lost.join(', ')} cannot be reached. To give up what only they have, add --confirm ${lost.join(',')}`
      throw usage(command, problem)
    }
    if (String((confirmed ?? (await ask(lost, output))).toSorted()) !== String(lost.toSorted())) {
      throw new Failed(`nothing was given up: the members that cannot be reached are ${lost.join(',')}.`, {
        givenUp: [],
      })
    }
    // A member that is recovering its own data or votes may lack writes too.
    const unsure = client
      .members()
      .flatMap(({ id, refuses }) => (refuses.includes('reads') || refuses.includes('cp-votes') ? [id] : []))
    output.remark(
      `giving up ${lost.join(', ')}. Leases that they may have granted have to end first: a minute by default`,
    )
    await withReasons(output, () => changes.why, changes.recover(timeout, lost))
    const isInDoubt = (definition: KeyspaceDefinition): boolean =>
      mayLackWrites(definition, before, [...lost, ...unsure])
    await report(client, { givenUp: lost, servedAlone }, isInDoubt, output)
  })
}

/** Names the keyspaces that the lost members go on writing if they are only cut off, and returns them. */
async function warnOfSplit(
  client: Client,
  layout: ClusterLayout,
  lost: readonly string[],
  output: Output,
): Promise<readonly string[]> {
  const out = setOf(lost.map((id) => indexOf(layout, id)))
  const stop = `Make sure that ${lost.join(', ')} and their clients have stopped, and are not only cut off`
  const known = await client.registeredKeyspaces({}, { amongReachable: true }).catch((error: Error) => {
    output.remark(`warning: the keyspaces cannot be listed (${error.message}). ${stop}`)
    return []
  })
  const served = known.filter((definition) => writesAlone(out, definition, layout))
  if (served.length > 0) {
    const names = served.map(({ name, mode }) => (mode === 'cp' ? `${name} (CP)` : name)).join(', ')
    output.remark(
      `warning: the members to give up can still write on their own to: ${names}. ${stop}: both sides would accept writes`,
    )
  }
  return served.map(({ name }) => name)
}

/** Whether these members are a write quorum of some key. */
function writesAlone(members: MemberSet, definition: KeyspaceDefinition, layout: ClusterLayout): boolean {
  if (definition.sloppy === true && countIn(members, layout.now.holders) >= Number(inEffect(definition, layout).write))
    return true
  return placementOf(definition, settledIn(layout, layout.now)).distinct.some((list) =>
    quorumsOn(list, definition, layout).writes.some((quorum) => quorum.met(positionsOf(list, members))),
  )
}

async function ask(lost: readonly string[], output: Output): Promise<readonly string[]> {
  const answer = await output.ask(
    `This gives up the members that cannot be reached, and the writes that only they have. Type ${lost.join(',')} to continue: `,
  )
  return answer.split(',').map((id) => id.trim())
}

/** Whether some acknowledged write may have been stored only on these members. */
function mayLackWrites(definition: KeyspaceDefinition, before: ClusterLayout, ids: readonly string[]): boolean {
  const out = setOf(ids.map((id) => indexOf(before, id)))
  // Any member with keys may have stored a write as a fallback replica.
  if (definition.sloppy === true && (out & setOf(before.now.holders)) !== 0n) return true
  return (
    new MovingKeys([definition], { ...before, next: before.now, isForced: true }).findOldQuorumGap(~out) !== undefined
  )
}

/** Listing the keyspaces needs a majority, so it is only possible afterwards. */
async function report(
  client: Client,
  { givenUp, servedAlone }: Readonly<Record<'givenUp' | 'servedAlone', readonly string[]>>,
  isInDoubt: (definition: KeyspaceDefinition) => boolean,
  output: Output,
): Promise<void> {
  const members = client.members().map(({ id }) => id)
  const head = `gave up ${givenUp.join(', ')}; the members are ${members.join(', ')}`
  const keyspaces = await client.registeredKeyspaces().catch((error: Error) => {
    const line = `${head}. Writes of any keyspace may be missing, since they cannot be listed: ${error.message}`
    throw new Failed(line, { givenUp, members })
  })
  const mayLack = keyspaces.filter(isInDoubt).map(({ name }) => name)
  const lines = [`ok: ${head}`]
  if (mayLack.length > 0) lines.push(`acknowledged writes may be missing in: ${mayLack.join(', ')}`)
  if (mayLack.length < keyspaces.length) {
    lines.push(
      `${mayLack.length === 0 ? 'all' : 'the other'} keyspaces have every write that was acknowledged at their own level`,
    )
  }
  output.print({ givenUp, members, mayLackWrites: mayLack, servedAlone }, lines.join('\n'))
}
