/**
 * @module-tag system
 */
import { X509Certificate } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { indefinite, objectId, octetString, sequence } from '../../../test/support/fixtures/ber.ts'
import { certificatePath, certificateText } from '../../../test/support/fixtures/certificates.ts'
import { type DerValue, partsOf, readDer } from '../../base/certificates/der-reader.ts'
import { parseAuthorities, parseIdentity, readAuthorities, readIdentity } from './key-store.ts'

const read = (name: string) => readFileSync(certificatePath(name))
const plain = readIdentity(read('server.pem'), null, null)
const authority = certificateText('authority.pem')

test.each([
  ['PEM with an encrypted key', 'server-encrypted.pem'],
  ['PKCS12 with AES, as OpenSSL 3 writes it', 'server.p12'],
  ['PKCS12 with triple DES', 'server-3des.p12'],
])('reads %s', (_, name) => {
  const identity = readIdentity(read(name), 'secret', null)
  expect(identity.key).toBe(plain.key)
  expect(identity.certificate.startsWith(plain.certificate)).toBe(true)
  expect(identity).toMatchObject({ hosts: 'DNS:localhost, IP Address:127.0.0.1, IP Address:0:0:0:0:0:0:0:1' })
})

test('decrypts the key in a PKCS12 store with its own password', () => {
  expect(readIdentity(read('server-key-password.p12'), 'secret', 'server-key').key).toBe(plain.key)
  expect(() => readIdentity(read('server-key-password.p12'), 'secret', null)).toThrow('ssl.key.password')
  expect(readIdentity(read('server.p12'), 'secret', 'left over').key).toBe(plain.key)
})

const DATA = objectId('1.2.840.113549.1.7.1')
const inPieces = (tag: number, bytes: Buffer) =>
  indefinite(
    tag,
    ...Array.from({ length: Math.ceil(bytes.length / 500) }, (_, i) =>
      octetString(bytes.subarray(i * 500, (i + 1) * 500)),
    ),
  )
const dataOf = (bytes: Buffer) => indefinite(0x30, DATA, indefinite(0xa0, inPieces(0x24, bytes)))
const storeOf = (safe: Buffer, ...mac: Buffer[]) =>
  indefinite(0x30, Buffer.from('020103', 'hex'), dataOf(safe), ...mac)

test('reads a PKCS12 store with indefinite lengths and strings in pieces, as Bouncy Castle writes it', () => {
  const [, data, mac] = partsOf(readDer(read('server.p12')))
  const safe = partsOf(partsOf(data!)[1]!)[0]!.content
  expect(readIdentity(storeOf(safe, mac!.encoded), 'secret', null).key).toBe(plain.key)
  const toBer = (value: DerValue): Buffer => {
    if (value.tag === 0x80) return inPieces(0xa0, value.content)
    return value.tag & 0x20 ? indefinite(value.tag, ...partsOf(value).map(toBer)) : value.encoded
  }
  expect(readIdentity(storeOf(toBer(readDer(safe))), 'secret', null).key).toBe(plain.key)
})

test('reads a trust store with more values than the parser allows a client', () => {
  const certificate = sequence(
    objectId('1.2.840.113549.1.9.22.1'),
    indefinite(0xa0, octetString(new X509Certificate(authority).raw)),
  )
  const attributes = indefinite(0x31, ...Array(25).fill(sequence(DATA)))
  const bag = sequence(objectId('1.2.840.113549.1.12.10.1.3'), indefinite(0xa0, certificate), attributes)
  const store = storeOf(indefinite(0x30, dataOf(indefinite(0x30, ...Array(200).fill(bag)))))
  expect(readAuthorities(store, null)).toBe(authority.repeat(200))
})

test('sends the certificate first, and then the one of its authority', () => {
  const [key = '', own = ''] = certificateText('server.pem').split(/(?=-----BEGIN CERT)/)
  expect(parseIdentity(key, authority + own, null).certificate).toBe(own + authority)
  expect(readIdentity(read('server.p12'), 'secret', null).certificate).toBe(own + authority)
})

test('reads trusted authorities from PEM and from a key store of Java', () => {
  expect(readAuthorities(read('authority.pem'), null)).toBe(authority)
  expect(readAuthorities(read('authority.p12'), 'secret')).toBe(authority)
  expect(parseAuthorities(authority + authority)).toBe(authority + authority)
})

test.each<[string, () => unknown, string]>([
  ['a wrong password', () => readIdentity(read('server.p12'), 'other', null), 'the password is wrong'],
  [
    'a missing password',
    () => readIdentity(read('server-encrypted.pem'), null, null),
    'set ssl.key.password',
  ],
  [
    'another password',
    () => readIdentity(read('server-encrypted.pem'), null, 'x'),
    'has a different password',
  ],
  [
    'the cipher RC2',
    () => readIdentity(read('server-rc2.p12'), 'secret', null),
    'export the key store again with AES',
  ],
  [
    'JCEKS format',
    () => readIdentity(Buffer.from('cececece00000002', 'hex'), 'x', null),
    'convert it with `keytool',
  ],
  [
    'a file of another kind',
    () => readIdentity(Buffer.from('hello'), 'x', null),
    'not in PEM, PKCS12 or JKS format',
  ],
  [
    'a store that ends early',
    () => readIdentity(read('server.p12').subarray(0, 700), 'secret', null),
    'it is corrupt',
  ],
  ['a store without a key', () => readIdentity(read('authority.p12'), 'secret', null), 'no private key'],
  ['a file without a key', () => readIdentity(read('authority.pem'), null, null), 'no private key'],
  ['a key without its certificate', () => parseIdentity(plain.key, authority, null), 'does not match'],
  ['a key without any certificate', () => parseIdentity(plain.key, '', null), 'no certificate'],
  ['no authority', () => parseAuthorities(''), 'no certificate'],
  ['a damaged certificate', () => parseAuthorities(authority.replace('MII', 'AAA')), 'a corrupt certificate'],
])('refuses %s, and says what is wrong', (_, use, problem) => {
  expect(use).toThrow(problem)
})
