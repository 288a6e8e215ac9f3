/**
 * Tests how kafkajs consumers share partitions in a group, and every event that the clients of kafkajs emit.
 */
import kafkajs from 'kafkajs'
import { until } from '../../../test/support/harness/process.ts'
import type { Declare } from '../../support/scenario.ts'
import { createTopic, withAdmin, withProducer } from '../client.ts'
import { connectObserved, observedTable } from './observation.ts'
import { fill, type Reading, read, startReading } from './reading.ts'

const PartitionAssigners = observedTable('PartitionAssigners')
const AssignerProtocol = observedTable('AssignerProtocol')
const { MemberMetadata, MemberAssignment } = AssignerProtocol

/**
 * Creates an assigner that works like an auction. Each member sends a bid in its user data, and the highest
 * bid wins all partitions. Every member also receives user data with its assignment.
 */
const auction =
  (bid: number, notes: string[]): kafkajs.PartitionAssigner =>
  ({ cluster, groupId }) => ({
    name: 'Auction',
    version: 3,
    protocol: ({ topics }) => ({
      name: 'Auction',
      metadata: MemberMetadata.encode({ version: 3, topics, userData: Buffer.from([bid]) }),
    }),
    assign: async ({ members, topics }) => {
      const bids = members.map(({ memberId, memberMetadata }) => ({
        memberId,
        ...MemberMetadata.decode(memberMetadata)!,
      }))
      const winner = bids.toSorted((a, b) => b.userData[0]! - a.userData[0]!)[0]!
      notes.push(
        `${groupId}: ${bids.map(({ version, userData }) => `v${version} bids ${userData[0]}`).sort()}`,
      )
      const all = topics.map(topic => [
        topic,
        cluster
          .findTopicPartitionMetadata(topic)
          .map(({ partitionId }) => partitionId)
          .sort(),
      ])
      return bids.map(({ memberId }) => {
        const assignment = memberId === winner.memberId ? Object.fromEntries(all) : {}
        const memberAssignment = MemberAssignment.encode({
          version: 3,
          assignment,
          userData: Buffer.from('sold'),
        })
        notes.push(`user data ${MemberAssignment.decode(memberAssignment)!.userData}`)
        return { memberId, memberAssignment }
      })
    },
  })

/** Returns how many partitions of a topic are assigned to a member now. */
const share = ({ assigned }: Reading, topic: string) => assigned.at(-1)?.[topic]?.length ?? 0

const nothing = () => ({ eachMessage: async () => {} })

export function groupScenarios(scenario: Declare): void {
  scenario('assigns partitions with a custom assigner', async ({ bootstrap, name }) => {
    const client = connectObserved(bootstrap)
    const topic = name()
    await createTopic(client, topic, 3)
    const notes: string[] = []
    const start = async (bid: number) => {
      const partitionAssigners = [auction(bid, notes), PartitionAssigners.roundRobin]
      const config = { partitionAssigners, sessionTimeout: 10_000, rebalanceTimeout: 10_000 }
      return startReading(client, topic, { topic, fromBeginning: true }, nothing, config)
    }
    const low = await start(1)
    const high = await start(9)
    await until('the higher bid to win', () => share(high, topic) === 3 && share(low, topic) === 0)
    const described = await high.consumer.describeGroup()
    await high.consumer.disconnect()
    await until('the lower bid to be alone', () => share(low, topic) === 3)
    await low.consumer.disconnect()
    return {
      notes: [...new Set(notes)].filter(note => !note.endsWith('v3 bids 1')).sort(),
      described: {
        ...described,
        members: described.members.map(({ clientId, clientHost }) => `${clientId} at ${clientHost}`),
      },
    }
  })

  scenario('continues at its position after a stop', async ({ bootstrap, name }) => {
    const client = connectObserved(bootstrap)
    const topic = name()
    await fill(client, topic, 3)
    const seen: string[] = []
    const eachMessage = async ({ message }: kafkajs.EachMessagePayload) => void seen.push(`${message.value}`)
    const { consumer } = await startReading(client, topic, { topic, fromBeginning: true }, () => ({
      eachMessage,
    }))
    await until('three records', () => seen.length === 3)
    await consumer.stop()
    await withProducer(client, producer => producer.send({ topic, messages: [{ value: 'while stopped' }] }))
    const { groups } = await withAdmin(client, admin => admin.describeGroups([topic]))
    await consumer.run({ eachMessage })
    await until('the fourth record', () => seen.length === 4)
    await consumer.disconnect()
    return { seen, state: groups[0]!.state }
  })

  scenario('takes over the partitions of a member without heartbeats', async ({ bootstrap, name }) => {
    const client = connectObserved(bootstrap)
    const topic = name()
    await fill(client, topic, 4, 2)
    const config = { sessionTimeout: 6_000, rebalanceTimeout: 6_000 }
    const silence = Promise.withResolvers<void>()
    const stuck = await startReading(
      client,
      topic,
      { topic, fromBeginning: true },
      finish => ({
        eachMessage: async () => {
          finish()
          await silence.promise
        },
      }),
      config,
    )
    await stuck.finished
    const seen: string[] = []
    const other = await startReading(
      client,
      topic,
      { topic, fromBeginning: true },
      finish => ({
        eachMessage: async ({ partition, message }) => {
          seen.push(`${partition}:${message.value}`)
          if (seen.length === 4) finish()
        },
      }),
      config,
    )
    await other.finished
    silence.resolve()
    // The broker has removed the first member from the group. This member now joins again.
    await until('both to share', () => share(stuck, topic) === 1 && share(other, topic) === 1)
    await Promise.all([stuck.consumer.disconnect(), other.consumer.disconnect()])
    return { seen: seen.sort() }
  })

  scenario('emits every event of a consumer', async ({ bootstrap, name }) => {
    const client = connectObserved(bootstrap)
    const [topic, other] = [name(), name('other')]
    await fill(client, topic, 4, 2)
    await createTopic(client, other, 2)
    const seen = new Map<string, Set<string>>()
    const follow = (consumer: kafkajs.Consumer) => {
      for (const event of Object.values(consumer.events)) {
        consumer.on(
          event,
          ({ type, id, timestamp, payload }: kafkajs.InstrumentationEvent<object | null>) => {
            const isWhole = type === event && Number(id) >= 0 && timestamp > 1_700_000_000_000
            const fields = Object.entries(payload ?? {}).map(([field, value]) => `${field}: ${typeof value}`)
            seen.set(event, (seen.get(event) ?? new Set()).add(`${isWhole} ${fields.sort().join(', ')}`))
          },
        )
      }
    }
    const start = (subscription: kafkajs.ConsumerSubscribeTopic) =>
      startReading(
        client,
        topic,
        subscription,
        (_, consumer) => {
          follow(consumer)
          return nothing()
        },
        { maxInFlightRequests: 1 },
      )
    const { consumer } = await start({ topic, fromBeginning: true })
    await Promise.all([1, 2, 3].map(() => consumer.describeGroup()))
    for (const event of ['heartbeat', 'commit_offsets', 'network.request_queue_size'])
      await until(event, () => seen.has(`consumer.${event}`))
    // The group's leader assigns the partitions of its own topic to all members. So the second member
    // receives partitions of a topic that it has not subscribed to.
    const stranger = await start({ topic: other })
    await until('a stranger', () => seen.has('consumer.received_unsubscribed_topics'))
    await until('a rebalance', () => seen.has('consumer.rebalancing'))
    await consumer.stop()
    await consumer.disconnect()
    await stranger.consumer.disconnect()
    const removed = consumer.on('consumer.connect', () => void seen.set('removed', new Set()))
    removed()
    return {
      events: Object.fromEntries([...seen].sort().map(([event, fields]) => [event, [...fields].sort()])),
    }
  })

  scenario(
    'crashes after an error without retries, or restarts if configured',
    async ({ bootstrap, name }) => {
      const client = connectObserved(bootstrap)
      const topic = name()
      await fill(client, topic, 1)
      const crashes: unknown[] = []
      const follow = (consumer: kafkajs.Consumer, isOver: () => void) =>
        consumer.on('consumer.crash', ({ payload: { error, groupId, restart } }) => {
          crashes.push([error.name, groupId, restart])
          isOver()
        })
      const over = Promise.withResolvers<void>()
      await startReading(client, name('final'), { topic, fromBeginning: true }, (_, consumer) => {
        follow(consumer, over.resolve)
        return {
          eachMessage: async () => {
            throw new kafkajs.KafkaJSNonRetriableError('this is the end')
          },
        }
      })
      await over.promise
      let tries = 0
      const retry = { retries: 1, initialRetryTime: 20, restartOnFailure: async () => true }
      await read(
        client,
        name('again'),
        { topic, fromBeginning: true },
        (finish, consumer) => {
          follow(consumer, () => {})
          return {
            eachMessage: async () => {
              if (++tries < 4) throw new Error('try again')
              finish()
            },
          }
        },
        { retry },
      )
      return { crashes, tries }
    },
  )

  scenario('emits the request events of a producer and an admin client', async ({ bootstrap, name }) => {
    const client = connectObserved(bootstrap)
    const seen: string[] = []
    const note = ({ type, payload }: kafkajs.RequestEvent) => {
      const { apiKey, apiName, apiVersion, broker, clientId, duration, size } = payload
      const isWhole = broker === bootstrap && clientId === 'compat' && duration >= 0 && size > 0
      seen.push(`${type} ${apiName} ${apiKey} v${apiVersion} ${isWhole}`)
    }
    const queues = new Set<string>()
    const noteQueue = ({ type, payload }: kafkajs.RequestQueueSizeEvent) =>
      void queues.add(`${type} ${payload.broker === bootstrap} ${typeof payload.queueSize}`)
    const admin = client.admin()
    admin.on(admin.events.CONNECT, ({ type }) => void seen.push(type))
    admin.on(admin.events.DISCONNECT, ({ type }) => void seen.push(type))
    admin.on(admin.events.REQUEST, note)
    admin.on(admin.events.REQUEST_QUEUE_SIZE, noteQueue)
    await admin.connect()
    await admin.listTopics()
    await Promise.all(Array.from({ length: 5 }, () => admin.describeCluster()))
    await admin.disconnect()
    await createTopic(client, name())
    const producer = client.producer({ maxInFlightRequests: 1 })
    producer.on(producer.events.CONNECT, ({ type }) => void seen.push(type))
    producer.on(producer.events.DISCONNECT, ({ type }) => void seen.push(type))
    producer.on(producer.events.REQUEST, note)
    producer.on(producer.events.REQUEST_QUEUE_SIZE, noteQueue)
    await producer.connect()
    const send = () => producer.send({ topic: name(), messages: [{ value: 'x' }] })
    await Promise.all([send(), send(), send()])
    await producer.disconnect()
    return { seen: [...new Set(seen)], queues: [...queues] }
  })
}
