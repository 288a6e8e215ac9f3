/**
 * `node pipeline.mjs CLIENT ADDRESS TOPIC SECONDS`: sends records from a producer to a consumer in a group, both
 * in this process and with the client's defaults. Prints the rate at which records arrive, and how long a single
 * one takes, as JSON.
 */
const [client, address, topic, seconds] = process.argv.slice(2)
const groupId = `pipeline-${process.pid}`
const value = Buffer.alloc(100, 'x')
const SENDERS = 4
const BATCH = 100

/** Each client calls `onRecord` for every new record of the topic, and returns a function that sends records. */
const clients = {
  async kafkajs(onRecord) {
    const { Kafka, logLevel } = (await import('kafkajs')).default
    const kafka = new Kafka({ brokers: [address], logLevel: logLevel.NOTHING })
    const [producer, consumer] = [kafka.producer(), kafka.consumer({ groupId })]
    await Promise.all([producer.connect(), consumer.connect()])
    await consumer.subscribe({ topic, fromBeginning: true })
    await consumer.run({ eachMessage: async ({ message }) => onRecord(message.value) })
    return count => producer.send({ topic, messages: Array.from({ length: count }, () => ({ value })) })
  },
  async platformatic(onRecord) {
    const { Consumer, Producer } = await import('@platformatic/kafka')
    const options = { clientId: 'pipeline', bootstrapBrokers: [address] }
    const producer = new Producer(options)
    const stream = await new Consumer({ ...options, groupId }).consume({ topics: [topic], mode: 'earliest' })
    stream.on('data', message => onRecord(message.value))
    return count =>
      producer.send({ acks: -1, messages: Array.from({ length: count }, () => ({ topic, value })) })
  },
}

let sent = 0
let received = 0
let onCaughtUp = () => {}
const produce = await clients[client](arrived => {
  if (value.equals(arrived) && ++received === sent) onCaughtUp()
})

function send(count) {
  sent += count
  return produce(count)
}

const caughtUp = () => (received === sent ? undefined : new Promise(resolve => (onCaughtUp = resolve)))

/** Sends for some time, and returns the records per second until the last one has arrived. */
async function stream(durationMs) {
  const [began, before] = [performance.now(), sent]
  const sender = async () => {
    while (performance.now() - began < durationMs) await send(BATCH)
  }
  await Promise.all(Array.from({ length: SENDERS }, sender))
  await caughtUp()
  return ((sent - before) / (performance.now() - began)) * 1_000
}

/** Sends one record after another, and returns the sorted times until each had arrived. */
async function oneByOne(durationMs) {
  const times = []
  for (const end = performance.now() + durationMs; performance.now() < end; ) {
    const began = performance.now()
    const acknowledged = send(1)
    await caughtUp()
    times.push(performance.now() - began)
    await acknowledged
  }
  return times.sort((a, b) => a - b)
}

await stream(seconds * 500) // warms up the client
const requestsPerSecond = await stream(seconds * 750)
const times = await oneByOne(seconds * 500)
const [p50Ms, p99Ms] = [0.5, 0.99].map(share => times[Math.floor((times.length - 1) * share)])
console.log(JSON.stringify({ records: sent, requestsPerSecond, p50Ms, p99Ms }))
// To leave the group, a client would first wait for its last fetch.
process.exit()
