/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { ScheduledQueue } from '../../../../test/support/fixtures/scheduled-queue.ts'
import { configure, readAll } from '../../../../test/workloads/topics.ts'
import { Bottleneck } from '../../../base/memory/bottleneck.ts'
import { DescribeGroups } from '../../../protocol/messages/describe-groups.ts'
import { decodeAssignment } from '../../consumer-protocol.ts'
import { describeGroup } from '../../groups.ts'
import { createTopics, growTopics } from '../../topics.ts'
import { startQueue } from '../job-queue.ts'
import { schedulePartitionOf } from './schedule-topic.ts'

const { play } = ScheduledQueue
const SLOW = { bytesPerSecond: 100_000, delayMs: 1 }
const numbers = (count: number) => Array.from({ length: count }, (_, index) => index)
const latenessOf = ({ runs }: ScheduledQueue) => runs.map(({ wallMs, schedule }) => wallMs - schedule!.at)

test('delayed jobs run at their times, whatever the order in which they were added', () =>
  play(async (fixture, queue) => {
    await using _worker = await fixture.work()
    await queue.add({ value: 'last', delayMs: 60_000 })
    await queue.add({ value: 'first', at: new Date(fixture.now + 5_000) })
    await queue.add({ value: 'second', at: fixture.now + 20_000 })
    await fixture.ran(3, 61_000)
    expect(fixture.values).toEqual(['first', 'second', 'last'])
    for (const ms of latenessOf(fixture)) expect(ms).toSatisfy(ms => ms >= 0 && ms < 200)
    expect([await queue.scheduled(), fixture.errors]).toEqual([[], []])
  }))

test('a job replaces the one with its id, and a cancelled one never runs', () =>
  play(async (fixture, queue) => {
    await using _worker = await fixture.work()
    await queue.add({ id: 'a', value: 'replaced', delayMs: 5_000 })
    const { id } = await queue.add({ value: 'cancelled', delayMs: 5_000 })
    await fixture.cluster.pause(4_500)
    await Promise.all([
      queue.add({ id: 'a', value: 'new', delayMs: 5_000 }),
      queue.cancel(id),
      queue.cancel('?'),
    ])
    await fixture.cluster.pause(20_000)
    expect(fixture.values).toEqual(['new'])
  }))

test('a cancellation counts although the worker was cut off when it was stored', () =>
  play(async (fixture, queue) => {
    await using _worker = await fixture.work()
    await queue.add({ id: 'a', delayMs: 4_000 })
    await fixture.cluster.pause(3_000)
    fixture.cluster.simulation.network.cut('worker', 'broker-1')
    await queue.cancel('a')
    await fixture.cluster.pause(2_000)
    fixture.cluster.simulation.network.heal()
    await fixture.cluster.pause(20_000)
    expect(await fixture.delivered()).toEqual([])
  }))

test('after an outage a repeating job runs once, although the application adds it again first', () =>
  play(async (fixture, queue) => {
    const job = { id: 'report', cron: '* * * * *' }
    const { at } = await queue.add(job)
    await fixture.cluster.pause(at - fixture.now + 10 * 60_000 + 5_000)
    await queue.add({ ...job, value: 'new' })
    await using _worker = await fixture.work()
    await fixture.cluster.pause(2 * 60_000)
    expect(fixture.runs.map(({ schedule }) => (schedule!.at - at) / 60_000)).toEqual([0, 11, 12])
    expect(fixture.values).toEqual(['new', 'new', 'new'])
  }))

test('a job that the topic refuses is reported and kept, and the others pass it', () =>
  play(async (fixture, queue) => {
    const at = fixture.now + 3_000
    await queue.add({ id: 'large', value: 'x'.repeat(5_000), at })
    await Promise.all(numbers(100).map(value => queue.add({ value, at })))
    await configure(fixture.cluster.client, 'topic', 'jobs', { 'max.message.bytes': 2_000 })
    await using _worker = await fixture.work()
    await fixture.ran(100, 10_000)
    await fixture.cluster.until(() => fixture.errors.length > 0)
    expect(fixture.errors[0]).toMatch(
      /cannot deliver the scheduled job large to jobs: .* next attempt is in 1 s/,
    )
    await expect(queue.promote('large')).rejects.toThrow(/job large to jobs: .*it stays scheduled/)
    await configure(fixture.cluster.client, 'topic', 'jobs', { 'max.message.bytes': 10_000 })
    await fixture.ran(101)
    await fixture.cluster.pause(5_000)
    expect([fixture.runs.length, new Set(fixture.values).size]).toEqual([101, 101])
    // The refusals have left aborted copies in the topic.
    await using _late = await fixture.work('late', { group: 'late', schedules: false })
    await fixture.cluster.pause(5_000)
    expect(fixture.runs).toHaveLength(202)
  }))

test('a group that reads aborted transactions does not get a job again and again while its marks are refused', () =>
  play(async (fixture, queue) => {
    await using _worker = await fixture.work('a', { config: { 'share.isolation.level': 'read_uncommitted' } })
    await queue.add({ id: 'job', value: 'first', delayMs: 0 })
    await fixture.ran(1)
    await queue.add({ id: 'job', value: 'second', delayMs: 1_000 })
    await configure(fixture.cluster.client, 'topic', 'jobs.schedules', { 'max.message.bytes': 70 })
    await fixture.cluster.pause(30_000)
    expect(fixture.values).toEqual(['first', 'second'])
  }))

test('workers share the partitions, and take over those of one that is killed or closed', () =>
  play(async (fixture, queue) => {
    const start = fixture.now + 10_000
    await Promise.all(numbers(300).map(value => queue.add({ value, at: start + 100 * value })))
    const [, second] = await Promise.all(['a', 'b', 'c'].map(name => fixture.work(name)))
    await fixture.cluster.pause(start + 2_000 - fixture.now)
    const { groups } = await fixture.cluster.ask(1, DescribeGroups, { groups: ['jobs.schedules'] })
    const shares = groups[0]!.members.map(({ memberAssignment }) => decodeAssignment(memberAssignment).length)
    // Tools would show an ever growing lag for a group of consumers.
    expect([shares.sort(), groups[0]!.protocolType]).toEqual([[1, 1, 2], 'loggerhead-scheduler'])
    await second!.close()
    await fixture.cluster.pause(8_000)
    expect(Math.max(...latenessOf(fixture))).toBeLessThan(2_000)
    fixture.host('a').cutPower()
    await fixture.cluster.until(() => new Set(fixture.values).size === 300, 90_000)
    const delivered = await fixture.delivered()
    expect(delivered).toHaveLength(300)
    for (const { value, timestamp } of delivered)
      expect(timestamp - start - 100 * Number(String(value))).toSatisfy(ms => ms >= 0 && ms < 9_000)
    expect(fixture.errors).toEqual([])
  }))

test('the job of a transaction that a crash has aborted runs only once', () =>
  play(async (fixture, queue) => {
    await queue.add({ value: 'once', delayMs: 5_000 })
    await fixture.work('dying')
    await using _worker = await fixture.work('surviving', { schedules: false })
    const { log } = fixture.cluster.partitionOn(1, 'jobs')
    while (log.endOffset === 0) await fixture.cluster.pause(0.2)
    fixture.host('dying').kill()
    await using _successor = await fixture.work('successor')
    await fixture.cluster.pause(30_000)
    expect(await readAll(fixture.cluster.client, 'jobs', 1, 'read-uncommitted')).toHaveLength(2)
    expect(fixture.values).toEqual(['once'])
  }))

test('a worker goes on after a promotion, which takes the place of the next run', () =>
  play(async (fixture, queue) => {
    await using _worker = await fixture.work()
    const { at } = await queue.add({ id: 'report', cron: '* * * * *' })
    await fixture.cluster.pause(at + 5_000 - fixture.now)
    expect(await Promise.all([queue.promote('report'), queue.promote('unknown')])).toEqual([true, false])
    await fixture.cluster.pause(2 * 60_000)
    expect(fixture.runs.map(({ schedule }) => (schedule!.at - at) / 60_000)).toEqual([0, 1, 2])
    expect([latenessOf(fixture).map(ms => ms < 0), fixture.errors]).toEqual([[false, true, false], []])
  }))

test('a job can be cancelled after somebody has added partitions to the schedule topic', () =>
  play(async (fixture, queue) => {
    for (const id of 'abcdef') await queue.add({ id, delayMs: 3_600_000 })
    await growTopics(fixture.cluster.client, new Map([['jobs.schedules', 7]]))
    await fixture.cluster.pause(600_000)
    for (const id of 'abcdef') await queue.cancel(id)
    expect(await queue.scheduled()).toEqual([])
  }))

test('a record of another format is reported and stays, and the jobs behind it run', () =>
  play(async (fixture, queue) => {
    await queue.cancel('creates the topic')
    await configure(fixture.cluster.client, 'topic', 'jobs.schedules', { 'cleanup.policy': 'delete' })
    await fixture.cluster.produce('jobs.schedules', ['foreign', 'another'], 1)
    await Promise.all(numbers(20).map(value => queue.add({ value, delayMs: 0 })))
    await using _worker = await fixture.work()
    await fixture.ran(20)
    expect(fixture.errors).toEqual([expect.stringMatching(/skipped jobs.schedules-1@\d: its key is not/)])
  }))

test('the bytes that a worker fetches for a due job do not grow with the jobs that wait', async () => {
  const costs: number[] = []
  for (const waiting of [500, 5_000])
    await play(async (fixture, queue) => {
      const value = 'x'.repeat(1_000)
      const at = (index: number) => fixture.now + (index % (waiting / 10) === 0 ? 40_000 + index : 1e9)
      await Promise.all(numbers(waiting).map(index => queue.add({ value, at: at(index) })))
      await using _worker = await fixture.work()
      await fixture.cluster.pause(10_000)
      const { traffic } = fixture.cluster.brokers.get(1)!.context.cluster.partitions
      const before = traffic.get('jobs.schedules')!.bytesOut
      await fixture.ran(10, 60_000)
      costs.push(traffic.get('jobs.schedules')!.bytesOut - before)
    })
  expect(costs[1]).toBeLessThan(1.5 * costs[0]!)
})

test('a worker takes a longer session if the broker refuses a short one', () =>
  play(
    async (fixture, queue) => {
      await queue.add({ delayMs: 0 })
      await using _worker = await fixture.work()
      await fixture.ran(1)
    },
    { settings: { 'group.min.session.timeout.ms': 30_000 } },
  ))

test('close leaves no timer and no member, also while the group waits for a killed worker', () =>
  play(async (fixture, queue) => {
    await queue.add({ delayMs: 0 })
    await fixture.work('killed')
    await fixture.ran(1)
    fixture.host('killed').cutPower()
    const worker = await fixture.work()
    await fixture.cluster.pause(1_000)
    const began = fixture.now
    await worker.close()
    expect(fixture.now - began).toBeLessThan(1_000)
    await fixture.cluster.pause(100)
    expect(fixture.host('worker').clock.timers).toBe(0)
    expect((await describeGroup(fixture.cluster.client, 'jobs.schedules')).members).toHaveLength(1)
  }))

test('jobs that take longer than the timeout to store are not refused while the broker keeps up', () =>
  play(async (fixture, queue) => {
    const slow = new Bottleneck({ bytesPerSecond: 50_000, delayMs: 1 }, () => fixture.now)
    fixture.cluster.simulation.network.throttle('producer', 'broker-1', slow)
    const began = fixture.now
    await Promise.all(numbers(100).map(() => queue.add({ value: 'x'.repeat(10_000) })))
    expect(fixture.now - began).toBeGreaterThan(15_000)
  }))

test('the only worker delivers while its new group still waits for more members', () =>
  play(
    async (fixture, queue) => {
      await queue.add({ delayMs: 0 })
      await using _worker = await fixture.work()
      await fixture.ran(1, 2_000)
    },
    { settings: { 'group.initial.rebalance.delay.ms': 3_000 } },
  ))

test('a worker is neither slowed down nor alarmed by frequent promotions', () =>
  play(async (fixture, queue) => {
    await using _worker = await fixture.work()
    await queue.add({ id: 'tick', cron: '* * * * * *' })
    await fixture.ran(3)
    for (let count = 0; count < 10; count++) {
      await queue.promoteAll({ until: 0 })
      await fixture.cluster.pause(2_000)
    }
    expect([Math.max(...latenessOf(fixture).slice(3)) < 500, fixture.errors]).toEqual([true, []])
  }))

test('a slow link delays a backlog, but lets no transaction expire', () =>
  play(async (fixture, queue) => {
    await Promise.all(numbers(600).map(() => queue.add({ value: 'x'.repeat(10_000), delayMs: 0 })))
    const slow = new Bottleneck(SLOW, () => fixture.now)
    fixture.cluster.simulation.network.throttle('worker', 'broker-1', slow)
    await using _worker = await fixture.work()
    await fixture.ran(600, 120_000)
    expect(await readAll(fixture.cluster.client, 'jobs', 1, 'read-uncommitted')).toHaveLength(600)
  }))

test('a clock that goes back repeats no run', () =>
  play(async (fixture, queue) => {
    const { at } = await queue.add({ id: 'report', cron: '* * * * *' })
    await using _worker = await fixture.work()
    await fixture.ran(2, 130_000)
    fixture.host('worker').setClockError(-5 * 60_000)
    await fixture.ran(3, 7 * 60_000)
    expect(fixture.runs.map(({ schedule }) => (schedule!.at - at) / 60_000)).toEqual([0, 1, 2])
  }))

test('a worker gets through a partition that takes longer to read than its connections last', () =>
  play(async (fixture, queue) => {
    const { simulation } = fixture.cluster
    await Promise.all(numbers(800).map(() => queue.add({ value: 'x'.repeat(10_000), delayMs: 1e9 })))
    await Promise.all(numbers(20).map(() => queue.add({ delayMs: 0 })))
    simulation.network.throttle('broker-1', 'worker', new Bottleneck(SLOW, () => fixture.now))
    await using _worker = await fixture.work()
    for (let left = 10; left > 0 && fixture.runs.length < 20; left--) {
      await fixture.cluster.pause(30_000)
      simulation.network.kill('worker')
    }
    expect(fixture.runs.length).toBeGreaterThanOrEqual(20)
  }))

test('the versions of a debounced job are removed in small transactions', () =>
  play(async (fixture, queue) => {
    await Promise.all(numbers(10_000).map(value => queue.add({ id: 'a', value, delayMs: 0 })))
    const slow = new Bottleneck({ ...SLOW, bytesPerSecond: 10_000 }, () => fixture.now)
    fixture.cluster.simulation.network.throttle('worker', 'broker-1', slow)
    await using _worker = await fixture.work()
    await fixture.ran(1, 120_000)
    expect([fixture.values, fixture.errors]).toEqual([['9999'], []])
  }))

test.each([1, 2, 3])('workers and queues leave broker %i when it is cut off from the others', lost =>
  play(
    async (fixture, queue) => {
      const { cluster } = fixture
      await using _worker = await fixture.work()
      await Promise.all(numbers(20).map(value => queue.add({ value, delayMs: 5_000 })))
      await cluster.pause(3_000)
      fixture.cutOff(lost)
      await cluster.pause(3_000)
      await Promise.all([queue.add({ value: 'plain' }), queue.add({ value: 'delayed', delayMs: 0 })])
      await cluster.until(() => new Set(fixture.values).size === 22, 40_000)
    },
    { brokers: 3 },
  ),
)

test.each([1, 2, 3])('a worker leaves broker %i when it is cut off, although it was given no other', lost =>
  play(
    async (fixture, queue) => {
      const { cluster } = fixture
      fixture.bootstrap = [lost]
      await using _worker = await fixture.work()
      fixture.cutOff(lost)
      await cluster.pause(10_000)
      await Promise.all([queue.add({ value: 'plain' }), queue.add({ value: 'delayed', delayMs: 0 })])
      await cluster.until(() => new Set(fixture.values).size === 2, 40_000)
    },
    { brokers: 3 },
  ),
)

test('the schedules of a queue with one replica get the default of the cluster', () =>
  play(
    async fixture => {
      await fixture.cluster.createTopic('single', [[1]])
      await using queue = await startQueue(fixture.connect('adder'), 'single')
      await queue.add({ value: 'a', delayMs: 60_000 })
      const { partitions } = await fixture.cluster.client.requireTopic('single.schedules')
      expect(partitions[0]!.replicas).toHaveLength(3)
    },
    { brokers: 3 },
  ))

test('a new client creates a topic although its first address is cut off from the others', () =>
  play(
    async fixture => {
      fixture.cutOff(1)
      await fixture.cluster.pause(10_000)
      const client = fixture.connect('admin')
      const topic = { name: 'new', partitions: 1, replicationFactor: 1, configs: new Map() }
      expect((await createTopics(client, [topic]))[0]!.error).toBeUndefined()
    },
    { brokers: 3 },
  ))

test('a silent address does not keep a queue from finding the majority after a long election', () =>
  play(
    async fixture => {
      const { network } = fixture.cluster.simulation
      const isolate = () => {
        fixture.cutOff(1)
        network.cut('adder', 'broker-9')
      }
      fixture.host('broker-9')
      fixture.bootstrap = [1, 2, 3, 9]
      await using queue = await startQueue(fixture.connect('adder'), 'jobs')
      isolate()
      network.cut('broker-2', 'broker-3')
      const added = queue.add({ value: 'a' })
      await fixture.cluster.pause(4_000)
      network.heal()
      isolate()
      await added
    },
    { brokers: 3 },
  ))

test('a queue finds the successor of a leader that has gone silent', () =>
  play(
    async (fixture, queue) => {
      await queue.add({ value: 'before' })
      fixture.cutOff(1, 'producer')
      expect(await queue.add({ value: 'after' })).toEqual({ partition: 0, offset: 1 })
    },
    { brokers: 3 },
  ))

test('a worker that has missed compacted tombstones does not continue a cancelled schedule', () =>
  play(
    async (fixture, queue) => {
      const { cluster } = fixture
      const job = { id: 'report', cron: '*/10 * * * *' }
      const neighbours = numbers(50)
        .map(String)
        .filter(id => schedulePartitionOf(id) === schedulePartitionOf(job.id))
      await cluster.pause(600_000 - ((fixture.now + 30_000) % 600_000))
      await queue.add({ ...job, value: 'first' })
      await queue.add({ id: neighbours[0]!, delayMs: 1e9 })
      const eager = { 'delete.retention.ms': 1_000, 'segment.ms': 1_000, 'min.cleanable.dirty.ratio': 0 }
      await configure(cluster.client, 'topic', 'jobs.schedules', eager)
      await using _worker = await fixture.work()
      await cluster.pause(8_000)
      cluster.simulation.network.cut('worker', 'broker-1')
      const other = await fixture.work('other')
      await fixture.ran(1, 60_000)
      await queue.cancel(job.id)
      for (let segment = 0; segment < 12; segment++) {
        await cluster.pause(10_000)
        await queue.add({ id: neighbours[1]!, delayMs: 1e9 })
      }
      await other.close()
      await queue.add({ ...job, value: 'second' })
      cluster.simulation.network.heal()
      await cluster.pause(60_000)
      expect(fixture.values).toEqual(['first'])
      await fixture.ran(2, 600_000)
    },
    { settings: { 'log.cleaner.backoff.ms': 1_000 } },
  ))

test('concurrent promotions succeed, and each job counts for one of them', () =>
  play(async (fixture, queue) => {
    await using _worker = await fixture.work()
    const jobs = await Promise.all(numbers(100).map(() => queue.add({ delayMs: 1e9 })))
    const results = await Promise.all([...jobs, ...jobs].map(({ id }) => queue.promote(id)))
    expect([results.filter(Boolean).length, (await fixture.delivered()).length]).toEqual([100, 100])
  }))
