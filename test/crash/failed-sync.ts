/**
 * Tests a broker whose disk fails under load.
 *
 * After a failed fsync, nobody knows what the disk contains. So a broker with a single log directory must
 * exit, and must not acknowledge any more records. When the disk works again, a restarted broker must have
 * every acknowledged record.
 */
import { readFile } from 'node:fs/promises'
import { type BrokerKind, type BrokerProcess, createBroker } from '../support/harness/broker.ts'
import { injectFault, injectionObstacle, syncCalls, writeCalls } from '../support/harness/injection.ts'
import { until } from '../support/harness/process.ts'
import type { Report } from '../support/harness/report.ts'
import { Volume } from '../support/harness/volume.ts'
import { Workload } from './workload.ts'

/**
 * Causes a real failure: the storage below the file system becomes full. So fsync fails with EIO, and the
 * file system stops working.
 */
export async function fullStorage(kind: BrokerKind, report: Report): Promise<void> {
  const volume = await Volume.create(1_024, 160)
  try {
    const logFile = `${volume.mountPoint}.log`
    const broker = await createBroker(kind, { folder: `${volume.mountPoint}/broker`, logFile })
    await volume.sync()
    await failAndHeal(broker, 'storage full below the file system', report, {
      begin: async () => {},
      heal: () => volume.makeRoom(1_100),
    })
  } finally {
    await volume.remove()
  }
}

/**
 * The failures that strace injects into the broker's system calls. In each thread, they begin with the tenth
 * call.
 *
 * After such a failure, the page cache contains data that never reached the disk. If a restarted broker
 * relied on this data, it would lose records in the next power cut. So the test cuts the power twice: before
 * the restart, and after it has read the records from the restarted broker. The broker must still have these
 * records after the second power cut.
 */
const injections = {
  'sync fails': `${syncCalls}:error=EIO`,
  'write fails': `${writeCalls}:error=EIO`,
  // The journal's files are allocated in advance, so a working disk never reports ENOSPC for them. The broker
  // must treat this error as a failure of the disk.
  'no space left': `${writeCalls}:error=ENOSPC`,
} as const

export async function injectedFailures(kind: BrokerKind, hasVolumes: boolean, report: Report): Promise<void> {
  const obstacle = await injectionObstacle()
  if (obstacle) return report.skip('injected disk failures', obstacle)
  for (const [what, injection] of Object.entries(injections)) {
    if (hasVolumes) await failAndCut(kind, what, injection, report)
    else {
      const broker = await createBroker(kind)
      const begin = () => beginInjection(broker, injection)
      await failAndHeal(broker, `${what} (${injection})`, report, { begin, heal: async () => {} })
    }
  }
}

async function beginInjection(broker: BrokerProcess, injection: string): Promise<void> {
  await injectFault(broker.pid, { inject: `${injection}:when=10+` }, broker.logFile)
}

async function failAndCut(kind: BrokerKind, what: string, injection: string, report: Report): Promise<void> {
  const volume = await Volume.create(1_024)
  const logFile = `${volume.mountPoint}.log`
  const broker = await createBroker(kind, { folder: `${volume.mountPoint}/broker`, logFile })
  const cut = async () => {
    await volume.cutPower()
    await broker.kill()
    await volume.restorePower()
  }
  try {
    await volume.sync()
    await failAndHeal(broker, `${what} (${injection}), then a power cut`, report, {
      begin: () => beginInjection(broker, injection),
      heal: cut,
      cutAgain: cut,
    })
  } finally {
    await volume.remove()
  }
}

interface Failure {
  begin(): Promise<void>
  heal(): Promise<void>
  /** Cuts the power of the restarted broker. */
  cutAgain?(): Promise<void>
}

async function failAndHeal(
  broker: BrokerProcess,
  what: string,
  report: Report,
  { begin, heal, cutAgain }: Failure,
): Promise<void> {
  let workload: Workload | undefined
  try {
    await broker.start()
    workload = await Workload.start(broker)
    await workload.progress()
    await begin()
    await until('the broker to end by itself', () => !broker.isRunning, 60_000)
    const problems = await lastWords(broker)
    await heal()
    await broker.start()
    problems.push(...(await workload.check()))
    if (cutAgain) {
      await cutAgain()
      await broker.start()
      problems.push(...(await workload.check()))
    }
    if (problems.length === 0) {
      await workload.progress()
      problems.push(...(await workload.finish()))
    }
    report.judge(`${what}: exited, and restarted with ${workload.acknowledged} records`, problems)
  } catch (error) {
    report.fail(what, [String(error)])
  } finally {
    await workload?.abandon()
    await broker.remove()
  }
}

/**
 * Checks that the broker has exited with code 1, so that a supervisor notices the failure. Also checks that
 * the log reports the failure exactly once.
 */
async function lastWords(broker: BrokerProcess): Promise<string[]> {
  if (broker.kind !== 'loggerhead') return []
  const problems: string[] = []
  const code = await broker.stop()
  if (code !== 1) problems.push(`it exited with ${code}`)
  const lines = (await readFile(broker.logFile, 'utf8')).split('\n')
  const count = (event: string) => lines.filter(line => line.includes(`"event":"${event}"`)).length
  for (const event of ['log-dir-offline', 'failed'])
    if (count(event) !== 1) problems.push(`there are ${count(event)} lines of ${event}, not one`)
  return problems
}
