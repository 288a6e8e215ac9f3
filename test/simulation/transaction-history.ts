/**
 * Remembers what clients with transactions have sent, committed and read, and how far the replicas were
 * stable. In the end, compares it with what is in the cluster.
 */
import { fetchCommitted } from '../../src/client/group-offsets.ts'
import type { KafkaClient } from '../../src/client/kafka-client.ts'
import type { Partition } from '../../src/cluster/partitions/partition.ts'
import { bytesFrom } from '../support/checkers/replica-contents.ts'
import { type Entry, itemsIn, resolveTransactions } from '../support/checkers/transaction-log.ts'
import type { ClusterNodes } from './cluster-nodes.ts'
import {
  findOffsetFault,
  findReadingFault,
  findTransactionFaults,
  findUnstable,
  type OffsetCommit,
  type SentTransaction,
  type StableEnd,
} from './transaction-checker.ts'

/** The topic of writers, the one that copiers read, and the one that they write. */
export const WRITTEN = 'written'
export const SOURCE = 'kept'
export const COPY = 'copied'
/** The group of the copiers. */
export const COPIERS = 'copiers'

export const placeOf = (topic: string, partition: number) => `${topic}-${partition}`

export class TransactionHistory {
  /** The transactions of each client, in the order in which they began. */
  readonly sent: SentTransaction[] = []
  readonly commits: OffsetCommit[] = []
  /** The records that a consumer with isolation level read_committed has got, by place. */
  readonly read = new Map<string, Entry[]>()
  readonly #nodes: ClusterNodes
  /** The states of the replicas of each place, without repetitions. */
  readonly #ends = new Map<string, Map<string, StableEnd>>()

  constructor(nodes: ClusterNodes) {
    this.#nodes = nodes
  }

  /** Notes how far each replica is stable. */
  watch(): void {
    for (const [place, { lastStableOffset, highWatermark }] of this.#replicas()) {
      const ends = this.#ends.get(place) ?? new Map<string, StableEnd>()
      this.#ends.set(place, ends)
      ends.set(`${lastStableOffset} ${highWatermark}`, { lastStableOffset, highWatermark })
    }
  }

  /** Returns a place in which a transaction is still open, in words, or undefined if there is none. */
  findOpen(): string | undefined {
    for (const [place, { lastStableOffset, highWatermark }] of this.#replicas())
      if (lastStableOffset < highWatermark)
        return `${place} is stable up to ${lastStableOffset}, and committed up to ${highWatermark}`
    return undefined
  }

  /** Returns everything that is wrong. No transaction may be open, and all replicas must be equal. */
  async findFaults(client: KafkaClient): Promise<string[]> {
    const visible = new Map<string, readonly Entry[]>()
    const faults: (string | undefined)[] = []
    for (const [place, { log }] of this.#replicas()) {
      if (visible.has(place)) continue
      const { visible: entries, transactions } = resolveTransactions(itemsIn(await bytesFrom(log, 0)))
      visible.set(place, entries)
      faults.push(...findUnstable(place, [...(this.#ends.get(place)?.values() ?? [])], transactions))
    }
    for (const [place, read] of this.read) faults.push(findReadingFault(place, read, visible.get(place)!))
    const written = new Map([...visible].filter(([place]) => !place.startsWith(SOURCE)))
    faults.push(...findTransactionFaults(this.sent, written))
    for (const groupId of new Set(this.commits.map(commit => commit.groupId))) {
      const [found] = await fetchCommitted(client, groupId)
      faults.push(findOffsetFault(groupId, found?.offset ?? 0, this.commits, visible))
    }
    for (const { partition, offset } of await fetchCommitted(client, COPIERS)) {
      const source = visible.get(placeOf(SOURCE, partition))!.filter(entry => entry.offset < offset)
      faults.push(findCopyFault(source, visible.get(placeOf(COPY, partition))!))
    }
    return faults.filter(fault => fault !== undefined)
  }

  *#replicas(): Generator<[string, Partition]> {
    for (const { broker } of this.#nodes.all)
      for (const topic of [WRITTEN, COPY, SOURCE])
        for (const partition of broker?.context.cluster.partitions.ofTopic(topic) ?? [])
          if (!partition.log.damage) yield [placeOf(topic, partition.index), partition] // no client can read it
  }
}

/** The value of a copy ends with that of the record in the source. */
function findCopyFault(source: readonly Entry[], copied: readonly Entry[]): string | undefined {
  const at = source.findIndex(({ value }, index) => !copied[index]?.value.endsWith(`/${value}`))
  if (at >= 0) return `the copy has ${copied[at]?.value} where the source has ${source[at]!.value}`
  if (copied.length === source.length) return undefined
  return `the copy has ${copied.length} records, and its group has the offset after ${source.length}`
}
