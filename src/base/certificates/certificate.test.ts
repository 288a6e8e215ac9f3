import { generateKeyPairSync, sign, X509Certificate } from 'node:crypto'
import { expect, test } from 'vitest'
import { type CertificateRequest, makeCertificate } from './certificate.ts'

const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
const owner = {
  name: 'é',
  keyId: Buffer.alloc(20, 1),
  publicKey: publicKey.export({ type: 'spki', format: 'der' }),
}

function make(request: Partial<CertificateRequest>): X509Certificate {
  const usual = { subject: owner, issuer: owner, hosts: ['a'], serial: Buffer.of(1), begin: 0, end: 0 }
  return new X509Certificate(
    makeCertificate({ ...usual, ...request }, bytes => sign('sha256', bytes, privateKey)),
  )
}

test('a certificate has its name and a valid signature, and only one without hosts is an authority', () => {
  const [server, authority] = [make({}), make({ hosts: undefined })]
  expect([server.subject, server.verify(publicKey), server.ca, authority.ca]).toEqual([
    'CN=é',
    true,
    false,
    true,
  ])
})

test.each([
  ['7f', '7F'],
  ['80', '80'],
  ['00000100', '0100'],
  ['000080', '80'],
])('the serial number %s is positive and has no padding', (serial, expected) => {
  expect(make({ serial: Buffer.from(serial, 'hex') }).serialNumber).toBe(expected)
})

test('times have whole seconds, and four digits for the year from 2050 on (RFC 5280 §4.1.2.5)', () => {
  const { raw } = make({ begin: Date.UTC(2050, 0) - 1, end: Date.UTC(2050, 0) + 1 })
  expect(raw.toString('latin1')).toContain('\x17\x0d491231235959Z\x18\x0f20500101000000Z')
})
