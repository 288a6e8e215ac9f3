import { describe, expect, test } from 'vitest'
import type { KafkaError } from '../../protocol/errors.ts'
import type { ProducerIdAndEpoch } from '../../protocol/record-batch.ts'
import {
  completeTransaction,
  EPOCH_PER_TRANSACTION,
  findEnded,
  needsIdToEnd,
  needsIdToRegister,
  prepareEnd,
  prepareFence,
  registerProducer,
  requireProducer,
  type TransactionState,
  withAddedPartitions,
} from './transaction.ts'

const NO_ID = -1
const EPOCH_MAX = 32_766
const IN_T = new Map([['t', new Set([0])]])
const fresh = { timeoutMs: 1_000, present: undefined }

/** Returns the state of a client that has just registered itself as producer 7. */
const begun = (epoch = 0): TransactionState => ({
  ...registerProducer(undefined, fresh, 7, 1),
  producerEpoch: epoch,
})

const ongoing = (epoch = 0, version = EPOCH_PER_TRANSACTION) =>
  withAddedPartitions(begun(epoch), IN_T, version, 2)

const idOf = ({ producerId, producerEpoch }: ProducerIdAndEpoch) => [producerId, producerEpoch]

/**
 * Ends a transaction as the coordinator does. Returns the new state and the producer that the client becomes.
 */
function end(
  state: TransactionState,
  producer: ProducerIdAndEpoch,
  isCommit: boolean,
  version = EPOCH_PER_TRANSACTION,
) {
  const ended = findEnded(state, { ...producer, isCommit, version })
  if (ended) return { next: state, answer: idOf(ended) }
  const prepared = prepareEnd(state, { isCommit, version }, needsIdToEnd(state, version) ? 8 : NO_ID, 3)
  const next = completeTransaction(prepared, 4)
  return { next, answer: idOf(next) }
}

function errorOf(run: () => unknown): string {
  try {
    run()
    return 'none'
  } catch (error) {
    return (error as KafkaError).error
  }
}

describe('a client that registers itself', () => {
  test('fences the one before it', () => {
    const second = registerProducer(begun(), fresh, NO_ID, 2)
    expect(idOf(second)).toEqual([7, 1])
    expect(errorOf(() => requireProducer(second, begun()))).toBe('PRODUCER_FENCED')
    expect(errorOf(() => requireProducer(second, { producerId: 6, producerEpoch: 1 }))).toBe(
      'INVALID_PRODUCER_ID_MAPPING',
    )
  })

  test('gets the same answer if it asks again', () => {
    const again = { timeoutMs: 1_000, present: { producerId: 7, producerEpoch: 4 } }
    const next = registerProducer(begun(4), again, NO_ID, 2)
    expect(idOf(next)).toEqual([7, 5])
    expect(registerProducer(next, again, NO_ID, 3)).toBe(next)
    const another = registerProducer(next, fresh, NO_ID, 3)
    expect(errorOf(() => registerProducer(another, again, NO_ID, 4))).toBe('PRODUCER_FENCED')
  })

  test('gets another producer id when the epochs are used up', () => {
    const last = begun(EPOCH_MAX)
    const again = { timeoutMs: 1_000, present: last }
    expect(needsIdToRegister(begun(EPOCH_MAX - 1), fresh)).toBe(false)
    expect(needsIdToRegister(last, again)).toBe(true)
    const next = registerProducer(last, again, 8, 2)
    expect(idOf(next)).toEqual([8, 0])
    expect(needsIdToRegister(next, again)).toBe(false)
    expect(registerProducer(next, again, NO_ID, 3)).toBe(next)
  })

  test('is fenced if it has the producer id before the present one, whatever its epoch', () => {
    const last = ongoing(EPOCH_MAX)
    let state = end(last, last, true).next
    expect(registerProducer(state, { timeoutMs: 1_000, present: last }, NO_ID, 5)).toBe(state)
    for (let i = 0; i < 6; i++) {
      const next = withAddedPartitions(state, IN_T, EPOCH_PER_TRANSACTION, 5)
      state = end(next, next, true).next
    }
    expect([idOf(state), state.lastProducerEpoch]).toEqual([[8, 6], 5])
    for (const producerEpoch of [5, 6, EPOCH_MAX]) {
      const zombie = { timeoutMs: 1_000, present: { producerId: 7, producerEpoch } }
      expect(errorOf(() => registerProducer(state, zombie, NO_ID, 6))).toBe('PRODUCER_FENCED')
    }
  })
})

describe('a transaction', () => {
  test('ends once, however often the client asks', () => {
    const state = ongoing()
    const { next, answer } = end(state, state, true)
    expect([next.status, answer]).toEqual(['CompleteCommit', [7, 1]])
    expect(end(next, state, true)).toEqual({ next, answer: [7, 1] })
    expect(errorOf(() => end(next, state, false))).toBe('INVALID_TXN_STATE')
  })

  test('keeps its epoch with an older client', () => {
    const state = ongoing(0, 0)
    const { next, answer } = end(state, state, false, 0)
    expect([next.status, answer]).toEqual(['CompleteAbort', [7, 0]])
    expect(end(next, state, false, 0)).toEqual({ next, answer: [7, 0] })
    expect(errorOf(() => end(next, state, true, 0))).toBe('INVALID_TXN_STATE')
    expect(errorOf(() => end(begun(), begun(), false, 0))).toBe('INVALID_TXN_STATE')
  })

  test('without records can only be aborted', () => {
    const state = begun()
    expect(end(state, state, false).answer).toEqual([7, 1])
    expect(errorOf(() => end(state, state, true))).toBe('INVALID_TXN_STATE')
  })

  test('leads to another producer id when the epochs are used up', () => {
    const state = ongoing(EPOCH_MAX)
    const prepared = prepareEnd(state, { isCommit: true, version: EPOCH_PER_TRANSACTION }, 8, 3)
    expect(idOf(prepared)).toEqual([7, EPOCH_MAX + 1])
    const next = completeTransaction(prepared, 4)
    expect(idOf(next)).toEqual([8, 0])
    expect(end(next, state, true)).toEqual({ next, answer: [8, 0] })
  })

  test('that was aborted for its client cannot be committed by it', () => {
    const state = ongoing(3)
    const next = completeTransaction(prepareFence(state, 3), 4)
    expect(next.status).toBe('CompleteAbort')
    expect(errorOf(() => end(next, state, true))).toBe('INVALID_TXN_STATE')
    expect(end(next, state, false).answer).toEqual([7, 4])
    const old = ongoing(3, 0)
    for (const isCommit of [true, false])
      expect(errorOf(() => end(completeTransaction(prepareFence(old, 3), 4), old, isCommit, 0))).toBe(
        'PRODUCER_FENCED',
      )
  })

  test('that was aborted for its client lets the client continue with the next epoch', () => {
    for (const version of [0, EPOCH_PER_TRANSACTION]) {
      const state = ongoing(3, version)
      const again = { timeoutMs: 1_000, present: state }
      const next = completeTransaction(prepareFence(state, 3), 4)
      expect(needsIdToRegister(next, again)).toBe(false)
      expect(idOf(registerProducer(next, again, NO_ID, 5))).toEqual([7, 4])
    }
  })

  test('that was aborted in the last epoch has no epoch after it', () => {
    const state = ongoing(EPOCH_MAX)
    const again = { timeoutMs: 1_000, present: state }
    const next = completeTransaction(prepareFence(state, 3), 4)
    expect(idOf(next)).toEqual([7, EPOCH_MAX + 1])
    expect(errorOf(() => end(next, state, false))).toBe('PRODUCER_FENCED')
    expect(needsIdToRegister(next, again)).toBe(true)
    const other = registerProducer(next, again, 8, 5)
    expect(idOf(other)).toEqual([8, 0])
    expect(registerProducer(other, again, NO_ID, 6)).toBe(other)
  })

  test('forgets its partitions before the next one begins', () => {
    const { next } = end(ongoing(), ongoing(), true)
    const other = withAddedPartitions(next, new Map([['u', new Set([1, 2])]]), EPOCH_PER_TRANSACTION, 9)
    expect([...other.partitions.keys()]).toEqual(['u'])
    expect(other.startedAt).toBe(9)
    expect(withAddedPartitions(other, IN_T, 0, 10)).toMatchObject({
      startedAt: 9,
      version: EPOCH_PER_TRANSACTION,
    })
  })
})
