/**
 * Reads key stores in the format PKCS #12 (RFC 7292), which Java and OpenSSL write.
 *
 * A store is a list of bags with keys and certificates. Usually the list of certificates is encrypted as a
 * whole, and each key by itself. A code (MAC) over everything shows whether the password is right. The old
 * cipher RC2 is refused, because OpenSSL no longer has it.
 */
import type * as Crypto from 'node:crypto'
import { type DerValue, objectIdOf, octetsOf, partsOf, readDer } from '../../base/certificates/der-reader.ts'
import { crypto } from '../hashes.ts'
import { KeyStoreError, KeyStorePasswordError } from './key-store-error.ts'

export interface KeyStoreContent {
  readonly key: Crypto.KeyObject | undefined
  readonly certificates: readonly Crypto.X509Certificate[]
}

const Id = {
  DATA: '1.2.840.113549.1.7.1',
  ENCRYPTED_DATA: '1.2.840.113549.1.7.6',
  KEY_BAG: '1.2.840.113549.1.12.10.1.1',
  ENCRYPTED_KEY_BAG: '1.2.840.113549.1.12.10.1.2',
  CERTIFICATE_BAG: '1.2.840.113549.1.12.10.1.3',
  PBES2: '1.2.840.113549.1.5.13',
  TRIPLE_DES_WITH_SHA1: '1.2.840.113549.1.12.1.3',
} as const

const hashes: Readonly<Record<string, string>> = {
  '1.3.14.3.2.26': 'sha1',
  '2.16.840.1.101.3.4.2.1': 'sha256',
  '2.16.840.1.101.3.4.2.2': 'sha384',
  '2.16.840.1.101.3.4.2.3': 'sha512',
  // The same ones, as PBKDF2 names them.
  '1.2.840.113549.2.7': 'sha1',
  '1.2.840.113549.2.9': 'sha256',
  '1.2.840.113549.2.10': 'sha384',
  '1.2.840.113549.2.11': 'sha512',
}

const ciphers: Readonly<Record<string, { name: string; keyBytes: number }>> = {
  '2.16.840.1.101.3.4.1.2': { name: 'aes-128-cbc', keyBytes: 16 },
  '2.16.840.1.101.3.4.1.22': { name: 'aes-192-cbc', keyBytes: 24 },
  '2.16.840.1.101.3.4.1.42': { name: 'aes-256-cbc', keyBytes: 32 },
  '1.2.840.113549.3.7': { name: 'des-ede3-cbc', keyBytes: 24 },
}

/** Limits the time that a damaged store can take. */
const ITERATIONS_MAX = 10_000_000
/** A trust store can have thousands of certificates. */
const VALUES_MAX = 1_000_000
/** The purposes for which bytes are derived from a password. */
const Purpose = { KEY: 1, IV: 2, MAC: 3 } as const

/** Returns the first key of a store, and all its certificates. */
export function readPkcs12(store: Buffer, password: string, keyPassword: string | null): KeyStoreContent {
  const [, safe, mac] = partsOf(readValue(store)) as [DerValue, DerValue, DerValue?]
  const content = dataOf(safe)
  if (mac) requirePassword(mac, content, password)
  const bags = partsOf(readValue(content)).flatMap(part => partsOf(readValue(openPart(part, password))))
  let key: Crypto.KeyObject | undefined
  const certificates: Crypto.X509Certificate[] = []
  for (const bag of bags) {
    const [type, value] = partsOf(bag) as [DerValue, DerValue]
    const id = objectIdOf(type)
    if (id === Id.CERTIFICATE_BAG)
      certificates.push(new (crypto().X509Certificate)(dataOf(readValue(value.content))))
    else if (id === Id.KEY_BAG || id === Id.ENCRYPTED_KEY_BAG)
      key ??= keyOf(value.content, new Set([keyPassword ?? password, password]))
  }
  return { key, certificates }
}

/** Returns the bytes in a value that consists of a type and an octet string. */
function dataOf(value: DerValue): Buffer {
  return octetsOf(partsOf(partsOf(value)[1]!)[0]!)
}

function readValue(bytes: Buffer): DerValue {
  return readDer(bytes, VALUES_MAX)
}

/** `keytool` ignores a key's own password for this format, so the store's is tried too. */
function keyOf(bytes: Buffer, passwords: Iterable<string>): Crypto.KeyObject {
  for (const passphrase of passwords) {
    try {
      return crypto().createPrivateKey({ key: bytes, format: 'der', type: 'pkcs8', passphrase })
    } catch {
      // The next password may fit.
    }
  }
  throw new KeyStorePasswordError('its key cannot be read with this password: check ssl.key.password')
}

function openPart(part: DerValue, password: string): Buffer {
  const [type, value] = partsOf(part) as [DerValue, DerValue]
  const id = objectIdOf(type)
  if (id === Id.DATA) return dataOf(part)
  if (id !== Id.ENCRYPTED_DATA)
    throw new KeyStoreError('it is encrypted for a certificate, not with a password')
  const [, algorithm, encrypted] = partsOf(partsOf(readValue(value.content))[1]!) as DerValue[]
  const decipher = decipherOf(algorithm!, password)
  try {
    return Buffer.concat([decipher.update(octetsOf(encrypted!)), decipher.final()])
  } catch {
    throw new KeyStorePasswordError('the password is wrong')
  }
}

function decipherOf(algorithm: DerValue, password: string): Crypto.Decipheriv {
  const [type, parameters] = partsOf(algorithm) as [DerValue, DerValue]
  const id = objectIdOf(type)
  const { createDecipheriv, pbkdf2Sync } = crypto()
  if (id === Id.TRIPLE_DES_WITH_SHA1) {
    const [salt, iterations] = partsOf(parameters) as [DerValue, DerValue]
    const derive = deriverOf('sha1', password, salt.content, countOf(iterations))
    return createDecipheriv('des-ede3-cbc', derive(Purpose.KEY, 24), derive(Purpose.IV, 8))
  }
  const [derivation, encryption] = id === Id.PBES2 ? partsOf(parameters).map(partsOf) : []
  const cipher = encryption && ciphers[objectIdOf(encryption[0]!)]
  if (!cipher) throw new KeyStoreError('its encryption is outdated: export the key store again with AES')
  const [salt, iterations, ...rest] = partsOf(derivation![1]!)
  const function_ = rest.find(({ content }) => content[0] === 0x06)
  const hash = function_ ? hashes[objectIdOf(partsOf(function_)[0]!)] : 'sha1'
  if (!hash) throw new KeyStoreError('its password is hashed with an unsupported algorithm')
  const key = pbkdf2Sync(password, salt!.content, countOf(iterations!), cipher.keyBytes, hash)
  return createDecipheriv(cipher.name, key, encryption[1]!.content)
}

function requirePassword(mac: DerValue, content: Buffer, password: string): void {
  const [digest, salt, iterations] = partsOf(mac) as [DerValue, DerValue, DerValue?]
  const [algorithm, expected] = partsOf(digest) as [DerValue, DerValue]
  const hash = hashes[objectIdOf(partsOf(algorithm)[0]!)]
  if (!hash) return // a newer kind of code; a wrong password is noticed when the store is decrypted
  const derive = deriverOf(hash, password, salt.content, iterations ? countOf(iterations) : 1)
  const key = derive(Purpose.MAC, expected.content.length)
  if (!crypto().createHmac(hash, key).update(content).digest().equals(expected.content))
    throw new KeyStorePasswordError('the password is wrong')
}

function countOf({ content }: DerValue): number {
  const count = Number(`0x${content.toString('hex') || 0}`)
  if (count < 1 || count > ITERATIONS_MAX) throw new KeyStoreError('it is corrupt')
  return count
}

/** Returns the function that derives bytes from a password (RFC 7292, appendix B.2). */
function deriverOf(hash: string, password: string, salt: Buffer, iterations: number) {
  const { createHash } = crypto()
  const blockBytes = hash === 'sha1' || hash === 'sha256' ? 64 : 128
  const text = Buffer.from(`${password}\0`, 'utf16le').swap16()
  return (purpose: number, bytes: number): Buffer => {
    const input = Buffer.concat([repeated(salt, blockBytes), repeated(text, blockBytes)])
    const found: Buffer[] = []
    for (let length = 0; length < bytes;) {
      let block = createHash(hash).update(Buffer.alloc(blockBytes, purpose)).update(input).digest()
      for (let i = 1; i < iterations; i++) block = createHash(hash).update(block).digest()
      found.push(block)
      length += block.length
      addToEach(input, repeated(block, blockBytes).subarray(0, blockBytes))
    }
    return Buffer.concat(found).subarray(0, bytes)
  }
}

/** Repeats bytes until they fill whole blocks. */
function repeated(bytes: Buffer, blockBytes: number): Buffer {
  return Buffer.alloc(Math.ceil(bytes.length / blockBytes) * blockBytes, bytes)
}

/** Takes each block of the input as a number, and adds `block` and 1 to it. */
function addToEach(input: Buffer, block: Buffer): void {
  for (let end = input.length; end > 0; end -= block.length) {
    let carry = 1
    for (let i = 1; i <= block.length; i++) {
      carry += input[end - i]! + block[block.length - i]!
      input[end - i] = carry & 0xff
      carry >>= 8
    }
  }
}
