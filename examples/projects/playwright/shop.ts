// A web shop with one page. Its form publishes orders, and its list shows the shipments that it has consumed.
import { once } from 'node:events'
import { createServer, type IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { Kafka, logLevel } from 'kafkajs'

const escaped = (words: string) => words.replaceAll('&', '&amp;').replaceAll('<', '&lt;')

const page = (status: string, shipments: string[]) => `<!doctype html>
<title>Shop</title>
<form method="post"><label>Item <input name="item"></label> <button>Order</button></form>
<p role="status">${status}</p>
<ul>${shipments.map(item => `<li>${escaped(item)} is on its way</li>`).join('')}</ul>`

export async function startShop() {
  const kafka = new Kafka({ brokers: process.env.KAFKA_BROKERS!.split(','), logLevel: logLevel.NOTHING })
  const producer = kafka.producer()
  const consumer = kafka.consumer({ groupId: 'shop', maxWaitTimeInMs: 100 })
  const shipments: string[] = []
  await Promise.all([producer.connect(), consumer.connect()])
  await consumer.subscribe({ topic: 'shipments' })
  await consumer.run({ eachMessage: async ({ message }) => void shipments.push(`${message.value}`) })

  async function order(request: IncomingMessage) {
    const item = new URLSearchParams(await text(request)).get('item')
    await producer.send({ topic: 'orders', messages: [{ value: JSON.stringify({ item }) }] })
    return 'Thank you for your order.'
  }

  const server = createServer(async (request, response) => {
    const status =
      request.method === 'POST' ? await order(request).catch(() => 'Please try again later.') : ''
    response.setHeader('content-type', 'text/html; charset=utf-8').end(page(status, shipments))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    async close() {
      server.close()
      await Promise.all([producer.disconnect(), consumer.disconnect()])
    },
  }
}
