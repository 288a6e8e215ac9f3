/**
 * Tests how kafkajs handles failures of the network and of the broker: requests that receive no response,
 * addresses without a broker, and a broker that is killed and started again.
 */
import { connect, type Socket } from 'node:net'
import type kafkajs from 'kafkajs'
import { expect } from 'vitest'
import { startBroker } from '../../../test/support/harness/broker.ts'
import { freePort, until } from '../../../test/support/harness/process.ts'
import type { Declare } from '../../support/scenario.ts'
import { consume, createTopic, errorOf, withAdmin, withProducer } from '../client.ts'
import { connectObserved, observedTable } from './observation.ts'
import { numbered, startReading } from './reading.ts'

const logLevel = observedTable('logLevel')

/**
 * Returns a socket factory for kafkajs. `setDeaf(true)` makes all of its sockets stop reading, so that
 * kafkajs receives no more responses. `setDeaf(false)` makes them read again.
 */
function deafSockets() {
  const sockets: Socket[] = []
  let areDeaf = false
  const socketFactory: kafkajs.ISocketFactory = ({ host, port, onConnect }) => {
    const socket = connect({ host, port }, onConnect)
    sockets.push(socket)
    if (areDeaf) socket.pause()
    return socket
  }
  const setDeaf = (deaf: boolean) => {
    areDeaf = deaf
    for (const socket of sockets) deaf ? socket.pause() : socket.resume()
  }
  return { socketFactory, setDeaf, count: () => sockets.length }
}

export function networkScenarios(scenario: Declare): void {
  scenario('reports requests that time out', async ({ bootstrap, name }) => {
    const { socketFactory, setDeaf, count } = deafSockets()
    const retry = { retries: 0 }
    const settings = { socketFactory, retry, requestTimeout: 400, enforceRequestTimeout: true }
    const client = connectObserved(bootstrap, settings)
    const topic = name()
    await createTopic(connectObserved(bootstrap), topic)
    const timeouts: string[] = []
    const note = ({ type, payload }: kafkajs.RequestTimeoutEvent) =>
      void timeouts.push(`${type} ${payload.apiName} ${payload.broker === bootstrap}`)
    const producer = client.producer({ retry })
    producer.on(producer.events.REQUEST_TIMEOUT, note)
    const admin = client.admin({ retry })
    admin.on(admin.events.REQUEST_TIMEOUT, note)
    await Promise.all([producer.connect(), admin.connect()])
    const send = (value: string) => errorOf(producer.send({ topic, messages: [{ value }] }))
    const before = [await send('a'), await errorOf(admin.describeCluster())]
    const { consumer, finished } = await startReading(
      client,
      topic,
      { topic, fromBeginning: true },
      finish => ({ eachMessage: async () => finish() }),
      { retry: { retries: 0, restartOnFailure: async () => false } },
    )
    consumer.on(consumer.events.REQUEST_TIMEOUT, note)
    await finished
    setDeaf(true)
    const during = [await send('b'), await errorOf(admin.describeCluster())]
    await until('the consumer to give up', () => timeouts.some(one => one.startsWith('consumer')))
    setDeaf(false)
    await Promise.all([producer.disconnect(), admin.disconnect(), consumer.disconnect()])
    const connectionsMade = count() >= 3
    return {
      before,
      during,
      timeouts: [
        ...new Set(timeouts.map(one => (one.startsWith('consumer') ? 'of the consumer' : one))),
      ].sort(),
      connectionsMade,
    }
  })

  scenario('finds the broker among unreachable addresses, and logs the failures', async ({ bootstrap }) => {
    const dead = `127.0.0.1:${await freePort()}`
    const entries: kafkajs.LogEntry[] = []
    const settings: Partial<kafkajs.KafkaConfig> = {
      brokers: async () => [dead, bootstrap],
      connectionTimeout: 2_000,
      logLevel: logLevel.INFO,
      logCreator: () => entry => void entries.push(entry),
      retry: { retries: 8, initialRetryTime: 20, maxRetryTime: 100, factor: 0.1, multiplier: 1.5 },
    }
    const client = connectObserved(bootstrap, settings)
    const count = await withAdmin(client, async admin => {
      admin.logger().warn('of the admin client')
      return (await admin.describeCluster()).brokers.length
    })
    const alone = connectObserved(bootstrap, {
      brokers: [dead],
      logLevel: logLevel.ERROR,
      logCreator: () => () => {},
      retry: { retries: 1, initialRetryTime: 20 },
    })
    const refused = await errorOf(withAdmin(alone, admin => admin.describeCluster()))
    const nobody = await errorOf(
      withAdmin(connectObserved(bootstrap, { brokers: () => [] }), admin => admin.listTopics()),
    )
    const logger = client.logger().namespace('Own')
    logger.setLogLevel(logLevel.DEBUG)
    logger.debug('a detail', { more: 1 })
    logger.info('a fact')
    client.producer().logger().error('of a producer')
    client.consumer({ groupId: 'logs' }).logger().namespace('Part', logLevel.WARN).info('not shown')
    const shown = entries.map(
      ({ namespace, level, label, log }) => `${namespace} ${level} ${label} ${log.message}`,
    )
    return {
      count,
      refused,
      nobody,
      shown: shown.filter(line => !/Connection error|Failed to connect/.test(line)),
    }
  })

  scenario(
    'continues by itself after the broker was away',
    async ({ kind, name }) => {
      const broker = await startBroker(kind)
      try {
        const retry = { retries: 60, initialRetryTime: 50, maxRetryTime: 500, factor: 0.2, multiplier: 2 }
        const client = connectObserved(broker.bootstrap, { retry })
        const topic = name()
        await createTopic(client, topic, 2)
        const seen = new Set<string>()
        const { consumer } = await startReading(
          client,
          topic,
          { topic, fromBeginning: true },
          () => ({
            eachMessage: async ({ partition, message }) => void seen.add(`${partition}:${message.value}`),
          }),
          { retry, sessionTimeout: 6_000, rebalanceTimeout: 6_000 },
        )
        let sent = 0
        await withProducer(
          client,
          async producer => {
            const send = async () => {
              const messages = numbered(2, 2).map(({ partition }) => ({ partition, value: `${sent}` }))
              await producer.send({ topic, messages })
              sent++
            }
            for (let round = 0; round < 20; round++) await send()
            const away = broker.kill().then(() => broker.start())
            for (let round = 0; round < 20; round++) await send()
            await away
          },
          { idempotent: true, maxInFlightRequests: 1, retry },
        )
        await until('all records', () => seen.size === 2 * sent)
        await consumer.disconnect()
        const records = await consume(client, { topic, count: 2 * sent, groupId: `${topic}-again` })
        const values = Array.from({ length: sent }, (_, value) => `${value}`)
        for (const partition of [0, 1])
          expect(records.filter(record => record.partition === partition).map(({ value }) => value)).toEqual(
            values,
          )
      } finally {
        await broker.remove()
      }
    },
    {
      timeoutMs: 120_000,
      only: { kind: 'loggerhead', reason: 'Apache Kafka is away for 17 s after a kill' },
    },
  )
}
