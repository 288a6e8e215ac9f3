/**
 * Computes consumer lag for the coordinator of a group. The coordinator has the committed offsets, but only a
 * replica knows where a partition ends. So it asks the leaders of the partitions that it does not replicate.
 *
 * Invariant: a lag that no broker reports is null, never 0. A leader that fails is asked once per reading.
 */
import type { Cluster } from '../../cluster/cluster.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { peerMethod } from '../../protocol/peer-method.ts'
import type { BrokerContext } from '../dispatch/broker-context.ts'

/** The next offset that a group reads in a partition. */
export type GroupPosition = readonly [topicId: string, index: number, offset: number]

/** A number of records, or null if it is unknown. */
type Lag = number | null

const lagsMethod = peerMethod<GroupPosition[], Lag[]>('lags.read', { idempotency: 'read-only' })

/** The leader answers a call in one turn of its event loop. */
const CALL_POSITIONS_MAX = 2_000
/** A frozen leader must not make a scrape time out. */
const TIMEOUT_MS = 1_000

/** Answers the other brokers' calls of `lagsAt`. */
export function serveLags(cluster: Cluster): void {
  cluster.peers.handle(lagsMethod, async positions => positions.map(one => localLagAt(cluster, one)))
}

/** Returns the lag at each position, in the same order. */
export async function lagsAt(
  { cluster, backgroundWork }: Pick<BrokerContext, 'cluster' | 'backgroundWork'>,
  positions: readonly GroupPosition[],
): Promise<Lag[]> {
  const lags: Lag[] = []
  const placesByLeader = new Map<number, number[]>()
  for (const [place, position] of positions.entries()) {
    const nextTurn = backgroundWork.pause()
    if (nextTurn) await nextTurn
    lags.push(localLagAt(cluster, position))
    const [topicId, index] = position
    const topic = lags[place] === null ? cluster.metadata.findTopicById(topicId) : undefined
    const leaderId = topic?.partitions[index] ? cluster.leadershipOf(topic, index).leaderId : -1
    if (leaderId >= 0) placesByLeader.getOrInsertComputed(leaderId, () => []).push(place)
  }
  const ask = async (leaderId: number, places: number[]) => {
    for (let from = 0; from < places.length; from += CALL_POSITIONS_MAX) {
      const some = places.slice(from, from + CALL_POSITIONS_MAX)
      const asked = some.map(place => positions[place]!)
      const answers = await cluster.peers.call(leaderId, lagsMethod, asked, { timeoutMs: TIMEOUT_MS })
      for (const [at, place] of some.entries()) lags[place] = answers[at] ?? null
    }
  }
  const unlessAway = (error: unknown) => {
    if (!(error instanceof KafkaError)) throw error
  }
  await Promise.all(Array.from(placesByLeader, ([id, places]) => ask(id, places).catch(unlessAway)))
  return lags
}

function localLagAt({ partitions, metadata }: Cluster, [topicId, index, offset]: GroupPosition) {
  return partitions.findById(topicId, index)?.lagOf(offset, metadata.gaps.of(topicId, index)) ?? null
}
