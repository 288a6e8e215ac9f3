/**
 * Replaces the nodes one after another, as Kubernetes does with ephemeral disks: each is stopped, loses its
 * folder, and starts again. The next one follows as soon as `/health/ready` answers 200.
 */
import { rm } from 'node:fs/promises'
import { type Cluster, type ClusterNode, host } from '../support/harness/cluster/cluster.ts'
import { until } from '../support/harness/process.ts'

const readyMs = 60_000
const probeMs = 10

export async function rollOut({ nodes }: Cluster): Promise<void> {
  // A node that an earlier fault has hit may still be catching up.
  for (const node of nodes) await untilReady(node)
  for (const node of nodes) {
    const [problem] = await node.stop()
    if (problem) throw new Error(problem)
    await rm(node.logFolder, { recursive: true })
    await node.start()
    await untilReady(node)
  }
}

export async function untilReady({ name, httpPort }: ClusterNode, timeoutMs = readyMs): Promise<void> {
  let body = ''
  const isReady = async () => {
    const response = await fetch(`http://${host}:${httpPort}/health/ready`)
    body = await response.text()
    return response.ok
  }
  await until(`${name} to be ready`, () => isReady().catch(() => false), timeoutMs, probeMs).catch(error => {
    throw new Error(`${error.message}: ${body}`)
  })
}
