/**
 * Proves that the simulated power cuts really lose what was not synced. The nodes of this cluster do not sync
 * records, although they believe that they do. If the power of all nodes fails, acknowledged records must
 * be lost, and the checker must notice it.
 */

import { host, startAll } from '../support/harness/cluster/cluster.ts'
import { createLoggerhead } from '../support/harness/cluster/loggerhead-cluster.ts'
import { sleep } from '../support/harness/process.ts'
import type { Report } from '../support/harness/report.ts'
import { cutPowerOf } from './power-cuts.ts'
import { Workload } from './workload.ts'

const what = 'negative control: a power cut of all nodes loses acknowledged records that were not synced'
const progressMs = 60_000
/** The time in which the nodes write what the power cut will take away. */
const unsyncedMs = 500

export async function powerControl(folder: string, count: number, report: Report): Promise<void> {
  const env = { NODE_OPTIONS: `--import=${new URL('forgetful-disk.ts', import.meta.url)}` }
  const cluster = await createLoggerhead({ folder, count, hasDisk: true, hasProxies: false, env })
  const workload = new Workload(
    cluster.nodes.map(({ port }) => ({ host, port })),
    'unsynced',
  )
  try {
    await startAll(cluster.nodes)
    await workload.start()
    // Without the files that the nodes have created so far, they could not start again.
    await Promise.all(cluster.nodes.map(({ disk }) => disk!.volume!.sync()))
    await workload.progress(progressMs)
    await sleep(unsyncedMs)
    await cutPowerOf(cluster.nodes)
    await startAll(cluster.nodes)
    await workload.progress(progressMs)
    await workload.stopProducers()
    await workload.checkLogs()
    const { lost } = workload.checker.verdict
    if (lost.length > 0) report.pass(`${what} (${lost[0]})`)
    else report.fail(what, ['nothing was lost, so the power cuts prove nothing'])
  } finally {
    await workload.abandon()
    await cluster.end()
  }
}
