/**
 * Lets a broker repeat a command whose outcome it does not know. The leader stores the outcome as a receipt,
 * and answers a second copy from that (the client sessions of Ongaro's dissertation, §6.3).
 *
 * A sender has as many slots as it has had commands at a time. A receipt replaces the last one of its slot,
 * so a command costs one more record, and no tombstone.
 *
 * Invariants:
 * - A receipt is in the batch of its command.
 * - After the sender has an outcome, no copy of the command changes anything. So a repeated command leaves a
 *   receipt even if it is refused: its first copy may still be on its way.
 * - A receipt stays for five minutes of one leader's monotonic clock, far longer than a sender repeats.
 */
import type { Random } from '../base/random.ts'
import { KafkaError } from '../protocol/errors.ts'
import { prefixRange } from '../storage/engine/prefix-range.ts'
import { type BlobMachine, type BlobTransaction, CommandError } from './blob-log.ts'
import type { LeaderJob } from './leader-job.ts'
import { parseJsonValue, putJson, readJson } from './records.ts'

const PREFIX = '\0r'
const RECEIPT_MS = 5 * 60_000
const PAGE = 500

/** Names one command in all its copies. */
export interface CommandTicket {
  readonly slot: string
  /** Grows with each command of the slot. */
  readonly sequence: number
  /** Whether an earlier copy may have run. */
  isRepeated: boolean
}

interface Receipt extends Pick<CommandTicket, 'sequence'>, Pick<BlobTransaction, 'tenure'> {
  readonly output?: unknown
  readonly refusal?: ConstructorParameters<typeof CommandError>
}

/** The slots of one broker, from its start to its stop. */
export class CommandTickets {
  readonly #random: Random
  readonly #freeSlots: string[] = []
  #sequence = 0

  constructor(random: Random) {
    this.#random = random
  }

  /** Lends a ticket until `send` has settled. */
  async use<Output>(send: (ticket: CommandTicket) => Promise<Output>): Promise<Output> {
    const slot = this.#freeSlots.pop() ?? this.#random.bytes(12).toString('base64url')
    try {
      return await send({ slot, sequence: ++this.#sequence, isRepeated: false })
    } finally {
      this.#freeSlots.push(slot)
    }
  }
}

/** Calls `decide`, unless a copy of the command has run. Both return the output, or a `CommandError`. */
export async function decideOnce(
  transaction: BlobTransaction & { readonly hasChanges: boolean },
  { slot, sequence, isRepeated }: CommandTicket,
  decide: () => Promise<unknown>,
): Promise<unknown> {
  const key = Buffer.from(PREFIX + slot)
  const last = await readJson<Receipt>(transaction, key)
  if (last?.sequence === sequence) return last.refusal ? new CommandError(...last.refusal) : last.output
  if (last && last.sequence > sequence)
    throw new KafkaError('REQUEST_TIMED_OUT', 'the sender has already issued a later request')
  const output = await decide()
  const outcome =
    output instanceof CommandError ? { refusal: [output.code, output.message, output.details] } : { output }
  if (transaction.hasChanges || isRepeated)
    putJson(transaction, key, { sequence, tenure: transaction.tenure, ...outcome })
  return output
}

/** Deletes the old receipts of a page. `next` is missing after the last page. */
export async function forgetReceipts(
  transaction: BlobTransaction,
  { from = PREFIX }: { from?: string | undefined },
) {
  const { term, ms } = transaction.tenure
  const page = await transaction.scan(
    { ...prefixRange(Buffer.from(PREFIX)), from: Buffer.from(from) },
    PAGE + 1,
  )
  for (const { key, value } of page.slice(0, PAGE)) {
    const { tenure } = parseJsonValue<Receipt>(value)
    if (ms - (tenure.term === term ? tenure.ms : 0) >= RECEIPT_MS) transaction.delete(key)
  }
  return { isEmpty: page.length === 0, next: page[PAGE]?.key.toString() }
}

interface ReceiptMachine extends BlobMachine {
  readonly commands: { forgetReceipts: typeof forgetReceipts }
}

export const receiptExpiryJob: LeaderJob<ReceiptMachine> = {
  name: 'the deletion of old receipts',
  delayAfter: key => (key[0] === 0 ? RECEIPT_MS : undefined),
  async run(log) {
    let page = await log.write('forgetReceipts', {})
    if (page.isEmpty) return undefined
    while (page.next) page = await log.write('forgetReceipts', { from: page.next })
    return RECEIPT_MS
  },
}
