/** The error codes that only requests about transactions can get, each with requests that cause it. */
import { AddPartitionsToTxn } from '../../src/protocol/messages/add-partitions-to-txn.ts'
import { DescribeLogDirs } from '../../src/protocol/messages/describe-log-dirs.ts'
import { DescribeTransactions } from '../../src/protocol/messages/describe-transactions.ts'
import { EndTxn } from '../../src/protocol/messages/end-txn.ts'
import { FindCoordinator } from '../../src/protocol/messages/find-coordinator.ts'
import { InitProducerId } from '../../src/protocol/messages/init-producer-id.ts'
import { ListTransactions } from '../../src/protocol/messages/list-transactions.ts'
import { OffsetFetch } from '../../src/protocol/messages/offset-fetch.ts'
import { Produce } from '../../src/protocol/messages/produce.ts'
import { TxnOffsetCommit } from '../../src/protocol/messages/txn-offset-commit.ts'
import { WriteTxnMarkers } from '../../src/protocol/messages/write-txn-markers.ts'
import { buildBatch } from '../../src/protocol/record.ts'
import type { ProducerIdAndEpoch } from '../../src/protocol/record-batch.ts'
import type { WireEnvironment, WireError } from './environment.ts'

type Ask = Awaited<ReturnType<WireEnvironment['start']>>

const ID = 'x'
const timeoutMs = 60_000

async function register(ask: Ask, transactionTimeoutMs = timeoutMs): Promise<ProducerIdAndEpoch> {
  await ask(FindCoordinator, 4, { keyType: 1, coordinatorKeys: [ID] })
  const request = { transactionalId: ID, transactionTimeoutMs }
  const { producerId, producerEpoch } = await ask(InitProducerId, 5, request)
  return { producerId, producerEpoch }
}

const addPartitions = (
  ask: Ask,
  { producerId, producerEpoch }: ProducerIdAndEpoch,
  ...partitions: number[]
) =>
  ask(AddPartitionsToTxn, 3, {
    v3AndBelowTransactionalId: ID,
    v3AndBelowProducerId: producerId,
    v3AndBelowProducerEpoch: producerEpoch,
    v3AndBelowTopics: [{ name: 't', partitions }],
  })

const end = (ask: Ask, producer: ProducerIdAndEpoch) =>
  ask(EndTxn, 4, { transactionalId: ID, ...producer, committed: true })

/** Returns a function that starts a broker with the topic `t`, registers a producer, and then calls `use`. */
const withProducer = (
  use: (ask: Ask, producer: ProducerIdAndEpoch, stage: WireEnvironment) => Promise<unknown>,
  config = {},
) => {
  const small = { 'transaction.state.log.num.partitions': 1, 'offsets.topic.num.partitions': 1, ...config }
  return async (stage: WireEnvironment) => {
    const ask = await stage.start(small, { topics: [{ name: 't', partitions: 2 }] })
    return use(ask, await register(ask), stage)
  }
}

/** Commits an offset in a transaction, and asks for a stable one before the transaction has ended. */
async function readUnstable(ask: Ask, producer: ProducerIdAndEpoch): Promise<void> {
  await ask(FindCoordinator, 4, { keyType: 0, coordinatorKeys: ['g'] })
  const partitions = [{ partitionIndex: 0, committedOffset: 0, committedMetadata: null }]
  const topics = [{ name: 't', partitions }]
  await ask(TxnOffsetCommit, 5, { transactionalId: ID, groupId: 'g', ...producer, topics })
  const groups = [{ groupId: 'g', topics: [{ name: 't', partitionIndexes: [0] }] }]
  await ask(OffsetFetch, 8, { requireStable: true, groups })
}

/** Commits a transaction whose markers cannot be written, and asks for the next one. */
async function beginEarly(ask: Ask, producer: ProducerIdAndEpoch, { disk }: WireEnvironment): Promise<void> {
  const topics = [
    { topic: 't', partitions: [0, 1] },
    { topic: '__transaction_state', partitions: [0] },
  ]
  const { results } = await ask(DescribeLogDirs, 4, { topics })
  const other = results.find(dir => dir.topics.every(({ name }) => name === 't'))!.logDir
  await addPartitions(ask, producer, 0, 1)
  const healed = Promise.withResolvers<void>()
  const heal = disk.fail({
    on: ['write', 'sync'],
    path: new RegExp(`^${other}/`),
    times: Infinity,
    wait: () => healed.promise,
  })
  await end(ask, producer)
  const more = {
    transactionalId: ID,
    ...producer,
    verifyOnly: true,
    topics: [{ name: 't', partitions: [0] }],
  }
  await ask(AddPartitionsToTxn, 5, { transactions: [more] })
  heal()
  healed.resolve()
}

const writeMarker = (ask: Ask, coordinatorEpoch: number) =>
  ask(WriteTxnMarkers, 1, {
    markers: [
      {
        producerId: 5,
        producerEpoch: 0,
        transactionResult: true,
        coordinatorEpoch,
        topics: [{ name: 't', partitionIndexes: [0] }],
      },
    ],
  })

export const transactionErrors: readonly WireError[] = [
  {
    error: 'INVALID_TXN_STATE',
    when: 'a client commits a transaction that it has not begun',
    make: withProducer(end),
  },
  {
    error: 'INVALID_TRANSACTION_TIMEOUT',
    when: 'a transaction may take longer than transaction.max.timeout.ms',
    make: withProducer(ask => register(ask, timeoutMs), { 'transaction.max.timeout.ms': timeoutMs - 1 }),
  },
  {
    error: 'PRODUCER_FENCED',
    when: 'another client has taken over the transactional id',
    make: withProducer(async (ask, producer) => {
      await register(ask)
      await addPartitions(ask, producer, 0)
    }),
  },
  {
    error: 'INVALID_PRODUCER_ID_MAPPING',
    when: 'the transactional id belongs to another producer id',
    make: withProducer((ask, producer) => addPartitions(ask, { ...producer, producerId: 999 }, 0)),
  },
  {
    error: 'OPERATION_NOT_ATTEMPTED',
    when: 'another topic of the same request does not exist',
    make: withProducer((ask, { producerId, producerEpoch }) =>
      ask(AddPartitionsToTxn, 3, {
        v3AndBelowTransactionalId: ID,
        v3AndBelowProducerId: producerId,
        v3AndBelowProducerEpoch: producerEpoch,
        v3AndBelowTopics: ['t', 'nowhere'].map(name => ({ name, partitions: [0] })),
      }),
    ),
  },
  {
    error: 'CONCURRENT_TRANSACTIONS',
    when: 'the last transaction has not ended everywhere',
    make: withProducer(beginEarly, { 'log.dirs': '/a,/b' }),
  },
  {
    error: 'UNSTABLE_OFFSET_COMMIT',
    when: 'an open transaction may change a committed offset',
    make: withProducer(readUnstable),
  },
  {
    error: 'TRANSACTION_COORDINATOR_FENCED',
    when: 'a marker comes from a coordinator that was replaced',
    make: withProducer(async ask => {
      await writeMarker(ask, 2)
      await writeMarker(ask, 1)
    }),
  },
  {
    error: 'TRANSACTIONAL_ID_NOT_FOUND',
    when: 'an unknown transactional id is described',
    make: withProducer(ask => ask(DescribeTransactions, 0, { transactionalIds: ['nobody'] })),
  },
  {
    error: 'INVALID_REGULAR_EXPRESSION',
    when: 'the pattern for transactional ids is invalid',
    make: withProducer(ask =>
      ask(ListTransactions, 2, { stateFilters: [], producerIdFilters: [], transactionalIdPattern: '(' }),
    ),
  },
  {
    error: 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED',
    when: 'a batch belongs to a transaction, and the request names none',
    make: withProducer((ask, producer) => {
      const options = { ...producer, baseSequence: 0, isTransactional: true }
      const records = buildBatch([{ value: 'a', timestamp: Date.now() }], options)
      const topicData = [{ name: 't', partitionData: [{ index: 0, records }] }]
      return ask(Produce, 9, { acks: -1, timeoutMs: 1_000, topicData })
    }),
  },
]
