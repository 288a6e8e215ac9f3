/**
 * Holds what the metadata knows about login tokens: the public keys of the brokers, and the logouts. None of
 * it is secret; see `signed-login`.
 *
 * Invariant: both are bounded, and what is dropped only ever ends tokens. It never revives one.
 */
import type { UserSource } from './credentials.ts'

/** Number of keys that a broker has. It makes one for the first login after each start. */
const KEYS_MAX = 16
/** Number of logouts that an account lists. */
const LOGOUTS_MAX = 256

/** The token of a session that its holder has ended. */
export interface Logout {
  readonly id: string
  readonly issuedAt: number
}

export interface Logouts {
  /** The time up to which all sessions have ended. It replaces the logouts that are no longer listed. */
  readonly endedUpTo: number
  readonly listed: readonly Logout[]
}

/**
 * Returns the name under which logouts are kept. Deleting a stored user must not revive a namesake's tokens.
 */
export function accountName(user: string, source: UserSource): string {
  return `${source}:${user}`
}

export class LoginRecords {
  /** Public keys in base64url by the id of their node, the newest last. */
  readonly keys = new Map<number, readonly string[]>()
  readonly logouts = new Map<string, Logouts>()
  /** Number of changes of `logouts` since the start of this broker. */
  changes = 0

  keysOf(nodeId: number): readonly string[] {
    return this.keys.get(nodeId) ?? []
  }

  isLoggedOut(account: string, { id, issuedAt }: Logout): boolean {
    const logouts = this.logouts.get(account)
    return (
      logouts !== undefined &&
      (issuedAt <= logouts.endedUpTo || logouts.listed.some(logout => logout.id === id))
    )
  }

  /** Returns the keys that a node has with one more. */
  withKey(nodeId: number, publicKey: string): string[] {
    return [...new Set([...this.keysOf(nodeId), publicKey])].slice(-KEYS_MAX)
  }

  /** Returns the logouts that an account has with one more. */
  withLogout(account: string, logout: Logout): Logouts {
    const present = this.logouts.get(account) ?? { endedUpTo: -1, listed: [] }
    if (this.isLoggedOut(account, logout)) return present
    const listed = [...present.listed, logout].sort((a, b) => a.issuedAt - b.issuedAt)
    return { endedUpTo: listed.length > LOGOUTS_MAX ? listed.shift()!.issuedAt : present.endedUpTo, listed }
  }

  replayKeys(nodeId: number, keys: readonly string[] | null): void {
    if (keys) this.keys.set(nodeId, keys)
    else this.keys.delete(nodeId)
  }

  replayLogouts(account: string, logouts: Logouts | null): void {
    this.changes++
    if (logouts) this.logouts.set(account, logouts)
    else this.logouts.delete(account)
  }
}
