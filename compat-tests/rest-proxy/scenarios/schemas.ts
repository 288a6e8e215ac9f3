/** Scenarios that produce and consume with v2 in the formats that have a schema. */
import { base64, type Format, type Scenarios, type Session } from '../session.ts'
import { assigned } from './consumers.ts'

const avroOrder = JSON.stringify({
  type: 'record',
  name: 'Order',
  namespace: 'shop',
  fields: [
    { name: 'id', type: 'long' },
    {
      name: 'note',
      type: ['null', 'string', { type: 'record', name: 'Link', fields: [{ name: 'to', type: 'int' }] }],
    },
    { name: 'state', type: { type: 'enum', name: 'State', symbols: ['NEW', 'PAID'] } },
    { name: 'prices', type: { type: 'array', items: 'double' } },
    { name: 'flags', type: { type: 'map', values: 'boolean' } },
    { name: 'hash', type: 'bytes' },
    { name: 'total', type: { type: 'bytes', logicalType: 'decimal', precision: 6, scale: 2 } },
    { name: 'day', type: { type: 'int', logicalType: 'date' } },
  ],
})
const order = { id: 1, note: null, state: 'NEW', prices: [], flags: {}, hash: '', total: '\u0000', day: 0 }

const jsonOrder = JSON.stringify({
  type: 'object',
  properties: { id: { type: 'integer', minimum: 1 }, note: { type: 'string' } },
  required: ['id'],
})

const protobufOrder = `syntax = "proto3";
package shop;
message Order {
  int64 id = 1;
  string first_note = 2;
  State state = 3;
  repeated int32 counts = 4;
  map<string, bool> flags = 5;
  bytes hash = 6;
  Link link = 7;
  enum State { NEW = 0; PAID = 1; }
}
message Link { double weight = 1; }`

const valued = (...values: unknown[]) => values.map(value => ({ value }))

/** Produces the values with a schema, and reads them with Kafka's protocol and with an instance. */
async function roundTrip(proxy: Session, format: Format, topic: string, schema: string, values: unknown[]) {
  await proxy.createTopic(topic)
  await proxy.produce(format, topic, { value_schema: schema, records: valued(...values) })
  await proxy.readTopic(topic)
  await proxy.poll(await assigned(proxy, topic, format), format, values.length)
}

export const schemas: Scenarios = {
  'produces and consumes Avro in its JSON encoding': proxy =>
    roundTrip(proxy, 'avro', 'avro', avroOrder, [
      order,
      {
        id: -2,
        note: { string: 'größe' },
        state: 'PAID',
        prices: [1.5],
        flags: { a: true },
        hash: '\u0000ÿ',
        total: '\u0004â',
        day: 19_000,
      },
      { ...order, note: { 'shop.Link': { to: 3 } } },
    ]),

  'produces and consumes JSON with a schema': proxy =>
    roundTrip(proxy, 'jsonschema', 'jsonschema', jsonOrder, [
      { id: 1 },
      { note: 'größe', more: [null], id: 2 },
    ]),

  'produces and consumes Protobuf in its JSON mapping': proxy =>
    roundTrip(proxy, 'protobuf', 'protobuf', protobufOrder, [
      {},
      { id: '9223372036854775807', firstNote: 'größe', state: 'PAID', counts: [1, -1], flags: { a: true } },
      { id: 2, first_note: 'a', state: 1, hash: '/+8A', link: { weight: 1.5 } },
    ]),

  'keys have a schema too, and an id may stand for a schema': async proxy => {
    await proxy.createTopic('keyed')
    const schemas = { key_schema: '"string"', value_schema: '"long"' }
    const body = JSON.stringify({ ...schemas, records: [{ key: 'a', value: 0 }] }).replace(
      ':0',
      ':9223372036854775807',
    )
    const ids = JSON.parse(
      await proxy.send('POST', '/topics/keyed', body, {
        'content-type': 'application/vnd.kafka.avro.v2+json',
      }),
    )
    const { key_schema_id, value_schema_id } = ids
    await proxy.produce('avro', 'keyed/partitions/0', {
      key_schema_id,
      value_schema_id,
      records: [{ key: 'b', value: 2 }],
    })
    await proxy.produce(
      'avro',
      'keyed',
      { key_schema_id, records: [{ key: 'c' }] },
      { value_schema_id, records: valued(4) },
    )
    await proxy.readTopic('keyed')
    await proxy.poll(await assigned(proxy, 'keyed', 'avro'), 'avro', 4)
  },

  'a schema of Avro bytes stores the bytes without a length': proxy =>
    roundTrip(proxy, 'avro', 'avro-bytes', '"bytes"', ['abc']),

  'refuses a value that does not fit its schema, and writes none of the others': async proxy => {
    const cases: [Format, string, good: unknown, bad: unknown[]][] = [
      ['avro', avroOrder, order, [{}, { ...order, id: 'word' }, { ...order, state: 'LOST' }]],
      ['jsonschema', jsonOrder, { id: 1 }, [{}, { id: 0 }, 'word']],
      ['protobuf', protobufOrder, {}, [{ id: 'word' }, { unknown: 1 }, 'word']],
    ]
    for (const [format, schema, good, bad] of cases) {
      const topic = `unfit-${format}`
      await proxy.createTopic(topic)
      for (const value of bad)
        await proxy.produce(format, topic, { records: valued(good, value), value_schema: schema })
      await proxy.readTopic(topic)
    }
  },

  'refuses a schema that is missing, invalid, unknown or incompatible': async proxy => {
    const records = valued(1)
    for (const format of ['avro', 'jsonschema', 'protobuf'] as const)
      await proxy.produce(
        format,
        format,
        { records },
        { records: [{ key: 1 }] },
        { value_schema: '{', records },
      )
    await proxy.produce(
      'avro',
      'avro',
      { value_schema_id: 9999, records },
      { value_schema: '"int"', records },
    )
    await proxy.produce('avro', 'keyed', { value_schema_id: 1, records: valued(order) })
    await proxy.produce('avro', 'avro', {
      value_schema_id: 1,
      value_schema: avroOrder,
      records: valued(order),
    })
    await proxy.produce('avro', 'avro', { value_schema: { type: 'int' }, records })
    await proxy.produce('json', 'avro', { value_schema: '"int"', records })
  },

  'produces null with a schema that does not allow it': async proxy => {
    await proxy.produce('avro', 'avro', { value_schema_id: 1, records: valued(null) })
    await proxy.produce('jsonschema', 'jsonschema', { value_schema_id: 2, records: valued(null) })
    await proxy.produce('protobuf', 'protobuf', { value_schema_id: 3, records: valued(null) })
  },

  'produces null with a schema that allows it': proxy =>
    proxy.produce('avro', 'avro-null', { value_schema: '["null","int"]', records: valued(null) }),

  'produces a value of a union without its wrapper': proxy =>
    proxy.produce('avro', 'avro-bare', { value_schema: '["null","int"]', records: valued(1) }),

  'a poll fails at a record that has no schema': async proxy => {
    await proxy.createTopic('unframed')
    await proxy.produce('binary', 'unframed', { records: valued(base64('plain text')) })
    await proxy.poll(await assigned(proxy, 'unframed', 'avro'), 'avro', 1)
  },
}
