/**
 * The rows of the matrix, in which an application writes and reads through a real client. One process of the
 * client serves all sides, and stays for the next cell, so that it is equally warm for each of them.
 */
import { join } from 'node:path'
import type { Broker } from '../../brokers.ts'
import { isUndecided, median } from '../../finding.ts'
import { load } from '../../load.ts'
import { type Bench, contenders } from '../bench.ts'
import { Application } from '../matrix/application.ts'
import { type Cell, cells, mainCells, variations, waitsForSyncs } from '../matrix/cells.ts'
import { type CellMeasurements, type CellSides, cellFindings, Quantity } from '../matrix/goals.ts'
import { startSecured } from '../matrix/secure-listener.ts'
import { Session, type TurnUsage } from '../matrix/session.ts'
import { inTurn, warmUp } from '../turns.ts'
import type { Row } from './row.ts'

/** The steady rate, as a share of the slower broker's throughput. */
const STEADY_SHARE = 0.4
/** Closer to its throughput, the latency of a side would only show how long the turn is. */
const SUSTAINED_SHARE_MAX = 0.8
/** The shares of `--warm-up` for the first cell of a broker, for that of a client, and for any other. */
const WARM_UP_SHARE = { broker: 0.6, client: 0.25, cell: 0.1 }
/** In a cell that warms slowly, each broker gets at least this multiple of `--warm-up`. */
const SLOW_WARM_UP_FACTOR = 3
const BACKLOG_RECORDS = 2e6
const LONG_SECONDS = 600

type Pair<T> = { ours: T; kafka: T }

/** A cell whose sessions are open. */
interface Stage {
  bench: Bench
  cell: Cell
  brokers: Pair<Broker>
  sessions: CellSides<Session>
  warm(turn: (session: Session, seconds: number) => Promise<TurnUsage>): Promise<void>
}

const atFullSpeed = (session: Session, seconds: number) => session.run(seconds)

const speedOf = (turns: TurnUsage[]) => median(turns.map(turn => turn.recordsPerSecond))

const steadyRate = (...sides: TurnUsage[][]) =>
  Number((STEADY_SHARE * Math.min(...sides.map(speedOf))).toPrecision(2))

/** Takes the median of three, so that a stall of the disk does not widen the goal. */
async function syncP99Ms({ options: { folder, seconds } }: Bench): Promise<number> {
  const probe = async () =>
    (await load('syncs', undefined, { folder, rate: 1_000, seconds: seconds / 5 })).p99Ms
  return median([await probe(), await probe(), await probe()])
}

function findingsOf(cell: Cell, measurements: CellMeasurements) {
  return cellFindings({ ...measurements, waitsForSyncs: waitsForSyncs.includes(cell.id) })
}

/** Measures three times as many rounds if the first ones leave a goal undecided. All of them count. */
async function untilDecided<Sides extends Record<string, unknown[]>>(
  cell: Cell,
  rounds: (roundsFactor: number) => Promise<Sides>,
  measurementsOf: (turns: Sides) => CellMeasurements,
  quantities: readonly string[] = [Quantity.throughput, Quantity.cpu],
): Promise<Sides> {
  const turns = await rounds(1)
  const findings = findingsOf(cell, measurementsOf(turns)).filter(({ what }) => quantities.includes(what))
  if (findings.some(isUndecided))
    for (const [side, more] of Object.entries(await rounds(2))) turns[side]!.push(...more)
  return turns
}

async function writeAndRead({ bench, cell, sessions, warm }: Stage): Promise<CellMeasurements> {
  await warm(atFullSpeed)
  await sessions.syncing?.run(bench.options.seconds)
  // A sync of the whole disk would disturb the latencies that follow it.
  const turnsAt = (rate: number, sides: Pair<Session>) => (roundsFactor: number) =>
    inTurn(bench, sides, (session: Session, seconds) => session.run(seconds / 2, rate), {
      roundsFactor,
      settles: !rate,
    })
  const full: CellSides<TurnUsage[]> = await untilDecided(cell, turnsAt(0, sessions), full => ({ full }))
  const rate = steadyRate(full.ours, full.kafka, ...(waitsForSyncs.includes(cell.id) ? [full.syncing!] : []))
  const allSustain = Object.values(full).every(turns => rate <= SUSTAINED_SHARE_MAX * speedOf(turns))
  const sides = allSustain ? sessions : { ours: sessions.ours, kafka: sessions.kafka }
  const steady = { rate, syncMs: await syncP99Ms(bench) }
  const turns = await untilDecided(cell, turnsAt(rate, sides), turns => ({ steady: { ...steady, turns } }), [
    Quantity.p99,
  ])
  return { full, steady: { ...steady, turns } }
}

async function readBacklog({ bench, cell, brokers, sessions }: Stage): Promise<CellMeasurements> {
  const { ours, kafka } = sessions
  for (const session of [ours, kafka]) await session.send(BACKLOG_RECORDS * bench.options.scale)
  const file = join(brokers.ours.nodes[0]!.place.dataFolder, ours.topic)
  const server = await bench.bare({ kind: 'node-backlog', file })
  const reads = { ours: () => ours.reread(), kafka: () => kafka.reread(), bare: () => ours.reread(server) }
  const rounds = (roundsFactor: number) =>
    inTurn(bench, reads, (read: () => Promise<TurnUsage>) => read(), { roundsFactor })
  const measurementsOf = ({ bare, ...full }: Record<keyof typeof reads, TurnUsage[]>) => ({
    full,
    bareMicrosecondsPerRecord: bare.map(turn => turn.cpuMicrosecondsPerRecord),
  })
  await rounds(1.5) // the warm-up, which is long because a turn has only 25 requests
  return measurementsOf(await untilDecided(cell, rounds, measurementsOf))
}

/**
 * Loads each broker without a pause, so that all its work in the background counts. They run one after the
 * other, because the syncs of one would otherwise wait while the disk writes the dirty pages of the other.
 */
async function runLong({ bench, cell, brokers, sessions, warm }: Stage): Promise<CellMeasurements> {
  const { folder, scale } = bench.options
  await warm(atFullSpeed)
  const full = await inTurn(bench, sessions as Pair<Session>, atFullSpeed, { roundsFactor: 1 / 2 })
  const [rate, syncMs] = [steadyRate(full.ours, full.kafka) / 2, await syncP99Ms(bench)]
  const runOn = async (broker: Broker) => {
    await using application = await Application.start(cell.load.client, folder)
    const session = await Session.open(application, broker, cell)
    const turn = await session.run(LONG_SECONDS * scale, rate)
    // Brokers look for old segments every five minutes, which a trial of the row does not last.
    if (scale === 1 && (await session.startOffsets()).includes(0))
      throw new Error(`void: retention has not deleted a segment of every partition of ${broker.kind}`)
    await session.close()
    return turn
  }
  const turns = await inTurn(bench, brokers, runOn, { roundsFactor: 1 / bench.options.rounds })
  return { steady: { turns, rate, syncMs } }
}

let current: Application | undefined
const warmed = new WeakSet<Broker | Application>()

async function applicationFor({ load: { client } }: Cell, folder: string): Promise<Application> {
  if (current?.client === client && current.process.isRunning) return current
  await current?.[Symbol.asyncDispose]()
  current = await Application.start(client, folder)
  return current
}

async function openStage(bench: Bench, cell: Cell, application: Application): Promise<Stage> {
  const start = async (side: keyof typeof contenders) =>
    cell.kind === 'secure'
      ? startSecured(bench, contenders[side], cell.id)
      : { broker: await bench.shared(side, cell.nodes), access: undefined }
  const [ours, kafka] = [await start('ours'), await start('kafka')]
  const open = ({ broker, access }: typeof ours, settings = {}) =>
    Session.open(
      application,
      broker,
      { ...cell, topicSettings: { ...cell.topicSettings, ...settings } },
      access,
    )
  const sessions: CellSides<Session> = { ours: await open(ours), kafka: await open(kafka) }
  if ([...mainCells, ...waitsForSyncs].includes(cell.id))
    sessions.syncing = await open(kafka, { 'flush.messages': '1' })
  const brokers = { ours: ours.broker, kafka: kafka.broker }
  const warm: Stage['warm'] = async turn => {
    const newcomer = !warmed.has(brokers.kafka) ? 'broker' : warmed.has(application) ? 'cell' : 'client'
    warmed.add(brokers.kafka).add(application)
    const slice = async (broker: Broker, seconds: number) => {
      const session = broker === brokers.ours ? sessions.ours : sessions.kafka
      const usage = await turn(session, newcomer === 'broker' ? seconds : bench.options.seconds / 2)
      return {
        requestsPerSecond: usage.recordsPerSecond,
        cpuMicrosecondsPerRequest: usage.cpuMicrosecondsPerRecord,
      }
    }
    await warmUp(bench, brokers, slice, {
      share: WARM_UP_SHARE[newcomer] * cell.nodes,
      secondsMin: cell.warmsSlowly ? SLOW_WARM_UP_FACTOR * bench.options.warmUpSecondsMax : 0,
    })
  }
  return { bench, cell, brokers, sessions, warm }
}

const methods = { usual: writeAndRead, secure: writeAndRead, 'only-reads': readBacklog, long: runLong }

const rowOf = (cell: Cell): Row => ({
  id: cell.id,
  title: cell.title,
  sets: cell.kind === 'long' ? [] : ['matrix', variations.includes(cell) ? 'app' : cell.load.client],
  isOnRequest: !mainCells.includes(cell.id),
  async measure(bench) {
    const application = await applicationFor(cell, bench.options.folder)
    try {
      const stage = await openStage(bench, cell, application)
      const measurements = await methods[cell.kind ?? 'usual'](stage)
      for (const session of Object.values(stage.sessions)) await session.close()
      return findingsOf(cell, measurements)
    } catch (error) {
      // Its open sessions would look for their brokers during the next rows.
      await application[Symbol.asyncDispose]()
      throw error
    }
  },
})

/** The rows by the brokers that they need. */
export const matrixRows = {
  oneNode: cells.filter(({ nodes, kind }) => nodes === 1 && kind !== 'secure').map(rowOf),
  threeNodes: cells.filter(({ nodes }) => nodes === 3).map(rowOf),
  secure: cells.filter(({ kind }) => kind === 'secure').map(rowOf),
}
