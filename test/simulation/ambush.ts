/**
 * Strikes a simulated cluster while it changes the voters of its metadata or of its key-value store. Such a
 * change takes a few hundred milliseconds, so faults at random times would rarely meet one.
 */
import { pause } from '../../src/base/clock.ts'
import type { Random } from '../../src/base/random.ts'
import { isReassigning, nodesOf } from '../../src/cluster/metadata/metadata-image.ts'
import type { ClusterNodes } from './cluster-nodes.ts'
import type { Fault } from './fault-plan.ts'

const BLOWS = ['kill', 'power cut', 'power cut of two', 'isolation', 'one-way cut', 'pause', 'split'] as const
const PROBE_MS = 10
/** The blow comes at any step of the change. */
const DELAY_MS_MAX = 250

/** Waits for a change for `forMs`. The blow then lasts at most as long. */
export async function ambush(nodes: ClusterNodes, fault: Fault, random: Random): Promise<void> {
  const anyOf = <T>(choices: readonly T[]) => choices[random.below(choices.length)]!
  for (let ms = DELAY_MS_MAX; ms < fault.forMs; ms += PROBE_MS) {
    await pause(nodes.clock, PROBE_MS)
    const controller = nodes.all.map(({ broker }) => broker?.context.cluster).find(one => one?.isController)
    const images = [controller?.metadata.quorum, controller?.metadata.findTopic('__kv')?.partitions[0]]
    const image = images.find(one => one && isReassigning(one))
    if (!controller || !image) continue
    await pause(nodes.clock, random.below(DELAY_MS_MAX))
    const node = anyOf([controller.nodeId, anyOf(nodesOf(image))])
    const other = anyOf(nodes.machines.filter(({ id }) => id !== node)).id
    const kind = anyOf(BLOWS)
    return nodes.cause(kind, { ...fault, kind, node, other, forMs: 1 + random.below(fault.forMs / 2) })
  }
}
