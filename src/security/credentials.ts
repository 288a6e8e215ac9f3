/**
 * Holds the passwords of the users, as SCRAM stores them (RFC 5802). Nobody can read a password from them.
 *
 * Whether a user exists must stay a secret. So an unknown user also has a credential, but no password fits
 * it: a decoy. Its salt is always the same, on every broker and after each restart, because it depends only
 * on the name and on a secret in the metadata.
 */
import { setOrPrune } from '../base/collections/maps.ts'
import type { Random } from '../base/random.ts'
import { type HashName, hash, hashPassword, hmac, isSameSecret } from './hashes.ts'

/** Kafka's numbers for the mechanisms. */
export const ScramMechanism = { SHA_256: 1, SHA_512: 2 } as const

/** The fewest and the most iterations that Kafka allows. */
export const SCRAM_ITERATIONS = { min: 4096, max: 16384 } as const

/** Maximum number of users with passwords. */
export const USERS_MAX = 10_000
export const USER_NAME_LENGTH_MAX = 255

export interface ScramCredential {
  readonly salt: Buffer
  readonly storedKey: Buffer
  readonly serverKey: Buffer
  readonly iterations: number
  /** See `Credentials.idOf`. The controller fills it in. */
  readonly userId?: string
}

/**
 * The name and number under which the metadata has the secret of the decoys. No user can have an empty name,
 * and no mechanism has this number.
 */
export const DECOY_SECRET = { user: '', mechanism: 0 } as const

/**
 * Who vouches for a user: the cluster, `sasl.jaas.config`, or an identity provider or certificate authority.
 */
export type UserSource = 'stored' | 'jaas' | 'external'

export interface UserIdentity {
  readonly user: string
  /** See `Credentials.idOf`. Keep it with the name: whatever carries it ends with that user. */
  readonly userId?: string | undefined
}

export function sourceOfUser(userId: string): UserSource {
  if (userId.startsWith('jaas:')) return 'jaas'
  return userId.startsWith('external:') ? 'external' : 'stored'
}

/** Returns the id of a user whom the cluster does not store. The id of a stored user has no colon. */
export function unstoredUserId(source: Exclude<UserSource, 'stored'>, revocations = 0): string {
  return `${source}:${revocations}`
}

const SALT_BITS = 130
const SALT_BYTES = 17

export class Credentials {
  /** The credentials of each user, by mechanism. */
  readonly #users = new Map<string, Map<number, ScramCredential>>()
  /** The credential that was stored last, by mechanism. */
  readonly #newest = new Map<number, ScramCredential>()
  readonly #revocations = new Map<string, number>()
  #decoySecret: Buffer | undefined
  /** Number of changes since the start of this broker. */
  changes = 0

  get users(): Iterable<string> {
    return this.#users.keys()
  }

  get count(): number {
    return this.#users.size
  }

  /** How often an administrator has revoked each name. */
  get revocations(): ReadonlyMap<string, number> {
    return this.#revocations
  }

  /** Whether the cluster has ever had a user. */
  get hasBeenUsed(): boolean {
    return this.#decoySecret !== undefined
  }

  /**
   * Returns the credentials of a user, by mechanism, or undefined if there is no such user. The one that was
   * set last is the last.
   */
  credentialsOf(user: string): ReadonlyMap<number, ScramCredential> | undefined {
    return this.#users.get(user)
  }

  /**
   * Returns the id that tells a user from earlier and later ones with the same name. A new password keeps it,
   * and a revocation replaces it. That of a stored user is empty after an import or from an earlier build,
   * and undefined if there is no such user.
   */
  idOf(user: string, source: UserSource = 'stored'): string | undefined {
    if (source !== 'stored') return unstoredUserId(source, this.#revocations.get(user))
    const credentials = this.#users.get(user)
    return credentials && (credentials.values().next().value!.userId ?? '')
  }

  /** Returns whether a user was deleted or revoked since it had this id, even if its name is in use again. */
  isRevoked({ user, userId }: UserIdentity): boolean {
    return userId !== undefined && this.idOf(user, sourceOfUser(userId)) !== userId
  }

  /**
   * Returns the credential with which a client's proof is compared if the user does not exist. It looks like
   * those of the other users.
   */
  decoyFor(user: string, mechanism: number): ScramCredential {
    const secret = this.#decoySecret ?? Buffer.alloc(0)
    const keyFor = (use: string) => hmac(hashNameOf(mechanism), secret, `${use} ${mechanism} ${user}`)
    return {
      salt: saltFrom(keyFor('salt')),
      storedKey: keyFor('stored key'),
      serverKey: keyFor('server key'),
      iterations: this.#newest.get(mechanism)?.iterations ?? SCRAM_ITERATIONS.min,
    }
  }

  replayRevocations(user: string, count: number | null): void {
    this.changes++
    if (count === null) this.#revocations.delete(user)
    else this.#revocations.set(user, count)
  }

  replay(user: string, mechanism: number, credential: ScramCredential | null): void {
    this.changes++
    if (user === DECOY_SECRET.user) {
      this.#decoySecret = credential?.storedKey
      return
    }
    // Compaction may have removed the deletion between two users with one name.
    if (credential && this.idOf(user) !== (credential.userId ?? '')) this.#users.delete(user)
    const credentials = this.#users.get(user) ?? new Map<number, ScramCredential>()
    credentials.delete(mechanism)
    if (credential) {
      credentials.set(mechanism, credential)
      this.#newest.set(mechanism, credential)
    }
    setOrPrune(this.#users, user, credentials)
  }
}

/** Returns the hash function of a mechanism. */
export function hashNameOf(mechanism: number): HashName {
  return mechanism === ScramMechanism.SHA_256 ? 'sha256' : 'sha512'
}

/** Returns what is stored for a password that the client has already salted and hashed. */
export function credentialFrom(
  mechanism: number,
  { saltedPassword, salt, iterations }: { saltedPassword: Buffer; salt: Buffer; iterations: number },
): ScramCredential {
  const name = hashNameOf(mechanism)
  return {
    salt,
    iterations,
    storedKey: hash(name, hmac(name, saltedPassword, 'Client Key')),
    serverKey: hmac(name, saltedPassword, 'Server Key'),
  }
}

/** Returns what tells two credentials apart. With the stored key itself, an eavesdropper could log in. */
export function fingerprintOf({ storedKey }: ScramCredential): Buffer {
  return hash('sha256', storedKey)
}

/** Returns whether a password fits a credential. Takes equally long in both cases. See `hashPassword`. */
export async function isPasswordOf(
  credential: ScramCredential,
  mechanism: number,
  password: string,
  signal?: AbortSignal,
): Promise<boolean> {
  const { salt, iterations } = credential
  const saltedPassword = await hashPassword(hashNameOf(mechanism), password, salt, iterations, signal)
  return isSameSecret(
    credentialFrom(mechanism, { saltedPassword, salt, iterations }).storedKey,
    credential.storedKey,
  )
}

/** Salts and hashes a new password, as clients do before they send it. */
export async function saltPassword(
  mechanism: number,
  password: string,
  random: Random,
  iterations: number = SCRAM_ITERATIONS.min,
): Promise<{ saltedPassword: Buffer; salt: Buffer; iterations: number }> {
  const salt = saltFrom(random.bytes(SALT_BYTES))
  const saltedPassword = await hashPassword(hashNameOf(mechanism), password, salt, iterations)
  return { saltedPassword, salt, iterations }
}

/**
 * Makes a salt that looks like those of Kafka's own tools: a number of 130 bits, written with digits and
 * letters. All salts look alike, so a decoy cannot be recognized.
 */
function saltFrom(bytes: Buffer): Buffer {
  const number = BigInt(`0x${bytes.subarray(0, SALT_BYTES).toString('hex')}`)
  return Buffer.from(BigInt.asUintN(SALT_BITS, number).toString(36))
}
