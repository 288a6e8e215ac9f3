/** Starts a node with the folder of another cluster that has the same cluster id. */
import { cp, mkdtemp, rename, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createCluster } from '../../src/index.ts'
import type { Cluster, ClusterNode } from '../support/harness/cluster/cluster.ts'
import { clusterId } from '../support/harness/cluster/loggerhead-cluster.ts'

/** Throws unless the node is refused by name. Then starts it with its own folder again. */
export async function startWithForeignFolder({ nodes }: Cluster, node: ClusterNode): Promise<void> {
  const dataDir = await mkdtemp(join(tmpdir(), 'loggerhead-foreign-'))
  const own = `${node.logFolder}.own`
  try {
    const extraConfig = { 'loggerhead.cluster.id': clusterId }
    const foreign = await createCluster({ nodes: nodes.length, dataDir, extraConfig, topics: ['foreign'] })
    await foreign.close()
    await node.kill()
    await rename(node.logFolder, own)
    await cp(join(dataDir, `${node.id}`), node.logFolder, { recursive: true })
  } finally {
    await rm(dataDir, { recursive: true })
  }
  const outcome = await node.start().then(() => 'it serves clients', String)
  if (!outcome.includes(`${node.logFolder} belongs to cluster ${clusterId}`))
    throw new Error(`${node.name} was not refused by name: ${outcome}`)
  await rm(node.logFolder, { recursive: true })
  await rename(own, node.logFolder)
  await node.start()
}
