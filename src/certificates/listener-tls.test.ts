import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { loggedLines } from '../../test/support/fakes/logged-lines.ts'
import { ManualClock } from '../../test/support/fakes/manual-clock.ts'
import { strictTasks } from '../../test/support/fakes/strict-tasks.ts'
import { certificatePath } from '../../test/support/fixtures/certificates.ts'
import { replaceFile } from '../base/disk.ts'
import { MemoryDisk } from '../base/memory/memory-disk.ts'
import { NodeNetwork } from '../base/node/node-network.ts'
import { NodeRandom } from '../base/node/node-random.ts'
import type { SecurityProtocol } from '../settings/listeners.ts'
import { loadConfig } from '../settings/load.ts'
import { Certificates } from './certificates.ts'
import { ListenerTls } from './listener-tls.ts'

const STORE = '/tls/server.pem'
const TRUST = '/tls/authority.pem'

async function openFiles(overrides: Record<string, string> = {}) {
  const disk = new MemoryDisk()
  await disk.makeDirectory('/tls')
  const put = (path: string, name: string) => replaceFile(disk, path, readFileSync(certificatePath(name)))
  await put(STORE, 'server.pem')
  await put(TRUST, 'authority.pem')
  const clock = new ManualClock()
  const config = loadConfig({ overrides: { 'ssl.keystore.location': STORE, ...overrides } })
  return {
    disk,
    put,
    clock,
    config,
    options: { disk, clock, tasks: strictTasks(clock), settings: config, ...loggedLines() },
  }
}

async function open(overrides: Record<string, string> = {}, protocol?: SecurityProtocol) {
  const files = await openFiles(overrides)
  return { ...files, ...files.options, tls: await ListenerTls.open(files.options, 'SSL', protocol) }
}

test('new files are used without a restart, and broken ones never', async () => {
  const { tls, put, clock, lines } = await open()
  const first = tls.context()
  await clock.advance(10_000)
  expect(tls.context()).toBe(first)
  await put(STORE, 'next-server.pem')
  await clock.advance(10_000)
  const second = tls.context()
  expect(second).not.toEqual(first)
  await put(STORE, 'authority.pem')
  await clock.advance(30_000)
  expect(tls.context()).toBe(second)
  expect(lines).toEqual([
    'info certificates-changed: new connections now use the new certificates',
    `error certificates-refused: cannot use the new certificates, so the old ones remain in use: ssl.keystore.location=${STORE}: it contains no private key`,
  ])
  tls.close()
  expect(clock.timers).toBe(0)
})

test('a client can only replace a certificate by one for the same name, unless the settings allow more', async () => {
  const { tls, put, disk } = await open()
  const next = '/tls/next.pem'
  const use = (settings: Record<string, string> = {}) =>
    tls.requireUsable(loadConfig({ overrides: { 'ssl.keystore.location': next, ...settings } }))
  await expect(use()).rejects.toThrow(`ssl.keystore.location=${next}: the file does not exist`)
  await replaceFile(disk, next, Buffer.alloc(5 << 20))
  await expect(use()).rejects.toThrow('the file is larger than')
  await put(next, 'next-server.pem')
  await use()
  await put(next, 'alice.pem')
  await expect(use()).rejects.toThrow('a different subject: set ssl.allow.dn.changes=true')
  await use({ 'ssl.allow.dn.changes': 'true' })
})

test('as in Java, the types JKS and PKCS12 read each other, but the type PEM reads neither', async () => {
  const openAs = async (type: string, name: string) => {
    const { options, put } = await openFiles({ 'ssl.keystore.type': type, 'ssl.keystore.password': 'secret' })
    await put(STORE, name)
    return ListenerTls.open(options, 'SSL')
  }
  await openAs('JKS', 'server.p12')
  await openAs('PKCS12', 'server.jks')
  await expect(openAs('PEM', 'server.jks')).rejects.toThrow(`${STORE}: it is not in PEM format`)
})

test('a listener can have its own certificate, and ask clients for theirs', async () => {
  const own = 'listener.name.ssl.'
  const ask = { [`${own}ssl.client.auth`]: 'required', 'ssl.truststore.location': TRUST }
  const { tls, config } = await open({ ...ask, [`${own}ssl.principal.mapping.rules`]: 'RULE:^CN=(.*)$/$1/' })
  expect(tls.clientCertificates).toBe('required')
  expect(tls.context().authorities).toContain('BEGIN CERTIFICATE')
  expect([tls.findUser('CN=alice'), tls.findUser('O=x')]).toEqual(['alice', undefined])
  expect(config.valueFor('OTHER', 'ssl.client.auth')).toBe('none')
})

test('where clients log in, they need a certificate only if the listener demands it itself', async () => {
  const forAll = { 'ssl.client.auth': 'required', 'ssl.truststore.location': TRUST }
  expect((await open(forAll, 'SASL_SSL')).tls.clientCertificates).toBe('none')
  const own = { ...forAll, 'listener.name.ssl.ssl.client.auth': 'required' }
  expect((await open(own, 'SASL_SSL')).tls.clientCertificates).toBe('required')
})

test.each<[Record<string, string>, string, string]>([
  [{}, 'TLSv1.2', 'TLSv1.3'],
  [{ 'ssl.protocol': 'TLSv1.2' }, 'TLSv1.2', 'TLSv1.2'],
  [{ 'ssl.enabled.protocols': 'TLSv1.3' }, 'TLSv1.3', 'TLSv1.3'],
  [{ 'ssl.cipher.suites': 'TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384' }, 'TLSv1.2', 'TLSv1.2'],
])('with %j, the versions are %s to %s', async (settings, oldest, newest) => {
  const { tls } = await open(settings)
  expect(tls.context().versions).toEqual({ oldest, newest })
})

test.each<[Record<string, string>, string]>([
  [{ 'ssl.keystore.location': '/none' }, 'ssl.keystore.location=/none: the file does not exist'],
  [{ 'ssl.keystore.key': 'x' }, 'remove one of them'],
  [{ 'ssl.keystore.type': 'PKCS12' }, 'it is not in PKCS12 format'],
  [{ 'ssl.client.auth': 'required' }, 'set ssl.truststore.location'],
  [{ 'ssl.enabled.protocols': 'TLSv1.3', 'ssl.protocol': 'TLSv1.2' }, 'allow no TLS version'],
])('the broker does not start with %j', async (settings, problem) => {
  const { config, options } = await openFiles({ listeners: 'SSL://localhost:0', ...settings })
  await expect(
    Certificates.open({ ...options, config, network: new NodeNetwork(), random: new NodeRandom() }),
  ).rejects.toThrow(problem)
})
