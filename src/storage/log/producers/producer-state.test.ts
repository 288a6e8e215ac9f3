import { describe, expect, test } from 'vitest'
import {
  type BatchFields,
  batchHeader,
  markerBatch,
} from '../../../../test/support/fixtures/producer-batches.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import { lastOffsetOf } from '../../../protocol/record-batch.ts'
import { ProducerLimit } from './producer-limit.ts'
import { parseProducerSnapshot } from './producer-snapshot.ts'
import { type CompletedTransaction, ProducerState, type SequenceCheck } from './producer-state.ts'

const DAY = 86_400_000
const APPEND = { kind: 'append' }

/** A simulated log with its producers. `produce` appends a batch only if it passes the check. */
class Log {
  readonly limit: ProducerLimit
  readonly producers: ProducerState
  end = 0

  constructor(limit = new ProducerLimit(1_000)) {
    this.limit = limit
    this.producers = new ProducerState({ expirationMs: DAY, limit })
  }

  check(fields: BatchFields): SequenceCheck {
    return this.producers.check(batchHeader(fields), 0)
  }

  produce(fields: BatchFields): SequenceCheck {
    const verdict = this.check(fields)
    if (verdict.kind === 'append') this.append(batchHeader(fields, this.end))
    return verdict
  }

  append(batch: Buffer): void {
    this.producers.append(batch, 0)
    this.end = lastOffsetOf(batch, 0) + 1
  }

  mark(isAbort: boolean, producerId = 1, producerEpoch = 0, coordinatorEpoch = 0): void {
    this.append(markerBatch({ producerId, producerEpoch, coordinatorEpoch, isAbort }, this.end))
  }

  commit(): readonly CompletedTransaction[] {
    return this.producers.commitTo(this.end)
  }

  truncateTo(offset: number): void {
    this.producers.truncateTo(offset)
    this.end = offset
  }
}

function errorOf(run: () => unknown): string {
  try {
    run()
  } catch (error) {
    if (error instanceof KafkaError) return error.error
    throw error
  }
  return 'NONE'
}

describe('sequences', () => {
  test('continue without a gap', () => {
    const log = new Log()
    expect(log.produce({ producerId: 1, baseSequence: 0, count: 3 })).toEqual(APPEND)
    expect(log.produce({ producerId: 1, baseSequence: 3 })).toEqual(APPEND)
    for (const baseSequence of [5, 2_000]) {
      expect(errorOf(() => log.check({ producerId: 1, baseSequence }))).toBe('OUT_OF_ORDER_SEQUENCE_NUMBER')
    }
  })

  test('of an unknown producer can begin anywhere', () => {
    const log = new Log()
    expect(log.produce({ producerId: 1, producerEpoch: 5, baseSequence: 77 })).toEqual(APPEND)
    expect(log.produce({ producerId: 1, producerEpoch: 5, baseSequence: 78 })).toEqual(APPEND)
  })

  test('continue at 0 after 2^31−1, even within a batch', () => {
    const log = new Log()
    log.produce({ producerId: 1, baseSequence: 2 ** 31 - 1 })
    expect(log.produce({ producerId: 1, baseSequence: 0 })).toEqual(APPEND)
    log.produce({ producerId: 2, baseSequence: 2 ** 31 - 2, count: 5 })
    expect(log.check({ producerId: 2, baseSequence: 3 })).toEqual(APPEND)
    expect(log.check({ producerId: 2, baseSequence: 2 ** 31 - 2, count: 5 })).toMatchObject({
      kind: 'duplicate',
      baseOffset: 2,
      lastOffset: 6,
    })
  })

  test('begin at 0 in a new epoch, and the old epoch is fenced', () => {
    const log = new Log()
    log.produce({ producerId: 1, producerEpoch: 3, baseSequence: 9 })
    const next = { producerId: 1, producerEpoch: 4 }
    expect(errorOf(() => log.check({ ...next, baseSequence: 10 }))).toBe('OUT_OF_ORDER_SEQUENCE_NUMBER')
    expect(log.produce({ ...next, baseSequence: 0 })).toEqual(APPEND)
    const old = { producerId: 1, producerEpoch: 3 }
    expect(errorOf(() => log.check({ ...old, baseSequence: 10 }))).toBe('INVALID_PRODUCER_EPOCH')
    expect(errorOf(() => log.check({ ...old, baseSequence: 9 }))).toBe('INVALID_PRODUCER_EPOCH')
  })

  test('from a coordinator are not checked, but its epochs are', () => {
    const log = new Log()
    log.produce({ producerId: 1, producerEpoch: 3, baseSequence: 9 })
    const check = (producerEpoch: number) =>
      log.producers.check(batchHeader({ producerId: 1, producerEpoch, baseSequence: 0 }), 0, 'coordinator')
    expect(check(3)).toEqual(APPEND)
    expect(errorOf(() => check(2))).toBe('INVALID_PRODUCER_EPOCH')
  })

  test('are ignored in batches without a producer id', () => {
    const log = new Log()
    expect(log.produce({ producerId: -1, producerEpoch: -1, baseSequence: -1 })).toEqual(APPEND)
    expect(log.producers.producerCount).toBe(0)
  })
})

describe('duplicates', () => {
  test('of the last five batches are answered with the offsets of the first copy', () => {
    const log = new Log()
    for (let i = 0; i < 7; i++) {
      log.produce({ producerId: 1, baseSequence: i * 10, count: 10, maxTimestamp: 500 + i })
    }
    const retry = (i: number) => log.check({ producerId: 1, baseSequence: i * 10, count: 10 })
    expect(retry(2)).toEqual({
      kind: 'duplicate',
      baseOffset: 20,
      lastOffset: 29,
      timestamp: 502,
      isPending: true,
    })
    log.commit()
    expect(retry(6)).toMatchObject({ baseOffset: 60, isPending: false })
    expect(retry(2)).toMatchObject({ baseOffset: 20, isPending: false })
    expect(errorOf(() => retry(1))).toBe('OUT_OF_ORDER_SEQUENCE_NUMBER')
  })

  test('are found after a load, across markers and the wrap of sequences, but not by outdated rows', () => {
    const log = new Log()
    const batches = [2 ** 31 - 2, 2 ** 31 - 1, 0, 1, 2].map(baseSequence => ({ producerId: 1, baseSequence }))
    for (const batch of batches) {
      log.produce(batch)
      log.mark(false)
    }
    const { end, producers } = log
    log.produce({ producerId: 1, baseSequence: 3 })
    const loaded = new Log()
    loaded.producers.load(producers.entriesAt(end), end, producers.earlierBatchesAt(end))
    expect(batches.map(batch => loaded.check(batch))).toMatchObject(
      [0, 2, 4, 6, 8].map(baseOffset => ({ baseOffset })),
    )
    loaded.producers.load(producers.entriesAt(log.end), log.end, producers.earlierBatchesAt(end))
    expect(errorOf(() => loaded.check(batches[4]!))).toBe('OUT_OF_ORDER_SEQUENCE_NUMBER')
  })

  test('have exactly the sequences of the first copy', () => {
    const log = new Log()
    log.produce({ producerId: 1, baseSequence: 0, count: 10 })
    const check = (baseSequence: number, count: number) =>
      errorOf(() => log.check({ producerId: 1, baseSequence, count }))
    expect(check(0, 10)).toBe('NONE')
    expect(check(0, 9)).toBe('OUT_OF_ORDER_SEQUENCE_NUMBER')
    expect(check(1, 9)).toBe('OUT_OF_ORDER_SEQUENCE_NUMBER')
  })

  test('are pending until the first copy is committed', () => {
    const log = new Log()
    log.produce({ producerId: 1, baseSequence: 0 })
    log.produce({ producerId: 1, baseSequence: 1 })
    log.producers.commitTo(1)
    expect(log.check({ producerId: 1, baseSequence: 0 })).toMatchObject({ isPending: false })
    expect(log.check({ producerId: 1, baseSequence: 1 })).toMatchObject({ isPending: true })
  })

  test('of the last batch are found after a restart from a snapshot', () => {
    const log = new Log()
    log.produce({ producerId: 1, baseSequence: 0, count: 5, maxTimestamp: 7 })
    log.produce({ producerId: 1, baseSequence: 5, count: 5, maxTimestamp: 8 })
    const restarted = new Log()
    restarted.producers.load(parseProducerSnapshot(log.producers.snapshotAt(10), 'f'), 10)
    expect(restarted.check({ producerId: 1, baseSequence: 5, count: 5 })).toEqual({
      kind: 'duplicate',
      baseOffset: 5,
      lastOffset: 9,
      timestamp: 8,
      isPending: false,
    })
    expect(restarted.check({ producerId: 1, baseSequence: 10 })).toEqual(APPEND)
    const oldest = { producerId: 1, baseSequence: 0, count: 5 }
    expect(errorOf(() => restarted.check(oldest))).toBe('OUT_OF_ORDER_SEQUENCE_NUMBER')
  })
})

describe('the end of a transaction', () => {
  const end = (producerEpoch: number, coordinatorEpoch = 0, hasNewEpoch = true) => {
    return { producerId: 1, producerEpoch, coordinatorEpoch, isCommit: true, hasNewEpoch }
  }
  const writer = { producerId: 1, producerEpoch: 0 }
  const begun = (producerEpoch = 0) => {
    const log = new Log()
    log.produce({ producerId: 1, producerEpoch, baseSequence: 0, isTransactional: true })
    return log
  }

  test('is there already only if it is the last entry of the producer', () => {
    const log = begun()
    expect(log.producers.isInTransaction(writer)).toBe(true)
    expect(log.producers.checkEnd(end(1))).toBeUndefined()
    log.mark(false, 1, 1)
    expect(log.producers.isInTransaction(writer)).toBe(false)
    expect(log.producers.checkEnd(end(1))).toBe(1)
    expect(log.producers.checkEnd(end(1, 1))).toBeUndefined()
    expect(log.producers.checkEnd(end(2))).toBeUndefined()
    expect(log.producers.checkEnd({ ...end(1), isCommit: false })).toBeUndefined()
  })

  test('does not end the next transaction, if it arrives late', () => {
    const log = begun()
    log.mark(false, 1, 1)
    log.produce({ producerId: 1, producerEpoch: 1, baseSequence: 0, isTransactional: true })
    expect(errorOf(() => log.producers.checkEnd(end(1)))).toBe('INVALID_PRODUCER_EPOCH')
    expect(errorOf(() => log.producers.checkEnd(end(0)))).toBe('INVALID_PRODUCER_EPOCH')
    expect(log.producers.checkEnd(end(2))).toBeUndefined()
  })

  test('is refused if a later coordinator has written', () => {
    const log = begun()
    log.mark(false, 1, 1, 5)
    expect(errorOf(() => log.producers.checkEnd(end(2, 4)))).toBe('TRANSACTION_COORDINATOR_FENCED')
  })

  test('of an older client has the epoch of the transaction', () => {
    expect(begun(3).producers.checkEnd(end(3, 0, false))).toBeUndefined()
  })
})

describe('a truncation of uncommitted batches', () => {
  test('restores the earlier state of the producers', () => {
    const log = new Log()
    log.produce({ producerId: 1, baseSequence: 0 })
    log.commit()
    log.produce({ producerId: 1, baseSequence: 1 })
    log.produce({ producerId: 2, baseSequence: 0 })
    log.produce({ producerId: 1, producerEpoch: 1, baseSequence: 0 })
    log.truncateTo(2)
    expect(log.check({ producerId: 1, baseSequence: 2 })).toEqual(APPEND)
    expect(log.producers.producerCount).toBe(1)
    expect(log.limit.count).toBe(1)
    log.truncateTo(1)
    expect(log.check({ producerId: 1, baseSequence: 1 })).toEqual(APPEND)
    expect(log.check({ producerId: 1, baseSequence: 0 })).toMatchObject({ kind: 'duplicate' })
  })

  test('never reaches below the commit offset', () => {
    const log = new Log()
    log.produce({ producerId: 1, baseSequence: 0 })
    log.commit()
    expect(() => log.truncateTo(0)).toThrow('below the commit offset')
  })

  test('does not change a snapshot of the committed part', () => {
    const log = new Log()
    log.produce({ producerId: 1, baseSequence: 0 })
    log.commit()
    const before = log.producers.snapshotAt(1)
    for (let i = 1; i < 9; i++) log.produce({ producerId: 1, baseSequence: i })
    expect(log.producers.snapshotAt(1)).toEqual(before)
    expect(parseProducerSnapshot(log.producers.snapshotAt(5), 'f')[0]).toMatchObject({ lastSequence: 4 })
  })
})

describe('transactions', () => {
  const txn = { producerId: 1, isTransactional: true }

  test('hold the last stable offset at their first record until their marker is committed', () => {
    const log = new Log()
    log.produce({ producerId: -1, count: 5 })
    log.produce({ ...txn, baseSequence: 0, count: 5 })
    log.produce({ ...txn, baseSequence: 5, count: 5 })
    log.commit()
    expect(log.producers.lastStableOffset(15)).toBe(5)
    log.mark(true)
    expect(log.producers.lastStableOffset(15)).toBe(5)
    expect(log.commit()).toEqual([
      { producerId: 1, firstOffset: 5, lastOffset: 15, lastStableOffset: 16, isAborted: true },
    ])
    expect(log.producers.lastStableOffset(16)).toBe(16)
  })

  test('that end while another is open return the start of that one', () => {
    const log = new Log()
    log.produce({ producerId: 2, isTransactional: true })
    log.produce({ ...txn, baseSequence: 0 })
    log.produce({ producerId: 3, isTransactional: true })
    log.mark(false)
    log.mark(true, 2)
    expect(log.commit().map(({ lastStableOffset, isAborted }) => [lastStableOffset, isAborted])).toEqual([
      [0, false],
      [2, true],
    ])
    expect(log.producers.lastStableOffset(5)).toBe(2)
  })

  test('are open again, or never began, after a truncation', () => {
    const log = new Log()
    log.produce({ ...txn, baseSequence: 0 })
    log.commit()
    log.mark(false)
    log.truncateTo(1)
    expect(errorOf(() => log.check({ producerId: 1, baseSequence: 1 }))).toBe('INVALID_TXN_STATE')
    log.mark(true)
    expect(log.commit()).toMatchObject([{ firstOffset: 0, lastOffset: 1, isAborted: true }])
    log.produce({ ...txn, baseSequence: 1 })
    log.truncateTo(2)
    expect(log.check({ producerId: 1, baseSequence: 1 })).toEqual(APPEND)
  })

  test('stay open after a restart', () => {
    const log = new Log()
    log.produce({ producerId: 5, isTransactional: true })
    log.produce({ ...txn, baseSequence: 0 })
    const restarted = new Log()
    restarted.producers.load(parseProducerSnapshot(log.producers.snapshotAt(2), 'f'), 2)
    restarted.end = 2
    expect(restarted.producers.lastStableOffset(2)).toBe(0)
    restarted.mark(false, 5)
    expect(restarted.commit()).toMatchObject([{ firstOffset: 0, lastStableOffset: 1 }])
  })

  test('end with a marker that fences the earlier epoch, and sequences begin at 0 again', () => {
    const log = new Log()
    log.produce({ ...txn, baseSequence: 0 })
    log.mark(false, 1, 1, 4)
    log.commit()
    expect(errorOf(() => log.check({ ...txn, baseSequence: 1 }))).toBe('INVALID_PRODUCER_EPOCH')
    expect(errorOf(() => log.check({ ...txn, producerEpoch: 1, baseSequence: 1 }))).toBe(
      'OUT_OF_ORDER_SEQUENCE_NUMBER',
    )
    expect(log.check({ ...txn, producerEpoch: 1, baseSequence: 0 })).toEqual(APPEND)
    expect(log.producers.entriesAt(2)).toMatchObject([
      { producerEpoch: 1, coordinatorEpoch: 4, lastSequence: -1, lastOffset: -1, currentTxnFirstOffset: -1 },
    ])
  })

  test('keep the batches of an epoch, however many markers follow', () => {
    const log = new Log()
    log.produce({ ...txn, baseSequence: 0 })
    for (let i = 0; i < 20; i++) {
      log.mark(false)
      log.commit()
    }
    expect(log.check({ ...txn, baseSequence: 0 })).toMatchObject({ kind: 'duplicate', baseOffset: 0 })
    expect(log.check({ ...txn, baseSequence: 1 })).toEqual(APPEND)
  })

  test('that do not exist are not ended by a marker, and an emptied marker ends none', () => {
    const log = new Log()
    log.mark(true)
    log.produce({ ...txn, baseSequence: 0 })
    const emptied = markerBatch({ producerId: 1 }, log.end).subarray(0, 61)
    emptied.writeInt32BE(0, 57)
    log.append(emptied)
    expect(log.commit()).toEqual([])
    expect(log.producers.lastStableOffset(log.end)).toBe(1)
  })
})

describe('the memory of producers', () => {
  const ageAt = (nowMs: number) => (timestampMs: number) => nowMs - timestampMs

  test('is released after they were silent for the expiration time', () => {
    const log = new Log()
    log.produce({ producerId: 1, maxTimestamp: 1_000 })
    log.produce({ producerId: 2, maxTimestamp: 2_000 })
    log.produce({ producerId: 3, maxTimestamp: 1_000, isTransactional: true })
    expect(log.producers.removeExpired(ageAt(1_000 + DAY))).toBe(0)
    log.commit()
    expect(log.producers.removeExpired(ageAt(999 + DAY))).toBe(0)
    expect(log.producers.removeExpired(ageAt(1_000 + DAY))).toBe(1)
    expect(log.limit.count).toBe(2)
    expect(log.producers.entriesAt(3).map(({ producerId }) => producerId)).toEqual([2, 3])
    expect(log.produce({ producerId: 1, baseSequence: 44 })).toEqual(APPEND)
  })

  test('is released when they have expired while the broker was down', () => {
    const log = new Log()
    log.produce({ producerId: 1, maxTimestamp: 1_000 })
    const restarted = new Log()
    restarted.producers.load(log.producers.entriesAt(1), 1)
    expect(restarted.producers.removeExpired(ageAt(1_000 + DAY))).toBe(1)
    expect(restarted.producers.producerCount).toBe(0)
  })

  test('is limited: the one unused for longest is forgotten, but none with pending batches or a transaction', () => {
    const log = new Log(new ProducerLimit(3))
    log.produce({ producerId: 1, isTransactional: true })
    log.produce({ producerId: 2 })
    log.produce({ producerId: 3 })
    log.produce({ producerId: 2, baseSequence: 1 })
    log.commit()
    log.produce({ producerId: 4 })
    const ids = () => log.producers.entriesAt(log.end).map(({ producerId }) => producerId)
    expect(ids()).toEqual([1, 2, 4])
    log.produce({ producerId: 5 })
    log.produce({ producerId: 6 })
    expect(ids()).toEqual([1, 4, 5, 6])
    expect(log.limit.count).toBe(4)
  })

  test('of a closed partition no longer counts', () => {
    const log = new Log()
    log.produce({ producerId: 1 })
    log.producers.close()
    expect(log.limit.count).toBe(0)
  })
})

test.each([600, 900])(
  'of %i producers, the 500 that have written last store their earlier batches',
  count => {
    const log = new Log()
    for (let producerId = 1; producerId <= count; producerId++)
      for (const baseSequence of [0, 1]) log.produce({ producerId, baseSequence })
    log.produce({ producerId: 1, baseSequence: 2 })
    const rows = log.producers.earlierBatchesAt(log.end)
    expect(rows).toHaveLength(500)
    expect(rows.at(-1)).toMatch(/^1 /)
  },
)

test('producers with a single batch do not displace the earlier batches of another', () => {
  const log = new Log()
  for (const baseSequence of [0, 1]) log.produce({ producerId: 1, baseSequence })
  for (let producerId = 2; producerId <= 600; producerId++) log.produce({ producerId })
  const { end, producers } = log
  producers.load(producers.entriesAt(end), end, producers.earlierBatchesAt(end))
  expect(log.check({ producerId: 1, baseSequence: 0 })).toMatchObject({ kind: 'duplicate', baseOffset: 0 })
})
