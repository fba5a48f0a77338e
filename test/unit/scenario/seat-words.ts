/**
 * How scenario scripts print what elections are about.
 */
import type { CampaignEvent } from '../../../src/core/model/leases/candidate.ts'
import type { ElectionRequest, VoterResponse } from '../../../src/core/protocol/election-message.ts'
import type { Leader } from '../../../src/core/model/leases/group.ts'
import type { LeaderChange } from '../../../src/core/model/leases/observer.ts'

export function seatText(event: CampaignEvent | LeaderChange): string {
  switch (event.kind) {
    case 'elected':
      return `elected in ${event.generation}, before it ${leaderText(event.before)}`
    case 'fence':
      return `has to fence ${leaderText(event.before)} to lead in ${event.generation}`
    case 'lost':
      return `lost ${event.generation}: ${event.reason}`
    case 'leader':
      return `led by ${leaderText(event.leader)}`
  }
}

export function leaderText(leader: Leader | undefined): string {
  return leader === undefined ? 'nobody' : `${leader.id} ${leader.generation}`
}

export function electionText(message: ElectionRequest | VoterResponse): string {
  switch (message.kind) {
    case 'ask-leader':
      return `look at ${message.group}`
    case 'pre-vote':
      return `would you vote in ${message.group}`
    case 'vote':
      return `vote for ${message.holder} ${message.generation} in ${message.group}`
    case 'renew':
      return `renew ${message.holder} ${message.generation} in ${message.group}${message.acts ? ', who leads' : ''}`
    case 'resign':
      return `resign ${message.generation} in ${message.group}`
    case 'voter-response': {
      const { granted, generation, led, leftMs } = message
      const rest = leftMs > 0 ? `, ${Math.round(leftMs)} ms are left` : ''
      return `${granted ? 'granted' : 'denied'}, voted in ${generation}, led by ${leaderText(led)}${rest}`
    }
  }
}
