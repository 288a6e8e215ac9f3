/**
 * Scheduled jobs while workers and brokers are killed, lose power or are cut off, and the cleaner runs.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { ScheduledQueue } from '../../../../test/support/fixtures/scheduled-queue.ts'
import { casesByEffort } from '../../../../test/support/harness/effort.ts'
import { forEachSeed } from '../../../../test/support/harness/seeds.ts'
import { configure } from '../../../../test/workloads/topics.ts'
import type { Random } from '../../../base/random.ts'
import type { Queue } from '../job-queue.ts'

const SEEDS = casesByEffort({ quick: 2, ci: 12, long: 300 })
const WORKERS = ['a', 'b', 'c']
const FAULTS_MS = 60_000
const DELAY_MS_MAX = 10_000

/** What a call of `add` was promised. */
interface Promised {
  readonly at: number
  /** `may` if the call has failed, or if a later one for its id may have come first. */
  runs: 'must' | 'may' | 'never'
}

/** Adds, replaces and cancels the jobs of one id after another. Each job has a value of its own. */
async function schedule(
  fixture: ScheduledQueue,
  queue: Queue,
  random: Random,
  name: string,
  untilMs: number,
) {
  const promises = new Map<string, Promised>()
  const succeeds = (call: Promise<unknown>) =>
    call.then(
      () => true,
      () => false,
    )
  let ofId: Promised[] = []
  for (let count = 0, id = name; fixture.now < untilMs; count++) {
    if (random.below(2) === 0) [id, ofId] = [`${name}${count}`, []]
    const [value, at] = [`${name}${count}`, fixture.now + random.below(DELAY_MS_MAX / (1 + random.below(50)))]
    const cancels = random.below(4) === 0
    const isStored = await succeeds(cancels ? queue.cancel(id) : queue.add({ id, value, at }))
    for (const earlier of ofId.filter(({ runs }) => runs !== 'never')) {
      const hasRun = fixture.runs.some(run => promises.get(run.value) === earlier)
      if (!hasRun) earlier.runs = isStored && fixture.now < earlier.at ? 'never' : 'may'
    }
    if (!cancels) promises.set(value, { at, runs: isStored ? 'must' : 'may' })
    if (!cancels) ofId.push(promises.get(value)!)
    // A call that has failed can still take effect later.
    if (!isStored) [id, ofId] = [`${name}${count}-next`, []]
    await fixture.cluster.pause(random.below(300))
  }
  return promises
}

function isTransactionOpen({ cluster }: ScheduledQueue): boolean {
  const { log } = cluster.partitionOn(1, 'jobs')
  return Array.from(log.producers.inTransaction()).length > 0
}

async function disturb(fixture: ScheduledQueue, random: Random, untilMs: number): Promise<void> {
  const { cluster } = fixture
  const { network } = cluster.simulation
  while (fixture.now < untilMs) {
    await cluster.pause(random.below(4_000))
    // Transactions are short, so a fault at a random time would rarely meet one.
    for (let left = 2_000; left > 0 && !isTransactionOpen(fixture); left--) await cluster.pause(0.5)
    const [worker, nodeId] = [WORKERS[random.below(WORKERS.length)]!, 1 + random.below(3)]
    const [fault, end] = [random.below(4), random.below(2) === 0 ? 'kill' : 'cutPower'] as const
    if (fault === 0) cluster.hosts.get(nodeId)![end]()
    else if (fault === 1) for (const id of cluster.nodes) network.cut(worker, `broker-${id}`)
    else fixture.host(worker)[end]()
    await cluster.pause(random.below(fault === 1 ? 12_000 : 2_000))
    network.heal()
    if (fault === 0) await cluster.start(nodeId)
    else if (fault > 1) while (!(await fixture.work(worker).catch(() => false))) await cluster.pause(100)
  }
}

async function story(fixture: ScheduledQueue, queue: Queue): Promise<void> {
  const { cluster } = fixture
  const random = cluster.simulation.random.fork('story')
  await queue.add({ id: 'tick', value: 'tick', cron: '*/2 * * * * *' })
  const cleanOften = { 'segment.ms': 2_000, 'min.cleanable.dirty.ratio': 0 }
  await configure(cluster.client, 'topic', 'jobs.schedules', cleanOften)
  await Promise.all(WORKERS.map(name => fixture.work(name)))
  const untilMs = fixture.now + FAULTS_MS
  const callers = ['p', 'q', 'r'].map(name => schedule(fixture, queue, random.fork(name), name, untilMs))
  await disturb(fixture, random, untilMs)
  const promises = new Map((await Promise.all(callers)).flatMap(some => [...some]))
  await cluster.pause(DELAY_MS_MAX + 60_000)

  const delivered = (await fixture.delivered()).map(({ value, headers, timestamp }) => {
    return { value: String(value), at: JSON.parse(String(headers[0]!.value)).at as number, timestamp }
  })
  const names = delivered.map(({ value, at }) => `${value}@${at}`)
  const ran = new Set(fixture.values)
  const valuesThat = (runs: Promised['runs']) =>
    [...promises.keys()].filter(v => promises.get(v)!.runs === runs)
  expect({
    lost: valuesThat('must').filter(value => !ran.has(value)),
    cancelled: valuesThat('never').filter(value => ran.has(value)),
    early: fixture.runs.filter(
      ({ value, wallMs, schedule }) => wallMs < (promises.get(value) ?? schedule!).at,
    ),
    twice: names.filter((name, index) => names.indexOf(name) !== index),
    left: (await queue.scheduled()).map(({ id }) => id),
  }).toEqual({ lost: [], cancelled: [], early: [], twice: [], left: ['tick'] })
  const ticks = delivered.filter(({ value }) => value === 'tick')
  // A tick that was missed is not made up for, so each one is due after its predecessor was delivered.
  expect(ticks.filter(({ at }, index) => at <= (ticks[index - 1]?.timestamp ?? 0))).toEqual([])
  expect(ticks.at(-1)!.at).toBeGreaterThan(fixture.now - 5_000)
  expect(Math.min(valuesThat('must').length, valuesThat('never').length)).toBeGreaterThan(10)
}

test('no scheduled job is lost, early or delivered twice while workers and brokers fail', () =>
  forEachSeed(SEEDS, seed =>
    ScheduledQueue.play(story, { brokers: 3, seed, settings: { 'log.cleaner.backoff.ms': 1_000 } }),
  ))
