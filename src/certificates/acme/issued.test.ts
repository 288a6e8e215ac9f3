import { X509Certificate } from 'node:crypto'
import { expect, test } from 'vitest'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { makeCertificate } from '../../base/certificates/certificate.ts'
import { CertificateAuthority, newPrivateKey } from '../../base/certificates/certificate-authority.ts'
import { renewalIdOf, validateChain, validityOf } from './issued.ts'

const HOUR = 3_600_000
const NOW = Date.UTC(2030, 0, 1)
const NAMES = ['a.example', '*.b.example', '2001:db8::1']
const random = new SeededRandom(1)
const root = CertificateAuthority.create('root', NOW, random)
const { key, certificate, authority } = root.issue(NAMES, 2, NOW)
const good = { chain: certificate + authority, key, names: NAMES, now: NOW }

/** Returns the certificate with another last bit of its signature. */
function forged(): string {
  const bytes = Buffer.from(new X509Certificate(certificate).raw)
  bytes[bytes.length - 1]! ^= 1
  return new X509Certificate(bytes).toString()
}

test.each<[string, Partial<typeof good>]>([
  ['with its authority', {}],
  ['without it', { chain: certificate }],
  ['that begins some hours later by our clock', { now: NOW - 20 * HOUR }],
])('a certificate %s is accepted', (_, change) => {
  const { chain, key, names, now } = { ...good, ...change }
  expect(validateChain(chain, key, names, now)).toBeUndefined()
})

test.each<[string, Partial<typeof good>]>([
  ['it contains no certificate', { chain: '<html>' }],
  ['its private key does not match its certificate', { key: newPrivateKey(random) }],
  ['its chain is out of order', { chain: authority + certificate }],
  [
    'its chain is out of order',
    { chain: certificate + CertificateAuthority.create('root', NOW, random).certificate },
  ],
  ['a signature in its chain is invalid', { chain: forged() + authority }],
  [
    'it does not cover c.example, *.a.example, ::1',
    { names: ['a.example', 'c.example', '*.a.example', '::1'] },
  ],
  ["expired at 2030-01-03T00:00:00.000Z, and this broker's clock shows 2030-01-04", { now: NOW + 72 * HOUR }],
  ['is not valid before 2029-12-31T23:00:00.000Z', { now: NOW - 26 * HOUR }],
])('a chain is refused: %s', (fault, change) => {
  const { chain, key, names, now } = { ...good, ...change }
  expect(validateChain(chain, key, names, now)).toContain(fault)
})

test('the first certificate of a chain decides its validity', () => {
  expect(validityOf(good.chain)).toEqual({ begin: NOW - HOUR, end: NOW + 48 * HOUR })
})

test.each([
  // The first row has the values of the example in RFC 9773, section 4.1.
  ['87654321', 'AIdlQyE'],
  ['47654321', 'R2VDIQ'],
])('the id for ARI has the serial number %s as DER writes it', (serial, encoded) => {
  const issuer = { name: 'issuer', keyId: Buffer.from('69885b6b87464041e1b37b847ba0ae2cde01c8d4', 'hex') }
  const publicKey = root.certificate.publicKey.export({ type: 'spki', format: 'der' })
  const subject = { name: 'subject', keyId: Buffer.alloc(20), publicKey }
  const request = { issuer, subject, hosts: NAMES, serial: Buffer.from(serial, 'hex'), begin: NOW, end: NOW }
  const chain = makeCertificate(request, () => Buffer.alloc(8))
  expect(renewalIdOf(chain)).toBe(`aYhba4dGQEHhs3uEe6CuLN4ByNQ.${encoded}`)
})
