/**
 * Reads key stores in the format JKS, which `keytool` wrote by default until Java 8. The format has no
 * specification. OpenJDK's classes `JavaKeyStore` and `KeyProtector` define it:
 *
 *     store        magic (4), version (4), count (4), entries, SHA-1 checksum (20)
 *     entry        kind (4), alias, creation time (8), and then a certificate, or a key with its chain
 *     key          length (4), EncryptedPrivateKeyInfo (RFC 5208), count (4), certificates
 *     certificate  type (only in version 2), length (4), DER
 *
 * Numbers are big-endian, and a text begins with its length (2). The store's password enters only the
 * checksum. Each key is encrypted with a password of its own.
 */
import type * as Crypto from 'node:crypto'
import { objectIdOf, partsOf, readDer } from '../../base/certificates/der-reader.ts'
import { crypto } from '../hashes.ts'
import { KeyStoreError, KeyStorePasswordError } from './key-store-error.ts'
import type { KeyStoreContent } from './pkcs12.ts'

interface Entry {
  /** Undefined in the entry of a trusted certificate. */
  readonly encryptedKey: Buffer | undefined
  readonly chain: readonly Buffer[]
}

const MAGIC = 'feedfeed'
const Kind = { KEY: 1, TRUSTED_CERTIFICATE: 2 } as const
const SHA1_BYTES = 20
/** Java mixes this text into the checksum. */
const CHECKSUM_SALT = Buffer.from('Mighty Aphrodite')
const KEY_PROTECTOR = '1.3.6.1.4.1.42.2.17.1.1'

export function isJks(file: Buffer): boolean {
  return file.toString('hex', 0, 4) === MAGIC
}

/**
 * Returns the first key that `keyPassword` decrypts, with its chain of certificates. As in Java, the key has
 * the password of the store if it has none of its own.
 */
export function readJksKey(
  store: Buffer,
  password: string | null,
  keyPassword: string | null,
): KeyStoreContent {
  const entries = readEntries(store, password).filter(({ encryptedKey }) => encryptedKey)
  if (entries.length === 0) return { key: undefined, certificates: [] }
  for (const { encryptedKey, chain } of entries) {
    const key = decryptKey(encryptedKey!, keyPassword ?? password ?? '')
    if (key) return { key, certificates: chain.map(certificateOf) }
  }
  const remedy = keyPassword === null ? 'set ssl.key.password' : 'correct ssl.key.password'
  throw new KeyStorePasswordError(`its private key has a different password: ${remedy}`)
}

/**
 * Returns the certificates that Java trusts in a store: the trusted ones, and the first of each key's chain.
 * The authorities in such a chain are not trusted.
 */
export function readJksCertificates(store: Buffer, password: string | null): Crypto.X509Certificate[] {
  return readEntries(store, password).flatMap(({ chain }) => chain.slice(0, 1).map(certificateOf))
}

/** Parses a store. As in Java, the checksum is not verified without a password. */
function readEntries(store: Buffer, password: string | null): Entry[] {
  const body = store.subarray(0, -SHA1_BYTES)
  let position = 0
  const take = (bytes: number): Buffer => {
    if (bytes > body.length - position) throw new KeyStoreError('it is corrupt')
    position += bytes
    return body.subarray(position - bytes, position)
  }
  const takeNumber = () => take(4).readUInt32BE()
  const takeText = () => take(take(2).readUInt16BE())
  take(MAGIC.length / 2)
  const version = takeNumber()
  if (version !== 1 && version !== 2) throw new KeyStoreError(`it uses the unknown JKS version ${version}`)

  const entries: Entry[] = []
  for (let left = takeNumber(); left > 0; left--) {
    const kind = takeNumber()
    if (kind !== Kind.KEY && kind !== Kind.TRUSTED_CERTIFICATE) throw new KeyStoreError('it is corrupt')
    takeText() // the alias
    take(8) // the creation time
    const encryptedKey = kind === Kind.KEY ? take(takeNumber()) : undefined
    const chain: Buffer[] = []
    for (const length = encryptedKey ? takeNumber() : 1; chain.length < length;) {
      if (version === 2) takeText() // the type, which is X.509
      chain.push(take(takeNumber()))
    }
    entries.push({ encryptedKey, chain })
  }

  const checksum = store.subarray(position, position + SHA1_BYTES)
  if (
    password !== null &&
    !sha1(bytesOf(password), CHECKSUM_SALT, body.subarray(0, position)).equals(checksum)
  )
    throw new KeyStoreError('the password is wrong, or the file is corrupt')
  return entries
}

/**
 * Returns undefined if the password is wrong. The encrypted bytes are a salt, the key, and a checksum. The
 * key is XORed with a chain of hashes, which begins at the salt.
 */
function decryptKey(encoded: Buffer, password: string): Crypto.KeyObject | undefined {
  const [algorithm, encrypted] = partsOf(readDer(encoded))
  const [id] = algorithm ? partsOf(algorithm) : []
  if (!id || !encrypted) throw new KeyStoreError('it is corrupt')
  if (objectIdOf(id) !== KEY_PROTECTOR)
    throw new KeyStoreError('its private key is encrypted with an unsupported algorithm')
  const { content } = encrypted
  const secret = bytesOf(password)
  const key = Buffer.from(content.subarray(SHA1_BYTES, -SHA1_BYTES))
  let mask = content.subarray(0, SHA1_BYTES)
  for (let i = 0; i < key.length; i++) {
    if (i % SHA1_BYTES === 0) mask = sha1(secret, mask)
    key[i]! ^= mask[i % SHA1_BYTES]!
  }
  if (!sha1(secret, key).equals(content.subarray(-SHA1_BYTES))) return undefined
  return crypto().createPrivateKey({ key, format: 'der', type: 'pkcs8' })
}

function certificateOf(der: Buffer): Crypto.X509Certificate {
  return new (crypto().X509Certificate)(der)
}

/** Encodes a password as UTF-16, big-endian. */
function bytesOf(password: string): Buffer {
  return Buffer.from(password, 'utf16le').swap16()
}

function sha1(...parts: readonly Buffer[]): Buffer {
  return crypto().createHash('sha1').update(Buffer.concat(parts)).digest()
}
