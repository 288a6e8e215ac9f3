import { expect, test } from 'vitest'
import { ManualClock } from '../../test/support/fakes/manual-clock.ts'
import { MemoryCoordinatorLog } from '../../test/support/fakes/memory-coordinator-log.ts'
import { openStateEngine } from '../../test/support/fakes/state-engine.ts'
import { strictTasks } from '../../test/support/fakes/strict-tasks.ts'
import { KafkaError } from '../protocol/errors.ts'
import { readRecordKey, shareStateRecords } from '../protocol/internal/coordinator-records.ts'
import { ShareCoordinator } from './share-coordinator.ts'

const TOPIC_ID = 'AAAAAAAAAAAAAAAAAAAAAQ'
const keyOf = (partition: number) => ({ groupId: 'g', topicId: TOPIC_ID, partition })
const KEY = keyOf(0)
const errorOf = (error: KafkaError) => error.error

async function open(log = new MemoryCoordinatorLog(), updatesPerSnapshot = 500) {
  const clock = new ManualClock()
  const topics = { exist: true, areKnown: true }
  const world = {
    updatesPerSnapshot,
    hasPartition: () => topics.exist && topics.areKnown,
    async confirmMetadata() {
      topics.areKnown = true
    },
  }
  const logger = { info() {}, warn() {}, limited() {} }
  const coordinator = new ShareCoordinator({
    partitions: () => 1,
    clock,
    tasks: strictTasks(clock),
    logger,
    world,
  })
  await coordinator.runtime.lead(0, log, openStateEngine(clock))
  const serve = coordinator.serve.bind(coordinator)
  /** Accepts one offset above a start offset. */
  const accept = (offset: number, epochs = {}, key = KEY, startOffset = 0) => {
    const stateBatches = [{ firstOffset: offset, lastOffset: offset, deliveryState: 2, deliveryCount: 1 }]
    const unchecked = { stateEpoch: -1, leaderEpoch: -1, createTimestamp: -1 }
    return serve('write', key, {
      ...unchecked,
      ...epochs,
      startOffset,
      deliveryCompleteCount: 1,
      stateBatches,
    })
  }
  const finished = async (key = KEY) => {
    const { startOffset, stateBatches } = await serve('read', key, { leaderEpoch: -1 })
    return [`from ${startOffset}`, ...stateBatches.map(one => `${one.firstOffset}-${one.lastOffset}`)].join(
      ' ',
    )
  }
  const types = () =>
    log.records.map(({ key, value }) => `${value ? '' : '-'}${readRecordKey(shareStateRecords, key)!.type}`)
  return { coordinator, clock, log, topics, serve, accept, finished, types }
}

const FIRST = { stateEpoch: 0, startOffset: 0 }

test('writes a snapshot after some updates, and a new coordinator finds the merged state', async () => {
  const { serve, accept, types, log } = await open(undefined, 2)
  await serve('initialize', KEY, FIRST)
  for (const offset of [1, 2, 4, 6]) await accept(offset)
  expect(types()).toEqual(['shareSnapshot', 'shareUpdate', 'shareUpdate', 'shareSnapshot', 'shareUpdate'])
  expect(await (await open(log)).finished()).toBe('from 0 1-2 4-4 6-6')
})

test('confirms a write only when it is durable', async () => {
  const { serve, accept, log, clock } = await open()
  await serve('initialize', KEY, FIRST)
  log.hold()
  let isConfirmed = false
  const writing = accept(1).then(() => {
    isConfirmed = true
  })
  await clock.advance(1_000)
  expect(isConfirmed).toBe(false)
  log.release()
  await writing
})

test('the read of a new leader sees the writes before it, and fences those after it, also after a move', async () => {
  const { serve, accept, log } = await open()
  await serve('initialize', KEY, FIRST)
  const [, read, late] = await Promise.all([
    accept(1, { leaderEpoch: 3 }),
    serve('read', KEY, { leaderEpoch: 4 }),
    accept(2, { leaderEpoch: 3 }).catch(errorOf),
  ])
  expect([read.stateBatches.length, late]).toEqual([1, 'FENCED_LEADER_EPOCH'])
  expect(await (await open(log)).accept(2, { leaderEpoch: 3 }).catch(errorOf)).toBe('FENCED_LEADER_EPOCH')
})

test('a late initialization of a join changes nothing, and that of an operator replaces the state', async () => {
  const { serve, accept, finished } = await open()
  await serve('initialize', KEY, FIRST)
  await accept(1)
  await serve('initialize', KEY, { stateEpoch: 0, startOffset: -1 })
  expect(await finished()).toBe('from 0 1-1')
  await serve('initialize', KEY, { stateEpoch: 5, startOffset: 7 })
  expect(await serve('initialize', KEY, { stateEpoch: 4, startOffset: 9 }).catch(errorOf)).toBe(
    'FENCED_STATE_EPOCH',
  )
  expect(await accept(8, { stateEpoch: 0 }).catch(errorOf)).toBe('FENCED_STATE_EPOCH')
  expect(await finished()).toBe('from 7')
})

test('refuses the writer of a deleted state, although the new one has the same epochs', async () => {
  const { serve, accept } = await open()
  await serve('initialize', KEY, FIRST)
  const { createTimestamp } = await serve('read', KEY, { leaderEpoch: 1 })
  await serve('delete', KEY, {})
  expect(await accept(1, { createTimestamp }).catch(errorOf)).toBe('INVALID_REQUEST')
  await serve('initialize', KEY, FIRST)
  expect(await accept(1, { createTimestamp }).catch(errorOf)).toBe('FENCED_STATE_EPOCH')
})

test('a late write does not move the start offset back', async () => {
  const { serve, accept, finished, log } = await open()
  await serve('initialize', KEY, FIRST)
  await accept(9, {}, KEY, 5)
  await accept(3, {}, KEY, 2)
  expect([await finished(), await (await open(log)).finished()]).toEqual(['from 5 9-9', 'from 5 9-9'])
})

test('tells the caller to try again if an append fails', async () => {
  const { serve, accept, log } = await open()
  await serve('initialize', KEY, FIRST)
  log.failure = { error: new KafkaError('NOT_LEADER_OR_FOLLOWER'), writes: false }
  expect(await accept(1).catch(errorOf)).toBe('NOT_COORDINATOR')
})

test('replaces a long log with snapshots, which keep idle states too, and then leaves it alone', async () => {
  const { serve, accept, log, clock } = await open()
  const busy = Array.from({ length: 100 }, (_, i) => keyOf(i + 1))
  await Promise.all([KEY, ...busy].map(key => serve('initialize', key, FIRST)))
  await accept(1)
  for (let offset = 0; offset < 100; offset++) await Promise.all(busy.map(key => accept(offset + 1, {}, key)))
  await clock.advance(60_000)
  await serve('summarize', KEY, {})
  await expect.poll(() => log.endOffset - log.startOffset).toBe(101)
  const next = await open(log)
  expect([await next.finished(), await next.finished(busy[0])]).toEqual(['from 0 1-1', 'from 0 1-100'])
  await clock.advance(600_000)
  expect(log.endOffset - log.startOffset).toBe(101)
})

test('deletes the states of a deleted topic, but not those of one that it has not heard of yet', async () => {
  const { coordinator, serve, types, topics, clock } = await open()
  await serve('initialize', KEY, FIRST)
  topics.areKnown = false
  await clock.advance(60_000)
  expect([topics.areKnown, types()]).toEqual([true, ['shareSnapshot']])
  topics.exist = false
  coordinator.onTopicDeleted()
  await clock.advance(60_000)
  expect(types()).toEqual(['shareSnapshot', '-shareSnapshot'])
})
