import { expect, test } from 'vitest'
import { loadConfig } from '../load.ts'
import { certificateSourceOf, usesAuthority } from './certificate-sources.ts'

const SOURCE = 'loggerhead.certificates.source'
const OF_LINKS = `listener.name.controller.${SOURCE}`
const PASSPHRASE = 'loggerhead.certificates.passphrase'
const ALONE = { listeners: 'SSL://a.example:9092' }
const NODE = {
  'node.id': 1,
  listeners: 'SSL://a.example:9092,CONTROLLER://a.example:9093',
  'controller.listener.names': 'CONTROLLER',
  'controller.quorum.voters': '1@a.example:9093,2@b.example:9093',
}
const SECRET = { 'loggerhead.cluster.secret': 'a long random text' }
const STORE = { 'ssl.keystore.location': '/server.p12' }
const CLUSTER = { [SOURCE]: 'cluster' }
const ACME = { [SOURCE]: 'acme', [PASSPHRASE]: 'text', 'loggerhead.acme.terms.accepted': true }
const mapped = (protocol: string) => ({ 'listener.security.protocol.map': `SSL:SSL,CONTROLLER:${protocol}` })

test.each<[string, object, string]>([
  ['files and a secret', { ...STORE, ...SECRET }, 'PLAINTEXT'],
  ['ACME without a secret', ACME, 'PLAINTEXT'],
  ['ACME and a secret', { ...ACME, ...SECRET }, 'cluster'],
  ['ACME and the key store of its first days', { ...ACME, ...SECRET, ...STORE }, 'cluster'],
  ['ACME and a map that says PLAINTEXT', { ...ACME, ...SECRET, ...mapped('PLAINTEXT') }, 'PLAINTEXT'],
  ['ACME, a map that says SSL and a key store', { ...ACME, ...SECRET, ...mapped('SSL'), ...STORE }, 'file'],
  ['the source cluster', { ...CLUSTER, ...SECRET }, 'cluster'],
  ['that source for the links alone', { [OF_LINKS]: 'cluster', ...SECRET, ...STORE }, 'cluster'],
  ['a map that says SSL, and no key store', { ...mapped('SSL'), ...SECRET }, 'cluster'],
  ['that map, and a key store', { ...mapped('SSL'), ...SECRET, ...STORE }, 'file'],
  ['that map, and no secret', mapped('SSL'), 'file'],
  ['that map, and files by choice', { ...mapped('SSL'), ...SECRET, [OF_LINKS]: 'file' }, 'file'],
])('with %s, the links use $2', (_, settings, expected) => {
  const config = loadConfig({ overrides: { ...NODE, ...settings } })
  const { protocol } = config.quorum!.listener
  expect(protocol === 'SSL' ? certificateSourceOf(config, 'CONTROLLER') : protocol).toBe(expected)
  expect(usesAuthority(config)).toBe(expected === 'cluster')
})

const withAcme = (name: string, value: unknown) => ({ ...ALONE, ...ACME, [`loggerhead.acme.${name}`]: value })
const manyNames = Array.from({ length: 26 }, (_, index) => `${index}.example`).join()

test.each<[string, object]>([
  ['cannot protect connections between brokers', { ...NODE, ...SECRET, ...ACME, [OF_LINKS]: 'acme' }],
  [
    'connections between brokers require loggerhead.cluster.secret',
    { ...NODE, ...CLUSTER, [PASSPHRASE]: 'text' },
  ],
  [`the CA's key is stored encrypted: set ${PASSPHRASE}`, { ...ALONE, ...CLUSTER }],
  [`private keys are stored encrypted: set ${PASSPHRASE}`, { ...NODE, ...SECRET, ...ACME, [PASSPHRASE]: '' }],
  ['read the terms of service of acme-v02.api.letsencrypt.org', withAcme('terms.accepted', false)],
  ['dns-01 challenge requires loggerhead.acme.dns.command', withAcme('challenge', 'DNS-01')],
  ['a wildcard in loggerhead.acme.names requires', withAcme('names', 'a.example,*.b.example')],
  ['has more than 25 names', withAcme('names', manyNames)],
  ['set both loggerhead.acme.eab.key.id and', withAcme('eab.key.id', 'id')],
  ['set both loggerhead.acme.eab.key.id and', withAcme('eab.hmac.key', 'a2V5')],
  ['an https:// URL', withAcme('directory.url', 'http://acme.example')],
  ['an https:// URL', withAcme('directory.url', 'https://acme.example:port/directory')],
])('a broker does not start, and says: %s', (text, settings) => {
  expect(() => loadConfig({ overrides: { ...settings } })).toThrow(
    expect.objectContaining({ name: 'ConfigError', problems: [expect.stringContaining(text)] }),
  )
})

test('a refusal for a missing passphrase points to the setting that is misspelled', () => {
  const overrides = { ...ALONE, ...CLUSTER, 'loggerhead.certificates.source.passphrase': 'text' }
  expect(() => loadConfig({ overrides })).toThrow(
    /loggerhead\.certificates\.source\.passphrase .* did you mean/,
  )
})
