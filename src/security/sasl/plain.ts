/**
 * The mechanism PLAIN (RFC 4616). The client sends its name and password as they are, so it needs TLS to keep
 * them secret.
 */
import { type Login, LoginError, OTHER_USER, type SaslExchange, type SaslMechanism } from './mechanism.ts'

/**
 * Returns who logs in, or undefined if there is no such user or the password is wrong. May reject if `signal`
 * is aborted, because the client has left.
 */
export type CheckPassword = (
  user: string,
  password: string,
  signal: AbortSignal,
) => Promise<Login | undefined>

/** No name or password is longer. */
const MESSAGE_BYTES_MAX = 16 << 10

export class SaslPlain implements SaslMechanism {
  readonly name = 'PLAIN'
  readonly #check: CheckPassword

  constructor(check: CheckPassword) {
    this.#check = check
  }

  begin(signal: AbortSignal): SaslExchange {
    let triedUser: string | undefined
    return {
      get triedUser() {
        return triedUser
      },
      take: async message => {
        const parts = message.length <= MESSAGE_BYTES_MAX ? message.toString('utf8').split('\0') : []
        if (parts.length !== 3)
          throw new LoginError(`Invalid SASL/PLAIN response: expected 3 tokens, got ${parts.length}`)
        const [authorization, user, password] = parts as [string, string, string]
        if (user === '') throw new LoginError('Authentication failed: username not specified')
        if (password === '') throw new LoginError('Authentication failed: password not specified')
        if (authorization !== '' && authorization !== user) throw new LoginError(OTHER_USER)
        triedUser = user
        const login = await this.#check(user, password, signal)
        if (!login) throw new LoginError('Authentication failed: Invalid username or password')
        return { response: Buffer.alloc(0), login }
      },
    }
  }
}
