/**
 * Translates the options and variables of etcdctl for TLS and logins into those that all commands have.
 *
 * Invariant: the variables of etcdctl belong to `ETCDCTL_ENDPOINTS`. So they never go to a cluster that an
 * option or a profile names.
 */
import { ClientSettings } from '../connect/client-settings.ts'
import type { ClusterFlags } from '../connect/cluster-flags.ts'
import { chooseProfile } from '../profiles/chosen-profile.ts'
import type { Terminal } from '../terminal.ts'
import { badArguments } from './kv-failure.ts'

export interface EtcdctlFlags extends ClusterFlags {
  readonly cacert?: string
  readonly cert?: string
  readonly key?: string
  readonly insecureSkipTlsVerify?: boolean
  /** False if connections must be encrypted, also without any other option. */
  readonly insecureTransport?: boolean
  readonly password?: string
  readonly authJwtToken?: string
}

export async function clusterFlagsOf(
  options: EtcdctlFlags,
  variables: Terminal['env'],
): Promise<ClusterFlags> {
  const env = (await outranksVariables(options, variables)) ? {} : variables
  const [cert, key] = [options.cert ?? env.ETCDCTL_CERT, options.key ?? env.ETCDCTL_KEY]
  if (!cert !== !key) throw badArguments('--cert and --key must be used together')
  const skipsVerification = options.insecureSkipTlsVerify ?? env.ETCDCTL_INSECURE_SKIP_TLS_VERIFY === 'true'
  const allowsPlain = options.insecureTransport ?? env.ETCDCTL_INSECURE_TRANSPORT !== 'false'
  const token = (options.authJwtToken ?? env.ETCDCTL_AUTH_JWT_TOKEN) || undefined
  const given = options.user ?? env.ETCDCTL_USER
  const password = options.password ?? env.ETCDCTL_PASSWORD
  const [, user, inUser] = (password === undefined && /^(.*?):(.*)$/s.exec(given ?? '')) || [
    given,
    given,
    password,
  ]
  const translated = {
    tlsCa: options.tlsCa ?? options.cacert ?? env.ETCDCTL_CACERT,
    tlsCert: options.tlsCert ?? cert,
    tlsKey: options.tlsKey ?? key,
    user: token ? undefined : user,
    tls: skipsVerification || !allowsPlain,
  }
  return {
    ...options,
    ...Object.fromEntries(Object.entries(translated).filter(([, value]) => value)),
    property: [
      ...(options.property ?? []),
      ...(skipsVerification ? ['enable.ssl.certificate.verification=false'] : []),
    ],
    secret: { password: inUser, token },
  }
}

async function outranksVariables(options: EtcdctlFlags, env: Terminal['env']): Promise<boolean> {
  const profile = await chooseProfile(options, env)
  if (profile?.origin === '--profile') return true
  if (options.endpoints !== undefined) return false
  if (profile) return profile.origin === 'LOGGERHEAD_PROFILE' || !env.ETCDCTL_ENDPOINTS
  return (await ClientSettings.load(options, {})).namesCluster
}
