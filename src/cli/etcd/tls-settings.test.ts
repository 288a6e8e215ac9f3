import { readFileSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { runCommand } from '../../../test/support/clients/command-line.ts'
import { certificatePath } from '../../../test/support/fixtures/certificates.ts'
import { silentLogger } from '../../base/logger.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { MemoryNetwork } from '../../base/memory/memory-network.ts'
import { NodeDisk } from '../../base/node/node-disk.ts'
import { nodeWorld } from '../../base/node/node-world.ts'
import { startServedBroker } from '../../server/served-broker.ts'
import { allSettings } from '../../services/catalogue.ts'
import { loadConfig } from '../../settings/load.ts'
import { readFlags } from './flags.ts'
import { translateEtcdFlags } from './settings.ts'
import { tlsSettingsOf, unusedFilesOf } from './tls-settings.ts'

async function configOf(flags: Record<string, string>) {
  const given = readFlags(new Map(Object.entries(flags)), {})
  return loadConfig({
    table: allSettings(),
    flags: [...translateEtcdFlags(given), ...(await tlsSettingsOf(given, new NodeDisk()))],
  })
}

// This file has the certificate and its key.
const server = certificatePath('server.pem')
const authority = certificatePath('authority.pem')
const files = { 'cert-file': server, 'key-file': server }
const secure = { 'listen-client-urls': 'https://127.0.0.1:0' }
const peers = {
  ...{ name: 'a', 'listen-peer-urls': 'https://10.0.0.1:2380' },
  'initial-cluster': 'a=https://10.0.0.1:2380,b=https://10.0.0.2',
}

test.each([false, true])(
  'a member with certificates serves clients with TLS, who need one: %s',
  async needsOne => {
    const config = await configOf({ ...files, ...secure, ...(needsOne && { 'trusted-ca-file': authority }) })
    const world = { ...nodeWorld(), disk: new MemoryDisk() }
    // As in the command, no port is open for clients of Kafka. Another broker may use it.
    const network = new MemoryNetwork(world).host('etcd')
    const served = await startServedBroker({ ...world, network, config, logger: silentLogger })
    try {
      const endpoint = `https://127.0.0.1:${served.ports.kv![0]!.port}`
      const put = (...options: string[]) =>
        runCommand(['kv', 'put', 'a', '1', '--dial-timeout', '30s', '--command-timeout', '30s', ...options])
      const own = ['--cert', certificatePath('alice.pem'), '--key', certificatePath('alice.pem')]
      const trusting = ['--endpoints', endpoint, '--cacert', authority]
      expect(await put(...trusting, ...own)).toMatchObject({ code: 0, lines: ['OK'] })
      if (needsOne) expect((await put(...trusting, '--dial-timeout', '2s')).code).not.toBe(0)
      else expect(await put(...trusting)).toMatchObject({ code: 0, lines: ['OK'] })
    } finally {
      await served.close()
    }
  },
  90_000,
)

test('the example in docs/guides/etcd.md has a URL that is accepted', async () => {
  const page = readFileSync(new URL('../../../docs/guides/etcd.md', import.meta.url), 'utf8')
  const [, url] = /^loggerhead etcd --listen-client-urls (https:\S+)/m.exec(page)!
  await expect(configOf({ ...files, 'listen-client-urls': url! })).resolves.toBeDefined()
})

test('members show each other the certificates of the flags', async () => {
  const peerFiles = { 'peer-cert-file': server, 'peer-key-file': server, 'peer-trusted-ca-file': authority }
  const config = await configOf({ ...peers, ...peerFiles, 'peer-client-cert-auth': 'true' })
  expect(config.quorum).toMatchObject({ listener: { name: 'CONTROLLER', protocol: 'SSL' } })
  expect(config.quorum!.servers.map(({ port }) => port)).toEqual([2380, 443])
  expect(config.valueFor('CONTROLLER', 'ssl.keystore.key')).toContain('PRIVATE KEY')
  expect(config.valueFor('CONTROLLER', 'ssl.truststore.certificates')).toContain('CERTIFICATE')
  expect(config.valueFor('kv', 'ssl.keystore.key')).toBeNull()
})

test('certificates without effect are listed for the log', () => {
  const unusedOf = (flags: Record<string, string>) =>
    unusedFilesOf(readFlags(new Map(Object.entries({ ...files, ...flags })), { ETCD_PEER_CERT_FILE: 'x' }))
  expect(unusedOf({})).toEqual(['--cert-file', '--key-file', 'ETCD_PEER_CERT_FILE'])
  expect(unusedOf({ ...secure, 'listen-peer-urls': 'https://a:1' })).toEqual(['ETCD_PEER_CERT_FILE'])
  expect(unusedOf({ ...secure, ...peers })).toEqual([])
})

test('versions and ciphers apply to all ports', async () => {
  const config = await configOf({
    ...{ ...files, ...secure, 'listen-metrics-urls': 'https://127.0.0.1:0' },
    ...{ 'tls-min-version': 'TLS1.3', 'cipher-suites': 'TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256' },
  })
  for (const port of ['kv', 'http']) {
    expect(config.valueFor(port, 'ssl.enabled.protocols')).toEqual(['TLSv1.3'])
    expect(config.valueFor(port, 'ssl.cipher.suites')).toEqual(['TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256'])
    expect(config.valueFor(port, 'ssl.client.auth')).toBe('none')
  }
  expect(config.value('loggerhead.http.tls.enable')).toBe(true)
})

describe('certificates that cannot be used are refused:', () => {
  test.each<[Record<string, string>, string]>([
    [secure, '--listen-client-urls uses https://: also set --cert-file'],
    [{ ...secure, 'cert-file': server }, '--listen-client-urls uses https://: also set --key-file'],
    [{ ...secure, ...files, 'client-cert-auth': 'true' }, 'also set --trusted-ca-file'],
    [{ ...secure, ...files, 'client-cert-auth': 'True' }, 'also set --trusted-ca-file'],
    [{ ...secure, ...files, 'client-cert-auth': '1' }, 'also set --trusted-ca-file'],
    [{ ...secure, ...files, 'client-cert-auth': 'yes' }, '--client-cert-auth yes: must be true or false'],
    [{ ...secure, ...files, 'key-file': '/missing' }, '--key-file /missing: cannot be read (ENOENT)'],
    [
      { ...secure, 'cert-file': authority, 'key-file': authority },
      `--cert-file ${authority}: it contains no private key`,
    ],
    [
      { ...secure, ...files, 'tls-min-version': 'TLS1.1' },
      '--tls-min-version TLS1.1: must be TLS1.2 or TLS1.3',
    ],
    [peers, '--listen-peer-urls uses https://: also set --peer-cert-file'],
  ])('%o', async (flags, message) => {
    await expect(configOf(flags)).rejects.toThrow(message)
  })
})
