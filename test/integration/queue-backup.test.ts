/** Backs up a broker while a share group works, and lets the group go on with the copy. */
import { expect, test } from 'vitest'
import { backUp } from '../../src/backup/backup.ts'
import { NodeClock } from '../../src/base/node/node-clock.ts'
import { NodeDisk } from '../../src/base/node/node-disk.ts'
import { openQueue, work } from '../../src/queue.ts'
import { QueueMember, testClientFor } from '../support/clients/heartbeat-member.ts'
import { startLiveBroker, temporaryFolder } from '../support/fixtures/live-broker.ts'
import { freePort } from '../support/harness/process.ts'

const config = { 'offsets.topic.num.partitions': 1, 'share.coordinator.state.topic.num.partitions': 1 }

test('a restored queue delivers what was unfinished, and goes on after the jump of its offsets', {
  tags: 'system',
}, async () => {
  const [dataDir, to] = [await temporaryFolder(), await temporaryFolder()]
  const { broker } = await startLiveBroker({ dataDir, topics: ['mails'], config })
  const ann = await new QueueMember(testClientFor(broker.address), 'mailer', 'ann', 'mails').settle(1)
  await ann.fetch(1)
  await broker.produce(
    'mails',
    ['accepted', 'released', 'rejected', 'locked', 'new'].map(value => ({ value })),
  )
  await ann.fetch(4)
  await ann.acknowledge({ 0: 'accept', 1: 'release', 2: 'reject' })
  const world = { disk: new NodeDisk(), clock: new NodeClock({ keepsAlive: true }) }
  const copy = await backUp({ ...world, from: [dataDir], to, onBytes() {}, onCheck() {} })
  expect(copy).toMatchObject({ wasRunning: true, flaws: [], damaged: [] })
  await ann.acknowledge({ 3: 'accept' })

  const { broker: restored } = await startLiveBroker({ dataDir: to, config })
  const { offset } = await restored.produce('mails', { value: 'later' })
  expect(offset).toBeGreaterThan(1e9)
  expect(await restored.group('mailer')).toMatchObject({
    partitions: [{ startOffset: 1, lag: 4, locked: 0 }],
  })
  const jobs: string[] = []
  await using _worker = await work({ brokers: [restored.address], group: 'mailer', topics: ['mails'] }, job =>
    jobs.push(`${job.value} ${job.attempt}`),
  )
  expect(await restored.waitForNoLag('mailer')).toMatchObject({ partitions: [{ startOffset: offset + 1 }] })
  expect(jobs).toEqual(['released 2', 'locked 1', 'new 1', 'later 1'])
})

test('a restored broker has the scheduled jobs, and a cancellation after the restore counts', {
  tags: 'system',
}, async () => {
  const [dataDir, to] = [await temporaryFolder(), await temporaryFolder()]
  const { broker } = await startLiveBroker({ dataDir, topics: ['mails'], config })
  await using before = await openQueue({ brokers: [broker.address], topic: 'mails' })
  for (const id of ['done', 'waiting', 'cancelled']) await before.add({ id, value: id, delayMs: 3_600_000 })
  await before.add({ value: 'due', delayMs: 0 })
  await before.promote('done')
  const world = { disk: new NodeDisk(), clock: new NodeClock({ keepsAlive: true }) }
  await backUp({ ...world, from: [dataDir], to, onBytes() {}, onCheck() {} })

  const { broker: restored } = await startLiveBroker({ dataDir: to, config })
  const brokers = [restored.address]
  await using after = await openQueue({ brokers, topic: 'mails' })
  await after.cancel('cancelled')
  const jobs: string[] = []
  await using _worker = await work({ brokers, group: 'mailer', topics: ['mails'], from: 'start' }, job =>
    jobs.push(String(job.value)),
  )
  await expect.poll(() => jobs).toEqual(['done', 'due'])
  expect(await after.promoteAll()).toBe(1)
  await expect.poll(() => jobs).toEqual(['done', 'due', 'waiting'])
})

test('a worker that runs during a restore delivers the jobs that are scheduled again', {
  tags: 'system',
}, async () => {
  const [dataDir, to, port] = [await temporaryFolder(), await temporaryFolder(), await freePort()]
  const { broker } = await startLiveBroker({ dataDir, port, topics: ['mails'], config })
  const brokers = [broker.address]
  await using queue = await openQueue({ brokers, topic: 'mails' })
  await queue.add({ delayMs: 0 })
  const world = { disk: new NodeDisk(), clock: new NodeClock({ keepsAlive: true }) }
  await backUp({ ...world, from: [dataDir], to, onBytes() {}, onCheck() {} })
  await using _worker = await work({ brokers, group: 'mailer', topics: ['mails'], onError() {} }, () => {})
  await expect.poll(() => queue.scheduled()).toEqual([])
  await broker.close()

  const { broker: restored } = await startLiveBroker({ dataDir: to, port, config })
  await expect.poll(() => restored.records('mails')).toHaveLength(1)
})
