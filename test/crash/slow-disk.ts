/**
 * Tests a broker with a slow disk. First, every write and every fsync takes 100 to 500 ms. Then a write is
 * blocked for many seconds.
 *
 * The broker must not acknowledge records before they are on disk. In the meantime, it must answer all other
 * requests. No record may be lost or repeated.
 */
import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { fetch, listOffset, topicNames } from '../support/clients/requests.ts'
import { Connection } from '../support/clients/wire.ts'
import type { Draw } from '../support/harness/draw.ts'
import {
  type Injection,
  injectFault,
  injectionObstacle,
  syncCalls,
  writeCalls,
} from '../support/harness/injection.ts'
import { sleep } from '../support/harness/process.ts'
import type { Report } from '../support/harness/report.ts'
import { temporaryFolder } from '../support/harness/temporary-folder.ts'
import { ObservedBroker } from './observed-broker.ts'
import { Workload } from './workload.ts'

/**
 * The maximum time for the response to a request that does not write. It is long, because the machine may be
 * busy.
 */
const answerMs = 1_000

export interface SlowOptions {
  stuckMs: number
  slowRounds: number
}

export async function slowDisk(
  { stuckMs, slowRounds }: SlowOptions,
  draw: Draw,
  report: Report,
): Promise<void> {
  const obstacle = await injectionObstacle()
  if (obstacle) return report.skip('slow and stuck syncs', obstacle)
  const { folder, remove } = await temporaryFolder()
  const broker = await ObservedBroker.create({ folder, settings: {} })
  let workload: Workload | undefined
  try {
    await broker.process.start()
    workload = await Workload.start(broker.process)
    await workload.progress()
    // Both sides load code for their first request, and strace makes each system call of that very slow.
    await answersInTime(broker, workload)
    for (let round = 1; round <= slowRounds; round++) {
      const delayMs = 100 + draw(400)
      const problems = await underSlowDisk(broker, workload, delayMs)
      report.judge(`a disk that takes ${delayMs} ms: acknowledgements wait, other requests do not`, problems)
    }
    report.judge(
      `a write that is blocked for ${stuckMs} ms: acknowledgements wait, other requests do not`,
      await underStuckWrite(broker, workload, stuckMs),
    )
    report.judge(
      'a stop during a blocked write: all acknowledged records are there',
      await stopStuck(broker, workload),
    )
    await workload.progress()
    const problems = await workload.finish()
    if ((await broker.process.stop()) !== 0) problems.push('the broker did not stop properly')
    report.judge('slow disk: every log was read from its start, and checked', [
      ...problems,
      ...(await broker.check()),
    ])
  } catch (error) {
    report.fail('slow disk', [String(error), ...(await broker.lastLines())])
  } finally {
    await workload?.abandon()
    await broker.process.remove()
    await remove()
  }
}

async function underSlowDisk(broker: ObservedBroker, workload: Workload, delayMs: number): Promise<string[]> {
  const { pid, logFile } = broker.process
  const inject = `${writeCalls},${syncCalls}:delay_enter=${delayMs * 1_000}`
  const fault = await injectFault(pid, { inject }, logFile)
  const [problems] = await Promise.all([answersInTime(broker, workload), workload.progress(60_000)])
  await fault.end()
  return problems
}

async function underStuckWrite(
  broker: ObservedBroker,
  workload: Workload,
  stuckMs: number,
): Promise<string[]> {
  const fault = await stuckJournal(broker, stuckMs)
  await sleep(500) // all earlier acknowledgements have now arrived
  const acknowledged = workload.acknowledged
  const problems = await answersInTime(broker, workload)
  if (workload.acknowledged !== acknowledged)
    problems.push(
      `${workload.acknowledged - acknowledged} records were acknowledged during the blocked write`,
    )
  await workload.progress(stuckMs + 30_000)
  await fault.end()
  return problems
}

/**
 * Delays the next journal write of each thread by `stuckMs`. This delays the acknowledgements of all
 * partitions, because they share the journal.
 */
async function stuckJournal(broker: ObservedBroker, stuckMs: number): Promise<Injection> {
  const { pid, logFile, logFolder } = broker.process
  const journal = join(logFolder, 'journal')
  const paths = (await readdir(journal)).map(name => join(journal, name))
  return injectFault(pid, { inject: `${writeCalls}:delay_enter=${stuckMs * 1_000}:when=1`, paths }, logFile)
}

async function answersInTime(broker: ObservedBroker, workload: Workload): Promise<string[]> {
  const connection = await Connection.open(broker.process.host, broker.process.port)
  const target = { topic: workload.topic, partition: 0 }
  const asks = {
    Metadata: () => topicNames(connection),
    ListOffsets: () => listOffset(connection, target, -1),
    Fetch: () => fetch(connection, target, 0),
    '/metrics': () => broker.metric('loggerhead_journal_file_bytes'),
  }
  const problems: string[] = []
  for (const [what, ask] of Object.entries(asks)) {
    const began = performance.now()
    await ask()
    const ms = Math.round(performance.now() - began)
    if (ms > answerMs) problems.push(`${what} took ${ms} ms`)
  }
  connection.close()
  return problems
}

/** Longer than a stop waits for the responses to its last requests. */
const blockedMs = 4_000
const stopMs = 10_000

async function stopStuck(broker: ObservedBroker, workload: Workload): Promise<string[]> {
  const problems: string[] = []
  // One deadline frees all writes. A delay for each would add up by the threads that happen to get them.
  const fault = await stuckJournal(broker, 60_000)
  await sleep(300)
  const began = performance.now()
  const freed = sleep(blockedMs).then(() => fault.end())
  const code = await broker.process.stop()
  const ms = Math.round(performance.now() - began)
  await freed
  if (code !== 0) problems.push(`the broker exited with ${code}`)
  if (ms > stopMs) problems.push(`the stop took ${ms} ms`)
  await broker.process.start()
  return [...problems, ...(await workload.check())]
}
