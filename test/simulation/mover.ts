/**
 * Moves partitions of a simulated cluster between its nodes, while the nodes fail. In the end, each partition
 * is on all of them again.
 */
import { pause } from '../../src/base/clock.ts'
import type { Random } from '../../src/base/random.ts'
import { findMoving, reassignPartitions } from '../../src/client/admin/reassignments.ts'
import type { KafkaClient } from '../../src/client/kafka-client.ts'
import { NODES } from './fault-plan.ts'

export interface MoverOptions {
  readonly random: Random
  /** The partitions to move. */
  readonly partitions: readonly { readonly topic: string; readonly partition: number }[]
  readonly note: (text: string) => void
}

const PAUSE_MS = 1_500

/** Moves partitions until `isStopped` returns true. Resolves when all of them are on all nodes. */
export async function movePartitions(
  client: KafkaClient,
  isStopped: () => boolean,
  { random, partitions, note }: MoverOptions,
): Promise<void> {
  const request = async (nodesOf: () => number[] | null, moved = partitions) => {
    const moves = moved.map(one => ({ ...one, nodes: nodesOf() }))
    for (const { topic, partition, nodes } of moves) note(`${topic}-${partition} moves to ${nodes}`)
    const answer = await reassignPartitions(client, moves)
    return answer.every(({ error }) => !error)
  }
  const choose = () => {
    const nodes = NODES.filter(() => random.below(2) === 0)
    return random.below(6) === 0 ? null : nodes.length > 0 ? nodes : [1 + random.below(NODES.length)]
  }
  while (!isStopped()) {
    await request(choose, [partitions[random.below(partitions.length)]!]).catch(() => {})
    await pause(client.clock, random.below(PAUSE_MS))
  }
  for (;;) {
    const isAccepted = await request(() => [...NODES]).catch(() => false)
    if (isAccepted) break
    await pause(client.clock, 300)
  }
  for (;;) {
    const moving = await findMoving(client).catch(() => undefined)
    if (moving?.length === 0) return
    await pause(client.clock, 300)
  }
}
