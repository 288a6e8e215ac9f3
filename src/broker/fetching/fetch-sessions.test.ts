import { expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import type { Fetch } from '../../protocol/messages/fetch.ts'
import type { RequestOf } from '../../protocol/schema.ts'
import { FetchSessions } from './fetch-sessions.ts'

type Request = RequestOf<typeof Fetch>

const clock = new ManualClock()
const sessionsOf = (slots: number) => new FetchSessions(slots, clock, new SeededRandom(1))

function request(
  topic: string,
  partitions: number,
  { sessionId = 0, sessionEpoch = 0, forgotten = 0 } = {},
): Request {
  const indexes = (count: number) => Array.from({ length: count }, (_, partition) => partition)
  const wanted = indexes(partitions).map(partition => ({ partition, fetchOffset: 0, partitionMaxBytes: 1 }))
  const forgottenTopicsData = forgotten > 0 ? [{ topic, topicId: '', partitions: indexes(forgotten) }] : []
  const topics = [{ topic, topicId: '', partitions: wanted }]
  return { sessionId, sessionEpoch, topics, forgottenTopicsData } as unknown as Request
}

const PARTITIONS = 10_000
/** The number of sessions with `PARTITIONS` partitions each that fit into the memory for sessions. */
const FITTING = 5

test('all sessions share a memory limit, and clients above it are served without a session', {
  tags: 'system',
}, () => {
  const sessions = sessionsOf(1_000)
  const opened = Array.from({ length: 20 }, (_, i) => sessions.plan(request(`t${i}`, PARTITIONS)))
  expect(opened.filter(({ sessionId }) => sessionId !== 0)).toHaveLength(FITTING)
  expect(opened.at(-1)).toMatchObject({ sessionId: 0, isIncremental: false })
  expect(opened.at(-1)!.partitions).toHaveLength(PARTITIONS)
})

test('the length of topic names counts towards the limit', { tags: 'system' }, () => {
  const sessions = sessionsOf(1_000)
  const opened = Array.from({ length: 20 }, (_, i) =>
    sessions.plan(request(`${i}${'x'.repeat(30_000)}`, 100)),
  )
  expect(opened.filter(({ sessionId }) => sessionId !== 0)).toHaveLength(FITTING)
})

test('a session that outgrows the remaining memory is closed, and its client must start again', () => {
  const sessions = sessionsOf(1_000)
  for (let i = 1; i < FITTING; i++) sessions.plan(request(`t${i}`, PARTITIONS))
  const { sessionId } = sessions.plan(request('grows', 1))
  sessions.plan(request('grows', PARTITIONS, { sessionId, sessionEpoch: 1 }))
  const more = () => sessions.plan(request('more', PARTITIONS, { sessionId, sessionEpoch: 2 }))
  expect(more).toThrow('FETCH_SESSION_ID_NOT_FOUND')
  expect(sessions.count).toBe(FITTING - 1)
})

test('removed partitions and closed sessions free their memory', () => {
  const sessions = sessionsOf(1_000)
  const first = sessions.plan(request('t0', PARTITIONS))
  for (let i = 1; i < FITTING; i++) sessions.plan(request(`t${i}`, PARTITIONS))
  expect(sessions.plan(request('late', PARTITIONS)).sessionId).toBe(0)
  const { sessionId } = first
  sessions.plan(request('t0', 0, { sessionId, sessionEpoch: 1, forgotten: PARTITIONS }))
  const second = sessions.plan(request('late', PARTITIONS))
  expect(second.sessionId).not.toBe(0)
  sessions.close(second.sessionId)
  expect(sessions.plan(request('later', PARTITIONS)).sessionId).not.toBe(0)
})
