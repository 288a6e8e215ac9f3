import { expect, test } from 'vitest'
import { MetadataImage } from '../../cluster/metadata/metadata-image.ts'
import { errorName, type KafkaError } from '../../protocol/errors.ts'
import { requireDynamic } from '../config-alterations.ts'
import { EffectiveSettings } from '../effective-settings.ts'
import { loadConfig } from '../load.ts'
import { requireTierRules } from './topic-rules.ts'

const SYSTEM = { 'remote.log.storage.system.enable': true, 'loggerhead.remote.url': 's3://bucket' }
const ON = 'remote.storage.enable=true'
const CONFIRMED = 'remote.log.delete.on.disable=true'

const mapOf = (text: string) =>
  new Map(text === '' ? [] : text.split(' ').map(pair => pair.split('=') as [string, string]))

/** Returns the error of a change, or `allowed`. Settings are written as `name=value name=value`. */
function verdict(present: string, wanted: string, { name = 'orders', broker = {} } = {}): string {
  const settings = loadConfig({ overrides: { ...SYSTEM, ...broker } })
  try {
    requireTierRules({ name, present: mapOf(present), wanted: mapOf(wanted) }, settings)
    return 'allowed'
  } catch (error) {
    return `${errorName((error as KafkaError).code)}: ${(error as KafkaError).message}`
  }
}

test.each([
  ['', ON],
  ['', `${ON} retention.ms=5 local.retention.ms=5 remote.log.copy.disable=true`],
  ['', `${ON} retention.ms=-1 local.retention.ms=-1 local.retention.bytes=7 remote.copy.lag.ms=9`],
  ['', 'retention.ms=5 local.retention.ms=6 remote.log.copy.disable=true'],
  [ON, `${ON} cleanup.policy=compact`],
  [`${ON} cleanup.policy=compact`, `${ON} cleanup.policy=delete`],
  [ON, `remote.storage.enable=false ${CONFIRMED}`],
  [ON, CONFIRMED],
])('a topic may change from [%s] to [%s]', (present, wanted) => {
  expect(verdict(present, wanted)).toBe('allowed')
})

test.each([
  ['', `${ON} retention.ms=5 local.retention.ms=6`, 'value 6 for configuration local.retention.ms'],
  ['', `${ON} local.retention.ms=-1`, 'retention.ms is 604800000'],
  ['', `${ON} retention.bytes=5 local.retention.bytes=-1`, 'retention.bytes is 5'],
  ['', `${ON} retention.ms=5 remote.copy.lag.ms=6`, 'at most local.retention.ms, which is 5'],
  ['', `${ON} local.retention.bytes=5 remote.log.copy.disable=true`, 'local.retention.bytes must be -2'],
  ['', `${ON} cleanup.policy=compact remote.log.copy.disable=true`, 'disks would fill up'],
  [ON, 'remote.storage.enable=false', `also set ${CONFIRMED}`],
  [`${ON} ${CONFIRMED}`, '', `also set ${CONFIRMED}`],
  [`${ON} cleanup.policy=compact,delete`, `cleanup.policy=delete ${CONFIRMED}`, 'would lose the keys'],
  [ON, `cleanup.policy=compact ${CONFIRMED}`, 'would lose the keys'],
])('a topic may not change from [%s] to [%s]', (present, wanted, text) => {
  expect(verdict(present, wanted)).toMatch(new RegExp(`^INVALID_CONFIG: .*${text}`))
})

test('the rules apply to values that come from the broker', () => {
  const broker = { 'log.local.retention.ms': 10, 'log.cleanup.policy': 'compact' }
  expect(verdict('', `${ON} retention.ms=5`, { broker })).toContain('Invalid value 10')
  expect(verdict(ON, CONFIRMED, { broker })).toContain('would lose the keys')
})

test('a topic is tiered only if the brokers are ready for it, but can always switch off', () => {
  const broker = { 'remote.log.storage.system.enable': false }
  expect(verdict('', ON, { broker })).toMatch(/^INVALID_CONFIG: .*system.enable=true$/)
  expect(verdict(ON, CONFIRMED, { broker })).toBe('allowed')
})

test.each(['__consumer_offsets', '_schemas'])('%s cannot be tiered', name => {
  expect(verdict('', ON, { name })).toMatch(/^INVALID_CONFIG: .*is an internal topic/)
})

test('a broker with tiered storage refuses a default local retention above the total one', () => {
  const overrides = { 'log.retention.hours': 1, 'log.local.retention.ms': 3_600_001 }
  const text = 'log.retention.ms is 3600000'
  expect(() => loadConfig({ overrides })).not.toThrow()
  expect(() => loadConfig({ overrides: { ...SYSTEM, ...overrides } })).toThrow(text)
  const running = new EffectiveSettings(loadConfig({ overrides: SYSTEM }), new MetadataImage())
  const change = (wanted: string) => () => requireDynamic(running, mapOf(wanted), false)
  expect(change('log.retention.ms=3600000 log.local.retention.ms=-1')).toThrow(text)
  expect(change('log.retention.ms=-1 log.local.retention.ms=-1')).not.toThrow()
})
