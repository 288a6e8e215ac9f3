/** Security settings that need a second one, with the settings of all services. */
import { expect, test } from 'vitest'
import { createBroker, createCluster } from '../../src/index.ts'
import { allSettings } from '../../src/services/catalogue.ts'
import { loadConfig } from '../../src/settings/load.ts'

const RULES = { 'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer' }

function warningsOf(overrides: Record<string, string | boolean>): string[] {
  const { notices } = loadConfig({ overrides, table: allSettings() })
  return notices.map(({ text }) => text).filter(text => text.includes('no effect, because'))
}

test('a broker with users does not start while nothing asks for a login', async () => {
  const config = { 'loggerhead.users': 'app:secret' }
  const problem =
    /^loggerhead\.users \(create\w+\): no listener requires authentication.* listeners=SASL_PLAINTEXT:/
  await expect(createBroker({ config })).rejects.toThrow(problem)
  await expect(createCluster({ config, nodes: 2 })).rejects.toThrow(problem)
  const open = { ...config, ...RULES, 'allow.everyone.if.no.acl.found': true }
  await expect(createBroker({ config: open })).rejects.toThrow(problem)
})

test.each([
  ['sasl.enabled.mechanisms', 'PLAIN', {}, { listeners: 'SASL_PLAINTEXT://localhost:1' }],
  ['sasl.jaas.config', 'x user_a="b";', {}, { listeners: 'SASL_PLAINTEXT://localhost:1' }],
  ['sasl.oauthbearer.jwks.endpoint.url', 'file:///keys', {}, { listeners: 'SASL_SSL://localhost:1' }],
  ['ssl.keystore.location', '/k.pem', {}, { listeners: 'SSL://localhost:1' }],
  ['ssl.keystore.location', '/k.pem', {}, { 'loggerhead.kv.listeners': 'https://localhost:1' }],
  ['ssl.keystore.location', '/k.pem', {}, { 'loggerhead.volumes.listeners': 'nbds://localhost:1' }],
  ['ssl.client.auth', 'required', {}, { 'loggerhead.http.tls.enable': true }],
  [
    'ssl.client.auth',
    'required',
    { listeners: 'SASL_SSL://localhost:1' },
    { listeners: 'SSL://localhost:1' },
  ],
  ['super.users', 'User:admin', {}, RULES],
  ['allow.everyone.if.no.acl.found', 'true', {}, RULES],
  [
    'listener.name.sasl_ssl.ssl.client.auth',
    'required',
    { listeners: 'SSL://localhost:1' },
    { listeners: 'SASL_SSL://localhost:1' },
  ],
])('warns of %s=%s beside %j, but not beside %j', (name, value, idle, effective) => {
  expect(warningsOf({ [name]: value, ...idle })).toEqual([
    expect.stringContaining(`${name} (createBroker): `),
  ])
  expect(warningsOf({ [name]: value, ...effective })).toEqual([])
})

test('knows the ports of services as listeners', () => {
  const store = { 'loggerhead.kv.listeners': 'https://localhost:1' }
  expect(warningsOf({ ...store, 'listener.name.kv.ssl.client.auth': 'required' })).toEqual([])
})

test.each([
  ['volumes', 0],
  ['nbd', 1],
  ['files', 1],
  ['nfs', 1],
])('listener.name.%s.ssl.client.auth gets %i warnings beside volumes with TLS', (port, count) => {
  const volumes = { 'loggerhead.volumes.listeners': 'nbds://localhost:1' }
  const warnings = warningsOf({ ...volumes, [`listener.name.${port}.ssl.client.auth`]: 'required' })
  expect(warnings).toHaveLength(count)
})
