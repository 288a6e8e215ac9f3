/**
 * OpenSSL's own program reads what we write.
 *
 * @module-tag system
 */
import { spawnSync } from 'node:child_process'
import { createPublicKey, hash } from 'node:crypto'
import { expect, test } from 'vitest'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { newPrivateKey, selfSigned, signingRequestFor } from './certificate-authority.ts'

const random = new SeededRandom(1)

function openssl(line: string, input: string | Buffer): string {
  const { stdout, stderr, error } = spawnSync('openssl', line.split(' '), { input, encoding: 'utf8' })
  if (error) throw error
  return stdout + stderr
}

test('a signing request has its key, its names and a valid signature', () => {
  const key = newPrivateKey(random)
  // A subject could not hold the long name.
  const long = `${'a'.repeat(63)}.${'b'.repeat(63)}.example`
  const request = signingRequestFor(key, [long, '*.example.test', '192.0.2.1', '2001:db8::1'])
  const text = openssl('req -inform DER -noout -verify -text -pubkey', request)
  expect(text).toContain('verify OK')
  expect(text).toContain(createPublicKey(key).export({ type: 'spki', format: 'pem' }))
  expect(text).toContain(
    `DNS:${long}, DNS:*.example.test, IP Address:192.0.2.1, IP Address:2001:DB8:0:0:0:0:0:1`,
  )
})

test.each([
  ['CN=a.example', ['192.0.2.1', `${'b'.repeat(57)}.example`, 'a.example', 'c.example']],
  ['', ['2001:db8::1']],
])('the subject of a signing request is the first name that fits, and no address: "%s"', (subject, hosts) => {
  const request = signingRequestFor(newPrivateKey(random), hosts)
  expect(openssl('req -inform DER -noout -subject -nameopt RFC2253', request)).toBe(`subject=${subject}\n`)
})

test('the answer to TLS-ALPN-01 has the hash of the key authorization in a critical extension', () => {
  const { certificate } = selfSigned(['a.example'], Date.UTC(2030, 0, 1), random, 'token.thumbprint')
  const digest = hash('sha256', 'token.thumbprint').toUpperCase()
  expect(openssl('asn1parse', certificate)).toMatch(
    new RegExp(`(1.3.6.1.5.5.7.1.31|acmeIdentifier)\\n.*BOOLEAN +:255\\n.*:0420${digest}\\n`),
  )
})
