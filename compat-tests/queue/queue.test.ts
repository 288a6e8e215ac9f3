/**
 * Runs `loggerhead/queue` and the commands for share groups against Loggerhead and against Apache Kafka. The
 * suite has brokers of its own, because Kafka's defaults allow no lock below 15 s.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { Kafka, logLevel } from 'kafkajs'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { type Handler, JobError, openQueue, type WorkerOptions, work } from '../../src/queue.ts'
import {
  type BrokerKind,
  type BrokerProcess,
  startBroker,
  stopAndRemove,
} from '../../test/support/harness/broker.ts'
import { cliFor } from '../cli/command.ts'
import { compare, requireSuccess } from '../support/comparison.ts'
import { answerOfPeer, isLive } from '../support/peer-answers.ts'
import { warmUp } from '../support/warm-up.ts'

const settings: Record<BrokerKind, Record<string, string>> = {
  loggerhead: {},
  kafka: {
    'offsets.topic.num.partitions': '1',
    'transaction.state.log.num.partitions': '1',
    'share.coordinator.state.topic.num.partitions': '1',
    'group.share.min.record.lock.duration.ms': '1000',
  },
}
const brokers = new Map<BrokerKind, BrokerProcess>()

async function start(kind: BrokerKind): Promise<void> {
  brokers.set(kind, await startBroker(kind, { settings: settings[kind] }))
  await warmUp(brokers.get(kind)!)
}

beforeAll(() => Promise.all([start('loggerhead'), isLive && start('kafka')]), 300_000)
afterAll(() => Promise.all([...brokers.values()].map(stopAndRemove)))

/** A topic and a share group, which both have the name of the fixture. */
class Scene {
  readonly name: string
  readonly brokers: string[]
  /** The errors that workers have reported. */
  readonly errors: string[] = []

  constructor(name: string, bootstrap: string) {
    this.name = name
    this.brokers = [bootstrap]
  }

  /** Runs a command that must succeed, and returns its lines. `$` is the name of the fixture. */
  async cli(line: string, input?: string): Promise<unknown[]> {
    const { code, lines, errors } = await cliFor(this.brokers[0]!)(
      line.replaceAll('$', this.name).split(' '),
      input,
    )
    if (code !== 0) throw new Error(`${line}: ${errors.join('\n')}`)
    return lines
  }

  async add(...values: string[]): Promise<void> {
    await using queue = await openQueue({ brokers: this.brokers, topic: this.name })
    await Promise.all(values.map(value => queue.add({ value, headers: { language: 'en' } })))
  }

  /** Runs a worker until its handler has ended `count` times. */
  async work(count: number, handler: Handler, options: Partial<WorkerOptions> = {}): Promise<void> {
    const done = Promise.withResolvers<void>()
    const onError = (error: Error) =>
      void this.errors.push(error instanceof JobError ? error.code : error.message)
    const { brokers, name } = this
    let left = count
    const counted: Handler = async job => {
      try {
        await handler(job)
      } finally {
        if (--left === 0) done.resolve()
      }
    }
    const common = { brokers, group: name, topics: [name], timeoutMs: 30_000, onError }
    await using _worker = await work({ ...common, ...options }, counted)
    await done.promise
  }

  /** Waits until the group has this lag. Apache Kafka updates it a moment after an acknowledgement. */
  async reachLag(totalLag: number): Promise<void> {
    const check = async () =>
      expect(await this.cli('group describe $ --json')).toMatchObject([[{ totalLag }]])
    await vi.waitFor(check, { timeout: 30_000, interval: 200 })
  }
}

function scenario(title: string, name: string, play: (fixture: Scene) => Promise<unknown>): void {
  const against = async (kind: BrokerKind) => {
    const fixture = new Scene(name, brokers.get(kind)!.bootstrap)
    return { result: await play(fixture), errors: fixture.errors }
  }
  test.concurrent(title, { timeout: 120_000 }, async () => {
    const [kafka, loggerhead] = await Promise.allSettled([
      answerOfPeer(`queue > ${title}`, () => against('kafka')),
      against('loggerhead'),
    ])
    const outcomes = new Map<BrokerKind, PromiseSettledResult<unknown>>()
    compare('queue', title, requireSuccess(outcomes.set('kafka', kafka).set('loggerhead', loggerhead)))
  })
}

scenario('a worker runs each job of three partitions once, seven at a time', 'many', async fixture => {
  await fixture.cli('topic create $ -p 3')
  await fixture.add(...Array.from({ length: 300 }, (_, index) => String(index)))
  const values = new Set<string>()
  let [running, most] = [0, 0]
  const handler: Handler = async ({ value }) => {
    most = Math.max(most, ++running)
    values.add(String(value))
    await sleep(5)
    running--
  }
  await fixture.work(300, handler, { concurrency: 7 })
  await fixture.reachLag(0)
  return { values: values.size, most }
})

scenario('a job is delivered again after an error, a release and a timeout', 'again', async fixture => {
  await fixture.add('mail')
  const attempts: number[] = []
  const handler: Handler = async job => {
    attempts.push(job.attempt)
    if (job.attempt === 1) throw new Error('no answer')
    if (job.attempt === 2) job.release()
    if (job.attempt === 3) await sleep(60_000, null, { signal: job.signal })
  }
  await fixture.work(4, handler, { jobTimeoutMs: 300, config: { 'loggerhead.share.retry.backoff.ms': 50 } })
  await fixture.reachLag(0)
  return attempts
})

scenario('a job keeps its lock for longer than the lock lasts', 'slow', async fixture => {
  await fixture.cli('config set group $ share.record.lock.duration.ms=3000')
  await fixture.add('mail')
  const seen: unknown[] = []
  const handler: Handler = async ({ attempt, signal }) => {
    await sleep(4_000)
    seen.push({ attempt, isAborted: signal.aborted })
  }
  await fixture.work(1, handler, { concurrency: 2 })
  await fixture.reachLag(0)
  return seen
})

scenario(
  'a worker reads compressed batches, and passes the markers of transactions',
  'mixed',
  async fixture => {
    await fixture.cli('topic create $')
    for (const codec of ['gzip', 'snappy', 'lz4', 'zstd'])
      await fixture.cli(`produce $ -z ${codec} -k key -H codec=${codec}`, 'a\nb\nc\n')
    const kafka = new Kafka({ brokers: fixture.brokers, logLevel: logLevel.NOTHING })
    const producer = kafka.producer({
      transactionalId: fixture.name,
      idempotent: true,
      maxInFlightRequests: 1,
    })
    await producer.connect()
    for (const end of ['abort', 'commit'] as const) {
      const transaction = await producer.transaction()
      await transaction.send({ topic: fixture.name, messages: [{ value: end }] })
      await transaction[end]()
    }
    await producer.disconnect()
    await fixture.add('last')
    const jobs: string[] = []
    await fixture.work(14, ({ key, value, headers }) => jobs.push(`${key} ${value} ${headers.codec}`), {
      concurrency: 2,
    })
    return jobs.sort()
  },
)

scenario('redrive sends rejected jobs back once, with their headers', 'letters', async fixture => {
  await fixture.add('good', 'bad')
  await fixture.work(2, job => (String(job.value) === 'bad' ? job.reject() : undefined))
  return {
    letter: await fixture
      .cli('consume dlq.$ -n 1 -f %v\\n%h{%k=%v\\n}')
      .then(lines => lines.filter(isKafkas)),
    redriven: [await fixture.cli('group redrive $ --json'), await fixture.cli('group redrive $ --json')],
    jobs: await fixture.cli('consume $ --share $ -n 1 -f %o,%c,%v,%h{%k=%v;}\\n'),
  }
})

/** Only Loggerhead copies the headers of the job, and adds the id of its topic. */
const isKafkas = (line: unknown) => /__dlq\.errors\.(?!topic\.id)/.test(String(line))

scenario('a failing job waits between its attempts, and ends as a dead letter', 'backoff', async fixture => {
  await fixture.add('mail')
  const times: number[] = []
  const handler: Handler = job => times.push(performance.now()) && job.release()
  await fixture.work(3, handler, { config: { 'share.delivery.count.limit': 3 } })
  const hasWaited = times[1]! - times[0]! > 900 && times[2]! - times[1]! > 1_900
  return { hasWaited, letter: await fixture.cli('consume dlq.$ -n 1') }
})

scenario('the commands consume, describe, move and delete a share group', 'commands', async fixture => {
  await fixture.add('a', 'b', 'c')
  const released = await fixture.cli('consume $ --share $ -n 1 --release -f %v,%c\\n')
  await sleep(1_200) // Loggerhead's backoff
  const accepted = await fixture.cli('consume $ --share $ -n 2 -f %v,%c\\n')
  await fixture.reachLag(1)
  await fixture.cli('group seek $ --to 1')
  const described = await fixture.cli('group describe $')
  const moved = await fixture.cli('consume $ --share $ -n 2 -f %v,%c\\n')
  const forgotten = await fixture.cli('group delete-offsets $ --topics $')
  return { released, accepted, described, moved, forgotten, deleted: await fixture.cli('group delete $') }
})
