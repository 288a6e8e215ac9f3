// Calls a webhook when an instance of a service comes or goes. A mirror copies the keys of the service
// registry into a topic, and a subscription pushes the records of that topic.
import { EventEmitter, once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { json } from 'node:stream/consumers'
import { createBroker } from 'loggerhead'

const calls = new EventEmitter()
await using webhook = createServer(async (request, response) => {
  const event = (await json(request)) as { type: string; subject: string; data?: string }
  if (event.type === 'loggerhead.kv.put') console.log(`${event.subject} has come, at ${event.data}`)
  else console.log(`${event.subject} has gone`)
  response.end(() => calls.emit('done'))
})
await once(webhook.listen(0, '127.0.0.1'), 'listening')

await using broker = await createBroker({ events: true })

async function create(path: string, definition: object) {
  const response = await fetch(`${broker.eventsUrl}/events/v1/${path}`, {
    method: 'PUT',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(definition),
  })
  if (!response.ok) throw new Error(await response.text())
}

// The same as: loggerhead kv mirror create services --prefix services/ --topic instances
await create('mirrors/services', { prefix: 'services/', topic: 'instances' })
await create('subscriptions/load-balancer', {
  topics: ['instances'],
  sink: `http://127.0.0.1:${(webhook.address() as AddressInfo).port}`,
  // The webhook hears of all instances, and never that one has gone before it has come.
  from: 'earliest',
  ordering: 'partition',
})

/** Registers an instance. Its key lasts as long as the lease, which is renewed while the program runs. */
async function register(name: string, url: string) {
  const lease = await broker.kv.lease(5)
  await Promise.all([once(calls, 'done'), broker.kv.put(`services/orders/${name}`, url, { lease })])
  return lease
}

const blue = await register('blue', 'http://10.0.0.1:8080')
await register('green', 'http://10.0.0.2:8080')
// If the instance died instead, its lease would expire after five seconds, with the same effect.
await Promise.all([once(calls, 'done'), blue.revoke()])
