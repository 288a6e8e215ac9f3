import { X509Certificate } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { certificatePath, certificateText } from '../../../test/support/fixtures/certificates.ts'
import { readAuthorities, readIdentity } from './key-store.ts'
import { KeyStoreError } from './key-store-error.ts'

const read = (name: string) => readFileSync(certificatePath(name))
const certificateOf = (name: string) => new X509Certificate(certificateText(`${name}.pem`)).toString()
const identityOf = (name: string) => ({
  key: readIdentity(read(`${name}.pem`), null, null).key,
  certificate: certificateOf(name) + certificateOf('authority'),
})

test('reads a key with its chain of certificates', () => {
  expect(readIdentity(read('server.jks'), 'secret', null)).toMatchObject(identityOf('server'))
})

test('of several keys, takes the one that the key password decrypts', () => {
  expect(readIdentity(read('several.jks'), 'secret', 'server-key')).toMatchObject(identityOf('server'))
  expect(readIdentity(read('several.jks'), 'secret', 'alice-key')).toMatchObject(identityOf('alice'))
})

test('reads an RSA key whose password is not ASCII', () => {
  expect(readIdentity(read('rsa.jks'), 'sécret-ü€', null).subject).toBe('CN=rsa')
})

test('reads a trust store, also without its password', () => {
  const trusted = certificateOf('stranger') + certificateOf('authority')
  expect(readAuthorities(read('authority.jks'), 'secret')).toBe(trusted)
  expect(readAuthorities(read('authority.jks'), null)).toBe(trusted)
})

test("a key store that serves as a trust store trusts the keys' certificates, but not their authority", () => {
  const trusted = readAuthorities(read('several.jks'), 'secret')
  for (const name of ['server', 'alice', 'stranger']) expect(trusted).toContain(certificateOf(name))
  expect(trusted).not.toContain(certificateOf('authority'))
})

test.each<[string, () => unknown, string]>([
  ['a wrong password', () => readIdentity(read('server.jks'), 'other', 'secret'), 'the password is wrong'],
  [
    'a wrong password of a trust store',
    () => readAuthorities(read('authority.jks'), 'other'),
    'the password is wrong',
  ],
  ['a missing key password', () => readIdentity(read('several.jks'), 'secret', null), 'set ssl.key.password'],
  [
    'a wrong key password',
    () => readIdentity(read('server.jks'), 'secret', 'other'),
    'correct ssl.key.password',
  ],
  ['a store without a key', () => readIdentity(read('authority.jks'), 'secret', null), 'no private key'],
  [
    'a later version',
    () => readAuthorities(read('authority.jks').fill(3, 7, 8), null),
    'unknown JKS version 3',
  ],
])('refuses %s, and says what is wrong', (_, use, problem) => {
  expect(use).toThrow(problem)
})

test('refuses a store that ends anywhere too early, or in which any byte has changed', () => {
  const store = read('server.jks')
  const isRefused = (damaged: Buffer) => {
    try {
      return !readIdentity(damaged, 'secret', null)
    } catch (error) {
      return error instanceof KeyStoreError
    }
  }
  const accepted = [...store.keys()].filter(
    at =>
      !isRefused(store.subarray(0, at)) || !isRefused(Buffer.from(store).fill(store[at]! ^ 0x80, at, at + 1)),
  )
  expect(accepted).toEqual([])
})
