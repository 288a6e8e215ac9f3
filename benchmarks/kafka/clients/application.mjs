/** The application of the matrix for kafkajs and @platformatic/kafka. ../matrix/application.ts specifies it. */
import { readFileSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'

// These clients send a request for each call, so the application collects records as other clients do.
const SENDS_IN_FLIGHT = 4
const RECORDS_IN_SEND_MAX = 500
const LINGER_MS = 5

const nowMicroseconds = () => 1e12 + performance.now() * 1_000

const clients = {
  async kafkajs({ address, topic, codec }, onValue) {
    const { CompressionTypes, Kafka, logLevel } = (await import('kafkajs')).default
    const compression = { none: CompressionTypes.None, gzip: CompressionTypes.GZIP }[codec]
    const kafka = new Kafka({ brokers: [address], logLevel: logLevel.NOTHING })
    const [producer, consumer] = [kafka.producer(), kafka.consumer({ groupId: topic })]
    await Promise.all([producer.connect(), consumer.connect()])
    await consumer.subscribe({ topic, fromBeginning: true })
    await consumer.run({ eachMessage: async ({ message }) => onValue(message.value) })
    return {
      send: messages => producer.send({ topic, compression, messages }),
      leave: () => consumer.disconnect(),
      close: () => producer.disconnect(),
    }
  },
  async platformatic({ address, topic, codec }, onValue) {
    const { Consumer, Producer } = await import('@platformatic/kafka')
    const options = { clientId: 'application', bootstrapBrokers: [address] }
    const producer = new Producer({ ...options, compression: codec })
    const consumer = new Consumer({ ...options, groupId: topic })
    const stream = await consumer.consume({ topics: [topic], mode: 'earliest' })
    stream.on('data', message => onValue(message.value))
    return {
      send: messages => producer.send({ messages }),
      leave: () => consumer.close(true),
      close: () => producer.close(),
    }
  },
}

class Session {
  sent = 0
  latencies = []

  async open(options) {
    this.options = options
    this.events = readFileSync(options.corpus, 'latin1').split('\n')
    this.client = await clients[options.client](options, value =>
      this.latencies.push(nowMicroseconds() - Number(value.toString('latin1', 7, 20))),
    )
  }

  record(due) {
    const { topic, keys } = this.options
    const number = this.sent++
    const value = `{"due":${Math.floor(due)},${this.events[number % this.events.length]}}`
    return { topic, key: Buffer.from(`customer-${number % keys}`), value: Buffer.from(value) }
  }

  async run({ seconds, rate }) {
    this.latencies = []
    const [began, sends] = [nowMicroseconds(), new Set()]
    const end = began + seconds * 1e6
    let records = 0
    const nextDue = () => (rate ? began + (records / rate) * 1e6 : nowMicroseconds())
    const hasRoom = () => records - this.latencies.length < this.options.unreadMax
    while (nextDue() < end) {
      while (!hasRoom()) await sleep(1)
      const messages = []
      for (
        ;
        messages.length < RECORDS_IN_SEND_MAX && nextDue() <= Math.min(nowMicroseconds(), end);
        records++
      )
        messages.push(this.record(nextDue()))
      if (messages.length > 0) {
        const send = this.client.send(messages).then(() => sends.delete(send))
        sends.add(send)
      }
      if (messages.length < RECORDS_IN_SEND_MAX) await sleep(LINGER_MS)
      if (sends.size === SENDS_IN_FLIGHT) await Promise.race(sends)
    }
    await Promise.all(sends)
    while (this.latencies.length < records) await sleep(1)
    const elapsed = (nowMicroseconds() - began) / 1e6
    const sorted = Float64Array.from(this.latencies).sort()
    const [p50Ms, p99Ms] = [0.5, 0.99].map(share => sorted[Math.floor(sorted.length * share)] / 1_000)
    return { records, read: sorted.length, seconds: elapsed, p50Ms, p99Ms }
  }

  async close({ topic }) {
    sessions.delete(topic)
    const left = this.client.leave()
    // A consumer waits for its last fetch, which would take 5 s without a record.
    await this.client.send([this.record(nowMicroseconds())])
    await Promise.all([left, this.client.close()])
  }
}

const sessions = new Map()
for await (const line of createInterface({ input: process.stdin })) {
  const command = JSON.parse(line)
  if (command.do === 'open') sessions.set(command.topic, new Session())
  console.log(JSON.stringify((await sessions.get(command.topic)[command.do](command)) ?? {}))
}
process.exit()
