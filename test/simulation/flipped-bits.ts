/**
 * Flips bits in the segments of a simulated cluster, and checks that the brokers repair them.
 *
 * A bit flips only in a batch that all replicas have committed, and that is whole on the others. So a good
 * copy remains even if a disk is lost too. In compacted logs, only one node gets damage: its replica is
 * replaced, and that needs a healthy majority.
 */
import type { Random } from '../../src/base/random.ts'
import type { Broker } from '../../src/broker/broker.ts'
import { nodesOf } from '../../src/cluster/metadata/metadata-image.ts'
import { BATCH_HEADER_BYTES, batchBytesOf, lastOffsetOf } from '../../src/protocol/record-batch.ts'
import type { PartitionLog } from '../../src/storage/log/partition-log.ts'
import { isSegmentLive, landedEndOf, verifySegment } from '../../src/storage/log/segment-verification.ts'
import type { SimulatedHost, Simulation } from '../support/harness/simulation/simulation.ts'
import type { Fault } from './fault-plan.ts'

interface Node {
  readonly id: number
  readonly host: SimulatedHost
  readonly broker: Broker | undefined
}

/** Returns settings with which the brokers find damage soon, if there will be any. */
export function settingsForFlips(faults: readonly Fault[]): Record<string, number> {
  const hasFlips = faults.some(({ kind }) => kind.startsWith('flipped bit'))
  return hasFlips ? { 'loggerhead.scrub.interval.ms': 3_000 } : {}
}

export class FlippedBits {
  readonly #simulation: Simulation
  readonly #nodes: readonly Node[]
  readonly #random: Random
  /** The last offsets of the batches that were damaged, by partition. */
  readonly #flipped = new Map<string, Set<number>>()
  /** The node whose compacted logs may get damage. */
  #compactedOn: Node | undefined

  constructor(simulation: Simulation, nodes: readonly Node[]) {
    this.#simulation = simulation
    this.#nodes = nodes
    this.#random = simulation.random.fork('flips')
  }

  /** Damages one batch of a node. Does nothing if no batch is suitable, or if another fault comes between. */
  async flip(node: Node, topic?: string): Promise<void> {
    this.#compactedOn ??= node
    const logs = logsOf(node)
      .filter(log => log.topic === (topic ?? log.topic))
      .filter(
        log =>
          this.#sharedEnd(node, log) > log.startOffset &&
          (!log.settings.isCompacted || node === this.#compactedOn),
      )
    if (logs.length === 0) return
    await this.#flipIn(node, logs[this.#random.below(logs.length)]!).catch(() => {})
  }

  async #flipIn(node: Node, log: PartitionLog): Promise<void> {
    const { broker } = node
    const offset = log.startOffset + this.#random.below(this.#sharedEnd(node, log) - log.startOffset)
    // After the checkpoint, a start would have to give up the replica, and two lost ones stop a partition.
    log.markDirty() // a checkpoint skips a log of which only the committed end has moved
    await directoryOf(node, log).checkpoint()
    await log.writeOut()
    const segment = log.segments.findLast(({ baseOffset }) => baseOffset <= offset)!
    const flipped = this.#flipped.get(log.folder) ?? new Set()
    for await (const { buffer, at, position } of segment.batches(0, landedEndOf(log, segment).position)) {
      const lastOffset = lastOffsetOf(buffer, at)
      if (lastOffset < offset) continue
      if (flipped.has(lastOffset) || node.broker !== broker || segment.isDeleted) return
      const bytes = this.#random.below(2) === 0 ? BATCH_HEADER_BYTES : batchBytesOf(buffer, at)
      const byte = this.#random.below(bytes)
      node.host.disk.flip(segment.path, position + byte, 1 << this.#random.below(8))
      this.#flipped.set(log.folder, flipped.add(lastOffset))
      this.#simulation.note(
        `flipped byte ${byte} of offset ${lastOffset} in ${segment.path} of node ${node.id}`,
      )
      return
    }
  }

  /**
   * Returns the end of what all replicas of a node's log have committed. It is 0 while one of them is down.
   */
  #sharedEnd({ broker }: Node, { folder, topic, identity }: PartitionLog): number {
    const image = broker?.context.cluster.metadata.findTopic(topic)?.partitions[identity.partition]
    const endOn = (id: number) =>
      logsOf(this.#nodes[id - 1]!).find(log => log.folder === folder)?.committedEnd
    return image ? Math.min(...nodesOf(image).map(id => endOn(id) ?? 0)) : 0
  }

  /** Returns damage that is left, or undefined if there is none. The brokers must find it themselves. */
  async findDamage(): Promise<string | undefined> {
    for (const node of this.#nodes) {
      for (const log of logsOf(node).filter(({ folder }) => this.#flipped.has(folder))) {
        const { environment } = directoryOf(node, log)
        if (!log.damagedSegments.isEmpty) return `node ${node.id} has not repaired ${log.folder}`
        for (const segment of log.segments.filter(one => isSegmentLive(log, one))) {
          const verifying = verifySegment(log, environment, segment, () => undefined)
          const damage = await verifying.catch(error => ({ reason: String(error) }))
          if (damage) return `${segment.path} of node ${node.id} is still damaged: ${damage.reason}`
        }
      }
    }
    return undefined
  }
}

function logsOf({ broker }: Node): PartitionLog[] {
  return Array.from(broker?.context.cluster.partitions ?? [], ({ log }) => log)
}

function directoryOf({ broker }: Node, log: PartitionLog) {
  return broker!.context.directories.find(({ root }) => root === log.root)!
}
