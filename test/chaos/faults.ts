/**
 * Makes a cluster fail in different ways. Each fault ends with a cluster that could work again: every process
 * runs, and every connection is open.
 */

import { type Cluster, type ClusterNode, killAll, startAll } from '../support/harness/cluster/cluster.ts'
import { moveTo, waitForMoves, wipe } from '../support/harness/cluster/replica-changes.ts'
import type { Draw } from '../support/harness/draw.ts'
import { sleep } from '../support/harness/process.ts'
import { SLOW_LINK } from '../support/harness/simulation/slow-links.ts'
import { flipBits } from './flipped-bits.ts'
import { startWithForeignFolder } from './foreign-folder.ts'
import { loseCoordinators } from './hanging-transaction.ts'
import { delayMarker } from './late-marker.ts'
import { cutPartition, removePartition, restoreOldCopy } from './mistakes.ts'
import { cutPowerOf } from './power-cuts.ts'
import { rollOut } from './rollout.ts'

export interface Scene {
  readonly cluster: Cluster
  readonly draw: Draw
  /** The topics whose partitions can move. */
  readonly topics: readonly string[]
  /** A node that the fault must not hit. */
  readonly spared: ClusterNode | undefined
  /** Returns the leader of one of the partitions that are written, or any node if there is no leader. */
  findLeader(): Promise<ClusterNode>
}

interface Fault {
  /** How often the fault happens, compared with the others. */
  readonly weight: number
  /** The processes that the fault ends. By default, it may end those that it picks. */
  readonly restarts?: 'all' | 'none'
  /** Returns why the fault is impossible in this cluster, or undefined if it is possible. */
  readonly obstacle?: (cluster: Cluster) => string | undefined
  /** Causes the fault and ends it. Returns which nodes it has hit. */
  readonly play: (fixture: Scene) => Promise<string>
}

const isRunningAlone = ({ nodes }: Cluster) => (nodes.length === 1 ? 'there is only one node' : undefined)
const cannotBeCut = (cluster: Cluster) =>
  isRunningAlone(cluster) ?? (cluster.network ? undefined : 'the connections of this cluster cannot be cut')
const lacksSelfRepair = ({ kind, nodes }: Cluster) =>
  kind === 'loggerhead' && nodes.length >= 3 ? undefined : 'it needs three nodes of Loggerhead'
const hasNoDisks = ({ nodes }: Cluster) =>
  nodes.every(({ disk }) => disk)
    ? undefined
    : 'the nodes have no disks of their own, which need root and loop devices'

/** Returns a random time between two limits. Short times are more frequent than long ones. */
function drawMs(draw: Draw, fromMs: number, toMs: number): number {
  const share = (draw(1_000) / 1_000) ** 2
  return Math.round(fromMs + (toMs - fromMs) * share)
}

/** During a move, partitions may have only two replicas. Then they wait for a node that is down. */
const moveDownMs = 2_000

export const seconds = (ms: number) => `${(ms / 1_000).toFixed(1)} s`

export function anyNode({ cluster, draw, spared }: Pick<Scene, 'cluster' | 'draw' | 'spared'>): ClusterNode {
  const nodes = cluster.nodes.filter(node => node !== spared)
  return nodes[draw(nodes.length)]!
}

async function killFor({ draw }: Scene, node: ClusterNode, msMax = 6_000): Promise<string> {
  const downMs = drawMs(draw, 0, msMax)
  await node.kill()
  await sleep(downMs)
  await node.start()
  return `${node.name}, down for ${seconds(downMs)}`
}

async function pauseFor({ draw }: Scene, node: ClusterNode): Promise<string> {
  const pausedMs = drawMs(draw, 1_000, 10_000)
  node.pause()
  await sleep(pausedMs)
  node.resume()
  return `${node.name} for ${seconds(pausedMs)}`
}

/** Cuts the connections between a node and all others, in one or both directions. */
async function cutFor(
  { cluster, draw }: Scene,
  { id, name }: ClusterNode,
  { sends, hears }: { sends: boolean; hears: boolean },
): Promise<string> {
  const cutMs = drawMs(draw, 1_000, 10_000)
  for (const peer of cluster.nodes) {
    if (peer.id === id) continue
    if (!sends) cluster.network!.cut(id, peer.id)
    if (!hears) cluster.network!.cut(peer.id, id)
  }
  await sleep(cutMs)
  cluster.network!.heal()
  return `${name} for ${seconds(cutMs)}`
}

/** Gives a node a link of 5 Mbit/s with 150 ms of delay. */
async function slowDownFor({ cluster, draw }: Scene, { id, name }: ClusterNode): Promise<string> {
  const slowMs = drawMs(draw, 2_000, 8_000)
  const others = cluster.nodes.map(node => node.id).filter(other => other !== id)
  cluster.network!.slowDown(id, others, SLOW_LINK)
  await sleep(slowMs)
  cluster.network!.heal()
  return `${name} for ${seconds(slowMs)}`
}

async function cutPowerFor({ draw }: Scene, node: ClusterNode): Promise<string> {
  const downMs = drawMs(draw, 0, 6_000)
  await cutPowerOf([node])
  await sleep(downMs)
  await node.start()
  return `${node.name}, down for ${seconds(downMs)}`
}

/**
 * Cuts the power of all nodes at the same moment. One of them starts later. The others must have everything
 * without it.
 */
async function cutPowerOfAll(fixture: Scene): Promise<string> {
  const { nodes } = fixture.cluster
  const late = anyNode(fixture)
  const lateMs = drawMs(fixture.draw, 0, 6_000)
  await cutPowerOf(nodes)
  await Promise.all(
    nodes.map(async node => {
      if (node === late) await sleep(lateMs)
      await node.start()
    }),
  )
  return `all at once, ${late.name} starts ${seconds(lateMs)} later`
}

/** Fills the disk of a node. A node that ends because of this is started again when there is space. */
async function fillDisk(fixture: Scene): Promise<string> {
  const node = anyNode(fixture)
  const disk = node.disk!
  const fullMs = drawMs(fixture.draw, 2_000, 8_000)
  await disk.fill()
  await sleep(fullMs)
  await disk.free()
  // The node notices free space within a second. If it has to end instead, it does so in the same time.
  await sleep(1_000)
  if (!node.isRunning) await node.start()
  return `${node.name} for ${seconds(fullMs)}`
}

/**
 * Takes partitions away from a node and returns them, and kills nodes meanwhile. Sometimes the second move
 * begins before the first one has ended.
 */
async function moveUnderKills(fixture: Scene): Promise<string> {
  const { cluster, draw, topics } = fixture
  const left = anyNode(fixture)
  const others = cluster.nodes.filter(node => node !== left)
  await moveTo(cluster, topics, others)
  const first = await killFor(fixture, anyNode(fixture), moveDownMs)
  if (draw(2) === 0) await waitForMoves(cluster)
  await moveTo(cluster, topics, cluster.nodes)
  const second = await killFor(fixture, await fixture.findLeader(), moveDownMs)
  await waitForMoves(cluster)
  return `away from ${left.name} and back; killed ${first}, and ${second}`
}

/** Stops and starts the nodes one after the other, as for an upgrade. */
async function restartAll({ cluster }: Scene): Promise<string> {
  for (const node of cluster.nodes) {
    const [problem] = await node.stop()
    if (problem) throw new Error(problem)
    await node.start()
    await waitForMoves(cluster)
  }
  return 'one node after the other'
}

export const faults: Readonly<Record<string, Fault>> = {
  'kill the leader': { weight: 1, play: async fixture => killFor(fixture, await fixture.findLeader()) },
  'kill a node': { weight: 1, play: fixture => killFor(fixture, anyNode(fixture)) },
  'kill all nodes': {
    weight: 1,
    restarts: 'all',
    play: async ({ cluster }) => {
      await killAll(cluster.nodes)
      await startAll(cluster.nodes)
      return 'all at once'
    },
  },
  'cut the power of the leader': {
    weight: 1,
    obstacle: hasNoDisks,
    play: async fixture => cutPowerFor(fixture, await fixture.findLeader()),
  },
  'cut the power of a node': {
    weight: 1,
    obstacle: hasNoDisks,
    play: fixture => cutPowerFor(fixture, anyNode(fixture)),
  },
  'cut the power of all nodes': { weight: 1, restarts: 'all', obstacle: hasNoDisks, play: cutPowerOfAll },
  'pause the leader': {
    weight: 1,
    restarts: 'none',
    play: async fixture => pauseFor(fixture, await fixture.findLeader()),
  },
  'pause a node': { weight: 1, restarts: 'none', play: fixture => pauseFor(fixture, anyNode(fixture)) },
  'cut off the leader': {
    weight: 1,
    restarts: 'none',
    obstacle: cannotBeCut,
    play: async fixture => cutFor(fixture, await fixture.findLeader(), { sends: false, hears: false }),
  },
  'cut off a node': {
    weight: 1,
    restarts: 'none',
    obstacle: cannotBeCut,
    play: fixture => cutFor(fixture, anyNode(fixture), { sends: false, hears: false }),
  },
  'cut one way: others do not hear the leader': {
    weight: 1,
    restarts: 'none',
    obstacle: cannotBeCut,
    play: async fixture => cutFor(fixture, await fixture.findLeader(), { sends: false, hears: true }),
  },
  'cut one way: the leader does not hear others': {
    weight: 1,
    restarts: 'none',
    obstacle: cannotBeCut,
    play: async fixture => cutFor(fixture, await fixture.findLeader(), { sends: true, hears: false }),
  },
  'delay frames with a marker': {
    weight: 1,
    obstacle: cluster =>
      cannotBeCut(cluster) ?? (cluster.nodes.length < 3 ? 'it needs three nodes' : undefined),
    play: ({ cluster }) => delayMarker(cluster),
  },
  'lose the coordinator of an open transaction': {
    weight: 1,
    obstacle: ({ kind }) => (kind === 'kafka' ? 'Apache Kafka leaves such a transaction open' : undefined),
    play: fixture =>
      loseCoordinators(
        fixture.cluster,
        async () => `killed ${await killFor(fixture, anyNode(fixture), moveDownMs)}`,
      ),
  },
  'slow link of the leader': {
    weight: 1,
    restarts: 'none',
    obstacle: cannotBeCut,
    play: async fixture => slowDownFor(fixture, await fixture.findLeader()),
  },
  'wipe the folder of a node': {
    weight: 1,
    obstacle: cluster =>
      isRunningAlone(cluster) ??
      (cluster.kind === 'kafka' ? 'a new folder of Apache Kafka must be formatted first' : undefined),
    play: async fixture => {
      const node = anyNode(fixture)
      await wipe(fixture.cluster, node, drawMs(fixture.draw, 0, 3_000))
      return node.name
    },
  },
  'start a node with a foreign folder': {
    weight: 1,
    obstacle: lacksSelfRepair,
    play: async fixture => {
      const node = anyNode(fixture)
      await startWithForeignFolder(fixture.cluster, node)
      return node.name
    },
  },
  'cut a partition with repair': {
    weight: 1,
    obstacle: lacksSelfRepair,
    play: fixture => cutPartition(fixture, anyNode(fixture)),
  },
  'remove the folder of a partition': {
    weight: 1,
    obstacle: lacksSelfRepair,
    play: fixture => removePartition(fixture, anyNode(fixture)),
  },
  'restore an old copy of a folder': {
    weight: 1,
    obstacle: lacksSelfRepair,
    play: fixture => restoreOldCopy(fixture, anyNode(fixture)),
  },
  'flip a bit on each node': {
    weight: 1,
    obstacle: lacksSelfRepair,
    play: ({ cluster, draw, topics }) => flipBits(cluster, topics, draw),
  },
  'move partitions while nodes are killed': { weight: 1, obstacle: isRunningAlone, play: moveUnderKills },
  'rolling restart': { weight: 1, restarts: 'all', obstacle: isRunningAlone, play: restartAll },
  'rollout with empty folders': {
    weight: 1,
    restarts: 'all',
    obstacle: lacksSelfRepair,
    play: async ({ cluster }) => {
      await rollOut(cluster)
      await waitForMoves(cluster)
      return 'each node as soon as the one before it is ready'
    },
  },
  'fill the disk of a node': {
    weight: 1,
    obstacle: hasNoDisks,
    play: fillDisk,
  },
}

/** The numbers of faults in the long form, by the first words of their names. The last is for all others. */
const longCounts = { kill: 500, 'cut the power': 500, '': 250 }

/** Returns the names of the faults in the long form. */
export function planLong(names: readonly string[], draw: Draw): string[] {
  const left = new Set(names)
  const all = Object.entries(longCounts).flatMap(([words, count]) => {
    const chosen = [...left].filter(name => name.startsWith(words))
    for (const name of chosen) left.delete(name)
    return chosen.length > 0 ? planFaults(chosen, count, draw) : []
  })
  return shuffle(all, draw)
}

function shuffle(names: string[], draw: Draw): string[] {
  const left = [...names]
  return names.map(() => left.splice(draw(left.length), 1)[0]!)
}

/**
 * Returns the names of `count` faults in random order. Each name appears about as often as its weight says,
 * and a long list has all of them.
 */
export function planFaults(names: readonly string[], count: number, draw: Draw): string[] {
  const plan: string[] = []
  while (names.length > 0 && plan.length < count) {
    const bag = names.flatMap(name => Array<string>(faults[name]!.weight).fill(name))
    plan.push(...shuffle(bag, draw))
  }
  return plan.slice(0, count)
}
