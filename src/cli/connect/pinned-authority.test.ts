/**
 * Tests how a new client gets the cluster's authority by its fingerprint.
 *
 * @module-tag system
 */
import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { createServer, type TlsOptions } from 'node:tls'
import { expect, onTestFinished, test } from 'vitest'
import { runCommand } from '../../../test/support/clients/command-line.ts'
import { certificatePath, certificateText } from '../../../test/support/fixtures/certificates.ts'
import { temporaryFolder } from '../../../test/support/fixtures/live-broker.ts'
import { CertificateAuthority } from '../../base/certificates/certificate-authority.ts'
import { NodeRandom } from '../../base/node/node-random.ts'
import { type BrokerOptions, createBroker } from '../../index.ts'
import { fingerprintOf, parseFingerprint } from '../../security/key-store/fingerprint.ts'

const OWN_AUTHORITY = {
  'loggerhead.certificates.source': 'cluster',
  'loggerhead.certificates.passphrase': 'x',
} as const
const failure = (text: string, code = 1) => ({ code, lines: [], notes: [expect.stringContaining(text)] })

async function open({ config, ...options }: BrokerOptions = {}) {
  const broker = await createBroker({ tls: true, ...options, config: { ...OWN_AUTHORITY, ...config } })
  onTestFinished(() => broker.close())
  const env = { XDG_CONFIG_HOME: await temporaryFolder(), LOGGERHEAD_PASSWORD: 'secret' }
  const cli = (line: string) => runCommand(line.split(' '), { env })
  const at = `-b localhost:${broker.port}`
  return { broker, cli, at, fingerprint: fingerprintOf(new X509Certificate(broker.authority!)) }
}

/** Starts a server with TLS, and records what it gets after its handshakes. */
async function serve(options: TlsOptions) {
  const received: Buffer[] = []
  const server = createServer(options, socket =>
    socket.on('data', bytes => received.push(Buffer.from(bytes))).on('error', () => {}),
  )
  onTestFinished(() => void server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return { received, at: `-b 127.0.0.1:${(server.address() as AddressInfo).port}` }
}

test('a fingerprint may have the form that openssl prints, but must be whole', () => {
  const certificate = new X509Certificate(certificateText('authority.pem'))
  const own = fingerprintOf(certificate)
  expect(own).toMatch(/^sha256:[\da-f]{64}$/)
  expect(parseFingerprint(`sha256 Fingerprint=${certificate.fingerprint256}`)).toBe(own)
  expect(['', own.slice(0, -2), certificate.fingerprint].map(parseFingerprint)).toEqual([
    undefined,
    undefined,
    undefined,
  ])
})

test('the fingerprint from the host of a broker gives a client without a login the authority', async () => {
  const { broker, cli, at, fingerprint } = await open({ users: { ann: 'secret' } })
  expect(await cli(`topic list ${at} --tls`)).toMatchObject(failure('--tls-fingerprint'))
  expect((await cli(`certificate fingerprint ${at}`)).lines).toEqual([fingerprint])
  const { bytes, notes } = await cli(`certificate authority ${at} --tls-fingerprint ${fingerprint}`)
  expect(String(bytes).trim()).toBe(broker.authority!.trim())
  expect(notes).toEqual([expect.stringContaining('authenticate to also get the next CA')])
  const withDeadBroker = at.replace('-b ', '-b localhost:1,')
  expect(await cli(`topic list ${withDeadBroker} --tls-fingerprint ${fingerprint} --user ann`)).toMatchObject(
    { code: 0 },
  )
  expect(await cli(`topic list ${at} --tls-fingerprint abc`)).toMatchObject(
    failure('64 hexadecimal digits', 2),
  )
})

test('a profile that is made during a rotation works before and after the switch', async () => {
  const { cli, at, fingerprint } = await open({ users: { ann: 'secret' }, httpPort: 0 })
  const pinned = `${at} --tls-fingerprint ${fingerprint} --user ann`
  expect(await cli(`certificate rotate ${pinned}`)).toMatchObject({ code: 0 })
  await cli(`profile create p ${pinned}`)
  expect(await cli('certificate rotate --switch --yes --profile p')).toMatchObject({ code: 0 })
  await expect.poll(async () => (await cli(`certificate fingerprint ${at}`)).lines).not.toEqual([fingerprint])
  expect(await cli('topic list --profile p')).toMatchObject({ code: 0 })
  expect(await cli(`topic list ${pinned}`)).toMatchObject(failure('or the CA was rotated'))
})

test.each(['TLSv1.3', 'TLSv1.2'])(
  'works on a listener that requires client certificates, with %s',
  async version => {
    const trust = {
      'ssl.truststore.type': 'PEM',
      'ssl.truststore.certificates': certificateText('authority.pem'),
    }
    const { broker, cli, at, fingerprint } = await open({
      extraConfig: { ...trust, 'ssl.client.auth': 'required', 'ssl.enabled.protocols': version },
    })
    const line = `certificate authority ${at} --tls-fingerprint ${fingerprint}`
    const [withCertificate, without] = [
      await cli(`${line} --tls-cert ${certificatePath('alice.pem')}`),
      await cli(line),
    ]
    expect(String(withCertificate.bytes).trim()).toBe(broker.authority!.trim())
    // Before TLS 1.3, there is no handshake without the client's certificate.
    if (version === 'TLSv1.3') expect(without.bytes).toEqual(withCertificate.bytes)
    else expect(without).toMatchObject({ code: 1, lines: [] })
  },
)

test('a man in the middle gets nothing, even if he shows the real authority', async () => {
  const random = new NodeRandom()
  const real = CertificateAuthority.create('real', Date.now(), random)
  const forger = CertificateAuthority.create('forger', Date.now(), random)
  const own = forger.issue(['127.0.0.1'], 1, Date.now())
  // This certificate names the real authority as its issuer, but the signature is wrong.
  const { key, certificate } = real.issue(['127.0.0.1'], 1, Date.now())
  const damaged = Buffer.from(new X509Certificate(certificate).raw)
  damaged[damaged.length - 1]! ^= 1
  const otherHost = real.issue(['other.example'], 1, Date.now())
  const attempts = [
    [
      own.key,
      own.certificate + own.authority + real.certificate,
      /presented no certificate with|intercepting/,
    ],
    [key, `${new X509Certificate(damaged)}${real.certificate}`, /intercepting/],
    [otherHost.key, otherHost.certificate + real.certificate, /its certificate is for other.example/],
  ] as const
  const env = { XDG_CONFIG_HOME: await temporaryFolder(), LOGGERHEAD_PASSWORD: 'secret' }
  for (const [key, cert, text] of attempts) {
    const { at, received } = await serve({ key, cert })
    for (const command of ['certificate authority', 'profile create p', 'topic list', 'kv get a']) {
      const line = `${command} ${at} --tls-fingerprint ${fingerprintOf(real.certificate)} --user ann`
      const result = await runCommand(line.split(' '), { env })
      expect(result).toMatchObject({ code: 1, lines: [], notes: [expect.stringMatching(text)] })
    }
    expect(received).toEqual([])
  }
  expect((await runCommand(['profile', 'list', '--json'], { env })).lines).toEqual(['[]'])
})

test('a profile gives other clients the authority, also one from a key store', async () => {
  const issued = CertificateAuthority.create('a', Date.now(), new NodeRandom()).issue(
    ['localhost', '127.0.0.1'],
    1,
    Date.now(),
  )
  const extraConfig = {
    'ssl.keystore.key': issued.key,
    'ssl.keystore.certificate.chain': issued.certificate + issued.authority,
  }
  await using broker = await createBroker({ tls: true, extraConfig })
  const env = { XDG_CONFIG_HOME: await temporaryFolder() }
  const cli = (line: string) => runCommand(line.split(' '), { env })
  await cli(
    `profile create p -b localhost:${broker.port} --tls-fingerprint ${fingerprintOf(issued.authority)}`,
  )
  expect(String((await cli('certificate authority --profile p')).bytes)).toBe(issued.authority)
})

test('there is no fingerprint if the key store lacks the authority', async () => {
  const { key, certificate } = CertificateAuthority.create('a', Date.now(), new NodeRandom()).issue(
    ['127.0.0.1'],
    1,
    Date.now(),
  )
  const { at } = await serve({ key, cert: certificate })
  expect(await runCommand(`certificate fingerprint ${at}`.split(' '))).toMatchObject(
    failure("add it to the broker's key store"),
  )
})
