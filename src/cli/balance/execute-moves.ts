/**
 * Moves partitions to other brokers, a few at a time, and waits until all have moved. It does not wait for
 * partitions that stay without a leader.
 *
 * The cluster remembers a move that has begun. So this work can be interrupted at any time, and a new plan
 * continues it.
 */
import { pause } from '../../base/clock.ts'
import { listReassignments, type Reassignment, reassignPartitions } from '../../client/admin/reassignments.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { isTemporary } from '../../client/retry.ts'
import { type TopicPartition, topicPartitionKey } from '../../client/topic-partition.ts'
import { copiesOf, type PartitionMove } from '../../cluster/balance/plan.ts'
import type { KafkaError } from '../../protocol/errors.ts'
import { LeaderlessMonitor } from './leaderless-monitor.ts'

export type RequestedMove = PartitionMove & Pick<Reassignment, 'isFactorChosen'>

export interface MoveListener {
  /** Receives how many partitions still have to move. */
  progress(left: number): void
  /** Whether no more moves shall begin. */
  readonly isStopped: boolean
}

/** The result of moving partitions. */
export interface MovesResult {
  /**
   * Number of partitions that have not moved yet. It is 0 unless the watcher has stopped the work, or some
   * are blocked.
   */
  readonly left: number
  /** The partitions that cannot move, because they have had no leader for the client's timeout. */
  readonly blocked: readonly TopicPartition[]
  readonly failures: readonly (TopicPartition & { readonly error: KafkaError })[]
}

/** Number of partitions that are copied at the same time. Clients need the network and the disks too. */
const COPIED_MAX = 10
/** Number of partitions in one request. */
const REQUEST_MAX = 1_000
const INTERVAL_MS = 100

export async function executeMoves(
  client: KafkaClient,
  moves: readonly RequestedMove[],
  watcher: MoveListener,
): Promise<MovesResult> {
  const failures: (TopicPartition & { error: KafkaError })[] = []
  const isCopied = (move: RequestedMove) => copiesOf(move).length > 0
  // Moves that copy nothing are done at once, so they come first.
  const quick = new Set(moves.filter(move => !isCopied(move)))
  const slow = new Set(moves.filter(isCopied))
  const leaderless = new LeaderlessMonitor(client)
  for (;;) {
    const moving = await asking(client, () => listReassignments(client))
    await leaderless.update()
    const left = [...quick, ...slow, ...moving]
    const blocked = left.filter(one => leaderless.isBlocked(one))
    if (blocked.length === left.length || watcher.isStopped) return { left: left.length, blocked, failures }
    watcher.progress(left.length)
    // Partitions without a leader copy nothing, so they must not keep the others waiting.
    const isLed = (one: TopicPartition) => !leaderless.has(one)
    const free = Math.max(0, COPIED_MAX - moving.filter(isLed).length)
    const next = take(quick, REQUEST_MAX, isLed)
    if (next.length === 0) next.push(...take(slow, free, isLed))
    for (const { move, error } of await begin(client, next)) {
      if (isTemporary(error)) (isCopied(move) ? slow : quick).add(move)
      // Somebody may delete a topic in the meantime.
      else if (error.error !== 'UNKNOWN_TOPIC_OR_PARTITION') failures.push({ ...move, error })
    }
    await pause(client.clock, INTERVAL_MS)
  }
}

/** Removes the first `count` moves that can begin, and returns them. */
function take(
  moves: Set<RequestedMove>,
  count: number,
  canBegin: (move: RequestedMove) => boolean,
): RequestedMove[] {
  const taken = moves.values().filter(canBegin).take(count).toArray()
  for (const move of taken) moves.delete(move)
  return taken
}

/** Begins some moves, and returns those that the cluster refuses. */
async function begin(
  client: KafkaClient,
  moves: readonly RequestedMove[],
): Promise<{ move: RequestedMove; error: KafkaError }[]> {
  if (moves.length === 0) return []
  const wanted = moves.map(move => ({ ...move, nodes: move.to }))
  const results = await asking(client, () => reassignPartitions(client, wanted))
  const errors = new Map(results.map(one => [topicPartitionKey(one), one.error]))
  return moves.flatMap(move => {
    const error = errors.get(topicPartitionKey(move))
    return error ? [{ move, error }] : []
  })
}

/** Asks the controller. If it has changed, finds the new one and asks again. */
function asking<T>(client: KafkaClient, ask: () => Promise<T>): Promise<T> {
  return client.retry(async () => {
    await client.refresh([])
    return ask()
  })
}
