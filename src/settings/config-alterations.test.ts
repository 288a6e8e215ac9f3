import { expect, test } from 'vitest'
import { MetadataImage } from '../cluster/metadata/metadata-image.ts'
import { settingsTable } from './broker-settings.ts'
import { applyOperations, type ConfigEdit, requireDynamic } from './config-alterations.ts'
import { EffectiveSettings, isDynamic } from './effective-settings.ts'
import { loadConfig } from './load.ts'
import { int, list } from './setting.ts'

const definitions = { names: list('a,b'), none: list(null), size: int(1) }
const find = (name: string) => definitions[name as keyof typeof definitions]

function apply(present: Record<string, string>, ...operations: [string, number, string | null][]) {
  const wanted = operations.map(([name, operation, value]): ConfigEdit => ({ name, operation, value }))
  return Object.fromEntries(applyOperations(new Map(Object.entries(present)), wanted, find))
}

test('SET and DELETE change single settings', () => {
  expect(apply({ size: '1', names: 'x' }, ['size', 0, '2'], ['names', 1, null])).toEqual({ size: '2' })
  expect(apply({}, ['size', 1, null])).toEqual({})
})

test('APPEND adds the items that a list does not have', () => {
  expect(apply({ names: 'x, y' }, ['names', 2, 'y,z'])).toEqual({ names: 'x,y,z' })
  expect(apply({}, ['names', 2, 'c'])).toEqual({ names: 'a,b,c' })
  expect(apply({}, ['none', 2, 'c'])).toEqual({ none: 'c' })
})

test('SUBTRACT removes items from a list', () => {
  expect(apply({ names: 'x,y' }, ['names', 3, 'y,z'])).toEqual({ names: 'x' })
  expect(apply({}, ['names', 3, 'a,b'])).toEqual({ names: '' })
})

test.each([
  [['size', 2, '1'], "Can't APPEND to key size because its type is not LIST."],
  [['nosuch', 3, '1'], "Can't SUBTRACT to key nosuch because its type is not LIST."],
  [['size', 4, '1'], 'Unknown operations type 4'],
] as const)('refuses the operation %o', ([name, operation, value], message) => {
  expect(() => apply({}, [name, operation, value])).toThrow(message)
})

const settings = new EffectiveSettings(loadConfig(), new MetadataImage())
const check = (values: Record<string, string>, isForOne = true) =>
  requireDynamic(settings, new Map(Object.entries(values)), isForOne)

test.each([
  [
    { 'num.partitions': '3', 'node.id': '2' },
    'Cannot update these configs dynamically: [num.partitions, node.id]',
  ],
  [{ 'loggerhead.dev': 'true' }, 'Cannot update these configs dynamically: [loggerhead.dev]'],
  [
    { 'ssl.keystore.location': '/x' },
    'These security configs can be dynamically updated only per-listener using the listener prefix: [ssl.keystore.location]',
  ],
  [
    { 'log.segment.bytes': 'x' },
    'Invalid value x for configuration log.segment.bytes: must be a whole number',
  ],
  [{ 'leader.replication.throttled.rate': 'x' }, 'Invalid value x for configuration leader.replication'],
  [
    { 'listener.name.a.max.connections': 'x' },
    'Invalid value x for configuration listener.name.a.max.connections',
  ],
  [{ listeners: 'PLAINTEXT://:1' }, 'listeners cannot be changed at runtime'],
  [{ 'listener.name.a.plain.sasl.jaas.config': 'x' }, 'sasl.jaas.config is read only at startup'],
  [{ 'num.io.threads': '17' }, 'value should not be greater than double the current value 8'],
  [{ 'num.io.threads': '3' }, 'num.io.threads=3, value should be at least half the current value 8'],
  [{ 'max.connections.per.ip': '0' }, 'max.connections.per.ip can be set to zero only if'],
  [{ 'log.cleaner.max.compaction.lag.ms': '5', 'log.cleaner.min.compaction.lag.ms': '6' }, 'must not exceed'],
])('refuses the broker settings %o', (values, message) => {
  expect(() => check(values as Record<string, string>)).toThrow(
    expect.objectContaining({ code: 42, message: expect.stringContaining(message) }),
  )
})

test('does not repeat a password that is refused', () => {
  expect(() => check({ 'ssl.key.password': 'open sesame' })).toThrow(
    expect.objectContaining({ message: expect.not.stringContaining('sesame') }),
  )
})

test('some settings can be set for one broker, but not for all', () => {
  for (const name of ['ssl.provider', 'sasl.kerberos.service.name', 'listener.name.a.ssl.key.password']) {
    expect(() => check({ [name]: 'x' })).not.toThrow()
    expect(() => check({ [name]: 'x' }, false)).toThrow(`broker id must be specified: [${name}]`)
  }
  const forAll = ['max.connections', 'max.connection.creation.rate', 'listener.name.a.max.connections']
  for (const name of forAll) expect(() => check({ [name]: '5' }, false)).not.toThrow()
})

test('allows unknown settings, and the values of the start', () => {
  expect(() => check({ 'my.own': 'x' }, false)).not.toThrow()
  expect(() => check({ listeners: settings.text('listeners')! })).not.toThrow()
  expect(() =>
    check({ 'max.connections.per.ip': '0', 'max.connections.per.ip.overrides': '10.0.0.1:5' }),
  ).not.toThrow()
})

test('allows the default of each dynamic setting', () => {
  const changeable = [...settingsTable.values()].filter(
    ({ name, setting }) => isDynamic(name) && setting.default,
  )
  for (const { name, setting } of changeable) {
    if (/^ssl\.(keystore|truststore)\./.test(name)) continue
    expect(() => check({ [name]: setting.default! }), name).not.toThrow()
  }
})
