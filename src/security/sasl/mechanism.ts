/** The server's side of a login with SASL (RFC 4422). Each mechanism implements `SaslMechanism`. */
import type { UserIdentity } from '../credentials.ts'

/** A user who has proved who he is. */
export interface Login extends UserIdentity {
  /** Whether the client has proved it with a delegation token. */
  readonly isByToken?: boolean
  /** Time in milliseconds since 1970 at which the login ends. Undefined if it does not. */
  readonly expiresAt?: number | undefined
  /** Returns whether the user or token was deleted or revoked since. Missing if that cannot happen. */
  readonly isRevoked?: () => boolean
}

/** An answer to a message of the client. With `login`, the client has logged in. */
export interface SaslStep {
  readonly response: Buffer
  readonly login?: Login
}

/** One attempt to log in, which can take several messages. */
export interface SaslExchange {
  /** The user whose password the last message has tried, rightly or not. A token is too long to guess. */
  readonly triedUser?: string | undefined
  /** Takes in a message of the client. Throws a `LoginError` if the login has failed. */
  take(message: Buffer): Promise<SaslStep>
}

export interface SaslMechanism {
  /** The name on the wire, such as `SCRAM-SHA-256`. */
  readonly name: string
  /** Begins the login of a client. `signal` is aborted when the client has left. */
  begin(signal: AbortSignal): SaslExchange
}

/** Thrown if a login has failed. The message is for the client, and must not help to guess a password. */
export class LoginError extends Error {
  override name = 'LoginError'
  /** The response that tells the client about the failure in the form of the mechanism, if it has one. */
  readonly response: Buffer | undefined

  constructor(message: string, response?: Buffer) {
    super(message)
    this.response = response
  }
}

/** The message for a client that logs in as one user and wants the rights of another. */
export const OTHER_USER =
  'Authentication failed: Client requested an authorization id that is different from username'
