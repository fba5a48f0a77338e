/** What a process of 0.8.0 gets in place of a message about the rounds of updates, which it could not read. */
import { withoutProposal } from '../model/records/proposal.ts'
import type { StoredRecord } from '../model/records/record.ts'
import type { Message } from '../protocol/message.ts'

/** `undefined` if it gets nothing. */
export function withoutRounds(message: Message): Message | undefined {
  switch (message.kind) {
    case 'prepare-update':
    case 'accept-update':
    case 'withdraw-update':
      return undefined
    case 'transfer':
      return { ...message, offered: message.offered.map(committed) }
    case 'transferred':
      return { ...message, records: message.records.map(committed) }
    case 'offer':
      return { ...message, entries: message.entries.map(committed) }
    default:
      return message
  }
}

function committed<Of extends { readonly record?: StoredRecord | undefined }>(entry: Of): Of {
  const record = entry.record && withoutProposal(entry.record)
  return record === entry.record ? entry : { ...entry, record }
}
