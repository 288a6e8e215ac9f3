// biome-ignore-all lint/suspicious/noTemplateCurlyInString: placeholders have this syntax
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeEach, expect, test } from 'vitest'
import { temporaryFolder } from '../../test/support/fixtures/live-broker.ts'
import { processSecrets } from '../base/node/process-secrets.ts'
import { MetadataImage } from '../cluster/metadata/metadata-image.ts'
import { describeBrokerConfigs } from './describe.ts'
import { EffectiveSettings } from './effective-settings.ts'
import { jaasUsers } from './jaas.ts'
import { type ConfigSources, loadConfig } from './load.ts'

const PACKAGE = 'org.apache.kafka.common.config.provider'
const SECRET = 'hunter2'
const NAME = 'loggerhead.cluster.secret'
const env = { ADMIN: SECRET, EMPTY: '', NESTED: '${env:ADMIN}', LOGGERHEAD_ADMIN: SECRET }

let folder: string
beforeEach(async () => {
  folder = await temporaryFolder()
  for (const name of ['allowed', 'allowed-not']) {
    mkdirSync(join(folder, name))
    writeFileSync(join(folder, name, 'all.properties'), `admin = ${SECRET}\n`)
    writeFileSync(join(folder, name, 'admin'), `${SECRET}\n`)
  }
  symlinkSync(join(folder, 'allowed-not', 'admin'), join(folder, 'allowed', 'link'))
})

/** In the values, DIR stands for the folder of the test. */
function load(settings: Record<string, string>, sources: ConfigSources = {}) {
  const entries = Object.entries({ 'config.providers': 'env,file,directory', ...settings })
  const overrides = Object.fromEntries(entries.map(([name, text]) => [name, text.replace('DIR', folder)]))
  return loadConfig({ overrides, secrets: { ...processSecrets, env }, ...sources })
}

const onlyAllowed = {
  'config.providers.env.param.allowlist.pattern': 'AD.*|EMPTY|NONE',
  'config.providers.file.param.allowed.paths': 'DIR/allowed',
  'config.providers.directory.param.allowed.paths': 'DIR/allowed',
}

test('a password in sasl.jaas.config comes from a variable', () => {
  const config = load({
    listeners: 'SASL_PLAINTEXT://localhost:9092',
    'sasl.enabled.mechanisms': 'PLAIN',
    'config.providers': 'vars',
    'config.providers.vars.class': `${PACKAGE}.EnvVarConfigProvider`,
    'sasl.jaas.config': 'PlainLoginModule required user_admin="${vars:ADMIN}" user_b="${vars:ADMIN}!";',
  })
  expect([...jaasUsers(config.value('sasl.jaas.config')!).values()]).toEqual([SECRET, `${SECRET}!`])
  expect(config.notices).toEqual([])
})

test.each(['${env:ADMIN}', '${file:DIR/allowed/all.properties:admin}', '${directory:DIR/allowed:admin}'])(
  'resolves %s',
  text => expect(load({ ...onlyAllowed, [NAME]: text }).value(NAME)).toBe(SECRET),
)

test.each([
  ['${env:NONE}', 'the variable NONE is not set'],
  ['${env:EMPTY}', 'the variable EMPTY is empty'],
  ['${env:LOGGERHEAD_ADMIN}', 'allowlist.pattern does not allow the variable'],
  ['${env:path:ADMIN}', 'a variable has only a name'],
  ['a${hunter2:hunter2}', 'has a placeholder for a provider, which config.providers does not declare'],
  ['${file:DIR/allowed/all.properties:other}', 'all.properties is not set'],
  ['${file:DIR/allowed/none:admin}', 'cannot be read (ENOENT)'],
  ['${file:DIR/allowed-not/all.properties:admin}', 'allowed.paths does not allow'],
  ['${file:DIR/allowed/../allowed-not/all.properties:admin}', 'allowed.paths does not allow'],
  ['${directory:DIR/allowed:link}', 'allowed.paths does not allow'],
  ['${directory:DIR/allowed:../allowed-not/admin}', 'does not name a directory and a file in it'],
])('%s stops the start, and never becomes the secret', (text, problem) => {
  const start = () => load({ ...onlyAllowed, [NAME]: text })
  expect(start).toThrow(problem)
  expect(start).toThrow(/^loggerhead\.cluster\.secret=\[hidden\] (?!.*hunter2)/)
})

test.each<[Record<string, string>, string]>([
  [{ 'config.providers': 'vault' }, 'the provider vault is unknown'],
  [{ 'config.providers.env.class': 'com.example.EnvVarConfigProvider' }, 'the provider env is unknown'],
  [
    { 'config.providers.file.param.allowed.path': '/' },
    'did you mean config.providers.file.param.allowed.paths',
  ],
  [{ 'config.providers.file.param.allowed.paths': 'secrets' }, 'is not an absolute path'],
  [{ 'config.providers.env.param.allowlist.pattern': '(' }, 'is not a regular expression'],
  [{ 'config.providers': '', 'loggerhead.users': 'a:${env:ADMIN}' }, 'the provider env, which'],
  [{ 'rsm.config.storage.aws.secret.access.key': '${env:NONE}' }, 'the variable NONE is not set'],
])('%j stops the start', (settings, problem) => {
  expect(() => load(settings)).toThrow(problem)
})

test('a resolved value is not resolved again', () => {
  expect(load({ [NAME]: '${env:NESTED}' }).value(NAME)).toBe(env.NESTED)
})

test('a placeholder does not matter in a setting that is overridden, unknown or not read', () => {
  const files = [{ path: 'server.properties', text: 'broker.rack=${env:NONE}\nplugin.path=${sys:home}' }]
  expect(load({ 'broker.rack': 'a' }, { files }).value('broker.rack')).toBe('a')
  const only = ['log.dirs']
  expect(load({ 'log.dirs': '/${env:ADMIN}' }, { files, only }).logDirs).toEqual([`/${SECRET}`])
})

test('a variable that a placeholder names is no misspelled setting', () => {
  expect(load({ [NAME]: '${env:LOGGERHEAD_ADMIN}' }, { env }).value(NAME)).toBe(SECRET)
})

test('neither errors nor DescribeConfigs show a resolved text', () => {
  expect(() => load({ 'log.retention.ms': '5${env:ADMIN}' })).toThrow(
    /^log\.retention\.ms=5\$\{(?!.*hunter2)/,
  )
  const config = load({ [NAME]: '${env:ADMIN}', 'broker.rack': '${env:ADMIN}', plugin: '${env:ADMIN}' })
  const described = describeBrokerConfigs(new EffectiveSettings(config, new MetadataImage()))
  expect(JSON.stringify([described, config.notices])).not.toContain(SECRET)
})
