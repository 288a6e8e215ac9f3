/**
 * Tests a broker without a disk reserve, whose disk becomes completely full many times, at random moments.
 *
 * At such a moment, the broker may be writing anything: the journal, a new segment, a checkpoint, a compacted
 * segment, metadata or group records. When there is space again, everything must continue without a restart.
 * In some rounds, the process is killed while the disk is full. After the restart, the data must be intact.
 */

import { createTopic, fetch, listOffset, produce } from '../support/clients/requests.ts'
import { Connection, readBatches, recordBatch } from '../support/clients/wire.ts'
import type { Draw } from '../support/harness/draw.ts'
import { sleep, until } from '../support/harness/process.ts'
import type { Report } from '../support/harness/report.ts'
import { SmallDisk, type SmallDiskKind } from '../support/harness/small-disk.ts'
import { AdminChurn } from './admin-churn.ts'
import { ObservedBroker } from './observed-broker.ts'
import { Workload } from './workload.ts'

const diskMegabytes = 192
/**
 * The maximum time until all clients are served again after space has become free. The broker needs a second
 * to notice the free space, and the machine may be busy.
 */
const resumeMs = 10_000
/** The maximum number of log lines about the full disk, each time it becomes full. */
const linesMax = 10
const crashesWhenFull = 3
/**
 * The number of rounds after which the test uses a new disk. The tested topic keeps all its records, because
 * the test checks them at the end. So the records of more rounds would not fit on the disk.
 */
const roundsOfDisk = 6

const settings = {
  'loggerhead.disk.reserve.bytes': '0',
  // The journal is small. So it is often full, and the broker must write many checkpoints.
  'loggerhead.journal.bytes': `${4 << 20}`,
  'log.cleaner.backoff.ms': '200',
  'log.retention.check.interval.ms': '500',
  'log.retention.bytes': `${6 << 20}`,
  'log.segment.delete.delay.ms': '500',
}

export async function noSpace(
  kind: SmallDiskKind,
  rounds: number,
  draw: Draw,
  report: Report,
): Promise<void> {
  for (let done = 0; done < rounds; done += roundsOfDisk)
    await oneDisk(kind, Math.min(roundsOfDisk, rounds - done), draw, report)
}

async function oneDisk(kind: SmallDiskKind, rounds: number, draw: Draw, report: Report): Promise<void> {
  const disk = await SmallDisk.create(kind, diskMegabytes)
  const logFile = `${disk.mountPoint}.log`
  const broker = await ObservedBroker.create({ folder: `${disk.mountPoint}/broker`, settings, logFile })
  let load: Load | undefined
  try {
    await broker.process.start()
    load = await Load.start(broker)
    for (let round = 1; round <= rounds; round++) {
      await load.workload.progress()
      const how = round % 3 === 0 ? 'killed while full' : 'continued without a restart'
      const problems =
        round % 3 === 0 ? await crashLoop(disk, load, draw) : await fillAndFree(disk, load, draw)
      const { acknowledged, commits } = load.workload
      report.judge(
        `${kind} without room ${round}/${rounds}, ${how}: ${acknowledged} records, ${commits} commits, ` +
          `${load.churn.rounds} rounds of administration`,
        problems,
      )
      if (problems.length > 0) return
    }
    await load.workload.progress()
    const problems = await load.finish()
    if ((await broker.process.stop()) !== 0) problems.push('the broker did not stop properly')
    report.judge(`${kind} without room: every log read from its start, and checked`, [
      ...problems,
      ...(await broker.check()),
      ...(await unexpectedLines(broker, rounds)),
    ])
  } catch (error) {
    report.fail(`${kind} without room`, [String(error), ...(await broker.lastLines())])
  } finally {
    await load?.abandon()
    await broker.process.remove()
    await disk.remove()
  }
}

/**
 * Returns log lines that a full disk must not cause, such as those about damage or an offline directory. Also
 * returns a problem if there are too many log lines about the full disk.
 */
async function unexpectedLines(broker: ObservedBroker, rounds: number): Promise<string[]> {
  const problems: string[] = []
  const told = (await broker.lines('storage-background')).length
  if (told > linesMax * rounds * (crashesWhenFull + 1))
    problems.push(`the full disk was logged ${told} times`)
  for (const event of ['log-dir-offline', 'log-damaged', 'broken', 'unknown-error', 'compaction-uncleanable'])
    for (const line of await broker.lines(event)) problems.push(JSON.stringify(line))
  return problems
}

class Load {
  readonly broker: ObservedBroker
  readonly workload: Workload
  readonly churn: AdminChurn
  readonly keys: CompactedKeys

  private constructor(broker: ObservedBroker, workload: Workload, keys: CompactedKeys) {
    this.broker = broker
    this.workload = workload
    this.keys = keys
    this.churn = new AdminChurn(broker.process, { topic: workload.topic, partition: 0 })
    this.churn.start()
  }

  static async start(broker: ObservedBroker): Promise<Load> {
    // Retention must not delete records that are checked at the end.
    const workload = await Workload.start(broker.process, { 'retention.bytes': '-1' })
    const keys = await CompactedKeys.start(broker)
    return new Load(broker, workload, keys)
  }

  /** Waits until all clients make progress again. Returns a problem if this took longer than `resumeMs`. */
  async resumes(what: string): Promise<string[]> {
    const began = performance.now()
    const rounds = this.churn.rounds
    await this.workload.progress()
    await until('a whole round of administration', () => this.churn.rounds > rounds + 1)
    const ms = Math.round(performance.now() - began)
    return ms > resumeMs ? [`clients continued only ${ms} ms after ${what}`] : []
  }

  /**
   * Checks that the broker still has everything that was acknowledged or read. During the check, there are no
   * administrative requests and no writes to the compacted topic.
   */
  async check(): Promise<string[]> {
    await this.churn.stop()
    await this.keys.stop()
    const problems = [
      ...(await this.workload.check()),
      ...(await this.churn.check()),
      ...(await this.keys.check()),
    ]
    this.churn.start()
    this.keys.start()
    return problems
  }

  async finish(): Promise<string[]> {
    await this.churn.stop()
    await this.keys.stop()
    return [...(await this.workload.finish()), ...(await this.churn.check()), ...(await this.keys.check())]
  }

  async abandon(): Promise<void> {
    await Promise.all([this.workload.abandon(), this.churn.stop(), this.keys.stop()])
  }
}

async function fillAndFree(disk: SmallDisk, load: Load, draw: Draw): Promise<string[]> {
  // Usually leaves a little space, so that the disk becomes full in the middle of an operation.
  await disk.fill(draw(3) === 0 ? 0 : 4_096 * (1 + draw(600)))
  await sleep(500 + draw(1_000))
  await disk.fill(0)
  await sleep(500 + draw(1_500))
  if (!load.broker.process.isRunning) return ['the broker has ended', ...(await load.broker.lastLines())]
  await disk.free()
  const problems = await load.resumes('there was space again')
  return [...problems, ...(await load.check())]
}

async function crashLoop(disk: SmallDisk, load: Load, draw: Draw): Promise<string[]> {
  const { process } = load.broker
  await disk.fill(4_096 * draw(300))
  await sleep(500 + draw(1_000))
  await disk.fill(0)
  await process.kill()
  for (let crash = 0; crash < crashesWhenFull; crash++) {
    await disk.fill(0)
    const starting = process.start().catch(() => {})
    await sleep(draw(1_500))
    await process.kill()
    await starting
  }
  await disk.free()
  await process.start()
  const problems = await load.check()
  // The time limit does not apply here, because the group members from before the crash must time out first.
  await load.resumes('the restarted broker had space')
  return problems
}

const compacted = { topic: 'compacted', partition: 0 }
const keyCount = 50

/**
 * Continuously writes new values for a few keys to a compacted topic. `check` verifies that the last
 * acknowledged value of each key is still there.
 */
class CompactedKeys {
  readonly #broker: ObservedBroker
  readonly #acknowledged = new Map<number, number>()
  readonly #tried = new Map<number, number>()
  #next = 0
  #isStopping = false
  #connection: Connection | undefined
  #running: Promise<void> | undefined

  private constructor(broker: ObservedBroker) {
    this.#broker = broker
  }

  static async start(broker: ObservedBroker): Promise<CompactedKeys> {
    const connection = await Connection.open(broker.process.host, broker.process.port)
    const created = await createTopic(connection, compacted.topic, 1, {
      'cleanup.policy': 'compact',
      'segment.bytes': '1048576',
      'min.cleanable.dirty.ratio': '0.01',
    })
    if (created !== 0) throw new Error(`CreateTopics answered ${created}`)
    connection.close()
    const keys = new CompactedKeys(broker)
    keys.start()
    return keys
  }

  start(): void {
    this.#isStopping = false
    this.#running = this.#run()
  }

  async stop(): Promise<void> {
    this.#isStopping = true
    this.#connection?.close()
    await this.#running
  }

  async #run(): Promise<void> {
    while (!this.#isStopping) await this.#runConnection().catch(() => sleep(50))
  }

  async #runConnection(): Promise<void> {
    const { host, port } = this.#broker.process
    const connection = await Connection.open(host, port)
    this.#connection = connection
    try {
      while (!this.#isStopping) {
        const number = this.#next++
        const key = number % keyCount
        this.#tried.set(key, number)
        const value = Buffer.from(`${number} ${'.'.repeat(10_000)}`)
        const { errorCode } = await produce(
          connection,
          compacted,
          recordBatch([{ key: Buffer.from(`${key}`), value }]),
        )
        if (errorCode === 0) this.#acknowledged.set(key, number)
        else await sleep(20)
        await sleep(2)
      }
    } finally {
      connection.close()
    }
  }

  /**
   * Returns the keys that have lost their last acknowledged value. Must not be called while values are being
   * written.
   */
  async check(): Promise<string[]> {
    const { host, port } = this.#broker.process
    const connection = await Connection.open(host, port)
    try {
      return await this.#compare(connection)
    } finally {
      connection.close()
    }
  }

  async #compare(connection: Connection): Promise<string[]> {
    const found = new Map<number, number>()
    const { offset: end } = await listOffset(connection, compacted, -1)
    for (let next = 0; next < end;) {
      const { errorCode, bytes } = await fetch(connection, compacted, next)
      if (errorCode !== 0) return [`Fetch of the compacted topic answered ${errorCode}`]
      const records = readBatches(bytes).filter(({ offset }) => offset >= next)
      if (records.length === 0) break
      for (const { value } of records) found.set(numberIn(value) % keyCount, numberIn(value))
      next = records.at(-1)!.offset + 1
    }
    const problems: string[] = []
    for (const [key, number] of this.#acknowledged) {
      const there = found.get(key) ?? -1
      if (there < number || there > this.#tried.get(key)!)
        problems.push(`key ${key} has the value ${there}, acknowledged was ${number}`)
    }
    return problems
  }
}

function numberIn(value: Buffer | null): number {
  return Number.parseInt(value?.toString('latin1', 0, 16) ?? '', 10)
}
