/** Scheduled jobs on Loggerhead and on Apache Kafka, while processes are killed with SIGKILL. */
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { openQueue } from '../../src/queue.ts'
import { testClientFor } from '../../test/support/clients/heartbeat-member.ts'
import { type BrokerKind, type BrokerProcess, startBroker } from '../../test/support/harness/broker.ts'
import { launchLines, sleep, until } from '../../test/support/harness/process.ts'
import { readAll } from '../../test/workloads/topics.ts'
import { answerOfPeer } from '../support/peer-answers.ts'
import { warmUp } from '../support/warm-up.ts'

const JOBS = 1_000
const PERIOD_MS = 12_000
const WAIT_MS = 120_000
const settings = {
  'offsets.topic.num.partitions': '1',
  'transaction.state.log.num.partitions': '1',
  'share.coordinator.state.topic.num.partitions': '1',
}

/** kafkajs cannot judge this: it lets aborted records through if their transactions overlap. */
async function committedValues(broker: BrokerProcess): Promise<string[]> {
  const read = async () =>
    (await readAll(testClientFor(broker.bootstrap), 'jobs', 1)).map(({ value }) => String(value))
  return until(
    'the promoted job',
    () => read().then(values => values.includes('promoted') && values),
    WAIT_MS,
  )
}

async function play(kind: BrokerKind) {
  await using stack = new AsyncDisposableStack()
  const broker = stack.adopt(await startBroker(kind, { settings }), broker => broker.remove())
  await warmUp(broker)
  const queue = stack.use(await openQueue({ brokers: [broker.bootstrap], topic: 'jobs', timeoutMs: 30_000 }))
  const firstRuns = new Map<string, number>()
  const startWorker = async () => {
    let isReady = false
    const program = [join(import.meta.dirname, 'schedule-worker.ts'), broker.bootstrap]
    const worker = launchLines(process.execPath, program, `${broker.logFile}.workers`, line => {
      const [value, time] = line.split(' ') as [string, string]
      if (line === 'ready') isReady = true
      else firstRuns.set(value, Math.min(Number(time), firstRuns.get(value) ?? Number.POSITIVE_INFINITY))
    })
    stack.defer(() => worker.kill('SIGKILL'))
    await until('a worker', () => isReady, WAIT_MS)
    return worker
  }
  const workers = await Promise.all([startWorker(), startWorker()])

  const start = Date.now() + 1_000
  const times = Array.from({ length: JOBS }, (_, index) => start + (index * PERIOD_MS) / JOBS)
  await Promise.all(times.map((at, index) => queue.add({ id: `${index}`, value: index, at })))
  await queue.add({ id: 'cancelled', value: 'cancelled', at: start + PERIOD_MS })
  await queue.add({ id: 'promoted', value: 'promoted', cron: '0 0 1 1 *' })
  await queue.cancel('cancelled')
  await until('the first jobs', () => firstRuns.size > 50, WAIT_MS)
  // A single node of Kafka 4.4 skips the markers of a transaction that expires while it restarts. That
  // transaction then hangs.
  for (const victim of ['worker', kind === 'kafka' ? 'worker' : 'broker', 'worker'])
    if (victim === 'broker') await broker.kill().then(() => broker.start())
    else {
      workers.shift()!.kill('SIGKILL')
      workers.push(await startWorker())
      await sleep(1_000)
    }
  await until('all jobs', () => firstRuns.size >= JOBS, WAIT_MS)
  await queue.promote('promoted')

  const values = await committedValues(broker)
  return {
    lost: times.filter((_, index) => !firstRuns.has(`${index}`)).length,
    early: times.filter((at, index) => firstRuns.get(`${index}`)! < at).length,
    twice: values.length - new Set(values).size,
    others: values.filter(value => !/^\d+$/.test(value)),
    scheduled: (await queue.scheduled()).map(({ id }) => id),
  }
}

const title = 'no scheduled job is lost, early or delivered twice while processes are killed'
test(title, { timeout: 600_000 }, async () => {
  const expected = { lost: 0, early: 0, twice: 0, others: ['promoted'], scheduled: ['promoted'] }
  expect(await play('loggerhead')).toEqual(expected)
  expect(await answerOfPeer(`schedules > ${title}`, () => play('kafka'))).toEqual(expected)
})
