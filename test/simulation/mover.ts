/**
 * Moves partitions of a simulated cluster between its nodes, while the nodes fail. Among three nodes, a
 * partition may have fewer replicas for a while, and is on all of them again in the end. Among more, it
 * always has three.
 */
import { pause } from '../../src/base/clock.ts'
import type { Random } from '../../src/base/random.ts'
import { listReassignments, reassignPartitions } from '../../src/client/admin/reassignments.ts'
import type { KafkaClient } from '../../src/client/kafka-client.ts'
import { FOUNDERS } from './fault-plan.ts'

export interface MoverOptions {
  readonly random: Random
  readonly brokers: number
  /** The partitions to move. */
  readonly partitions: readonly { readonly topic: string; readonly partition: number }[]
  readonly note: (text: string) => void
}

const PAUSE_MS = 1_500

/** Moves partitions until `isStopped` returns true. Resolves when all have three replicas. */
export async function movePartitions(
  client: KafkaClient,
  isStopped: () => boolean,
  { random, brokers, partitions, note }: MoverOptions,
): Promise<void> {
  const request = async (nodesOf: () => number[] | null, moved = partitions) => {
    // Otherwise, the controller would refuse to take replicas from an internal log.
    const moves = moved.map(one => ({ ...one, nodes: nodesOf(), isFactorChosen: !isLarge }))
    for (const { topic, partition, nodes } of moves) note(`${topic}-${partition} moves to ${nodes}`)
    const answer = await reassignPartitions(client, moves)
    return answer.every(({ error }) => !error)
  }
  const isLarge = brokers > FOUNDERS.length
  const chooseThree = () => {
    const nodes = new Set<number>()
    while (nodes.size < 3) nodes.add(1 + random.below(brokers))
    return random.below(6) === 0 ? null : [...nodes]
  }
  const chooseAny = () => {
    const nodes = FOUNDERS.filter(() => random.below(2) === 0)
    return random.below(6) === 0 ? null : nodes.length > 0 ? nodes : [1 + random.below(FOUNDERS.length)]
  }
  while (!isStopped()) {
    await request(isLarge ? chooseThree : chooseAny, [partitions[random.below(partitions.length)]!]).catch(
      () => {},
    )
    await pause(client.clock, random.below(PAUSE_MS))
  }
  // A move to a dead broker ends only when that is removed, so the run waits for it.
  if (isLarge) return
  for (;;) {
    const isAccepted = await request(() => [...FOUNDERS]).catch(() => false)
    if (isAccepted) break
    await pause(client.clock, 300)
  }
  for (;;) {
    const moving = await listReassignments(client).catch(() => undefined)
    if (moving?.length === 0) return
    await pause(client.clock, 300)
  }
}
