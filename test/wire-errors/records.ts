/** The error codes of requests that write and read records, each with requests that cause it. */
import { CreateTopics } from '../../src/protocol/messages/create-topics.ts'
import { DeleteTopics } from '../../src/protocol/messages/delete-topics.ts'
import { Fetch } from '../../src/protocol/messages/fetch.ts'
import { ListOffsets } from '../../src/protocol/messages/list-offsets.ts'
import { Metadata } from '../../src/protocol/messages/metadata.ts'
import { Produce } from '../../src/protocol/messages/produce.ts'
import { type BatchOptions, buildBatch } from '../../src/protocol/record.ts'
import type { EncodableRequestOf } from '../../src/protocol/schema.ts'
import type { WireEnvironment, WireError } from './environment.ts'

type Ask = Awaited<ReturnType<WireEnvironment['start']>>
type ProduceRequest = EncodableRequestOf<typeof Produce>
type FetchRequest = EncodableRequestOf<typeof Fetch>
type FetchPartition = Partial<FetchRequest['topics'][number]['partitions'][number]>

const DAY_MS = 86_400_000
const UNKNOWN_ID = 'f3Jrg2x6Sk2tpSlc1EY8uA'

const batch = (options?: BatchOptions, timestamp = Date.now()) =>
  buildBatch([{ value: 'a'.repeat(50), timestamp }], options)

const produce = (ask: Ask, records: Buffer = batch(), change: Partial<ProduceRequest> = {}, version = 9) => {
  const topicData = [{ name: 't', partitionData: [{ index: 0, records }] }]
  return ask(Produce, version, { acks: -1, timeoutMs: 1_000, topicData, ...change })
}

const fetch = (
  ask: Ask,
  partition: FetchPartition = {},
  change: Partial<FetchRequest> = {},
  version = 11,
) => {
  const partitions = [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1_000, ...partition }]
  const topics = [{ topic: 't', topicId: UNKNOWN_ID, partitions }]
  return ask(Fetch, version, { maxWaitMs: 0, minBytes: 0, topics, ...change })
}

const listOffsets = (ask: Ask, timestamp: number, currentLeaderEpoch = -1) =>
  ask(ListOffsets, 11, {
    replicaId: -1,
    topics: [{ name: 't', partitions: [{ partitionIndex: 0, currentLeaderEpoch, timestamp }] }],
  })

/** Returns a function that starts a broker with the topic `t`, and then calls `use` to send requests. */
const withTopic =
  (use: (ask: Ask) => Promise<unknown>, config = {}) =>
  async (stage: WireEnvironment) =>
    use(await stage.start(config, { topics: ['t'] }))

export const recordErrors: readonly WireError[] = [
  {
    error: 'CORRUPT_MESSAGE',
    when: 'the checksum of a batch is wrong',
    make: withTopic(ask => {
      const records = batch()
      records[70]! ^= 1
      return produce(ask, records)
    }),
  },
  {
    error: 'INVALID_RECORD',
    when: 'a request contains no batch',
    make: withTopic(ask => produce(ask, Buffer.alloc(0))),
  },
  {
    error: 'INVALID_REQUIRED_ACKS',
    when: 'acks=2',
    make: withTopic(ask => produce(ask, batch(), { acks: 2 })),
  },
  {
    error: 'INVALID_TIMESTAMP',
    when: 'the timestamp of a record is next month',
    make: withTopic(ask => produce(ask, batch({}, Date.now() + 30 * DAY_MS))),
  },
  {
    error: 'MESSAGE_TOO_LARGE',
    when: 'a batch is larger than message.max.bytes',
    make: withTopic(ask => produce(ask), { 'message.max.bytes': 100 }),
  },
  {
    error: 'UNSUPPORTED_COMPRESSION_TYPE',
    when: 'zstd is used in a version that does not support it',
    make: withTopic(ask => produce(ask, batch({ compression: 'zstd' }), {}, 6)),
  },
  {
    error: 'INVALID_PRODUCER_EPOCH',
    when: 'a producer uses an earlier epoch',
    make: withTopic(async ask => {
      await produce(ask, batch({ producerId: 1, producerEpoch: 1, baseSequence: 0 }))
      await produce(ask, batch({ producerId: 1, producerEpoch: 0, baseSequence: 0 }))
    }),
  },
  {
    error: 'OUT_OF_ORDER_SEQUENCE_NUMBER',
    when: 'a batch of an idempotent producer is missing',
    make: withTopic(async ask => {
      await produce(ask, batch({ producerId: 1, producerEpoch: 0, baseSequence: 0 }))
      await produce(ask, batch({ producerId: 1, producerEpoch: 0, baseSequence: 7 }))
    }),
  },
  {
    error: 'KAFKA_STORAGE_ERROR',
    when: 'a write to the disk fails',
    make: async stage => {
      const ask = await stage.start({}, { topics: ['t'], dev: false })
      stage.disk.fail({ on: 'write', path: 'journal', code: 'EIO', times: Number.POSITIVE_INFINITY })
      await produce(ask)
    },
  },
  {
    error: 'LEADER_NOT_AVAILABLE',
    when: 'the folder for a new partition cannot be created',
    make: async stage => {
      await stage.start()
      await stage.close()
      await stage.disk.makeDirectory('/a/u-0')
      const ask = await stage.start()
      stage.disk.fail({ path: '/a/u-0', code: 'EIO', times: Number.POSITIVE_INFINITY })
      const topic = { name: 'u', numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }
      await ask(CreateTopics, 5, { topics: [topic] })
      await ask(Metadata, 9, { topics: null })
    },
  },
  {
    error: 'NOT_LEADER_OR_FOLLOWER',
    when: 'a topic is deleted during a read from a slow disk',
    make: async stage => {
      const first = await stage.start({}, { topics: ['t'], dev: false })
      await produce(first)
      await produce(first)
      const ask = await stage.start({}, { dev: false })
      const other = await stage.connect()
      const reading = Promise.withResolvers<void>()
      const deleted = Promise.withResolvers<void>()
      const wait = () => {
        reading.resolve()
        return deleted.promise
      }
      stage.disk.fail({ on: 'read', path: 't-0', wait })
      const fetched = fetch(ask, { fetchOffset: 1 }) // one read finds the batch, and the next one fails
      await reading.promise
      await other(DeleteTopics, 3, { topicNames: ['t'], timeoutMs: 1_000 })
      deleted.resolve()
      await fetched
    },
  },
  {
    error: 'UNKNOWN_TOPIC_OR_PARTITION',
    when: 'a partition does not exist',
    make: withTopic(ask => fetch(ask, { partition: 5 })),
  },
  {
    error: 'OFFSET_OUT_OF_RANGE',
    when: 'an offset is after the end of the log',
    make: withTopic(ask => fetch(ask, { fetchOffset: 9 })),
  },
  {
    error: 'FENCED_LEADER_EPOCH',
    when: 'a client uses the leader epoch from before a restart',
    make: async stage => {
      await produce(await stage.start({}, { topics: ['t'], dev: false }))
      await listOffsets(await stage.start({}, { dev: false }), -1, 0)
    },
  },
  {
    error: 'UNKNOWN_LEADER_EPOCH',
    when: 'a client uses a leader epoch of the future',
    make: withTopic(ask => fetch(ask, { currentLeaderEpoch: 9 })),
  },
  { error: 'UNKNOWN_TOPIC_ID', when: 'no topic has the id', make: withTopic(ask => fetch(ask, {}, {}, 13)) },
  {
    error: 'FETCH_SESSION_ID_NOT_FOUND',
    when: 'a fetch session is unknown',
    make: withTopic(ask => fetch(ask, {}, { sessionId: 5, sessionEpoch: 1 })),
  },
  {
    error: 'INVALID_FETCH_SESSION_EPOCH',
    when: 'a request of a fetch session is missing',
    make: withTopic(async ask => {
      const { sessionId } = await fetch(ask, {}, { sessionEpoch: 0 })
      await fetch(ask, {}, { sessionId, sessionEpoch: 7 })
    }),
  },
  {
    error: 'INVALID_FETCH_SIZE',
    when: 'maxBytes is negative',
    make: withTopic(ask => fetch(ask, {}, { maxBytes: -1 })),
  },
  {
    error: 'CLUSTER_AUTHORIZATION_FAILED',
    when: 'a request contains a replica id',
    make: withTopic(ask => fetch(ask, {}, { replicaId: 1 })),
  },
  {
    error: 'UNSUPPORTED_VERSION',
    when: 'a special timestamp is unknown',
    make: withTopic(ask => listOffsets(ask, -7)),
  },
  {
    error: 'INVALID_TOPIC_EXCEPTION',
    when: 'the name of a topic is a path',
    make: withTopic(ask => ask(Metadata, 4, { topics: [{ name: '../t' }], allowAutoTopicCreation: true })),
  },
  {
    error: 'TOPIC_ALREADY_EXISTS',
    when: 'a topic exists already',
    make: withTopic(ask =>
      ask(CreateTopics, 5, {
        topics: [{ name: 't', numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }],
      }),
    ),
  },
]
