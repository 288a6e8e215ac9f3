/**
 * @module-tag system
 */
import { describe, expect, test } from 'vitest'
import type { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { LOCK_MS, playWorkers, type WorkerScene } from '../../../test/support/fixtures/worker-scene.ts'
import { configure } from '../../../test/workloads/topics.ts'
import { readBounds } from '../offsets.ts'
import { PartitionFetcher } from '../partition-fetcher.ts'
import { parseDeadLetter } from '../records/dead-letter.ts'
import { alterShareOffsets } from '../share/share-offsets.ts'
import { JobError } from './job.ts'
import { startQueue } from './job-queue.ts'

const LIMIT = 'share.delivery.count.limit'
const never = () => new Promise(() => {})
const fail = () => Promise.reject(new Error('no answer'))

async function lettersIn({ client }: SimulatedCluster, topic = 'dlq.g') {
  await client.requireTopic(topic)
  const [bounds] = await readBounds(client, [{ topic, partition: 0 }])
  const position = { topic, partition: 0, offset: 0, endOffset: bounds!.end }
  const batches = await Array.fromAsync(new PartitionFetcher(client, [position]).batches())
  return batches.flatMap(({ records }) => records)
}

const valuesIn = async (cluster: SimulatedCluster, topic?: string) =>
  (await lettersIn(cluster, topic)).map(({ value }) => String(value)).sort()

const givenUp = ({ errors }: WorkerScene) =>
  errors.flatMap(error => (error instanceof JobError && error.code === 'given-up' ? error : []))

describe.each([
  { broker: 'Loggerhead', settings: {} },
  { broker: 'Kafka 4.4', settings: { 'loggerhead.kafka.version': '4.4' } },
  { broker: 'Kafka 4.2', settings: { 'loggerhead.kafka.version': '4.2' } },
])('on $broker', ({ broker, settings }) => {
  const play = (story: Parameters<typeof playWorkers>[0]) => playWorkers(story, [[1]], settings)

  test('all jobs run after a handler has thrown for three seconds', () =>
    play(async (fixture, cluster) => {
      await fixture.add(Array.from({ length: 20 }, (_, index) => String(index)))
      const done = new Set<string>()
      const endMs = fixture.now + 3_200
      await fixture.work(({ value }) => (fixture.now < endMs ? fail() : done.add(String(value))))
      await cluster.until(() => done.size === 20, 10_000)
      expect([givenUp(fixture), await valuesIn(cluster)]).toEqual([[], []])
    }))

  test('a released job waits longer each time, lets others pass, and ends as a reported dead letter', () =>
    play(async (fixture, cluster) => {
      await using queue = await startQueue(fixture.connect('producer'), 'jobs')
      await queue.add({ key: 'ada', value: 'busy', headers: { language: 'en' } })
      await queue.add({ value: 'good' })
      // The second worker finds an existing group.
      await (await fixture.work(() => {}, { topics: ['other'] }, 'first')).close()
      const times: number[] = []
      await fixture.work(job => String(job.value) === 'busy' && times.push(fixture.now) && job.release())
      await cluster.until(() => fixture.errors.length > 0, 20_000)
      await cluster.pause(1_000)
      expect(fixture.calls).toEqual(['busy#1', 'good#1', 'busy#2', 'busy#3', 'busy#4', 'busy#5'])
      expect(times.slice(1).map((ms, index) => Math.round((ms - times[index]!) / 1_000))).toEqual([
        1, 2, 4, 8,
      ])
      expect(fixture.errors.map(({ message }) => message)).toEqual([
        'job jobs-0@0, attempt 5: given up, because this was its last attempt; see dlq.g',
      ])
      const letters = await lettersIn(cluster)
      const headers = [{ key: Buffer.from('language'), value: Buffer.from('en') }]
      const copy = { key: Buffer.from('ada'), value: Buffer.from('busy'), headers }
      expect(letters.map(parseDeadLetter)).toMatchObject([{ topic: 'jobs', offset: 0, group: 'g', copy }])
      expect(await fixture.lag()).toBe(0)
    }))

  test('a job that is rejected, throws or times out is given up once, and runs within the concurrency', () =>
    play(async (fixture, cluster) => {
      await fixture.add(['rejected', 'throws', 'hangs', 'slow', 'slow'])
      let [running, most] = [0, 0]
      await fixture.work(
        async ({ value, reject, signal }) => {
          most = Math.max(most, ++running)
          if (String(value) === 'hangs') await new Promise(end => signal.addEventListener('abort', end))
          if (String(value) === 'slow') await cluster.pause(2_500)
          running--
          if (String(value) === 'rejected') reject()
          if (String(value) === 'throws') await fail()
        },
        { jobTimeoutMs: 3_000, config: { [LIMIT]: 2 } },
      )
      await cluster.pause(20_000)
      const reports = givenUp(fixture).map(({ job, cause }) => [`${job.value}#${job.attempt}`, cause])
      expect(Object.fromEntries(reports)).toEqual({
        'rejected#1': undefined,
        'throws#2': new Error('no answer'),
        'hangs#2': expect.objectContaining({ code: 'timed-out' }),
      })
      expect([reports.length, most, await fixture.lag()]).toEqual([3, 1, 0])
      expect(await valuesIn(cluster)).toEqual(['hangs', 'rejected', 'throws'])
    }))

  test('a job that kills every worker becomes a dead letter', () =>
    play(async (fixture, cluster) => {
      await fixture.add(['poison'])
      for (let index = 0; index < 3; index++) {
        await fixture.work(never, { config: { [LIMIT]: 2 } }, `worker-${index}`)
        await cluster.pause(5_000)
        fixture.hosts.get(`worker-${index}`)!.kill()
        await cluster.pause(60_000)
      }
      expect(await valuesIn(cluster)).toEqual(['poison'])
      // Kafka writes the letter by itself, and tells no member.
      const expected = broker === 'Kafka 4.4' ? [] : ['poison']
      expect(givenUp(fixture).map(({ job }) => String(job.value))).toEqual(expected)
    }))

  test('the copy of the largest job fits, although the limit of its topic was raised later', () =>
    play(async (fixture, cluster) => {
      await fixture.work(job => job.reject())
      const value = 'x'.repeat(2 << 20)
      await configure(cluster.client, 'topic', 'jobs', { 'max.message.bytes': value.length + 80 })
      await fixture.add([value])
      await cluster.pause(3_000)
      expect((await lettersIn(cluster)).map(letter => letter.value?.length)).toEqual([value.length])
    }))

  test('the backoff and the dead-letter topic of the worker count', () =>
    play(async (fixture, cluster) => {
      await fixture.add(['bad'])
      const config = {
        'loggerhead.share.retry.backoff.ms': 10,
        'errors.deadletterqueue.topic.name': 'dlq.own',
      }
      await fixture.work(fail, { config })
      await cluster.pause(2_000)
      expect([fixture.calls.length, await valuesIn(cluster, 'dlq.own')]).toEqual([5, ['bad']])
    }))

  test('with unlimited attempts, no job is given up', () =>
    play(async (fixture, cluster) => {
      await fixture.add(['late'])
      const config = { [LIMIT]: 2, 'loggerhead.share.retry.forever': true }
      await fixture.work(({ attempt }) => attempt < 4 && fail(), { config })
      await cluster.until(() => fixture.confirmed.includes('late accept'), 10_000)
      expect(fixture.codes).toEqual(['failed', 'failed', 'failed'])
    }))

  test('a worker that closes leaves the jobs in their backoff to others', () =>
    play(async (fixture, cluster) => {
      await fixture.add(['a'])
      const worker = await fixture.work(fail, {}, 'first')
      await cluster.until(() => fixture.calls.length === 1)
      await worker.close()
      expect([fixture.codes, fixture.hosts.get('first')!.clock.timers]).toEqual([['failed'], 0])
      await fixture.work(() => {})
      await cluster.until(() => fixture.confirmed.includes('a accept'), LOCK_MS)
    }))

  test('an existing group keeps its behaviour, and reports the jobs that it gives up', () =>
    play(async (fixture, cluster) => {
      await fixture.add(['bad'])
      await alterShareOffsets(cluster.client, 'g', [{ topic: 'jobs', partition: 0, offset: 0 }])
      await fixture.work(job => job.release())
      await cluster.until(() => fixture.errors.length > 0, 900)
      expect([fixture.calls.length, fixture.codes]).toEqual([5, ['given-up']])
      expect((await cluster.client.refresh(null)).map(({ name }) => name)).not.toContain('dlq.g')
    }))

  test('a worker follows a change of the delivery limit', () =>
    play(async (fixture, cluster) => {
      await fixture.work(job => job.release())
      await configure(cluster.client, 'group', 'g', { [LIMIT]: 3 })
      await cluster.pause(11_000)
      await fixture.add(['bad'])
      await cluster.pause(20_000)
      expect([fixture.calls.length, fixture.codes, await valuesIn(cluster)]).toEqual([
        3,
        ['given-up'],
        ['bad'],
      ])
    }))
})

test('a worker that cannot write its dead letter keeps the job until it can', () =>
  playWorkers(
    async (fixture, cluster) => {
      await fixture.work(job => job.reject())
      await configure(cluster.client, 'topic', 'dlq.g', { 'max.message.bytes': 100 })
      await fixture.add(['bad'])
      await cluster.pause(5 * LOCK_MS)
      expect(fixture.codes).toEqual([expect.stringContaining('cannot write a dead letter')])
      expect(await fixture.lag()).toBe(1)
      await cluster.deleteTopic('dlq.g')
      await cluster.until(() => fixture.codes.includes('given-up'))
      expect([fixture.calls, await valuesIn(cluster)]).toEqual([['bad#1'], ['bad']])
    },
    [[1]],
    { 'loggerhead.kafka.version': '4.2' },
  ))
