/** Builds one application with each client for Node. It starts once, and uses the topic `orders`. */
import { Consumer, Producer, stringDeserializers, stringSerializers } from '@platformatic/kafka'
import { Kafka, logLevel, Partitioners } from 'kafkajs'
import { confluent } from '../confluent/client.ts'

export interface Transaction {
  send(value: string): Promise<unknown>
  commit(): Promise<void>
  abort(): Promise<void>
}

/** A consumer in the group `billing`, which begins at the end, an idempotent and a transactional producer. */
export interface Application {
  send(value: string): Promise<unknown>
  begin(): Promise<Transaction>
  stop(): Promise<unknown>
}

type Start = (brokers: string[], onValue: (value: string) => void) => Promise<Application>

const [topic, groupId, transactionalId] = ['orders', 'billing', 'shop']
const batchOf = (value: string) => ({ topic, messages: [{ key: value, value }] })

const kafkajs: Start = async (brokers, onValue) => {
  const kafka = new Kafka({
    brokers,
    logLevel: logLevel.NOTHING,
    retry: { initialRetryTime: 50, retries: 10 },
  })
  const options = {
    idempotent: true,
    maxInFlightRequests: 1,
    createPartitioner: Partitioners.DefaultPartitioner,
  }
  const consumer = kafka.consumer({ groupId, maxWaitTimeInMs: 200 })
  const [plain, transactional] = [kafka.producer(options), kafka.producer({ ...options, transactionalId })]
  const clients = [consumer, plain, transactional]
  for (const client of clients) await client.connect()
  await consumer.subscribe({ topics: [topic] })
  await consumer.run({ eachMessage: async ({ message }) => onValue(String(message.value)) })
  return {
    send: value => plain.send(batchOf(value)),
    async begin() {
      const { send, commit, abort } = await transactional.transaction()
      return { send: value => send(batchOf(value)), commit, abort }
    },
    stop: () => Promise.all(clients.map(client => client.disconnect())),
  }
}

const platformatic: Start = async (bootstrapBrokers, onValue) => {
  const shared = { clientId: 'shop', bootstrapBrokers, retries: 20, retryDelay: 50 }
  const options = { ...shared, serializers: stringSerializers, idempotent: true }
  const [plain, transactional] = [new Producer(options), new Producer({ ...options, transactionalId })]
  const consumer = new Consumer({ ...shared, groupId, deserializers: stringDeserializers, maxWaitTime: 200 })
  const stream = await consumer.consume({ topics: [topic], isolationLevel: 1, autocommit: true })
  stream.on('data', ({ value }) => onValue(value))
  const messagesOf = (value: string) => ({ messages: [{ topic, key: value, value }] })
  return {
    send: value => plain.send(messagesOf(value)),
    async begin() {
      const open = await transactional.beginTransaction()
      return {
        send: value => open.send(messagesOf(value)),
        commit: () => open.commit(),
        abort: () => open.abort(),
      }
    },
    stop: () => Promise.all([consumer.close(true), plain.close(), transactional.close()]),
  }
}

const confluentWith =
  (protocol: 'classic' | 'consumer'): Start =>
  async (brokers, onValue) => {
    const { Kafka, logLevel } = confluent.KafkaJS
    const kafka = new Kafka({ kafkaJS: { brokers, logLevel: logLevel.NOTHING } })
    const consumer = kafka.consumer({
      'group.id': groupId,
      'group.protocol': protocol,
      'auto.commit.interval.ms': 50,
      'fetch.wait.max.ms': 200,
    })
    const plain = kafka.producer({ 'enable.idempotence': true })
    const transactional = kafka.producer({ 'transactional.id': transactionalId })
    const clients = [consumer, plain, transactional]
    await Promise.all(clients.map(client => client.connect()))
    await consumer.subscribe({ topics: [topic] })
    await consumer.run({ eachMessage: async ({ message }) => onValue(String(message.value)) })
    return {
      send: value => plain.send(batchOf(value)),
      async begin() {
        const open = await transactional.transaction()
        return {
          send: value => open.send(batchOf(value)),
          commit: () => open.commit(),
          abort: () => open.abort(),
        }
      },
      stop: () => Promise.all(clients.map(client => client.disconnect())),
    }
  }

export const applications = {
  kafkajs,
  platformatic,
  confluent: confluentWith('classic'),
  'confluent with group.protocol=consumer': confluentWith('consumer'),
}
