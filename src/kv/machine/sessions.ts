/**
 * Lets clients repeat a write without harm.
 *
 * A client that gets no answer does not know whether its write was carried out. If it has named a session and
 * numbered the write, it can send the write again: the store answers as it did the first time.
 *
 * A session is a lease. It has one write at a time, so the store keeps only the last answer, until the lease
 * ends. Each user has sessions of its own: who knows the lease of another user can neither see the answers to
 * its writes nor use up its numbers.
 */
import {
  type DecodedMessage,
  decodeStored,
  encodeMessage,
  id64,
  int64,
  message,
  repeated,
  string,
} from '../../protocol/protobuf/protobuf-message.ts'
import type { EngineOperation } from '../../storage/engine.ts'
import { KvError } from '../errors.ts'
import { TxnResponse } from '../messages.ts'
import { sessionKey } from '../mvcc/keys.ts'
import { DeferredRead } from '../mvcc/transaction.ts'
import { requireLease } from '../mvcc/transaction-plan.ts'
import type { EngineReader } from '../mvcc/view.ts'

/** Names a write of a client. */
export const WriteSession = {
  lease: id64(1),
  sequence: int64(2),
  /** Empty if nobody has to log in. */
  user: string(3),
}
type Named = DecodedMessage<typeof WriteSession>
export type WriteSession = Pick<Named, 'lease' | 'sequence'> & Partial<Named>

/** Enough to tell whether the rest is needed. */
const StoredSequence = { sequence: int64(1) }
const StoredResponse = {
  ...StoredSequence,
  revision: int64(2),
  txn: message(3, TxnResponse),
  reads: repeated(message(4, DeferredRead)),
}

export interface SessionResult {
  readonly revision: number
  readonly txn: TxnResponse
  readonly reads: readonly DeferredRead[]
}

/** Returns the answer to a write that was carried out before. Throws if the session has ended. */
export async function findSessionResult(
  engine: EngineReader,
  { lease, sequence, user = '' }: WriteSession,
): Promise<SessionResult | undefined> {
  await requireLease(engine, lease)
  // The session may have begun before users had to log in.
  const stored = (await engine.get(sessionKey(lease, user))) ?? (await engine.get(sessionKey(lease, '')))
  if (!stored) return undefined
  const last = decodeStored(StoredSequence, stored).sequence
  if (last > sequence) throw new KvError('OLD_SEQUENCE')
  return last < sequence ? undefined : decodeSessionResult(stored)
}

export function encodeSessionResult(answer: SessionResult): Buffer {
  return encodeMessage(StoredResponse, answer)
}

export function decodeSessionResult(stored: Buffer): SessionResult {
  const { revision, txn, reads } = decodeStored(StoredResponse, stored)
  return { revision, txn: txn!, reads }
}

/** Returns the operation that stores the answer to a write. */
export function sessionResultOperation(
  { lease, sequence, user = '' }: WriteSession,
  answer: SessionResult,
): EngineOperation {
  return {
    type: 'put',
    key: sessionKey(lease, user),
    value: encodeMessage(StoredResponse, { sequence, ...answer }),
  }
}
