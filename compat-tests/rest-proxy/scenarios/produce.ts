/** Scenarios that produce with v2, in the formats that have no schema. */
import { base64, mediaTypeOf, type Scenarios, V2 } from '../session.ts'

const one = { records: [{ value: base64('one') }] }

export const produce: Scenarios = {
  'produces bytes': async proxy => {
    await proxy.createTopic('bytes')
    const records = [
      { key: base64('k'), value: base64('v') },
      { value: '/+8A' },
      { value: '' },
      { key: base64('k') },
    ]
    await proxy.produce(
      'binary',
      'bytes',
      { records },
      { records: [{ key: null, value: null, partition: null }, {}] },
    )
    await proxy.produce('binary', 'bytes', { records: [{ value: 'YQ' }] })
    await proxy.produce('binary', 'bytes/partitions/0', one)
    await proxy.readTopic('bytes')
  },

  'produces JSON, in which null is no value': async proxy => {
    await proxy.createTopic('json')
    const values = [{ b: [1, true, null], a: {} }, 'text', 'größe "€"\n', '', 0, -1.5, false, [], null]
    await proxy.produce('json', 'json', { records: values.map(value => ({ key: value, value })) })
    await proxy.readTopic('json')
  },

  'stores the numbers and spaces of JSON': async proxy => {
    await proxy.createTopic('numbers')
    const values = [
      '9223372036854775807',
      '123456789012345678901234567890',
      '0.10',
      '1e3',
      '{ "a": [1, 2] }',
      '"\\u00e4"',
    ]
    await proxy.produce(
      'json',
      'numbers',
      `{"records":[${values.map(value => `{"value":${value}}`).join(',')}]}`,
    )
    await proxy.readTopic('numbers')
  },

  'chooses the partition by the record, the path, or the key as Java does': async proxy => {
    await proxy.createTopic('placed', 5)
    const keys = ['a', 'b', 'c', 'order-1', 'order-2', '']
    await proxy.produce('binary', 'placed', { records: keys.map(key => ({ key: base64(key) })) })
    await proxy.produce('json', 'placed', { records: keys.map(key => ({ key })) })
    await proxy.produce('json', 'placed', { records: [4, 0, 4].map(partition => ({ key: 'a', partition })) })
    await proxy.produce('json', 'placed/partitions/3', {
      records: [{ key: 'a' }, { key: 'b', partition: 1 }],
    })
    await proxy.readTopic('placed')
  },

  'creates a topic on the first produce': async proxy => {
    await proxy.produce('binary', 'created', one)
    await proxy.produce('binary', 'created-too/partitions/0', one)
    await proxy.get('/topics/created/partitions/0/offsets')
  },

  'a record that fails has its error beside the offsets of the others': async proxy => {
    await proxy.createTopic('failing')
    await proxy.produce('json', 'failing', {
      records: [{ value: 1 }, { value: 2, partition: 7 }, { value: 3 }],
    })
    await proxy.produce('json', 'failing', {
      records: [{ value: 4 }, { value: 'x'.repeat(1_100_000) }, { value: 5 }],
    })
    await proxy.produce('binary', 'failing/partitions/7', one)
    await proxy.readTopic('failing')
    await proxy.createTopic('failing-small', 1, { 'max.message.bytes': '200' })
    await proxy.produce('json', 'failing-small', { records: [{ value: 'x'.repeat(300) }] })
    await proxy.createTopic('failing-compacted', 1, { 'cleanup.policy': 'compact' })
    for (const topic of ['failing-compacted', 'a%20b', '__consumer_offsets'])
      await proxy.produce('binary', topic, one)
  },

  'refuses a bad body, and writes none of its records': async proxy => {
    await proxy.createTopic('refused')
    await proxy.produce('binary', 'refused', '', '{', '[]', 'null', {}, { records: [] }, { records: null })
    await proxy.produce('binary', 'refused', { records: {} }, { ...one, unknown: 1 })
    const bad = [
      { value: '!' },
      { key: 'a b' },
      { value: {} },
      { value: 1 },
      { partition: -1 },
      { partition: 'word' },
    ]
    for (const record of [...bad, { headers: [] }, 'word', null])
      await proxy.produce('binary', 'refused', { records: [...one.records, record] })
    await proxy.produce('binary', 'refused/partitions/word', one)
    await proxy.readTopic('refused')
  },

  'takes the format from the media type': async proxy => {
    await proxy.createTopic('typed')
    const types = [V2, `${mediaTypeOf('json')}; charset=utf-8`, 'application/json']
    for (const type of [...types, 'application/x-www-form-urlencoded', 'text/plain'])
      await proxy.send('POST', '/topics/typed', one, { 'content-type': type })
    for (const accept of [V2, '*/*', `${V2}, application/vnd.kafka+json, application/json`])
      await proxy.send('POST', '/topics/typed', one, { 'content-type': mediaTypeOf('binary'), accept })
    await proxy.readTopic('typed')
    await proxy.send('POST', '/topics/typed', one, { 'content-type': 'application/vnd.kafka.json.v1+json' })
  },
}
