/**
 * Tests a broker whose reads and writes transfer only some of the requested bytes. A broker that ignored this
 * would leave gaps in its log after a short write, or truncate its log after a short read.
 */
import { fileURLToPath } from 'node:url'
import { run } from '../support/harness/process.ts'
import type { Report } from '../support/harness/report.ts'
import { temporaryFolder } from '../support/harness/temporary-folder.ts'
import { AdminChurn } from './admin-churn.ts'
import { ObservedBroker } from './observed-broker.ts'
import { Workload } from './workload.ts'

const source = fileURLToPath(new URL('short-io.c', import.meta.url))

export async function shortIo(rounds: number, report: Report): Promise<void> {
  const { folder, remove } = await temporaryFolder()
  const library = `${folder}/short-io.so`
  const options = ['-std=c23', '-shared', '-fPIC', '-O1', '-o', library, source, '-ldl']
  const compiled = await run(process.env.CC ?? 'gcc', options).catch(() => undefined)
  if (compiled?.code !== 0) {
    await remove()
    return report.skip('short reads and writes', 'no gcc with C23 can build the library that causes them')
  }
  const env = { LD_PRELOAD: library }
  const broker = await ObservedBroker.create({
    folder,
    settings: { 'loggerhead.tail.cache.bytes': '0' },
    env,
  })
  let workload: Workload | undefined
  let churn: AdminChurn | undefined
  try {
    await broker.process.start()
    workload = await Workload.start(broker.process)
    churn = new AdminChurn(broker.process, { topic: workload.topic, partition: 0 })
    const problems: string[] = []
    for (let round = 1; round <= rounds; round++) {
      churn.start()
      await workload.progress()
      await churn.stop()
      await broker.process.kill()
      await broker.process.start()
      problems.push(...(await workload.check()), ...(await churn.check()))
    }
    await workload.progress()
    problems.push(...(await workload.finish()))
    if ((await broker.process.stop()) !== 0) problems.push('the broker did not stop properly')
    report.judge(`short reads and writes, and ${rounds} kills: every record is there`, [
      ...problems,
      ...(await broker.check()),
    ])
  } catch (error) {
    report.fail('short reads and writes', [String(error), ...(await broker.lastLines())])
  } finally {
    await churn?.stop()
    await workload?.abandon()
    await broker.process.remove()
    await remove()
  }
}
