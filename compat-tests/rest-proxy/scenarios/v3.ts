/** Scenarios for the part of v3 that Loggerhead has: the cluster, its topics, and produce. */
import { base64, type Scenarios } from '../session.ts'

const TOPICS = '/v3/clusters/CLUSTER/topics'
const recordsOf = (topic: string) => `${TOPICS}/${topic}/records`
const json = (data: unknown) => ({ value: { type: 'JSON', data } })
const lines = (...records: unknown[]) => records.map(record => JSON.stringify(record)).join('\n')

export const v3: Scenarios = {
  'v3 describes the cluster and its topics': async proxy => {
    await proxy.get('/v3/clusters', '/v3/clusters/CLUSTER', TOPICS, `${TOPICS}/listed-b`)
    await proxy.get('/v3/clusters/other', '/v3/clusters/other/topics', `${TOPICS}/listed-never`)
  },

  'v3 produces bytes, text and JSON, with headers, a partition and a time': async proxy => {
    await proxy.createTopic('v3', 3)
    const headers = [{ name: 'b', value: base64('1') }, { name: 'b', value: base64('2') }, { name: 'a' }]
    const key = { type: 'STRING', data: 'größe' }
    await proxy.post(
      recordsOf('v3'),
      { key, value: { type: 'BINARY', data: '/+8A' }, headers },
      { key, ...json({ a: [1, null] }), partition_id: 1, timestamp: '2021-02-03T04:05:06.789Z' },
      { key, timestamp: '2021-02-03T04:05:06+01:00' },
      { key, value: { data: { without: 'type' } } },
      ...[json(null), json('text'), { value: { type: 'STRING', data: '' } }, {}].map(record => ({
        ...record,
        partition_id: 2,
      })),
    )
    await proxy.readTopic('v3')
    await proxy.post(recordsOf('v3-created'), json(1))
  },

  'v3 answers each record of a body on a line of its own': async proxy => {
    await proxy.createTopic('v3-lines')
    const path = recordsOf('v3-lines')
    await proxy.post(
      path,
      lines(json(1), json('}{"'), json(3)),
      `${lines(json(4))}${JSON.stringify(json(5), null, 2)}\r\n`,
    )
    await proxy.post(
      path,
      lines(json(6), { value: { type: 'BINARY', data: '!' } }, json(7)),
      `${lines(json(8))}{"value":`,
    )
    await proxy.readTopic('v3-lines')
  },

  'v3 answers a record before the request has ended': async proxy => {
    await proxy.createTopic('v3-stream')
    await proxy.stream(recordsOf('v3-stream'), [json(1), { value: { type: 'BINARY', data: '!' } }, json(2)])
  },

  'v3 reports a bad record in the body': async proxy => {
    await proxy.createTopic('v3-bad')
    const path = recordsOf('v3-bad')
    const values = [
      { type: 'XML', data: 1 },
      { type: 'STRING', data: 1 },
      { type: 'BINARY', data: {} },
      { type: 'JSON', schema_id: 1, data: 1 },
    ]
    await proxy.post(path, ...values.map(value => ({ value })), { unknown: 1 }, { timestamp: 'word' })
    await proxy.post(path, { headers: [{ value: '' }] }, { headers: [{ name: 'a', value: '!' }] })
    await proxy.post(
      path,
      { partition_id: 7 },
      { partition_id: -1 },
      json('x'.repeat(1_100_000)),
      '',
      '{',
      'word',
    )
    await proxy.post(recordsOf('a%20b'), json(1))
    await proxy.send('POST', path, json(1), { 'content-type': 'text/plain' })
    await proxy.get(path)
    await proxy.readTopic('v3-bad')
  },

  'v3 finds a schema by its text, id, version or subject': async proxy => {
    await proxy.createTopic('v3-schemas')
    const path = recordsOf('v3-schemas')
    const schema = JSON.stringify({ type: 'record', name: 'Point', fields: [{ name: 'x', type: 'int' }] })
    const data = { x: 1 }
    const { value } = JSON.parse(await proxy.send('POST', path, { value: { type: 'AVRO', schema, data } }))
    const choices = [
      { schema_id: value.schema_id },
      { schema_version: 1 },
      {},
      { subject: 'v3-schemas-value' },
      { type: 'AVRO', schema, subject: 'v3-own' },
      { type: 'AVRO', schema, subject_name_strategy: 'RECORD_NAME' },
      { type: 'AVRO', schema, subject_name_strategy: 'TOPIC_RECORD_NAME' },
      { type: 'JSONSCHEMA', schema: '{"type":"object"}', subject: 'v3-json' },
      {
        type: 'PROTOBUF',
        schema: 'syntax = "proto3"; message Point { int32 x = 1; }',
        subject: 'v3-protobuf',
      },
      { schema_id: 9999 },
      { schema_version: 9 },
      { subject: 'v3-never' },
      { type: 'AVRO' },
      { schema },
      { type: 'AVRO', schema: '{' },
      { schema_version: 1, data: { x: 'word' } },
    ]
    await proxy.post(path, ...choices.map(choice => ({ value: { data, ...choice } })))
    await proxy.post(path, { key: { type: 'AVRO', schema: '"int"', data: 1 } })
    await proxy.readTopic('v3-schemas')
  },
}
