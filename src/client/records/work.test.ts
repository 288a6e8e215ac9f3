import { createRequire } from 'node:module'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { buildBatch } from '../../protocol/record.ts'
import type { RecordInput } from '../../protocol/record-writer.ts'
import type { RecordTaskOutcome } from './record-codec.ts'
import type { ScanFilter } from './record-scan.ts'
import { encodeTask, exportTask, findTask, importTask, showTask } from './tasks.ts'

const NO_SCHEMAS = { topic: 't', schemas: [] }
const chunkOf = (bytes: Buffer) => ({ ...NO_SCHEMAS, partition: 0, bytes, aborted: [], from: 0, to: 1e9 })

async function outputOf<Output>(running: Promise<RecordTaskOutcome<Output>>): Promise<Output> {
  const outcome = await running
  if ('fault' in outcome) throw new Error(outcome.fault)
  return outcome.output
}

async function find(records: RecordInput[] | Buffer, selection: ScanFilter) {
  const bytes = Array.isArray(records) ? buildBatch(records) : records
  const found = await outputOf(findTask.run({ ...chunkOf(bytes), ...selection, limit: 50, keeps: 'first' }))
  return { ...found, offsets: found.hits.map(({ offset }) => offset) }
}

async function show(record: RecordInput) {
  const formats = { key: 'auto', value: 'auto' } as const
  return (await outputOf(showTask.run({ ...chunkOf(buildBatch([record])), formats }))).records[0]!
}

describe('a text', () => {
  test.each(['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const)(
    'is found in keys, values and headers, with compression %s',
    async compression => {
      const records = [
        { key: 'green tea' },
        { value: 'coffee' },
        { value: 'tea, and more tea' },
        { value: 'Tea', headers: [{ key: 'a', value: null }] },
        { headers: [{ key: 'drink', value: 'tea' }] },
        { headers: [{ key: 'teapot', value: null }] },
      ]
      const batches = [0, 6].map(baseOffset => buildBatch(records, { compression, baseOffset }))
      expect((await find(Buffer.concat(batches), { text: 'tea' })).offsets).toEqual([
        0, 2, 4, 5, 6, 8, 10, 11,
      ])
    },
  )

  test('is not found in the lengths between a key and its value', async () => {
    const record = { key: 'a', value: 'b'.repeat(33) }
    expect(buildBatch([record]).includes('aBb')).toBe(true)
    expect((await find([record], { text: 'aBb' })).offsets).toEqual([])
  })

  test('is found after a damaged batch, which makes an export fail', async () => {
    const bytes = Buffer.concat([0, 1].map(baseOffset => buildBatch([{ value: 'tea' }], { baseOffset })))
    bytes[bytes.indexOf('tea')]! ^= 1
    expect(await find(bytes, { text: 'tea' })).toMatchObject({ offsets: [1], failures: { count: 1 } })
    await expect(outputOf(exportTask.run({ ...chunkOf(bytes), form: 'jsonl' }))).rejects.toThrow(
      'before offset 1',
    )
  })
})

test('a filter fails as a whole, and passes over no record, if the library for patterns fails', async () => {
  const compile = vi
    .spyOn(createRequire(import.meta.url)('re2js').RE2JS, 'compile')
    .mockImplementation(() => {
      throw new Error('not installed')
    })
  onTestFinished(() => compile.mockRestore())
  const finding = find([{ value: 'text' }], { filter: 'value.matches("^never compiled")' })
  await expect(finding).rejects.toThrow('not installed')
})

describe('a filter', () => {
  const ORDERS = [
    {
      key: 'a',
      value: '{"id":9223372036854775807,"total":150.5,"items":[{"n":1},{"n":7}]}',
      timestamp: 1_000,
    },
    {
      key: 'b',
      value: '{"id":9223372036854775806,"total":20,"items":[]}',
      headers: [{ key: 'region', value: 'eu' }],
    },
    {
      key: null,
      value: '{"id":18446744073709551615,"total":101,"items":[],"__proto__":1}',
      timestamp: 3_000,
    },
  ]

  test.each([
    ['value.id == 9223372036854775807', [0]],
    ['value.id == 18446744073709551615u', [2]],
    ['value.total > 100', [0, 2]],
    ['"region" in headers && headers["region"] == "eu"', [1]],
    ['value.items.exists(item, item.n > 5)', [0]],
    ['value.items.map(item, item.n) == [1, 7]', [0]],
    ['key == null ? has(value.__proto__) : key.matches("(?i)^B")', [1, 2]],
    ['type(key) == string && offset > 0 && partition == 0', [1]],
    ['timestamp > timestamp("1970-01-01T00:00:02Z")', [2]],
  ])('%s selects %j', async (filter, offsets) => {
    expect(await find(ORDERS, { filter })).toMatchObject({ offsets, failures: { count: 0 } })
  })

  test('counts the records for which it has no result', async () => {
    const { offsets, failures } = await find([{ value: 'text' }, ...ORDERS], { filter: 'value.total < 100' })
    expect([offsets, failures]).toEqual([
      [2],
      { count: 1, first: expect.stringContaining('partition 0, offset 0') },
    ])
  })

  test.each([
    ['value.total >', 'not valid CEL'],
    ['total > 100', 'refers to total, but a record has only key, value'],
    ['value.all(a, value.all(b, value.all(c, true)))', 'nests more than 2 loops'],
  ])('is refused if it is invalid (%#)', (filter, message) =>
    expect(find([], { filter })).rejects.toThrow(message),
  )

  test.each([
    'value.list.exists(a, value.list.exists(b, a != b))',
    'value.list.exists(a, value.text.contains("b"))',
    'value.list.exists(a, [value] != [value])',
    `[value.text]${'.map(a, a + a)'.repeat(20)} == []`,
    'value.text.matches("(a?){200}b")',
  ])('gives up on a record that takes too many steps, and lets others have their turn (%#)', async filter => {
    const value = JSON.stringify({ list: Array(200).fill('x'.repeat(1_000)), text: 'a'.repeat(400_000) })
    expect(await find([{ value }, { value }], { filter })).toMatchObject({
      nextOffset: 1,
      failures: { first: expect.stringContaining('more than 2000000 steps') },
    })
  })
})

describe('a shown record', () => {
  test.each([
    ['{"b":9223372036854775807, "1":1.50}', 'json'],
    ['{not JSON', 'text'],
    ['\u001b[31mgrün\n', 'text'],
    [`${'['.repeat(10_000)}${']'.repeat(10_000)}`, 'text'],
    ['', 'text'],
  ])('has the text that was sent (%#)', async (text, format) => {
    expect(await show({ value: text })).toMatchObject({ key: null, value: { format, text } })
  })

  test('has hex for bytes that are no text', async () => {
    expect(await show({ key: Buffer.of(0, 7), value: Buffer.of(0xc3, 0x28) })).toMatchObject({
      key: { format: 'hex', text: '0007' },
      value: { format: 'hex', text: 'c328' },
    })
  })

  test('is small, however large the record is', async () => {
    const large = 'x'.repeat(200_000)
    const shown = await show({
      key: large,
      value: large,
      headers: Array(150).fill({ key: 'k', value: large.slice(-2_000) }),
    })
    expect(shown).toMatchObject({ value: { bytes: 200_000, isCut: true }, headerCount: 150 })
    expect(JSON.stringify(shown).length).toBeLessThan(200_000)
    expect(await show({ headers: Array(4_001).fill({ key: '', value: null }) })).toMatchObject({
      headers: [],
      headerCount: 4_001,
    })
  })

  test('has the attributes of a CloudEvent in both modes', async () => {
    const event = { specversion: '1.0', type: 'order.paid', source: '/shop' }
    const headers = Object.entries(event).map(([name, value]) => ({ key: `ce_${name}`, value }))
    expect((await show({ headers })).event).toEqual(event)
    expect((await show({ value: JSON.stringify({ ...event, data: {} }) })).event).toEqual(event)
    expect((await show({ value: '{"type":"order.paid"}' })).event).toBeUndefined()
  })
})

describe('a file', () => {
  const exported = async (records: RecordInput[], form: 'jsonl' | 'csv') =>
    String((await outputOf(exportTask.run({ ...chunkOf(buildBatch(records)), form }))).lines)
  const imported = (lines: string) => outputOf(importTask.run({ ...NO_SCHEMAS, lines, firstLine: 11 }))

  test('of JSON lines imports without loss', async () => {
    const [text, binary] = [
      Buffer.from('\ufeff{"n": 9223372036854775807}\r\n'),
      Buffer.of(0, 0, 0, 0, 1, 0xff),
    ]
    const headers = [{ key: binary, value: null }, ...Array(2).fill({ key: text, value: binary })]
    const records = [
      { key: null, value: text, headers, timestamp: 5 },
      { key: Buffer.alloc(0), value: binary, headers: [], timestamp: 3 },
      { key: binary, value: null, headers: [], timestamp: -1 },
    ]
    expect(await imported(await exported(records, 'jsonl'))).toEqual(
      records.map(record => ({ ...record, partition: 0 })),
    )
  })

  test.each([
    ['{"value":1', 'invalid JSON'],
    ['{"total":5}', 'the value field is missing'],
    ['{"valueBase64":"a b"}', 'valueBase64 is not base64'],
    ['{"value":"","timestamp":9223372036854775807}', 'timestamp must be an integer'],
  ])('is refused with the number of the line %s', (line, message) =>
    expect(imported(`{"value":null}\n\n${line}`)).rejects.toThrow(`line 13: ${message}`),
  )

  test('of CSV has no formula, and tells null from empty', async () => {
    const records = ['=1+1', '+a', '-a', '@a', '\t=a', 'a "b",\nc', ''].map(value => ({ value }))
    const cells = (await exported(records, 'csv'))
      .split('\r\n')
      .map(line => /^0,\d,,,(.*),"\[\]"$/s.exec(line)?.[1])
    expect(cells).toEqual([`"'=1+1"`, `"'+a"`, `"'-a"`, `"'@a"`, `"'\t=a"`, '"a ""b"",\nc"', '""', undefined])
  })
})

test.each([
  ['bytes', 'string', 'x'.repeat(1 << 20), /^record 31: the encoded values are over/],
  ['steps', { type: 'array', items: 'null' }, Array(50_000).fill(null), /^record \d\d: .* steps$/],
])(
  'the defaults of a schema cannot multiply the %s of many small payloads',
  async (_, type, value, fault) => {
    const text = JSON.stringify({ type: 'record', name: 'r', fields: [{ name: 'a', type, default: value }] })
    const schema = { part: 'value', id: 1, type: 'AVRO' } as const
    const schemas = [
      { ...schema, found: { key: `defaults in ${_}`, type: schema.type, text, dependencies: [] } },
    ]
    const encoding = encodeTask.run({ ...schema, topic: 't', schemas, texts: Array(99).fill('{}') })
    await expect(outputOf(encoding)).rejects.toThrow(fault)
  },
)
