/**
 * The programs that somebody would write with kafkajs if the broker had no event bus. Both turn each record into
 * a structured CloudEvent, and print `ready` when they have joined their group.
 *
 * - `node event-relay.mjs streams ADDRESS TOPIC PORT` sends Server-Sent Events to all who connect.
 * - `node event-relay.mjs push ADDRESS TOPIC URL` posts them with a signature, 16 at a time.
 *
 * They do the least that works: a stream cannot resume, and a failed delivery ends the program.
 */
import { createHmac, randomBytes } from 'node:crypto'
import { createServer } from 'node:http'
import kafkajs from 'kafkajs'

const [mode, address, topic, target] = process.argv.slice(2)
const CONCURRENCY = 16

function eventOf({ headers, value }) {
  const attributes = { datacontenttype: String(headers['content-type']) }
  for (const name in headers) if (name.startsWith('ce_')) attributes[name.slice(3)] = String(headers[name])
  return `${JSON.stringify(attributes).slice(0, -1)},"data":${value}}`
}

/** Each mode returns a function that takes the records of one fetch. */
const modes = {
  streams() {
    const streams = new Set()
    createServer((_, response) => {
      response.writeHead(200, { 'content-type': 'text/event-stream' }).flushHeaders()
      streams.add(response.on('close', () => streams.delete(response)))
    }).listen({ host: '127.0.0.1', port: Number(target), backlog: 2_048 })
    return records => {
      const bytes = Buffer.from(
        records.map(record => `id: ${record.offset}\ndata: ${eventOf(record)}\n\n`).join(''),
      )
      for (const stream of streams) stream.write(bytes)
    }
  },

  async push() {
    const { Pool } = await import('undici')
    const { origin, pathname: path } = new URL(target)
    const pool = new Pool(origin, { connections: CONCURRENCY })
    const secret = randomBytes(32)
    async function deliver(record) {
      const [id, seconds, body] = [
        `${topic}-${record.offset}`,
        `${Math.floor(Date.now() / 1_000)}`,
        eventOf(record),
      ]
      const headers = {
        'content-type': 'application/cloudevents+json',
        'webhook-id': id,
        'webhook-timestamp': seconds,
        'webhook-signature': `v1,${createHmac('sha256', secret).update(`${id}.${seconds}.${body}`).digest('base64')}`,
      }
      const response = await pool.request({ method: 'POST', path, headers, body })
      await response.body.dump()
      if (response.statusCode >= 300) process.exit(1)
    }
    let delivered
    // A commit after each fetch, which is the default of kafkajs, would delay the next event.
    setInterval(
      () => delivered && consumer.commitOffsets([{ topic, partition: 0, offset: delivered }]),
      1_000,
    )
    return async records => {
      const waiting = records.values()
      const work = async () => {
        for (const record of waiting) await deliver(record)
      }
      await Promise.all(Array.from({ length: CONCURRENCY }, work))
      delivered = `${Number(records.at(-1).offset) + 1}`
    }
  },
}

const kafka = new kafkajs.Kafka({ brokers: [address], logLevel: kafkajs.logLevel.NOTHING })
const consumer = kafka.consumer({ groupId: `relay-${process.pid}` })
const take = await modes[mode]()
await consumer.connect()
await consumer.subscribe({ topic, fromBeginning: true })
await consumer.run({ autoCommit: false, eachBatch: async ({ batch }) => take(batch.messages) })
console.log('ready')
