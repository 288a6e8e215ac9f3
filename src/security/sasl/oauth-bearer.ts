/**
 * The login with a token of an identity provider: the mechanism OAUTHBEARER (RFC 7628, KIP-255).
 *
 * The client sends its token in the first message. If the broker refuses the token, it answers with the
 * reason as JSON, as the RFC says. The client then sends one more message, and the login fails.
 */
import {
  type Login,
  LoginError,
  OTHER_USER,
  type SaslExchange,
  type SaslMechanism,
  type SaslStep,
} from './mechanism.ts'

/** Returns who logs in with a token, and until when. Throws a `TokenError` if the token is not accepted. */
export type CheckToken = (token: string) => Promise<Login>

/** The reason why a token is not accepted. It is for the log of the broker, not for the client. */
export class TokenError extends Error {
  override name = 'TokenError'
}

/** Kafka's answer to every token that it does not accept. */
const REFUSAL = '{"status":"invalid_token"}'
const NOTHING = Buffer.alloc(0)

export class OAuthBearer implements SaslMechanism {
  readonly name = 'OAUTHBEARER'
  readonly #check: CheckToken
  readonly #onRefused: (reason: string) => void

  constructor(check: CheckToken, onRefused: (reason: string) => void) {
    this.#check = check
    this.#onRefused = onRefused
  }

  /** Returns the login that a token proves, or undefined if it is refused. */
  async check(token: string): Promise<Login | undefined> {
    try {
      return await this.#check(token)
    } catch (error) {
      if (!(error instanceof TokenError)) throw error
      this.#onRefused(error.message)
      return undefined
    }
  }

  begin(): SaslExchange {
    let isRefused = false
    return {
      take: async (message: Buffer): Promise<SaslStep> => {
        if (isRefused) throw new LoginError(REFUSAL)
        const { token, authorizationId } = readFirstMessage(message)
        const login = await this.check(token)
        isRefused = !login
        if (!login) return { response: Buffer.from(REFUSAL) }
        if (authorizationId !== undefined && authorizationId !== login.user) throw new LoginError(OTHER_USER)
        return { response: NOTHING, login }
      },
    }
  }
}

interface FirstMessage {
  readonly token: string
  /** The user as whom the client wants to act. Undefined if the client did not name one. */
  readonly authorizationId: string | undefined
}

/** Longest message in bytes. Tokens usually have one to two thousand. */
const MESSAGE_BYTES_MAX = 65_536
const SEPARATOR = '\x01'
const HEADER = /^n,(?:a=((?:[^,=]|=2C|=3D)+))?,$/
const PAIR = /^([A-Za-z]+)=([\x21-\x7e \t\r\n]+)$/
const CREDENTIALS = /^bearer +([\w.-]+)$/i

/**
 * Reads `n,a=USER,` and pairs of a name and a value, with a separator before each and two at the end. The
 * pair `auth` has the token. The others are extensions, which have no meaning here.
 */
function readFirstMessage(message: Buffer): FirstMessage {
  const isShort = message.length <= MESSAGE_BYTES_MAX
  const [first = '', ...rest] = isShort ? message.toString('utf8').split(SEPARATOR) : []
  const header = HEADER.exec(first)
  const pairs = rest.slice(0, -2).map(pair => PAIR.exec(pair))
  const [credentials, ...others] = pairs.filter(pair => pair?.[1] === 'auth')
  const token = CREDENTIALS.exec(credentials?.[2] ?? '')?.[1]
  const isWhole = rest.slice(-2).join() === ',' && !pairs.includes(null)
  if (!header || !isWhole || others.length > 0 || token === undefined)
    throw new LoginError('Invalid OAUTHBEARER client first message')
  return { token, authorizationId: header[1]?.replaceAll('=2C', ',').replaceAll('=3D', '=') }
}
