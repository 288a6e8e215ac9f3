/**
 * Encrypts private keys for the metadata log, with AES-256-GCM under a key that scrypt derives from a
 * passphrase (RFC 7914).
 *
 *     scrypt(passphrase, salt) = │ key of AES: 32 │ id of the passphrase: 4 │
 *     ciphertext               = │ nonce: 12 │ private key, encrypted │ tag: 16 │
 *
 * The name of the record is the associated data, so nobody can move a key to another record. The id tells a
 * wrong passphrase from damage. A guess at the id costs as much as a guess at the key.
 */
import { createCipheriv, createDecipheriv, scrypt } from 'node:crypto'
import type { Random } from '../base/random.ts'

/** A private key as it is stored. The id has hexadecimal digits, and the other two are in Base64. */
export interface SealedKey {
  readonly passphraseId: string
  readonly salt: string
  readonly ciphertext: string
}

/** Thrown if a key was sealed with none of the known passphrases. */
export class PassphraseError extends Error {
  override name = 'PassphraseError'
  readonly id: string

  constructor(id: string) {
    super(
      `the cluster's private keys are sealed with a different passphrase (id ${id}): set that passphrase as loggerhead.certificates.passphrase, or as loggerhead.certificates.passphrase.old to switch to the new one. Keys that never had a passphrase are sealed with loggerhead.cluster.secret. If the passphrase is lost, set loggerhead.certificates.passphrase.lost=${id} on all nodes to discard these keys`,
    )
    this.id = id
  }
}

const CIPHER = 'aes-256-gcm'
const KEY_BYTES = 32
const ID_BYTES = 4
const SALT_BYTES = 16
const NONCE_BYTES = 12
const TAG_BYTES = 16
/** One derivation takes 32 MiB and about 0.3 s in Node's thread pool. OWASP lists these parameters. */
const COST = { N: 1 << 15, r: 8, p: 3, maxmem: 64 << 20 }

interface DerivedKey {
  readonly key: Buffer
  readonly id: string
}

export class KeySealer {
  readonly #passphrases: readonly string[]
  readonly #random: Random
  readonly #derived = new Map<string, Promise<DerivedKey>>()
  /** The first salt that this sealer has met. So all keys of a cluster share one derivation, and one id. */
  #salt: string | undefined

  /** The first passphrase seals. All of them unseal. */
  constructor(passphrases: readonly string[], random: Random) {
    this.#passphrases = passphrases
    this.#random = random
  }

  async seal(name: string, privateKey: string): Promise<SealedKey> {
    const salt = this.#salt ?? this.#random.bytes(SALT_BYTES).toString('base64')
    const { key, id } = await this.#derive(0, salt)
    const nonce = this.#random.bytes(NONCE_BYTES)
    const cipher = createCipheriv(CIPHER, key, nonce).setAAD(Buffer.from(name))
    const parts = [nonce, cipher.update(privateKey), cipher.final(), cipher.getAuthTag()]
    return { passphraseId: id, salt, ciphertext: Buffer.concat(parts).toString('base64') }
  }

  /** Returns the private key. Throws a `PassphraseError`, or another error if the key was altered. */
  async unseal(name: string, { passphraseId, salt, ciphertext }: SealedKey): Promise<string> {
    for (const index of this.#passphrases.keys()) {
      const { key, id } = await this.#derive(index, salt)
      if (id !== passphraseId) continue
      const bytes = Buffer.from(ciphertext, 'base64')
      const cipher = createDecipheriv(CIPHER, key, bytes.subarray(0, NONCE_BYTES), {
        authTagLength: TAG_BYTES,
      })
      cipher.setAAD(Buffer.from(name)).setAuthTag(bytes.subarray(-TAG_BYTES))
      return String(Buffer.concat([cipher.update(bytes.subarray(NONCE_BYTES, -TAG_BYTES)), cipher.final()]))
    }
    throw new PassphraseError(passphraseId)
  }

  /** Returns whether a key is sealed with the first passphrase. */
  async isCurrent({ passphraseId, salt }: SealedKey): Promise<boolean> {
    return (await this.#derive(0, salt)).id === passphraseId
  }

  #derive(index: number, salt: string): Promise<DerivedKey> {
    this.#salt ??= salt
    const name = `${index} ${salt}`
    if (!this.#derived.has(name)) this.#derived.set(name, derive(this.#passphrases[index]!, salt))
    return this.#derived.get(name)!
  }
}

function derive(passphrase: string, salt: string): Promise<DerivedKey> {
  return new Promise((resolve, reject) => {
    // Keyboards and files spell the same letter in different ways.
    scrypt(
      passphrase.normalize(),
      Buffer.from(salt, 'base64'),
      KEY_BYTES + ID_BYTES,
      COST,
      (error, bytes) => {
        if (error) reject(error)
        else resolve({ key: bytes.subarray(0, KEY_BYTES), id: bytes.toString('hex', KEY_BYTES) })
      },
    )
  })
}
