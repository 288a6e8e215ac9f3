import { describe, expect, test } from 'vitest'
import { ConfigError, loadConfig } from './load.ts'
import { offeredMechanisms } from './login-settings.ts'

const load = (mechanisms: string, host: string) =>
  loadConfig({
    overrides: {
      listeners: `LOGIN://${host}:9092`,
      'listener.security.protocol.map': 'LOGIN:SASL_PLAINTEXT',
      'listener.name.login.sasl.enabled.mechanisms': mechanisms,
    },
  })

test.each(['GSSAPI,PLAIN', ''])('refuses a listener with the mechanisms "%s"', mechanisms => {
  expect(() => load(mechanisms, 'localhost')).toThrow(ConfigError)
  expect(() => load(mechanisms, 'localhost')).toThrow(/for the listener LOGIN: must be a list of .*PLAIN/)
})

test('warns if passwords can be read in the network, with the settings and a remedy', () => {
  const warningFor = (mechanisms: string, host: string) =>
    load(mechanisms, host).notices.find(({ text }) =>
      text.includes('passwords are sent over the network unencrypted'),
    )?.text
  expect(warningFor('PLAIN', '0.0.0.0')).toMatch(
    /^listeners=LOGIN:\/\/0\.0\.0\.0:9092 with sasl\.enabled\.mechanisms=PLAIN: .* use the protocol SASL_SSL/,
  )
  expect([warningFor('SCRAM-SHA-256', ''), warningFor('PLAIN', 'localhost')]).toEqual([undefined, undefined])
})

describe('in a container', () => {
  const load = (mechanisms: string, more: NodeJS.ProcessEnv = {}) =>
    loadConfig({
      env: {
        LOGGERHEAD_CONTAINER: 'true',
        KAFKA_LISTENERS: 'LOGIN://:9092',
        KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: 'LOGIN:SASL_PLAINTEXT,INSIDE:PLAINTEXT',
        KAFKA_SASL_ENABLED_MECHANISMS: mechanisms,
        ...more,
      },
    })
  const forKafka = {
    KAFKA_LISTENER_NAME_LOGIN_OAUTHBEARER_SASL_JAAS_CONFIG: 'OAuthBearerLoginModule required;',
  }

  test("Kerberos and Kafka's unsigned tokens stay off, with a warning, and the other logins work", () => {
    const config = load('GSSAPI,OAUTHBEARER,SCRAM-SHA-256', forKafka)
    expect(offeredMechanisms('LOGIN', config)).toEqual(['SCRAM-SHA-256'])
    expect(config.notices.filter(({ level }) => level === 'warn').map(({ text }) => text)).toEqual([
      expect.stringMatching(/rejects authentication with GSSAPI .* Use one of/),
      expect.stringMatching(
        /rejects authentication with OAUTHBEARER .*LOGGERHEAD_OAUTHBEARER_UNSIGNED_ENABLE=true/,
      ),
    ])
    const unsigned = load('OAUTHBEARER', { ...forKafka, LOGGERHEAD_OAUTHBEARER_UNSIGNED_ENABLE: 'true' })
    expect(offeredMechanisms('LOGIN', unsigned)).toEqual(['OAUTHBEARER'])
  })

  test('a listener may be left without a mechanism only if another one serves clients', () => {
    expect(() => load('GSSAPI')).toThrow('must be a list of')
    expect(
      offeredMechanisms('LOGIN', load('GSSAPI', { KAFKA_LISTENERS: 'LOGIN://:9092,INSIDE://:9093' })),
    ).toEqual([])
  })

  test('a misspelt mechanism, or forgotten keys for tokens, still stop the start', () => {
    expect(() => load('PLAIN,SCRAM-SHA-265')).toThrow('must be a list of')
    expect(() => load('PLAIN,OAUTHBEARER')).toThrow('sasl.oauthbearer.jwks.endpoint.url')
  })
})

test.each([
  'PlainLoginModule required user_a="hunter2;',
  'PlainLoginModule user_a="hunter2";',
  'PlainLoginModule required /* user_a="hunter2";',
  'PlainLoginModule required # user_a="hunter2";',
])('users that cannot be read stop the start, and are not shown: %s', text => {
  const overrides = {
    listeners: 'SASL_PLAINTEXT://localhost:9092',
    'sasl.enabled.mechanisms': 'PLAIN',
    'sasl.jaas.config': text,
  }
  expect(() => loadConfig({ overrides })).toThrow(/^sasl\.jaas\.config \(createBroker\) (?!.*hunter2)/)
})
