/** Creates the mechanisms with which clients can log in to a listener, from the settings of the listener. */
import type { Random } from '../../base/random.ts'
import { type Credentials, isPasswordOf, ScramMechanism } from '../../security/credentials.ts'
import { hash, isSameSecret } from '../../security/hashes.ts'
import { findCredential } from '../../security/password-authenticator.ts'
import type { SaslMechanism } from '../../security/sasl/mechanism.ts'
import { type CheckPassword, SaslPlain } from '../../security/sasl/plain.ts'
import { Scram, type ScramAccounts } from '../../security/sasl/scram.ts'
import { type BearerParts, bearerMechanism } from './bearer-mechanism.ts'
import type { DelegationTokenIssuer } from './delegation-token-issuer.ts'

/** The parts of the broker that know who can log in. */
export interface MechanismParts extends BearerParts {
  readonly credentials: Credentials
  readonly tokens: DelegationTokenIssuer
  readonly random: Random
}

type Create = (parts: MechanismParts, listener: string) => SaslMechanism

/** The mechanisms that the broker knows. */
export const saslMechanisms: Readonly<Record<string, Create>> = {
  OAUTHBEARER: bearerMechanism,
  PLAIN: (parts, listener) => new SaslPlain(plainCheck(parts, listener)),
  'SCRAM-SHA-256': parts => scram(parts, 'SCRAM-SHA-256', ScramMechanism.SHA_256),
  'SCRAM-SHA-512': parts => scram(parts, 'SCRAM-SHA-512', ScramMechanism.SHA_512),
}

function scram({ credentials, users, tokens, random }: MechanismParts, name: string, number: number): Scram {
  const accounts: ScramAccounts = {
    find(user, isToken) {
      if (isToken) return tokens.findAccount(user, number)
      const findCurrent = () => credentials.credentialsOf(user)?.get(number)
      const credential = findCurrent()
      const logIn = () => (findCurrent() === credential ? users.loginOf(user, 'stored') : undefined)
      return credential && { credential, logIn }
    },
    decoyFor: user => credentials.decoyFor(user, number),
  }
  return new Scram({ name, number, accounts, random })
}

/**
 * Returns a function that checks a name and password. The users in `sasl.jaas.config` take precedence over
 * those that the cluster stores. A password is hashed in any case, so that nobody learns from the time which
 * users exist.
 */
function plainCheck({ users, credentials }: MechanismParts, listener: string): CheckPassword {
  return async (user, password, signal) => {
    const usual = ScramMechanism.SHA_256
    const [number, credential] = findCredential(credentials, user) ?? [
      usual,
      credentials.decoyFor(user, usual),
    ]
    const isRight = await isPasswordOf(credential, number, password, signal)
    const expected = users.jaasPasswordOf(user, listener)
    if (expected !== undefined)
      return isSameText(expected, password) ? users.loginOf(user, 'jaas') : undefined
    // The user may have been deleted, or may have got another password, while this one was hashed.
    const isCurrent = findCredential(credentials, user)?.[1] === credential
    return isRight && isCurrent ? users.loginOf(user, 'stored') : undefined
  }
}

/** Compares two passwords in a time that does not depend on where they differ, nor on their lengths. */
function isSameText(a: string, b: string): boolean {
  return isSameSecret(hash('sha256', Buffer.from(a)), hash('sha256', Buffer.from(b)))
}
