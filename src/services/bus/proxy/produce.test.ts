/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { BUS_PORT, type BusClient, BusFixture } from '../../../../test/support/fixtures/bus-fixture.ts'

const typeOf = (format: string) => `application/vnd.kafka.${format}.v2+json`

function produce(client: BusClient, format: string, body: object | string, topic = 'orders') {
  return client.fetch(`POST /topics/${topic}`, body, { 'content-type': typeOf(format) })
}

/** Returns the response to a poll of partition 0. */
async function read(client: BusClient, format: string, topic = 'orders') {
  const headers = { 'content-type': typeOf(format), accept: typeOf(format) }
  const { json } = await client.fetch(
    'POST /consumers/shop',
    { format, 'auto.offset.reset': 'earliest' },
    headers,
  )
  const path = new URL(json.base_uri).pathname
  await client.fetch(`POST ${path}/assignments`, { partitions: [{ topic, partition: 0 }] }, headers)
  return client.fetch(`GET ${path}/records`, '', headers)
}

test('a bad body writes nothing, a bad partition fails only its record, and numbers keep their digits', () =>
  BusFixture.play(async fixture => {
    await fixture.console.createTopic('orders')
    const refused = await produce(fixture, 'binary', { records: [{ value: 'MQ==' }, { value: '!' }] })
    expect(refused.json).toEqual({ error_code: 400, message: 'records.1.value must be base64-encoded' })
    expect((await produce(fixture, 'json', '{"records":[{"value":1}]} x')).status).toBe(400)
    expect((await produce(fixture, 'json', { records: Array(10_001).fill({}) })).status).toBe(413)

    const body = '{"records":[{"partition":7},{"key":{ "a": 0.10 },"value":9223372036854775807}]}'
    expect((await produce(fixture, 'json', body)).json.offsets).toMatchObject([
      { error_code: 50003 },
      { offset: 0 },
    ])
    expect((await read(fixture, 'json')).text).toContain('"key":{"a":0.10},"value":9223372036854775807,')
  }))

test('an inline schema is registered with the rights of the caller, and its id stands for it', () =>
  BusFixture.play(
    async fixture => {
      await fixture.console.createTopic('orders')
      const body = '{"value_schema":"\\"long\\"","records":[{"value":9223372036854775807}]}'
      expect((await produce(fixture.as('eve'), 'avro', body)).status).toBe(403)
      expect((await produce(fixture.as('eve'), 'json', { records: [{}] })).status).toBe(403)

      const { value_schema_id } = (await produce(fixture, 'avro', body)).json
      const unfit = await produce(fixture, 'avro', {
        value_schema_id,
        records: [{ value: 1 }, { value: 'x' }],
      })
      expect([unfit.status, unfit.json.message]).toEqual([400, expect.stringContaining('record 1')])
      await produce(fixture, 'avro', { value_schema_id, records: [{ value: 2 }] })
      const { text } = await read(fixture.as('eve'), 'avro')
      expect(text.match(/"value":\d+/g)).toEqual(['"value":9223372036854775807', '"value":2'])
    },
    {
      users: { eve: ['READ TOPIC orders', 'READ GROUP shop'] },
      settings: { 'loggerhead.schemas.listeners': 'http://broker-1:8081' },
    },
  ))

test('v3 responds to each record of a stream before the next one, wherever the parts end', () =>
  BusFixture.play(async fixture => {
    await fixture.console.createTopic('orders')
    const { cluster_id } = (await fixture.fetch('GET /v3/clusters')).json.data[0]
    const request = `POST /v3/clusters/${cluster_id}/topics/orders/records`
    const exchange = await fixture.cluster
      .portOf(1, BUS_PORT)
      .open(request, { 'content-type': 'application/json' })
    const lines = exchange.body()
    const send = async (text: string) => {
      for (const byte of Buffer.from(text)) {
        await exchange.write(Buffer.of(byte))
        await fixture.cluster.pause(2)
      }
      return JSON.parse(String((await lines.next()).value))
    }
    expect(await send('{"value":{"type":"JSON","data":"}\\"ä"}}')).toMatchObject({
      error_code: 200,
      offset: 0,
    })
    expect(await send('\n{"headers":1}')).toEqual({ error_code: 400, message: 'headers must be an array' })
    expect(await send('{}')).toMatchObject({ offset: 1 })
    expect(await send('[')).toMatchObject({ error_code: 400 })
    expect((await lines.next()).done).toBe(true)
    expect((await read(fixture, 'json')).json).toMatchObject([{ value: '}"ä' }, { value: null }])
  }))
