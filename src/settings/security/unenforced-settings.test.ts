import { expect, test } from 'vitest'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { settingsTable } from '../broker-settings.ts'
import { loadConfig } from '../load.ts'
import { loadConfigWithSecrets } from '../secret-files.ts'

const SECURITY = 'org.apache.kafka.common.security'

test.each([
  ['create.topic.policy.class.name', 'com.example.Policy'],
  ['alter.config.policy.class.name', 'com.example.Policy'],
  ['principal.builder.class', 'com.example.Builder'],
  ['listener.name.plaintext.principal.builder.class', 'com.example.DefaultKafkaPrincipalBuilder'],
  ['listener.name.plaintext.plain.sasl.server.callback.handler.class', 'com.example.Ldap'],
  ['sasl.oauthbearer.jwt.validator.class', 'com.example.Validator'],
  ['client.quota.callback.class', 'com.example.Quotas'],
  ['ssl.engine.factory.class', 'com.example.Engines'],
  ['security.providers', 'com.example.Fips'],
  ['ssl.provider', 'BCJSSE'],
  ['ssl.trustmanager.algorithm', 'Spiffe'],
  ['listener.name.plaintext.sasl.server.max.receive.size', '1024'],
  ['queued.max.request.bytes', '1MiB'],
  ['log.cleaner.threads', '0'],
  ['log.cleaner.io.max.bytes.per.second', '1048576'],
  ['log.message.timestamp.difference.max.ms', '60000'],
  ['quota.producer.default', '1048576'],
])('%s=%s stops the start', (name, text) => {
  expect(() => loadConfig({ overrides: { [name]: text } })).toThrow(
    `${name} (createBroker) cannot be enforced`,
  )
})

test.each([
  ['create.topic.policy.class.name', ''],
  ['sasl.server.callback.handler.class', `${SECURITY}.oauthbearer.OAuthBearerValidatorCallbackHandler`],
  ['ssl.engine.factory.class', `${SECURITY}.ssl.DefaultSslEngineFactory`],
  ['ssl.trustmanager.algorithm', 'SunX509'],
  ['sasl.server.max.receive.size', '1024'],
  ['queued.max.request.bytes', '1073741824'],
  ['log.message.timestamp.difference.max.ms', '9223372036854775807'],
])('%s=%s asks for what the broker does anyway', (name, text) => {
  expect(loadConfig({ overrides: { [name]: text } }).text(name)).toBe(text)
})

test("a file that spells out Kafka's defaults for all ignored settings loads", () => {
  const ignored = [...settingsTable.values()].filter(({ ignored, setting }) => ignored && setting.default)
  const overrides = Object.fromEntries(ignored.map(({ name, setting }) => [name, setting.default!]))
  expect(loadConfig({ overrides }).notices).toEqual([])
})

test('an option of Java that restricts TLS stops the start of a broker with TLS', async () => {
  const load = (listeners: string) =>
    loadConfigWithSecrets(
      { env: { KAFKA_LISTENERS: listeners, KAFKA_OPTS: '-Dcom.sun.net.ssl.checkRevocation=true' } },
      new MemoryDisk(),
    )
  await expect(load('SSL://localhost:9092')).rejects.toThrow(
    'checkRevocation (KAFKA_OPTS) cannot be enforced',
  )
  expect((await load('PLAINTEXT://localhost:9092')).listeners).toHaveLength(1)
})
