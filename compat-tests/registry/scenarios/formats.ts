/**
 * Scenarios about how the API uses the formats: stored texts, normalization and the levels of compatibility.
 * The rules of each format have recorded verdicts of their own, beside their source.
 */
import type { Scenarios } from '../session.ts'
import { avro, json, optional, protobuf, record, referring, required, revision } from './schemas.ts'

const levels = ['BACKWARD', 'FORWARD', 'FULL'].flatMap(level => [level, `${level}_TRANSITIVE`])

/** Two spellings of one schema in each format, which only normalization makes the same. */
const spellings = {
  avro: [
    record('N', { name: 'a', type: 'float', default: 1 }),
    record('N', { name: 'a', type: 'float', default: '1.0' }),
  ].map(({ schema }) => ({ schema: schema.replace('"1.0"', '1.0') })),
  json: [json({ type: 'string', title: 'N' }), json({ title: 'N', type: 'string' })],
  protobuf: [
    protobuf('message N { int32 b = 2; int32 a = 1; }'),
    protobuf('message N { int32 a = 1; int32 b = 2; }'),
  ],
}

export const formats: Scenarios = {
  'white space and comments make no new schema': async registry => {
    await registry.register(
      'spaced-avro',
      { schema: '{ "fields": [], /* none */ "name": "S", "type": "record" }' },
      record('S'),
    )
    await registry.register('spaced-json', {
      schemaType: 'JSON',
      schema: '{ "minimum": 0.10,\n"10": 1, "2": 2 }',
    })
    await registry.register(
      'spaced-protobuf',
      protobuf('// A comment\nmessage  S{int32 a=1;}'),
      protobuf('message S { int32 a = 1; }'),
    )
    for (const format of Object.keys(spellings))
      await registry.get(`/subjects/spaced-${format}/versions/1/schema`)
  },

  'the order of the properties of Avro makes no new version': async registry => {
    const [first, second] = [avro({ type: 'int', a: 1, b: 2 }), avro({ type: 'int', b: 2, a: 1 })]
    await registry.register('ordered-a', first, second)
    await registry.post('/subjects/ordered-a', second)
    await registry.register('ordered-b', second)
  },

  'normalizes where the request or the config asks for it': async registry => {
    for (const [format, both] of Object.entries(spellings)) {
      await registry.register(`plain-${format}`, ...both)
      for (const schema of both)
        await registry.post(`/subjects/normal-${format}/versions?normalize=true`, schema)
      for (const query of ['', '?normalize=true'])
        await registry.post(`/subjects/normal-${format}${query}`, both[0])
      await registry.put(`/config/always-${format}`, { normalize: true })
      await registry.register(`always-${format}`, ...both)
      await registry.post(`/subjects/always-${format}?normalize=false`, both[0])
    }
  },

  'Protobuf is sent and returned as text or as a descriptor': async registry => {
    await registry.register('money.proto', protobuf('package shop; message Money { int64 cents = 1; }'))
    const imports = 'import "money.proto"; import "google/protobuf/timestamp.proto";'
    const fields = 'Money price = 1; google.protobuf.Timestamp at = 2;'
    const order = referring(
      protobuf(`package shop; ${imports} message Order { ${fields} }`),
      'money.proto',
      'money.proto',
    )
    const { id, guid } = await registry.register('binary', order)
    const { schema } = await registry.post('/subjects/binary?format=serialized', order)
    await registry.register('binary', { ...order, schema })
    await registry.post('/subjects/binary', { ...order, schema })
    await registry.post('/subjects/binary/versions?format=serialized', order)
    for (const path of [`/schemas/ids/${id}`, '/subjects/binary/versions/1'])
      await registry.get(
        `${path}?format=serialized`,
        `${path}/schema?format=serialized`,
        `${path}?format=unknown`,
      )
    await registry.get(`/schemas/guids/${guid}?format=serialized`, '/schemas/ids/1?format=serialized')
  },

  'each level compares in its direction, with the latest version or with all': async registry => {
    const text = { name: 'a', type: 'string', default: '' }
    await registry.put('/config/levels', { compatibility: 'NONE' })
    await registry.register('levels', record('L', required('a'), required('b')), record('L', optional('b')))
    const candidates = [
      record('L', required('a'), required('b')),
      record('L', optional('b')),
      record('L', optional('b'), text),
      record('L', optional('a'), optional('b')),
      record('L', { name: 'b', type: 'long', default: 0 }),
      record('L', optional('c')),
      json({}),
    ]
    for (const compatibility of ['NONE', ...levels]) {
      await registry.put('/config/levels', { compatibility })
      for (const schema of candidates) await registry.post('/compatibility/subjects/levels/versions', schema)
      for (const version of ['1', 'latest'])
        await registry.post(`/compatibility/subjects/levels/versions/${version}`, candidates[2])
      if (compatibility.endsWith('TRANSITIVE')) await registry.register('levels', candidates[2]!)
    }
  },

  'the level NONE lets a subject change its format': async registry => {
    await registry.put('/config/mixed', { compatibility: 'NONE' })
    await registry.register(
      'mixed',
      revision('Mixed', 1),
      json({ title: 'Mixed' }),
      protobuf('message Mixed {}'),
    )
    await registry.post('/subjects/mixed', json({ title: 'Mixed' }))
  },

  'anything is compatible with a subject that does not exist': async registry => {
    for (const rest of ['', '/latest', '/-1', '/1', '?verbose=true'])
      await registry.post(`/compatibility/subjects/unknown/versions${rest}`, avro('int'))
    await registry.post('/compatibility/subjects/first/versions/2', avro('int'))
    await registry.post('/compatibility/subjects/unknown/versions', avro('unknown'))
  },

  'a verbose check names what is incompatible': async registry => {
    const pairs = {
      avro: [record('V', required('a')), record('V', required('a', 'string'), required('b'))],
      json: [json({ type: 'object' }), json({ type: 'object', properties: { a: { type: 'string' } } })],
      protobuf: [
        protobuf('message V { int32 a = 1; } message W {}'),
        protobuf('message V { string a = 1; }'),
      ],
    } as const
    for (const [format, [old, changed]] of Object.entries(pairs)) {
      await registry.register(`verbose-${format}`, old)
      for (const rest of ['/latest', '/latest?verbose=true', '?verbose=true&normalize=true'])
        for (const schema of [old, changed])
          await registry.post(`/compatibility/subjects/verbose-${format}/versions${rest}`, schema)
    }
    await registry.post('/compatibility/subjects/verbose-avro/versions/1?verbose=true', avro('unknown'))
  },
}
