/**
 * Plans a replay, which reads a range of the topics again, or a redrive, which reads the dead letters. Both
 * are only further cursors. So they are stored, ordered and retried like live events.
 */
import { partitionsOf } from '../../../client/cluster-view.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { offsetsAt, readBounds } from '../../../client/offsets.ts'
import { apiError } from '../../api/failure.ts'
import { cursorIdOf, cursorOf, type PushCursor, positionOf } from './cursor.ts'
import type { ReplayRange } from './schemas.ts'
import type { SubscriptionRunner } from './subscription-runner.ts'

export type JobKind = 'replay' | 'redrive'

/** Returns the cursors of a new job. `topics` are those that it may read. */
export async function planJob(
  client: KafkaClient,
  { delivery, ledger }: SubscriptionRunner,
  kind: JobKind,
  topics: readonly string[],
  range: ReplayRange,
): Promise<PushCursor[]> {
  const chosen = topics.filter(topic => topic === (range.topic ?? topic))
  if (chosen.length === 0) throw invalid(`topic: a ${kind} reads only ${topics.join(', ')}`)
  const views = await Promise.all(chosen.map(topic => client.requireTopic(topic)))
  const partitions = partitionsOf(views).filter(
    ({ partition }) => partition === (range.partition ?? partition),
  )
  if (partitions.length === 0) throw invalid(`partition: there is no partition ${range.partition}`)
  if (partitions.length > 1 && (typeof range.from === 'number' || typeof range.to === 'number'))
    throw invalid('partition: an offset belongs to one partition, so specify the topic and the partition')
  const bounds = await readBounds(client, partitions, 'read-committed')
  const resolve = (limit: ReplayRange['from'], side: 'start' | 'end') => {
    if (typeof limit === 'string') return offsetsAt(client, bounds, { at: 'time', timeMs: Date.parse(limit) })
    return bounds.map(bound => limit ?? bound[side])
  }
  const [froms, tos] = [await resolve(range.from, 'start'), await resolve(range.to, 'end')]
  return bounds.map(({ topic, partition, start, end }, index) => {
    const place = { topic, topicId: client.view.topicIdOf(topic), partition }
    const earlier = delivery.cursors.get(cursorIdOf(kind === 'replay' ? 'live' : kind, place))
    const continues = kind === 'redrive' && ledger.isRedriveWhole && isWhole(range)
    const from = Math.max(start, continues && earlier ? earlier.next : froms[index]!)
    // The live cursor will send the later events anyway.
    const to = Math.min(tos[index]!, kind === 'replay' && earlier ? positionOf(earlier) : end, end)
    return cursorOf(kind, place, from, to)
  })
}

/** Returns whether a range leaves nothing out. */
export function isWhole({ partition, from, to }: ReplayRange): boolean {
  return partition === undefined && from === undefined && to === undefined
}

const invalid = (message: string) => apiError(400, 'INVALID_REQUEST', message)
