/**
 * Sends events through the bus with the CloudEvents SDKs for JavaScript, Python and Go. Each SDK writes both
 * modes of one binding, and all of them read the result in the other binding.
 */
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { goMissing } from '../../test/support/harness/go.ts'
import { type Client, connectClient, consumeUntil, createTopic, withProducer } from '../kafkajs/client.ts'
import { pythonMissing } from '../support/python.ts'
import { go, type JsonEvent, javaScript, type Message, type Mode, python, type Sdk } from './clients/sdk.ts'
import { type Bus, startBus } from './servers.ts'

const missing = goMissing ?? pythonMissing
if (missing) console.error(`SKIPPED the CloudEvents SDKs: ${missing}`)

const core = { specversion: '1.0', source: '/shop', type: 'order.placed', time: '2030-01-31T12:00:00.123Z' }
const EVENTS: JsonEvent[] = [
  {
    id: 'json',
    subject: 'a b',
    datacontenttype: 'application/json',
    data: { items: ['tea', 'Käse'], cents: 250 },
  },
  { id: 'text', partitionkey: 'k', tenant: 'north', datacontenttype: 'text/plain', data: 'two\nlines' },
  { id: 'bytes', datacontenttype: 'application/octet-stream', data_base64: 'AP/+gA==' },
  { id: 'empty' },
].map(event => ({ ...core, ...event }))
const CASES = (['binary', 'structured'] as Mode[]).flatMap(mode => EVENTS.map(event => ({ mode, event })))

const starts = { JavaScript: javaScript, Python: python, Go: go }
const sdks = new Map<string, Sdk>()
let bus: Bus
let kafka: Client

describe.skipIf(missing)('the CloudEvents SDKs', () => {
  beforeAll(async () => {
    for (const [name, start] of Object.entries(starts)) sdks.set(name, await start())
    bus = await startBus(1, { settings: { 'group.initial.rebalance.delay.ms': '0' } })
    kafka = connectClient(bus.brokers[0]!.bootstrap)
  }, 600_000)

  afterAll(() => bus?.remove())

  test.each(Object.keys(starts))('read from Kafka what %s has sent by HTTP', async writer => {
    const topic = `from-${writer}`
    const requests = await sdks.get(writer)!.write(CASES.map(one => ({ binding: 'http', ...one })))
    for (const { headers, body } of requests) {
      const options = { method: 'POST', headers, body: Buffer.from(body, 'base64') }
      const response = await fetch(`${bus.urls[0]}/events/v1/topics/${topic}`, options)
      expect(response.status, await response.text()).toBe(200)
    }
    await expectEvents('kafka', await readRecords(topic))
  })

  test.each(Object.keys(starts))('read from a stream what %s has written to Kafka', async writer => {
    const topic = `to-${writer}`
    await createTopic(kafka, topic)
    const records = await sdks.get(writer)!.write(CASES.map(one => ({ binding: 'kafka', ...one })))
    const messages = records.map(({ headers, body, key = null }) => ({
      key,
      headers,
      value: body ? Buffer.from(body, 'base64') : null,
    }))
    await withProducer(kafka, producer => producer.send({ topic, messages }))
    await expectEvents('http', await readStream(topic))
  })
})

async function expectEvents(binding: 'http' | 'kafka', messages: readonly Message[]): Promise<void> {
  for (const [name, sdk] of sdks) {
    const events = await sdk.read(messages.map(message => ({ binding, message })))
    // The SDKs write a time with different numbers of digits.
    const found = events.map(event => ({ ...event, time: new Date(String(event.time)).toISOString() }))
    expect.soft(found, name).toMatchObject(CASES.map(({ event }) => event))
  }
}

async function readRecords(topic: string): Promise<Message[]> {
  const messages: Message[] = []
  await consumeUntil(kafka.consumer({ groupId: topic, maxWaitTimeInMs: 50 }), topic, async ({ message }) => {
    const headers = Object.entries(message.headers!).map(([name, value]) => [name, String(value)])
    const body = message.value!.toString('base64')
    return (
      messages.push({ headers: Object.fromEntries(headers), body, key: message.key?.toString() }) ===
      CASES.length
    )
  })
  return messages
}

async function readStream(topic: string): Promise<Message[]> {
  const response = await fetch(`${bus.urls[0]}/events/v1/topics/${topic}/stream?from=earliest`)
  const headers = { 'content-type': 'application/cloudevents+json' }
  let text = ''
  for await (const part of response.body!.pipeThrough(new TextDecoderStream())) {
    text += part
    const lines = [...text.matchAll(/^data: ?(.*"specversion".*)\n/gm)]
    if (lines.length >= CASES.length)
      return lines.map(([, line]) => ({ headers, body: Buffer.from(line!).toString('base64') }))
  }
  throw new Error(`the stream has ended after: ${text}`)
}
