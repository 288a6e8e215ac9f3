/**
 * `npm run bench -- isolation`: measures a Kafka producer beside each service. The control is the same load
 * on a separate server of the same machine, so the difference is the cost of sharing a process.
 *
 * Invariant: the producer's latencies are compared at the rate of the slower side.
 */
import { sleep } from '../../test/support/harness/process.ts'
import type { Options } from '../blobs/bench.ts'
import { runGroup } from '../blobs/command.ts'
import { printFinding } from '../figure-text.ts'
import { load } from '../load.ts'
import { settleCores, settleDisk } from '../machine.ts'
import { atLeast, atMost, finding } from '../rounds.ts'
import type { Load } from './loads.ts'
import { type Comparison, type Service, services } from './services.ts'

const PRODUCER = { topic: 'beside', records: 1, bytes: 100, rate: 1_000 }
const WARM_UP_SECONDS = 12
/** The time that a client of a service gets to start and connect. */
const LEAD_SECONDS = 0.2
/** A control that stays below this part of its rate is the slower side. */
const RATE_TOLERANCE = 0.85

type Row = AsyncDisposableStack & { readonly options: Options }

async function measureRound({ folder, seconds }: Options, { ours, shared, separate }: Comparison) {
  const settle = () => settleCores().then(() => settleDisk(folder))
  const alone = (work: Load) => settle().then(() => work(seconds + LEAD_SECONDS))
  const besideProducer = async (work: Load, rate?: number) => {
    await settle()
    // The producer does not follow a new leader, so an election fails the row.
    const [perSecond, { p50Ms, p99Ms }] = await Promise.all([
      work(seconds + LEAD_SECONDS, rate),
      sleep(LEAD_SECONDS * 1_000).then(() => load('latency', ours.broker, { ...PRODUCER, seconds })),
    ])
    return { perSecond, p50Ms, p99Ms }
  }
  const undisturbed = await alone(shared)
  const unlimited = await besideProducer(shared)
  const control = await besideProducer(separate, unlimited.perSecond)
  const isControlSlower = control.perSecond < RATE_TOLERANCE * unlimited.perSecond
  const matched = isControlSlower ? await besideProducer(shared, control.perSecond) : unlimited
  return { undisturbed, unlimited, control, matched }
}

async function measureRow(row: Row, service: Service, nodes: number): Promise<void> {
  const comparison = await service(row.options, nodes, row)
  const { ours, shared, separate, peer, unit, timeFactor = 1 } = comparison
  const options = { ...row.options, seconds: row.options.seconds * timeFactor }
  await ours.broker.createTopic(PRODUCER.topic)
  const warmUpSeconds = WARM_UP_SECONDS * Math.min(1, options.scale)
  await load('produce', ours.broker, { ...PRODUCER, seconds: warmUpSeconds / 3, 'in-flight': 2 })
  const seconds = warmUpSeconds * timeFactor
  await Promise.all([shared(seconds), load('latency', ours.broker, { ...PRODUCER, seconds })])
  await separate(warmUpSeconds / 3)
  const rounds = await Array.fromAsync({ length: options.rounds }, () => measureRound(options, comparison))
  const place = nodes === 1 ? 'one node' : 'three nodes'
  const what = `${place}: a producer beside ${comparison.what}, against ${peer}`
  const sides = [rounds.map(round => round.matched), rounds.map(round => round.control)]
  printFinding(finding(what, 'p99 in ms', sides, sample => sample.p99Ms, atMost(2, 1.2)))
  printFinding(finding(what, 'p50 in ms', sides, sample => sample.p50Ms))
  printFinding(finding(what, unit, sides, sample => sample.perSecond))
  const speeds = [rounds.map(round => round.unlimited.perSecond), rounds.map(round => round.undisturbed)]
  const kept = `${place}: ${comparison.what} beside a producer, against none`
  printFinding(finding(kept, unit, speeds, Number, atLeast(0.5, 0.8)))
}

await runGroup<Row>({
  name: 'isolation',
  rows: Object.fromEntries(
    Object.entries(services).flatMap(([name, service]) => [
      [name, (row: Row) => measureRow(row, service, 1)],
      [`${name}-three`, (row: Row) => measureRow(row, service, 3)],
    ]),
  ),
  peers: [],
  // A peer syncs only at the end of a file, so each run must contain several uploads.
  seconds: 10,
  diskBytes: 20e9,
  needs: 'It also needs Go, kcat, and what the benchmarks s3, volumes and files need.',
  open: options => Object.assign(new AsyncDisposableStack(), { options }),
})
