/**
 * Logs a client in at a broker, with SASL (RFC 4422). Errors name the user and the mechanism, and never
 * contain a password or a token.
 */
import { type Address, formatAddress } from '../base/network.ts'
import type { Random } from '../base/random.ts'
import { ErrorCode, KafkaError } from '../protocol/errors.ts'
import { SaslAuthenticate } from '../protocol/messages/sasl-authenticate.ts'
import { SaslHandshake } from '../protocol/messages/sasl-handshake.ts'
import type { Api, Decoded, Encodable, Fields } from '../protocol/schema.ts'
import { errorOf } from './error-response.ts'
import { logInWithScram, ScramError, type SendLogin } from './scram-login.ts'

/** A user with a password. */
export interface PasswordLogin {
  readonly mechanism: 'PLAIN' | 'SCRAM-SHA-256' | 'SCRAM-SHA-512'
  readonly user: string
  readonly password: string
  /** Whether user and password are the id and the HMAC of a delegation token. This needs SCRAM. */
  readonly isToken?: boolean
  /** Whether the user has chosen no mechanism, so that the client may use SCRAM-SHA-512 instead. */
  readonly isDefault?: boolean
}

/** A token that tells the broker who the user is (RFC 7628). */
export interface BearerLogin {
  readonly mechanism: 'OAUTHBEARER'
  /** Returns a valid token. Called each time the client authenticates. */
  readonly token: () => Promise<string>
  /** SASL extensions to send to the broker (KIP-342). */
  readonly extensions?: Readonly<Record<string, string>>
}

export type ClientLogin = PasswordLogin | BearerLogin

/** Thrown if a broker does not offer the mechanism of a login. It then closes the connection. */
export class MechanismError extends KafkaError {
  /** The login to try on a new connection, if there is one. It is never weaker than the refused one. */
  readonly alternative: ClientLogin | undefined

  constructor(broker: string, login: ClientLogin, offered: readonly string[]) {
    super(
      'UNSUPPORTED_SASL_MECHANISM',
      `${broker} does not offer ${login.mechanism}, only ${offered.join(', ')}`,
    )
    const mechanism = 'SCRAM-SHA-512'
    const mayChange = 'isDefault' in login && login.isDefault && offered.includes(mechanism)
    this.alternative = mayChange ? { ...login, mechanism, isDefault: false } : undefined
  }
}

/** Sends a request, and returns its response. */
export type SendRequest = <Request extends Fields, Response extends Fields>(
  api: Api<Request, Response>,
  body: Encodable<Request>,
) => Promise<Decoded<Response>>

/** The connection on which a client logs in. */
export interface LoginConnection {
  readonly address: Address
  readonly ask: SendRequest
  readonly random: Random
}

/**
 * Logs in. Returns the time in milliseconds after which the client must log in again, or 0 if it need not.
 * Rejects with a `KafkaError` if the broker refuses the login.
 */
export async function logIn(login: ClientLogin, { address, ask, random }: LoginConnection): Promise<number> {
  const who = `${login.mechanism === 'OAUTHBEARER' ? 'the token' : login.user} with ${login.mechanism}`
  const broker = formatAddress(address)
  const offered = await findMechanisms(ask, login.mechanism)
  if (!offered.includes(login.mechanism)) {
    if (offered.length === 0)
      throw new KafkaError(
        'ILLEGAL_SASL_STATE',
        `${broker}: this port does not use authentication, so connect without a user`,
      )
    throw new MechanismError(broker, login, offered)
  }
  let sessionMs = 0
  const send: SendLogin = async message => {
    const answer = await ask(SaslAuthenticate, { authBytes: message })
    const error = errorOf(answer.errorCode, answer.errorMessage)
    if (error) throw new KafkaError(error.error, `${broker} rejected ${who}: ${error.message}`)
    sessionMs = answer.sessionLifetimeMs
    return answer.authBytes
  }
  try {
    await exchange(login, send, random)
  } catch (error) {
    if (!(error instanceof ScramError)) throw error
    throw new KafkaError('SASL_AUTHENTICATION_FAILED', `${broker}, ${who}: ${error.message}`)
  }
  return sessionMs
}

/**
 * Chooses a mechanism. Returns the mechanisms that the broker offers, which are none if the broker has no
 * logins on this port. After a choice that the broker does not offer, it closes the connection.
 */
export async function findMechanisms(ask: SendRequest, mechanism: string): Promise<readonly string[]> {
  const { errorCode, mechanisms } = await ask(SaslHandshake, { mechanism })
  if (errorCode === ErrorCode.ILLEGAL_SASL_STATE) return []
  const error = errorOf(errorCode)
  if (error && error.error !== 'UNSUPPORTED_SASL_MECHANISM') throw error
  return mechanisms
}

async function exchange(login: ClientLogin, send: SendLogin, random: Random): Promise<void> {
  switch (login.mechanism) {
    case 'PLAIN':
      await send(Buffer.from(`\0${login.user}\0${login.password}`))
      return
    case 'OAUTHBEARER':
      return sendToken(send, await login.token(), login.extensions ?? {})
    default: {
      const hashName = login.mechanism === 'SCRAM-SHA-256' ? 'sha256' : 'sha512'
      return logInWithScram(send, { hashName, isToken: false, ...login }, random)
    }
  }
}

/** Ends the parts of a message for OAUTHBEARER. Alone, it means that the client has understood a refusal. */
const SEPARATOR = '\x01'

async function sendToken(
  send: SendLogin,
  token: string,
  extensions: Readonly<Record<string, string>>,
): Promise<void> {
  const parts = [
    `auth=Bearer ${token}`,
    ...Object.entries(extensions).map(([name, text]) => `${name}=${text}`),
  ]
  const message = ['n,,', ...parts, SEPARATOR].join(SEPARATOR)
  const refusal = await send(Buffer.from(message))
  // The broker reports the error only after another message.
  if (refusal.length > 0) await send(Buffer.from(SEPARATOR))
}
