import { describe, expect, test } from 'vitest'
import { silentLogger } from '../../../base/logger.ts'
import { buildBatch, readRecords } from '../../../protocol/record.ts'
import type { RecordInput } from '../../../protocol/record-writer.ts'
import {
  binaryHeadersOf,
  cloudEventOf,
  parseBatch,
  parseBinary,
  parseStructured,
  recordOfEvent,
  STRUCTURED_TYPE,
  structuredOf,
  structuredPiecesOf,
} from './cloud-event.ts'

const CORE = { specversion: '1.0', id: '1', source: '/shop', type: 'order.placed' }
const jsonWith = (members: string) =>
  Buffer.from(`${JSON.stringify(CORE).slice(0, -1)}${members && ','}${members}}`)
const headersOf = (headers: object) => Object.entries(headers).map(([key, value]) => ({ key, value }))

/** Returns the event that a reader of the log sees. */
function readBack(record: RecordInput) {
  const [stored] = readRecords(buildBatch([{ offset: 7, timestamp: 1_500, ...record }]))
  return cloudEventOf({ topic: 'orders', topicId: 'ID', partition: 2 }, stored!, silentLogger)
}
const shown = (record: RecordInput) => JSON.parse(structuredOf(readBack(record)))

describe('an event in the JSON format', () => {
  test('keeps the digits of its numbers and its time, and comes back on one line', () => {
    const data = '{"n": 9223372036854775807,\r\n "price": 0.10, "text": "a\\n\\"},:"}'
    const record = recordOfEvent(
      parseStructured(jsonWith(`"time":"2030-01-31T12:00:00.123456789Z", "data" : ${data} `)),
    )
    expect(String(record.value)).toBe(data)
    expect(structuredOf(readBack(record))).toBe(
      String(
        jsonWith(
          `"time":"2030-01-31T12:00:00.123456789Z","datacontenttype":"application/json","data":${data.replace('\r\n', '')}`,
        ),
      ),
    )
  })

  test.each([
    ['"data_base64":"AP8="', Buffer.of(0, 255)],
    ['"datacontenttype":"text/xml","data":"<a>\\u00e4</a>"', Buffer.from('<a>ä</a>')],
    ['"datacontenttype":"application/ld+json; x=y","data":"text"', Buffer.from('"text"')],
    ['"data":null', Buffer.from('null')],
  ])('with %s has the right bytes as its value, and the same data on its way out', (members, value) => {
    const record = recordOfEvent(parseStructured(jsonWith(members)))
    expect(record.value).toEqual(value)
    expect(shown(record)).toMatchObject(JSON.parse(String(jsonWith(members))))
  })

  test.each(['"count":-7,"flag":true,"subject":null', `"datacontenttype":"${STRUCTURED_TYPE}","data":{}`])(
    'with %s is stored in structured mode, since its data would mislead',
    members => {
      const event = parseStructured(jsonWith(members))
      const record = recordOfEvent(event)
      expect(record.headers).toEqual([{ key: 'content-type', value: STRUCTURED_TYPE }])
      expect(readBack(record)).toEqual(event)
    },
  )

  test.each([
    ['"id":"2"', 'id must occur only once'],
    ['"__proto__":"x"', '"__proto__" is not a valid attribute name'],
    ['"time":"2030-02-30T00:00:00Z"', 'time must be a time'],
    ['"subject":5', 'subject must be a string'],
    ['"count":2147483648', 'count must be a string, a boolean or a 32-bit integer'],
    ['"note":"a\\r\\nb"', 'note must not contain control characters'],
    ['"note":"\\ud800"', 'note must not contain control characters'],
    ['"datacontenttype":"json"', 'datacontenttype must be a media type'],
    ['"data_base64":"A*8="', 'data_base64 must be'],
    ['"data":1,"data_base64":"AA=="', 'are mutually exclusive'],
    ['"data":{]', 'must be a JSON object'],
  ])('with %s is refused', (members, message) => {
    expect(() => parseStructured(jsonWith(members))).toThrow(message)
  })

  test.each(['[E,]', '[,E]', '[E E]', '[E:E]', '[E]]', '[[E]', '[E,"]', 'E'])(
    'makes no batch as %s',
    form => {
      expect(() => [...parseBatch(Buffer.from(form.replaceAll('E', String(jsonWith('')))))]).toThrow(
        /must be a JSON/,
      )
    },
  )
})

describe('the headers of HTTP', () => {
  const read = (subject: string) =>
    parseBinary(
      Object.entries({ ...CORE, subject }).map(([name, value]) => [`ce-${name}`, value]),
      Buffer.from('x'),
    )

  test('are percent-encoded, and those of Kafka are not', () => {
    const record = recordOfEvent(read('Euro%20%E2%82%ac%22%2525'))
    expect(record.headers).toContainEqual({ key: 'ce_subject', value: 'Euro €"%25' })
    expect(binaryHeadersOf(readBack(record))['ce-subject']).toBe('Euro%20%E2%82%AC%22%2525')
  })

  test('may be quoted or have a lone percent sign, but no invalid UTF-8', () => {
    expect(read('"a \\"b\\" 100%"').attributes.get('subject')).toBe('a "b" 100%')
    expect(() => read('%C0%A0')).toThrow('ce-subject must be percent-encoded UTF-8')
  })

  test('that are not encoded may be UTF-8, as from Go, or Latin-1, as from JavaScript', () => {
    const subjects = ['Zo\xc3\xab', 'Zo\xeb'].map(text => read(text).attributes.get('subject'))
    expect(subjects).toEqual(['Zoë', 'Zoë'])
  })
})

describe('a record that is no event', () => {
  const ofPlace = {
    specversion: '1.0',
    id: 'ID-2-7',
    source: '/topics/orders',
    type: 'loggerhead.record',
    time: '1970-01-01T00:00:01.500Z',
  }

  test.each<[RecordInput, object]>([
    [
      { key: 'k', value: '[1]' },
      { partitionkey: 'k', data: [1] },
    ],
    [{ value: 'two\nlines' }, { datacontenttype: 'text/plain', data: 'two\nlines' }],
    [
      { key: Buffer.of(255), value: Buffer.of(255) },
      { partitionkeybase64: '/w==', data_base64: '/w==' },
    ],
    [{ value: null }, {}],
    [
      { value: '{', headers: headersOf({ 'content-type': 'application/json' }) },
      { datacontenttype: 'application/json', data_base64: 'ew==' },
    ],
    [{ value: '{"id":1}', headers: headersOf({ 'content-type': STRUCTURED_TYPE }) }, { data: { id: 1 } }],
    [
      {
        headers: headersOf({
          ce_type: 'mine',
          ce_time: 'noon',
          ce_id: null,
          'ce_"': 'x',
          ce_data: 'x',
          ce_a: '\n',
        }),
      },
      { type: 'mine' },
    ],
  ])('gets what it lacks from its place: %j', (record, more) => {
    expect(shown(record)).toEqual({ ...ofPlace, ...more })
  })

  test('has no time if RFC 3339 cannot express its timestamp', () => {
    expect(shown({ timestamp: 2 ** 53 - 1 }).time).toBeUndefined()
  })
})

test('data whose escapes could fill the memory is sent in base64', () => {
  const attributes = new Map(Object.entries(CORE))
  const json = structuredOf({ attributes, data: Buffer.alloc((8 << 20) + 1, 1) })
  expect(json.slice(0, 100)).toContain('"data_base64":"AQEB')
})

test('a large event is rendered in small pieces, which may be encoded separately', () => {
  const text = '😀"é€\\a'.repeat(100_000)
  const bytes = Buffer.alloc(1_000_001, 'ff00010203', 'hex')
  for (const [record, member, expected] of [
    [{ value: text }, 'data', text],
    [{ value: `\n${JSON.stringify(text)}\r\n` }, 'data', text],
    [{ value: bytes }, 'data_base64', bytes.toString('base64')],
    [{ key: text }, 'partitionkey', text],
  ] as const) {
    const pieces = Array.from(structuredPiecesOf(readBack(record)), piece => Buffer.from(piece))
    expect(Math.max(...pieces.map(({ length }) => length))).toBeLessThan(256 << 10)
    expect(JSON.parse(String(Buffer.concat(pieces)))[member] === expected, member).toBe(true)
  }
})

test('a key, a header or an envelope that is too large to parse in one step gives no attributes', () => {
  const huge = 'x'.repeat(5 << 20)
  const value = JSON.stringify({ specversion: '1.0', id: '1', source: '/', type: 'own', data: huge })
  const headers = [
    { key: 'ce_subject', value: huge },
    { key: 'content-type', value: 'application/cloudevents+json' },
  ]
  const { attributes, data } = readBack({ key: huge, value, headers })
  expect([...attributes.keys()].sort()).toEqual([
    'id',
    'loggerheadtruncated',
    'source',
    'specversion',
    'time',
    'type',
  ])
  expect([attributes.get('type'), data!.length]).toEqual(['loggerhead.record', value.length])
})

test('an event says that a limit has cost it attributes, and other headers take none of their room', () => {
  const large = 'x'.repeat((2 << 20) + 1)
  const envelopeWith = (length: number, value: unknown) => ({
    headers: headersOf({ 'content-type': STRUCTURED_TYPE }),
    value: JSON.stringify(Object.fromEntries(Array.from({ length }, (_, at) => [`a${at}`, value]))),
  })
  for (const record of [
    { key: large },
    { headers: headersOf({ ce_subject: large }) },
    { headers: Array.from({ length: 101 }, (_, at) => ({ key: `ce_a${at}`, value: 'x' })) },
    { headers: headersOf({ 'content-type': STRUCTURED_TYPE }), value: large },
    envelopeWith(101, 'x'),
    envelopeWith(1_001, null),
  ])
    expect(readBack(record).attributes.get('loggerheadtruncated')).toBe('true')
  const { type, loggerheadtruncated } = shown({ headers: headersOf({ a: large.slice(2), ce_type: 'own' }) })
  expect([type, loggerheadtruncated]).toEqual(['own', undefined])
})
