/** Makes a cluster lose acknowledged writes. This is the negative control, which the checks must detect. */
import { cp, rename, rm } from 'node:fs/promises'
import { type Cluster, killAll, startAll } from '../../support/harness/cluster/cluster.ts'

/** Returns every node to the state that it had before `work`. No replica keeps what was written meanwhile. */
export async function rollBack({ nodes }: Cluster, work: () => Promise<void>): Promise<void> {
  for (const node of nodes) node.pause()
  for (const { logFolder } of nodes) await cp(logFolder, `${logFolder}.old`, { recursive: true })
  for (const node of nodes) node.resume()
  await work()
  await killAll(nodes)
  for (const { logFolder } of nodes) {
    await rm(logFolder, { recursive: true })
    await rename(`${logFolder}.old`, logFolder)
  }
  await startAll(nodes)
}
