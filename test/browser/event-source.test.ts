/**
 * A page of another site follows a topic with `EventSource`. The broker is a process, so that it can be
 * killed.
 */

import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { expect } from 'vitest'
import { nodeWorld } from '../../src/base/node/node-world.ts'
import { KafkaClient } from '../../src/client/kafka-client.ts'
import { Producer } from '../../src/client/producer.ts'
import { basicLogin, passwordsOf } from '../support/fixtures/console-users.ts'
import { freePort } from '../support/harness/process.ts'
import { starterOf } from '../support/harness/served-port.ts'
import { test } from './fixture.ts'

test('a page with a ticket gets each event once, across kill -9 of the broker', async ({ site }) => {
  const bus = await starterOf('loggerhead.events.listeners')(1, {
    listeners: [`SASL_PLAINTEXT://127.0.0.1:${await freePort()}`],
    settings: {
      'loggerhead.events.allowed.origins': '*',
      'loggerhead.users': JSON.stringify(passwordsOf({})),
      'sasl.enabled.mechanisms': 'PLAIN',
      'auto.create.topics.enable': 'true',
      'num.partitions': '3',
    },
  })
  site.own({ close: () => bus.remove() })
  const api = `${bus.urls[0]}/events/v1`
  const publish = async (numbers: number[]) => {
    const client = site.own(new KafkaClient({ bootstrap: bus.brokers, world: nodeWorld() }))
    await client.requireTopic('orders', { allowCreate: true })
    const producer = new Producer(client)
    for (const number of numbers) {
      const record = { key: null, value: Buffer.from(`${number}`), headers: [], timestamp: Date.now() }
      await producer.send('orders', { ...record, partition: number % 3 })
    }
    await producer.flush()
  }
  await publish([0])
  const headers = { authorization: basicLogin('admin'), 'content-type': 'application/json' }
  const response = await fetch(`${api}/tickets`, { method: 'POST', headers, body: '{"topic":"orders"}' })
  const { ticket } = (await response.json()) as { ticket: string }

  const shop = createServer((_, response) => response.end())
  await once(shop.listen(0, '127.0.0.1'), 'listening')
  site.own({ close: async () => shop.close().closeAllConnections() })
  const page = await site.visit(`http://shop.example:${(shop.address() as AddressInfo).port}`)
  await page.evaluate(`new Promise(onopen => {
    window.received = []
    window.source = Object.assign(new EventSource('${api}/topics/orders/stream?ticket=${ticket}'), { onopen })
    source.onmessage = ({ data }) => received.push(JSON.parse(data).data)
  })`)
  const received = () => page.evaluate('received.toSorted()')
  await publish([1, 2, 3, 4])
  await expect.poll(received).toEqual([1, 2, 3, 4])

  await bus.brokers[0]!.kill()
  // The page stays away until the next events are in the log.
  await page.context().setOffline(true)
  await bus.brokers[0]!.start()
  await publish([5, 6, 7, 8])
  await page.context().setOffline(false)
  await expect.poll(received, { timeout: 20_000 }).toEqual([1, 2, 3, 4, 5, 6, 7, 8])
  await page.close()
  expect(site.takeProblems().filter(problem => !problem.startsWith(`a request to ${api}`))).toEqual([])
})
