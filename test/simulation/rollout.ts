/**
 * Replaces three nodes of a simulated cluster one after another, as Kubernetes does with ephemeral disks.
 * Each gets an empty disk, and the next one follows as soon as it is ready. The other faults go on meanwhile.
 */
import { pause } from '../../src/base/clock.ts'
import type { ClusterNode, ClusterNodes } from './cluster-nodes.ts'
import type { Fault } from './fault-plan.ts'

const REPLACED = 3
const PROBE_MS = 5
/** Time in which a node must be ready. It is longer than all other faults together. */
const READY_MS = 40_000

/** Begins with the node of the fault. Rejects if a node does not become ready. */
export async function rollOut(nodes: ClusterNodes, { node: first, forMs }: Fault): Promise<void> {
  const { machines, clock } = nodes
  for (let index = 0; index < REPLACED; index++) {
    const node = machines[(first - 1 + index) % machines.length]!
    nodes.stop([node], true, forMs / REPLACED)
    node.host.loseDisk()
    const deadline = clock.mono() + READY_MS
    for (let reason = findUnready(node); reason && node.isPresent; reason = findUnready(node)) {
      if (clock.mono() > deadline) throw new Error(`the rollout is stuck: ${reason}`)
      await pause(clock, PROBE_MS)
    }
  }
}

/** Returns why a node is not ready, or undefined if it is. */
export function findUnready({ id, broker }: ClusterNode): string | undefined {
  const reason = broker ? broker.readiness.reason : 'it has not started'
  return reason && `node ${id} is not ready: ${reason}`
}
