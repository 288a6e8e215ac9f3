/**
 * Decides what a client must prove on any port, from what the Kafka listeners would demand of it. No port
 * reads the listeners' settings itself, so none can be more lenient than they are.
 *
 * Invariants:
 * - Only the listeners count that the client can reach: one on a loopback address admits no other machine.
 * - If these differ, the stricter ones count, because the others may be on a private network.
 * - A setting that changes at run time applies from the next request on.
 */

import { canonicalIp } from '../../base/ip-address.ts'
import {
  clientCertificatesOf,
  type ListenerSettings,
  TRUST_SETTINGS,
} from '../../certificates/listener-tls.ts'
import { ScramMechanism } from '../../security/credentials.ts'
import { PrincipalRules } from '../../security/principal-rules.ts'
import { hasSasl, hasTls, isLoopback, type ListenerConfig } from '../../settings/listeners.ts'
import type { Config } from '../../settings/load.ts'
import { offeredMechanisms } from '../../settings/login-settings.ts'

/** The settings that decide how clients log in. Before the start, `config` serves as both. */
export interface LoginSettings {
  readonly config: Config
  /** `own` and `shared` are the layers of dynamic settings. Each change replaces one of them. */
  readonly settings: ListenerSettings & { readonly own?: object; readonly shared?: object }
}

/** The listeners that a client can reach, by the proof that is enough for them. */
export interface ListenerAdmission {
  readonly reachable: readonly ListenerConfig[]
  readonly withPasswords: readonly ListenerConfig[]
  readonly withTokens: readonly ListenerConfig[]
  readonly withCertificates: readonly ListenerConfig[]
  /** The SCRAM mechanisms that `withPasswords` offer. */
  readonly scramMechanisms: readonly number[]
  /** Whether the client gets in without any proof, as the user ANONYMOUS. */
  readonly isOpen: boolean
}

interface AdmissionPolicy {
  /** For clients on the broker's machine, and for all others. */
  readonly local: ListenerAdmission
  readonly remote: ListenerAdmission
  /** Whether no client gets in without a proof. */
  readonly needsLogin: boolean
  /**
   * Whether any listener demands a proof, or ACLs are checked. Users and keys then confer rights. A node that
   * is only a controller cannot tell, and assumes so.
   */
  readonly isProtected: boolean
  /** Grows whenever the policy may have changed. */
  readonly version: number
}

/** Every request to a service asks, so a policy is kept until a setting changes. */
const policies = new WeakMap<object, AdmissionPolicy & Record<'own' | 'shared', object | undefined>>()

export function admissionOf(clientHost: string, context: LoginSettings): ListenerAdmission {
  const { local, remote } = admissionPolicyOf(context)
  const isLocal =
    isLoopback(clientHost) || (clientHost.startsWith('::') && isLoopback(canonicalIp(clientHost) ?? ''))
  return isLocal ? local : remote
}

export function admissionPolicyOf(context: LoginSettings): AdmissionPolicy {
  const { config, settings } = context
  const { own, shared } = settings
  const known = policies.get(settings)
  if (known && known.own === own && known.shared === shared) return known
  const local = admissionBy(config.listeners, context)
  const remote = admissionBy(
    config.listeners.filter(({ host }) => !isLoopback(host)),
    context,
  )
  const policy = {
    own,
    shared,
    local,
    remote,
    needsLogin: !local.isOpen && !remote.isOpen,
    isProtected: !local.isOpen || config.value('authorizer.class.name') !== '',
    version: (known?.version ?? 0) + 1,
  }
  policies.set(settings, policy)
  return policy
}

function admissionBy(
  reachable: readonly ListenerConfig[],
  { config, settings }: LoginSettings,
): ListenerAdmission {
  const needsCertificate = ({ name, protocol }: ListenerConfig) =>
    hasTls({ protocol }) && clientCertificatesOf(settings, name, protocol) === 'required'
  const taking = (isWanted: (mechanism: string) => boolean) =>
    reachable.filter(
      listener =>
        hasSasl(listener) &&
        !needsCertificate(listener) &&
        offeredMechanisms(listener.name, config).some(isWanted),
    )
  return {
    reachable,
    withPasswords: taking(name => name !== 'OAUTHBEARER'),
    withTokens: taking(name => name === 'OAUTHBEARER'),
    withCertificates: reachable.filter(listener => !hasSasl(listener) && needsCertificate(listener)),
    scramMechanisms: ([256, 512] as const)
      .filter(bits => taking(name => name === `SCRAM-SHA-${bits}`).length > 0)
      .map(bits => ScramMechanism[`SHA_${bits}`]),
    isOpen:
      reachable.length > 0 && !reachable.some(listener => hasSasl(listener) || needsCertificate(listener)),
  }
}

/**
 * Returns the user whom a listener would see in a client's certificate. The client's `port` has verified the
 * certificate, so only a listener counts that trusts the same authorities.
 */
export function userOfCertificate(
  { subject, host, port }: { subject: string | undefined; host: string; port: string },
  context: LoginSettings,
): string | undefined {
  if (subject === undefined) return undefined
  const { config, settings } = context
  const listener = admissionOf(host, context).withCertificates.find(({ name }) =>
    TRUST_SETTINGS.every(setting => settings.valueFor(name, setting) === config.valueFor(port, setting)),
  )
  const rules =
    listener && PrincipalRules.parse(settings.valueFor(listener.name, 'ssl.principal.mapping.rules'))
  return rules?.nameOf(subject)
}
