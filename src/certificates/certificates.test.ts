import { readFileSync } from 'node:fs'
import { describe, expect, onTestFinished, test } from 'vitest'
import { loggedLines } from '../../test/support/fakes/logged-lines.ts'
import { ManualClock } from '../../test/support/fakes/manual-clock.ts'
import { strictTasks } from '../../test/support/fakes/strict-tasks.ts'
import { certificatePath, certificateText } from '../../test/support/fixtures/certificates.ts'
import type { IssuedCertificate } from '../base/certificates/certificate.ts'
import { replaceFile } from '../base/disk.ts'
import { MemoryDisk } from '../base/memory/memory-disk.ts'
import { newAuthority } from '../base/node/authority.ts'
import { NodeNetwork } from '../base/node/node-network.ts'
import { NodeRandom } from '../base/node/node-random.ts'
import { loadConfig } from '../settings/load.ts'
import { Certificates } from './certificates.ts'

const [key = '', certificate = ''] = certificateText('server.pem').split(/(?=-----BEGIN CERT)/)
const authority = certificateText('authority.pem')
const otherAuthority = newAuthority(Date.now()).certificate.toString()
const network = new NodeNetwork()
const NODE = {
  'node.id': 1,
  listeners: 'CLIENT://localhost:9092,CONTROLLER://localhost:9093',
  'listener.security.protocol.map': 'CLIENT:PLAINTEXT,CONTROLLER:SSL',
  'controller.listener.names': 'CONTROLLER',
  'controller.quorum.voters': '1@localhost:9093,2@other:9094',
}

/** Opens the certificates of a node in a cluster whose links have TLS. */
function open(settings: Record<string, string> = {}) {
  const config = loadConfig({
    overrides: {
      ...NODE,
      'listener.name.controller.ssl.keystore.key': key,
      'listener.name.controller.ssl.keystore.certificate.chain': certificate,
      ...settings,
    },
  })
  const clock = new ManualClock()
  return Certificates.open({
    config,
    random: new NodeRandom(),
    network,
    disk: new MemoryDisk(),
    clock,
    tasks: strictTasks(clock),
    ...loggedLines(),
  })
}

test('brokers show each other certificates, whatever clients must do', async () => {
  const trust = { 'listener.name.controller.ssl.truststore.certificates': authority }
  const certificates = await open({ ...trust, 'ssl.client.auth': 'none' })
  expect(certificates.ofBrokers).toMatchObject({
    server: { clientCertificates: 'required', acceptsPlain: false },
    client: { checksName: true },
    isOptional: false,
  })
  expect(certificates.ofBrokers!.client.context()).toMatchObject({ authorities: authority })
  certificates.close()
  const changing = await open({ ...trust, 'loggerhead.cluster.tls.optional': 'true' })
  expect(changing.ofBrokers).toMatchObject({ server: { acceptsPlain: true }, isOptional: true })
  changing.close()
})

test("links with the cluster's authority use only the listed ciphers of TLS 1.3", async () => {
  const certificates = await open({
    'listener.name.controller.loggerhead.certificates.source': 'cluster',
    'loggerhead.cluster.secret': 'secret',
    'loggerhead.cluster.tls.optional': 'true',
    'ssl.cipher.suites': 'TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,TLS_AES_256_GCM_SHA384',
  })
  expect(certificates.ofBrokers!.client.context().ciphers).toBe('TLS_AES_256_GCM_SHA384')
  certificates.close()
})

test.each([
  ['the store of the clients', {}, false],
  ['that store, for a super user', { 'super.users': 'User:CN=ann' }, true],
  ['that store, without access rules', { 'authorizer.class.name': '' }, true],
  ['a store of the brokers', { 'listener.name.client.ssl.truststore.certificates': otherAuthority }, true],
  [
    'a store of the brokers that has the authority of the clients',
    { 'listener.name.controller.ssl.truststore.certificates': authority + otherAuthority },
    false,
  ],
  [
    'an authority that has issued one in the store of the clients',
    { 'listener.name.client.ssl.truststore.certificates': certificate },
    false,
  ],
])('a certificate from %s may join as a broker: %o, %s', async (_, settings, mayJoin) => {
  const certificates = await open({
    'listener.security.protocol.map': 'CLIENT:SSL,CONTROLLER:SSL',
    'ssl.keystore.key': key,
    'ssl.keystore.certificate.chain': certificate,
    'ssl.client.auth': 'required',
    'ssl.truststore.certificates': authority,
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    ...settings,
  })
  expect(certificates.ofBrokers!.isBroker!('CN=ann')).toBe(mayJoin)
  certificates.close()
})

test.each([
  ['a store that the clients do not use', { 'ssl.truststore.certificates': otherAuthority }, true],
  ['its only store', {}, true],
  ['a copy of the general store', { 'ssl.truststore.certificates': `${authority}\n#` }, false],
  [
    'its only store, if it is a super user itself',
    { 'super.users': 'User:O=Example,C=DE,CN=localhost' },
    false,
  ],
  [
    'that store, for another super user',
    { 'super.users': 'User:O=Example,C=DE,CN=localhost;User:CN=ann' },
    true,
  ],
])('a dedicated controller admits a certificate from %s', async (_, settings, mayJoin) => {
  const certificates = await open({
    'process.roles': 'controller',
    listeners: 'CONTROLLER://localhost:9093',
    'listener.name.controller.ssl.truststore.certificates': authority,
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    ...settings,
  })
  expect(certificates.ofBrokers!.isBroker!('CN=ann')).toBe(mayJoin)
  certificates.close()
})

test('brokers that trust no authority of their own do not start', async () => {
  await expect(open()).rejects.toThrow('listener CONTROLLER requires TLS: ssl.client.auth=required')
})

const DAY_MS = 86_400_000
const issuer = newAuthority(Date.now() - 10 * DAY_MS)
const pemOf = ({ key, certificate }: IssuedCertificate) => Buffer.from(key + certificate)
const issued = (host: string, ageDays = 0) => pemOf(issuer.issue([host], 1, Date.now() - ageDays * DAY_MS))
const fixture = (name: string) => readFileSync(certificatePath(name))

/** Opens the certificates of a node with a key store in a file. By default, only its links have TLS. */
async function openStore(store: Buffer, settings: Record<string, string> = {}, trust?: Buffer) {
  const disk = new MemoryDisk()
  await replaceFile(disk, '/own', store)
  await replaceFile(disk, '/trust', trust ?? Buffer.from(issuer.certificate.toString()))
  const stores = {
    'ssl.keystore.location': '/own',
    'ssl.keystore.password': 'secret',
    'ssl.truststore.location': '/trust',
  }
  const config = loadConfig({ overrides: { ...NODE, ...stores, ...settings } })
  const { lines, logger } = loggedLines()
  const clock = new ManualClock(Date.now())
  const certificates = await Certificates.open({
    config,
    disk,
    clock,
    tasks: strictTasks(clock),
    logger,
    network,
    random: new NodeRandom(),
  })
  onTestFinished(() => certificates.close())
  const [tls] = certificates.byListener.values()
  const replace = async (path: string, content: Buffer) => {
    await replaceFile(disk, path, content)
    await certificates.reread()
  }
  return { certificates, tls: tls!, lines, clock, replace }
}

const faulty: [what: string, store: Buffer, reason: string][] = [
  ['has expired', issued('localhost', 5), 'the certificate expired at '],
  ['is not valid yet', issued('localhost', -5), 'the certificate is not valid before '],
  ['is for another host', issued('other'), 'the certificate is for DNS:other: get one for localhost'],
  [
    'is only for clients',
    fixture('client-only.jks'),
    'the certificate lacks the extended key usage serverAuth',
  ],
]

describe('on the links between brokers', () => {
  const refused: typeof faulty = [
    ...faulty,
    [
      'is only for servers',
      fixture('server-only.jks'),
      'the certificate lacks the extended key usage clientAuth',
    ],
    [
      'has another authority',
      fixture('server.jks'),
      'this broker cannot complete a handshake with itself (its certificate is not signed by a trusted CA): use a certificate whose CA is in ssl.truststore.location=/trust',
    ],
  ]

  test.each(refused)('a certificate that %s stops the start', async (_, store, reason) => {
    await expect(openStore(store)).rejects.toThrow(
      `CONTROLLER requires TLS: ssl.keystore.location=/own: ${reason}`,
    )
  })

  test.each(refused)('a renewal that %s is refused, and the next one is used', async (_, store, reason) => {
    const { tls, lines, replace } = await openStore(issued('localhost'))
    const old = tls.context()
    await replace('/own', store)
    expect(tls.context()).toBe(old)
    await replace('/own', issued('localhost'))
    expect(tls.context()).not.toBe(old)
    expect(lines).toEqual([
      expect.stringContaining(reason),
      expect.stringMatching(/^info certificates-changed/),
    ])
  })

  test("a trust store without the broker's own authority is refused until the certificate follows", async () => {
    const { tls, replace } = await openStore(issued('localhost'))
    const old = tls.context()
    await replace('/trust', fixture('authority.pem'))
    expect(tls.context()).toBe(old)
    await replace('/own', fixture('server.jks'))
    expect(tls.context().authorities).toBe(authority)
  })

  test('a client cannot set a certificate of another authority', async () => {
    const { certificates } = await openStore(issued('localhost'))
    const foreign = { 'ssl.keystore.key': key, 'ssl.keystore.certificate.chain': certificate }
    const wanted = loadConfig({ overrides: { ...NODE, ...foreign, 'ssl.truststore.location': '/trust' } })
    await expect(certificates.requireUsable(wanted)).rejects.toThrow(
      'cannot complete a handshake with itself',
    )
  })

  test('the host does not matter if brokers do not check it', async () => {
    const { lines } = await openStore(issued('other'), { 'ssl.endpoint.identification.algorithm': '' })
    expect(lines).toEqual([])
  })

  test('a trust store may have the certificate itself, without its authority', async () => {
    const { lines } = await openStore(fixture('server.jks'), {}, fixture('server.jks'))
    expect(lines).toEqual([])
  })

  test('SASL_SSL needs the secret in any case, and a certificate only for the server', async () => {
    const store = fixture('server-only.jks')
    const login = {
      'listener.security.protocol.map': 'CLIENT:PLAINTEXT,CONTROLLER:SASL_SSL',
      'loggerhead.cluster.secret': 'turtle',
    }
    const { certificates } = await openStore(store, login, store)
    expect(certificates.ofBrokers).toMatchObject({
      server: { clientCertificates: 'none' },
      needsSecret: true,
    })
  })

  test('a certificate that expires while it is in use is reported once', async () => {
    const { certificates, lines, clock } = await openStore(issued('localhost'))
    clock.leap(2 * DAY_MS)
    await certificates.reread()
    await certificates.reread()
    expect(lines).toEqual([expect.stringMatching(/^warn certificate-invalid: .* CONTROLLER .* expired at /)])
  })
})

describe('on a listener for clients', () => {
  const forClients = { 'listener.security.protocol.map': 'CLIENT:SSL,CONTROLLER:PLAINTEXT' }

  test('a trust store that a client has set is in force from the start', async () => {
    const { certificates, tls } = await openStore(issued('localhost'), forClients)
    const stores = { 'ssl.keystore.location': '/own', 'ssl.truststore.certificates': authority }
    await certificates.start(undefined as never, loadConfig({ overrides: { ...NODE, ...stores } }))
    expect(tls.context().authorities).toBe(authority)
  })

  test.each(faulty)('a certificate that %s is a warning at the start', async (_, store, reason) => {
    const { lines } = await openStore(store, forClients)
    expect(lines).toEqual([expect.stringContaining(`to listener CLIENT may fail: ${reason}`)])
  })

  test.each(faulty)('a renewal that %s is refused', async (_, store, reason) => {
    const { tls, lines, replace } = await openStore(issued('localhost'), forClients)
    const old = tls.context()
    await replace('/own', store)
    expect(tls.context()).toBe(old)
    expect(lines).toEqual([
      expect.stringContaining(`the old ones remain in use: ssl.keystore.location=/own: ${reason}`),
    ])
  })

  test('a renewal may keep a fault that the old certificate has', async () => {
    const { tls, replace } = await openStore(issued('other'), forClients)
    const old = tls.context()
    await replace('/own', issued('other'))
    expect(tls.context()).not.toBe(old)
  })

  test("the trust store is for clients, and need not have the broker's authority", async () => {
    const { lines } = await openStore(fixture('server-only.jks'), {
      ...forClients,
      'ssl.client.auth': 'required',
      'loggerhead.cluster.secret': 'secret',
    })
    expect(lines).toEqual([])
  })
})
