/**
 * Causes the faults of a run with regions. Unlike those of `fault-plan`, they choose their victim when they
 * happen: mostly the leader of the root or of another region, or a broker that coordinates something.
 *
 * Each run has only some kinds of faults, and its own roughness. Some runs have no faults at all.
 */
import { pause } from '../../../src/base/clock.ts'
import type { Random } from '../../../src/base/random.ts'
import { logIdentityOf } from '../../../src/cluster/partitions/partitions.ts'
import type { Simulation } from '../../support/harness/simulation/simulation.ts'
import { type ClusterNode, type ClusterNodes, DIRECTORIES } from '../cluster-nodes.ts'

const BREAKDOWNS = [
  'kill',
  'clean restart',
  'power cut',
  'power cut of two',
  'pause',
  'cut',
  'one-way cut',
  'isolation',
  'split',
  'slow network',
  'slow disk',
] as const
const KINDS = [...BREAKDOWNS, 'lost engines', 'leader transfer', 'killed coordinator'] as const
/** Mean time between two faults. */
const GAPS_MS = [Infinity, 1_500, 700, 700, 300, 300]
/** A transaction across regions, or the end of a hand-over, takes about this long. */
const COORDINATION_MS = 40

export class RegionFaults {
  count = 0
  readonly #simulation: Simulation
  readonly #nodes: ClusterNodes
  readonly #random: Random
  /** If it is set, the next coordinator is killed, and stays down for this time. */
  #coordinatorDownMs: number | undefined

  constructor(simulation: Simulation, nodes: ClusterNodes) {
    this.#simulation = simulation
    this.#nodes = nodes
    this.#random = simulation.random.fork('faults')
  }

  /** Lets faults begin for some time, and resolves when all have ended. */
  async run(ms: number): Promise<void> {
    const { clock } = this.#nodes
    const gapMs = this.#pick(GAPS_MS)
    const kinds = [
      this.#pick(KINDS),
      'leader transfer' as const,
      ...KINDS.filter(() => this.#random.below(3) === 0),
    ]
    const last = clock.mono() + ms
    let end = last
    while (gapMs < Infinity) {
      await pause(clock, Math.min(this.#random.below(2 * gapMs), last - clock.mono()))
      if (clock.mono() >= last - 1) break
      const [kind, forMs] = [this.#pick(kinds), 1 + this.#random.below(this.#pick([50, 300, 1_200]))]
      this.count++
      this.#cause(kind, forMs)
      end = Math.max(end, clock.mono() + 2 * forMs) // pauses and splits take twice as long
    }
    await pause(clock, Math.max(0, end - clock.mono()))
    this.#coordinatorDownMs = undefined
  }

  /** Tells that a node begins a write or a hand-over. */
  noteCoordinator(node: ClusterNode): void {
    const downMs = this.#coordinatorDownMs
    if (downMs === undefined) return
    this.#coordinatorDownMs = undefined
    const kill = () => {
      this.#simulation.note(`FAULT killed coordinator, node ${node.id}, for ${downMs} ms`)
      this.#nodes.stop([node], true, downMs)
    }
    this.#nodes.clock.after(this.#random.below(COORDINATION_MS), kill, 'kill')
  }

  #pick<T>(list: readonly T[]): T {
    return list[this.#random.below(list.length)]!
  }

  #cause(kind: (typeof KINDS)[number], forMs: number): void {
    const { all } = this.#nodes
    const leader = this.#findLeader()
    const node = leader && this.#random.below(4) > 0 ? leader.node : this.#pick(all)
    const other = this.#pick(all.filter(one => one !== node)).id
    if (kind === 'killed coordinator') this.#coordinatorDownMs = forMs
    else if (kind === 'leader transfer') leader?.transfer()
    else if (kind === 'lost engines') this.#loseEngines(node, forMs)
    else
      this.#nodes.cause(kind, { kind, at: Math.round(this.#nodes.clock.mono()), forMs, node: node.id, other })
  }

  #loseEngines(node: ClusterNode, downMs: number): void {
    const engines = this.#pick([['engine-kv'], ['engine-regions'], ['engine-kv', 'engine-regions']])
    this.#simulation.note(`FAULT lost ${engines}, node ${node.id}, for ${downMs} ms`)
    this.#nodes.stop([node], true, downMs)
    for (const directory of DIRECTORIES)
      for (const engine of engines) node.host.loseFolder(`${directory}/${engine}`)
  }

  /** Returns the leader of the root or of another region, as some broker knows it. */
  #findLeader(): { node: ClusterNode; transfer: () => void } | undefined {
    const cluster = this.#pick(this.#nodes.all).broker?.context.cluster
    const name = this.#pick(['__kv', '__kv_regions'])
    const topic = cluster?.metadata.findTopic(name) ?? cluster?.metadata.findTopic('__kv')
    if (!cluster || !topic) return undefined
    const index = this.#random.below(topic.partitions.length)
    const node = this.#nodes.machines[cluster.leadershipOf(topic, index).leaderId - 1]
    if (!node) return undefined
    const successor = this.#pick(topic.partitions[index]!.voters).nodeId
    const ask = () => {
      const { leaders, transfers } = node.broker?.context.cluster.quorum?.replicas ?? {}
      const claim = leaders?.find(logIdentityOf(topic, index))
      if (!claim || successor === node.id) return
      this.#simulation.note(
        `FAULT leader transfer of ${topic.name}-${index}, node ${node.id} to ${successor}`,
      )
      transfers?.ask([claim], successor)
    }
    return { node, transfer: () => node.host.clock.soon(ask) }
  }
}
