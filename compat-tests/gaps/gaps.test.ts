/**
 * Real clients read every kind of batch or gap that the broker creates, at both isolation levels, and with
 * one, three or all batches in a response. A quota or a lack of memory can only cut responses in such ways.
 *
 * First, each client must fetch at the end of each topic, so it has passed what is last in the log. Then each
 * topic gets a last record, after which the client can have nothing more to deliver.
 */
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { lastLines, until } from '../../test/support/harness/process.ts'
import { createKinds, kinds, playSteps } from './kinds.ts'
import { type Run, readers } from './readers.ts'
import { Stage } from './stage.ts'

const LAST = 'last'
const WAIT_MS = 90_000
const topics = Object.keys(kinds)
const stage = new Stage()
/** These are by client id and topic. */
const offsets = new Map<string, number>()
const values = new Map<string, string[]>()
/** By client id, the topics whose end it has not reached before the last record. */
const stuck = new Map<string, string[]>()

function runsOf(client: string): Run[] {
  return (['read_committed', 'read_uncommitted'] as const).flatMap(isolation =>
    [1, 240, 1 << 20].map(bytes => ({ id: `${client}-${isolation}-${bytes}`, isolation, bytes })),
  )
}

function unfinishedOf({ id, isolation }: Run): string[] {
  const end = isolation === 'read_committed' ? 'lastStableOffset' : 'highWatermark'
  return topics.filter(topic => offsets.get(`${id} ${topic}`) !== stage.partition(topic)[end])
}

const valuesOf = (id: string, topic: string) => values.get(`${id} ${topic}`) ?? []
const note = (id: string, topic: string, value: unknown) =>
  values.set(`${id} ${topic}`, [...valuesOf(id, topic), String(value)])

function watchFetches(): void {
  const names = new Map(topics.map(topic => [stage.partition(topic).topicId, topic]))
  stage.broker.context.consumerObserver = {
    onJoin() {},
    onHeartbeat() {},
    onShareHeartbeat() {},
    onShareLeave() {},
    outdatedTopicsOf: () => new Set(),
    onFetch({ clientId }, partitions) {
      for (const { topic, topicId, request } of partitions)
        offsets.set(`${clientId} ${topic || names.get(topicId)}`, request.fetchOffset)
    },
  }
}

beforeAll(async () => {
  await stage.start()
  await createKinds(stage)
  watchFetches()
  const present = readers.filter(({ missing }) => !missing)
  const runs = present.flatMap(({ name }) => runsOf(name))
  // After a timeout, the tests say who is stuck where.
  const waitForAll = (isDone: (run: Run) => boolean) =>
    until('the clients', () => runs.every(isDone), WAIT_MS).catch(() => {})
  for (const { name, start } of present) await start({ stage, topics, note }, runsOf(name))
  await waitForAll(run => unfinishedOf(run).length === 0)
  for (const run of runs) stuck.set(run.id, unfinishedOf(run))
  for (const [topic, { atEnd = [] }] of Object.entries(kinds)) await playSteps(stage, topic, [...atEnd, LAST])
  await waitForAll(({ id }) =>
    topics.every(topic => valuesOf(id, topic).includes(LAST) || stuck.get(id)!.includes(topic)),
  )
}, 600_000)

afterAll(() => stage.close())

describe.for(readers)('$name', ({ name, missing }) => {
  test.for(runsOf(name))(
    'reads past everything with $isolation and $bytes bytes',
    ({ id, isolation }, { skip }) => {
      skip(missing !== undefined, missing)
      const isVisible = (value: string) => isolation === 'read_uncommitted' || !value.startsWith('x')
      const expectedIn = (topic: string) => [...kinds[topic]!.values.split(' ').filter(isVisible), LAST]
      expect.soft(stuck.get(id), lastLines(join(stage.folder, 'programs.log'))).toEqual([])
      expect(topics.map(topic => `${topic}: ${valuesOf(id, topic)}`)).toEqual(
        topics.map(topic => `${topic}: ${expectedIn(topic)}`),
      )
    },
  )
})
