/**
 * Resets the offsets of a group in two steps. The first computes the new offsets, and changes nothing. The
 * second commits the offsets that it is given. So users get exactly what their preview has shown.
 */
import * as v from 'valibot'
import { partitionsOf } from '../../../client/cluster-view.ts'
import { commitOffsets } from '../../../client/group-offsets.ts'
import { offsetsOfGroup, wholeTopics } from '../../../client/groups.ts'
import { offsetsAt, readBounds, type SeekTarget } from '../../../client/offsets.ts'
import { alterShareOffsets } from '../../../client/share/share-offsets.ts'
import { topicPartitionKey } from '../../../client/topic-partition.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import { shiftOffset } from '../../../protocol/offset-gaps.ts'
import { AclOperation } from '../../../security/acl.ts'
import { nonNegativeInteger, partitionNumber } from '../../api/input.ts'
import { onGroup, onTopic } from '../../api/rights.ts'
import { kafkaString } from '../listing.ts'
import { route } from '../route.ts'
import { findGroupDescription } from './groups.ts'
import { GroupStats } from './lags.ts'
import { findTopicMetadata } from './topics.ts'

const PARTITIONS_MAX = 2_000

const preview = v.strictObject({
  name: kafkaString,
  topic: v.optional(
    v.pipe(kafkaString, v.description('Default: all topics in which the group has offsets.')),
  ),
  partition: v.optional(partitionNumber),
  to: v.picklist(['start', 'end', 'time', 'offset', 'shift']),
  by: v.optional(
    v.pipe(v.number(), v.safeInteger(), v.description('The time in milliseconds, the offset, or the shift.')),
    0,
  ),
})

const position = v.strictObject({
  topic: kafkaString,
  partition: partitionNumber,
  offset: nonNegativeInteger,
})

export const resetRoutes = {
  'GET /group/reset': route({
    summary: 'Previews the offsets that a reset would commit.',
    input: preview,
    right: ({ name }) => [onGroup(name)],
    async serve(input, call) {
      const { name, topic, partition, to, by } = input
      const client = await call.client()
      const committed = await offsetsOfGroup(client, await findGroupDescription(call, name))
      const all = topic
        ? partitionsOf([await findTopicMetadata(client, topic)])
        : await wholeTopics(client, committed)
      const wanted = all.filter(one => (partition ?? one.partition) === one.partition)
      if (wanted.length > PARTITIONS_MAX) {
        const text = `a reset is limited to ${PARTITIONS_MAX} partitions, not ${wanted.length}`
        throw new KafkaError('INVALID_REQUEST', `${text}: choose a topic, or use \`loggerhead group seek\``)
      }
      const bounds = await readBounds(client, wanted)
      const places = await offsetsAt(client, bounds, placeOf(input))
      const offsets = new Map(committed.map(one => [topicPartitionKey(one), one.offset]))
      const moves = bounds.map((one, at) => {
        const before = offsets.get(topicPartitionKey(one)) ?? null
        const target =
          to === 'shift' ? shiftOffset(Math.max(before ?? 0, one.start), by, one.gaps) : places[at]!
        // Consumers ignore an offset outside the partition, and begin where `auto.offset.reset` says.
        return { ...one, before, offset: Math.min(Math.max(target, one.start), one.end) }
      })
      return { moves }
    },
  }),

  'PUT /group/offsets': route({
    summary: 'Commits offsets for an empty group.',
    input: v.strictObject({
      name: kafkaString,
      offsets: v.pipe(v.array(position), v.maxLength(PARTITIONS_MAX)),
    }),
    right: ({ name, offsets }) => [
      onGroup(name, AclOperation.READ),
      ...Array.from(new Set(offsets.map(({ topic }) => topic)), topic => onTopic(topic, AclOperation.READ)),
    ],
    bodyBytesMax: 1 << 20,
    async serve({ name, offsets }, call) {
      const { type, members } = await findGroupDescription(call, name)
      if (members.length > 0)
        throw new KafkaError(
          'NON_EMPTY_GROUP',
          'the group has active members: stop them first, or they will overwrite the offsets',
        )
      await (type === 'share' ? alterShareOffsets : commitOffsets)(await call.client(), name, offsets)
      call.singleton(GroupStats).forget()
    },
  }),
}

function placeOf({ to, by }: v.InferOutput<typeof preview>): SeekTarget {
  // Negative timestamps have special meanings.
  if (to === 'time') return { at: to, timeMs: Math.max(0, by) }
  return to === 'start' || to === 'end' ? { at: to, shift: 0 } : { at: 'offset', offset: by }
}
