/** Checks the acknowledgements of one partition in a request, as far as that needs no state. Pure. */
import { KafkaError } from '../../protocol/errors.ts'

/** The types in the order of their numbers. A `gap` is an acquired offset that has no record. */
const ACKNOWLEDGE_TYPES = ['gap', 'accept', 'release', 'reject', 'renew'] as const
export type AcknowledgeType = (typeof ACKNOWLEDGE_TYPES)[number]

/** Offsets in a request, with one type for all of them, or one for each. */
export interface AcknowledgementBatch {
  readonly firstOffset: number
  readonly lastOffset: number
  readonly acknowledgeTypes: readonly number[]
}

/** Consecutive offsets with the same type. */
export interface Acknowledgement {
  readonly first: number
  last: number
  readonly type: AcknowledgeType
}

/** Returns the acknowledgements in ascending order. Throws INVALID_REQUEST if a batch is malformed. */
export function readAcknowledgements(
  batches: readonly AcknowledgementBatch[],
  isRenewAck: boolean,
): Acknowledgement[] {
  const read: Acknowledgement[] = []
  for (const { firstOffset, lastOffset, acknowledgeTypes: types } of batches) {
    if (firstOffset > lastOffset || firstOffset <= (read.at(-1)?.last ?? -1))
      refuse('The acknowledged offsets are not in ascending order.')
    if (types.length !== 1 && types.length !== lastOffset - firstOffset + 1)
      refuse(`Offsets ${firstOffset} to ${lastOffset} have ${types.length} acknowledgement types.`)
    for (let i = 0; i < types.length; i++) {
      const type = ACKNOWLEDGE_TYPES[types[i]!] ?? refuse(`${types[i]} is not a valid acknowledgement type.`)
      if (type === 'renew' && !isRenewAck) refuse('A request that renews locks must set isRenewAck.')
      const first = firstOffset + i
      const last = types.length === 1 ? lastOffset : first
      const before = read.at(-1)
      if (before?.type === type && before.last + 1 === first) before.last = last
      else read.push({ first, last, type })
    }
  }
  return read
}

function refuse(text: string): never {
  throw new KafkaError('INVALID_REQUEST', text)
}
