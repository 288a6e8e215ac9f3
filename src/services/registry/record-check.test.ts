/**
 * @module-tag system
 */
import { expect, test, vi } from 'vitest'
import { RegistryFixture, recordWith } from '../../../test/support/fixtures/registry-fixture.ts'
import { describeConfigs } from '../../client/admin/configs.ts'
import { ErrorCode, isRetriable } from '../../protocol/errors.ts'
import { writePrefix } from '../../schemas/wire-format.ts'

const VALUES = { 'confluent.value.schema.validation': 'true' }
const PROTO = {
  schemaType: 'PROTOBUF',
  schema:
    'syntax = "proto3"; package shop; message Order { string id = 1; } message Refund { int32 cents = 1; }',
}
/** The Avro encoding of a record with one short string. */
const ORDER = Buffer.from('\x04o1')
const tagged = (id: number, payload = ORDER, indexes?: number[]) =>
  Buffer.concat([writePrefix(id, indexes ? 'PROTOBUF' : 'AVRO', indexes ?? []), payload])
const faultsOf = ({ recordErrors }: Awaited<ReturnType<RegistryFixture['produce']>>) =>
  Object.fromEntries(
    recordErrors.map(({ batchIndex, batchIndexErrorMessage }) => [batchIndex, batchIndexErrorMessage]),
  )

/** Plays a story in which only broker 2 has the topic `orders`, and broker 1 leads `_schemas`. */
const playWith = (settings: Record<string, string>, story: (fixture: RegistryFixture) => Promise<void>) =>
  RegistryFixture.play(async fixture => {
    await fixture.cluster.createTopic('_schemas', [[1, 3]])
    await fixture.configure('_schemas', { 'cleanup.policy': 'compact' })
    await fixture.cluster.createTopic('orders', [[2]])
    expect(await fixture.configure('orders', settings)).toBeUndefined()
    await story(fixture)
  })

test.each(['none', 'gzip'] as const)(
  'a batch (%s) is refused with the index and the reason of each bad record',
  compression =>
    playWith(VALUES, async fixture => {
      await fixture.register(1, 'orders-value', recordWith('id'))
      await fixture.register(1, 'other-value', '"string"')
      const values = [tagged(1), tagged(2), null, 'plain', tagged(9), tagged(1), Buffer.of()]
      const response = await fixture.produce(
        2,
        'orders',
        values.map(value => ({ key: 'unchecked', value })),
        { compression },
      )
      expect(response.errorCode).toBe(ErrorCode.INVALID_RECORD)
      expect(faultsOf(response)).toEqual({
        1: 'its value has the schema 2, which is not registered under the subject orders-value',
        3: expect.stringContaining('has no schema id'),
        4: expect.stringContaining('has the schema 9'),
        6: expect.stringContaining('has no schema id'),
      })
      expect(
        await fixture.produce(2, 'orders', [{ value: tagged(1) }, { value: null }], { compression }),
      ).toMatchObject({ errorCode: 0, baseOffset: 0 })
      expect(await fixture.metric(2, 'loggerhead_schemas_refused_batches_total')).toBe(1)
    }),
)

test('an id that another broker has just given out passes, and batches keep their order meanwhile', () =>
  playWith(VALUES, async fixture => {
    await fixture.register(1, 'orders-value', recordWith('id'))
    await fixture.produce(2, 'orders', [{ value: tagged(1) }])
    await fixture.register(1, 'orders-value', recordWith('id', 'note?'))
    const responses = await Promise.all(
      [2, 1, 2, 1].map(id => fixture.produce(2, 'orders', [{ value: tagged(id) }])),
    )
    expect(responses.map(({ baseOffset }) => baseOffset)).toEqual([1, 2, 3, 4])
  }))

test('a flood of unknown ids causes one question to the leader at a time', () =>
  playWith(VALUES, async fixture => {
    await fixture.register(1, 'orders-value', recordWith('id'))
    await fixture.produce(2, 'orders', [{ value: tagged(1) }])
    const call = vi.spyOn(fixture.cluster.brokers.get(2)!.context.cluster.peers, 'call')
    const batch = Array.from({ length: 200 }, (_, index) => ({ value: tagged(100 + index) }))
    const responses = await Promise.all(Array.from({ length: 20 }, () => fixture.produce(2, 'orders', batch)))
    expect(new Set(responses.map(({ errorCode }) => errorCode))).toEqual(new Set([ErrorCode.INVALID_RECORD]))
    expect(call.mock.calls.length).toBeLessThan(8)
  }))

test('without a leader of the registry, known ids pass, and an unknown one may be sent again', () =>
  playWith({ ...VALUES, 'loggerhead.schema.validation.payload': 'true' }, async fixture => {
    await fixture.register(1, 'orders-value', recordWith('id'))
    await fixture.produce(2, 'orders', [{ value: tagged(1) }])
    fixture.cluster.hosts.get(3)!.cutPower()
    await fixture.cluster.pause(5_000)
    expect(await fixture.produce(2, 'orders', [{ value: tagged(1) }])).toMatchObject({ errorCode: 0 })
    expect(isRetriable((await fixture.produce(2, 'orders', [{ value: tagged(2) }])).errorCode)).toBe(true)
  }))

test('a GUID in a header counts before the first bytes of the key', () =>
  playWith({ 'redpanda.key.schema.id.validation': 'true' }, async fixture => {
    const { guid } = await fixture.register(1, 'orders-key', recordWith('id'))
    const headersFor = (hex: string) => [
      { key: 'trace', value: 'x' },
      { key: '__key_schema_id', value: Buffer.from(`01${hex}`, 'hex') },
    ]
    const records = [
      { key: ORDER, headers: headersFor(guid.replaceAll('-', '')) },
      { key: tagged(1), headers: headersFor('00'.repeat(16)) },
      { key: tagged(1), headers: [{ key: '__value_schema_id', value: 'of the value' }] },
    ]
    expect(Object.keys(faultsOf(await fixture.produce(2, 'orders', records)))).toEqual(['1'])
  }))

test.each([
  ['RecordNameStrategy', 'shop.Refund'],
  ['io.confluent.kafka.serializers.subject.TopicRecordNameStrategy', 'orders-shop.Refund'],
])('with %s, each message needs a subject such as %s', (strategy, subject) =>
  playWith({ ...VALUES, 'confluent.value.subject.name.strategy': strategy }, async fixture => {
    await fixture.register(1, subject, PROTO)
    const records = [[1], [1], [0], [7]].map(indexes => ({ value: tagged(1, Buffer.of(), indexes) }))
    expect(faultsOf(await fixture.produce(2, 'orders', records))).toEqual({
      2: expect.stringMatching(/under the subject that \w+Strategy derives from its record name$/),
      3: expect.stringContaining('no record name'),
    })
  }),
)

test('Protobuf without indexes, as kafkajs writes it, passes the check of ids', () =>
  playWith(VALUES, async fixture => {
    await fixture.register(1, 'orders-value', PROTO)
    expect(
      await fixture.produce(2, 'orders', [{ value: tagged(1, Buffer.from('\x0a\x02o1')) }]),
    ).toMatchObject({ errorCode: 0 })
  }))

test.each([
  ['Avro', { schema: recordWith('id') }, undefined, ['\x04o1', '\x04o', '\x04o1!']],
  [
    'JSON',
    { schemaType: 'JSON', schema: '{"type":"object","required":["id"]}' },
    undefined,
    ['{"id":1}', '{}', '{"id":1}!'],
  ],
  ['Protobuf', PROTO, [0], ['\x0a\x02o1', '\x0a\x02o', '\x0a\x02o1\x0a']],
])('a payload of %s must be one value of its schema, and end with it', (_, schema, indexes, payloads) =>
  playWith({ 'loggerhead.schema.validation.payload': 'true' }, async fixture => {
    await fixture.register(1, 'orders-value', schema)
    const records = payloads.map(payload => ({ value: tagged(1, Buffer.from(payload), indexes) }))
    const misfit = expect.stringContaining('its value does not match its schema 1: ')
    expect(faultsOf(await fixture.produce(2, 'orders', records))).toEqual({ 1: misfit, 2: misfit })
    expect(await fixture.produce(2, 'orders', records.slice(0, 1))).toMatchObject({ errorCode: 0 })
  }),
)

test('finds a bad payload at the end of a batch that takes several tasks', () =>
  playWith({ 'loggerhead.schema.validation.payload': 'true' }, async fixture => {
    await fixture.register(1, 'orders-value', recordWith('id'))
    const records = [...Array(10_500).fill({ value: tagged(1) }), { value: tagged(1, Buffer.of(9)) }]
    expect(Object.keys(faultsOf(await fixture.produce(2, 'orders', records)))).toEqual(['10500'])
  }))

test('a topic lists only the settings of the check that it has, and refuses an unknown strategy', () =>
  playWith(VALUES, async fixture => {
    const configs = await describeConfigs(fixture.cluster.client, { type: 'topic', name: 'orders' })
    expect(configs.map(({ name }) => name).filter(name => /schema|strategy/.test(name))).toEqual(
      Object.keys(VALUES),
    )
    const refusal = await fixture.configure('orders', { 'confluent.value.subject.name.strategy': 'Mine' })
    expect(refusal?.message).toContain('must be TopicNameStrategy')
  }))
