/** Tells the user what a plan changes: how much is copied, and what each broker has before and after. */
import { topicPartitionKey } from '../../client/topic-partition.ts'
import { copiesOf, type PartitionMove } from '../../cluster/balance/plan.ts'
import type { PlacedPartition } from '../../cluster/balance/replica-layout.ts'
import { bytesText, pairLines, tableLines } from '../output/table.ts'

/** The changes of a plan, in numbers. */
export interface PlanSummary {
  readonly partitions: number
  /** Number of replicas that are copied. */
  readonly copies: number
  readonly bytes: number
  readonly brokers: readonly {
    readonly id: number
    readonly replicas: readonly [before: number, after: number]
    readonly preferred: readonly [before: number, after: number]
  }[]
}

/** `sizes` has the bytes of partitions, by their keys, and `brokers` the ids of the brokers that are up. */
export function summaryOf(
  partitions: readonly PlacedPartition[],
  moves: readonly PartitionMove[],
  { sizes, brokers }: { sizes: ReadonlyMap<string, number>; brokers: readonly number[] },
): PlanSummary {
  const changed = new Map(moves.map(one => [topicPartitionKey(one), one.to]))
  const before = partitions.map(({ replicas }) => replicas)
  const after = partitions.map(one => changed.get(topicPartitionKey(one)) ?? one.replicas)
  const ids = [...new Set([...brokers, ...before.flat()])].sort((a, b) => a - b)
  const count = (all: readonly number[], id: number) => all.filter(one => one === id).length
  const [wereFirst, areFirst] = [before, after].map(places => places.map(([first]) => first!))
  const [had, have] = [before.flat(), after.flat()]
  return {
    partitions: moves.length,
    copies: moves.flatMap(copiesOf).length,
    bytes: moves.reduce(
      (sum, one) => sum + (sizes.get(topicPartitionKey(one)) ?? 0) * copiesOf(one).length,
      0,
    ),
    brokers: ids.map(id => ({
      id,
      replicas: [count(had, id), count(have, id)],
      preferred: [count(wereFirst!, id), count(areFirst!, id)],
    })),
  }
}

/** Returns a summary as text for the user. */
export function planSummaryLines({ partitions, copies, bytes, brokers }: PlanSummary): string[] {
  if (partitions === 0) return ['No partitions need to move.']
  const change = ([before, after]: readonly [number, number]) =>
    before === after ? `${before}` : `${before} → ${after}`
  return [
    ...pairLines([
      ['PARTITIONS TO CHANGE', partitions],
      ['REPLICAS TO COPY', copies],
      ['BYTES TO COPY', bytesText(bytes)],
    ]),
    '',
    ...tableLines(
      ['BROKER', 'REPLICAS', 'PREFERRED LEADER OF'],
      brokers.map(({ id, replicas, preferred }) => [id, change(replicas), change(preferred)]),
    ),
  ]
}
