/**
 * The flags of the program `etcd`: which of them Loggerhead follows, ignores or refuses.
 *
 * A flag can also be given as a variable: `--data-dir` is `ETCD_DATA_DIR`. The command line takes precedence.
 */
import { CONNECTION_CALLS_MAX } from '../../services/etcd/settings.ts'
import type { SettingFlag } from '../../settings/load.ts'
import { UsageError } from '../failure.ts'

/** The flags that Loggerhead follows, with etcd's defaults. */
export const SUPPORTED_FLAGS = {
  name: ['default', 'the name of this member'],
  'data-dir': ['', 'the data directory (default: NAME.etcd)'],
  'listen-client-urls': ['http://localhost:2379', 'URLs to listen on for clients'],
  'advertise-client-urls': ['', 'client URLs to advertise, if they differ from the listen URLs'],
  'listen-peer-urls': ['http://localhost:2380', 'URLs to listen on for other members'],
  'initial-advertise-peer-urls': ['', 'peer URLs to advertise to other members'],
  'initial-cluster': ['', 'all members, such as a=http://10.0.0.1:2380,b=http://10.0.0.2:2380'],
  'initial-cluster-state': ['new', 'new, or existing for a member added with `etcdctl member add`'],
  'initial-cluster-token': ['etcd-cluster', 'a secret that all members of a cluster share'],
  'election-timeout': ['', 'time in milliseconds after which an unresponsive leader is replaced'],
  'quota-backend-bytes': ['0', 'the maximum size of the store; 0 for the default'],
  'auto-compaction-mode': ['periodic', 'periodic or revision'],
  'auto-compaction-retention': ['0', 'how much history to keep, such as 1h or 1000; 0 for everything'],
  'max-txn-ops': ['', 'the maximum number of operations in a transaction'],
  'max-request-bytes': ['', 'the maximum size of a request, up to 8388608'],
  'watch-progress-notify-interval': [
    '',
    'interval between progress notifications for an idle watch, such as 10m',
  ],
  'listen-metrics-urls': ['', 'URLs for health checks and metrics'],
  'host-whitelist': ['', 'additional host names accepted in unauthenticated HTTP requests; * for all'],
  'cert-file': ['', 'server certificate, if --listen-client-urls uses https://'],
  'key-file': ['', 'the private key of --cert-file'],
  'trusted-ca-file': ['', 'CA that client certificates must be signed by'],
  'client-cert-auth': ['false', 'require client certificates; implied by --trusted-ca-file'],
  'peer-cert-file': ['', 'peer certificate, if --listen-peer-urls uses https://'],
  'peer-key-file': ['', 'the private key of --peer-cert-file'],
  'peer-trusted-ca-file': ['', 'CA that peer certificates must be signed by'],
  'cipher-suites': ['', 'allowed cipher suites; empty for all secure suites'],
  'tls-min-version': ['TLS1.2', 'TLS1.2 or TLS1.3'],
  'tls-max-version': ['TLS1.3', 'TLS1.2 or TLS1.3'],
  'auth-token': ['simple', 'simple or jwt; ttl is the only jwt option that has an effect'],
  'auth-token-ttl': ['', 'seconds after which an idle client must authenticate again'],
  'upgrade-cluster': [
    'false',
    'enable the features of a new version once all members run it; cannot be undone',
  ],
  'log-level': ['info', 'debug, info, warn, error, panic or fatal'],
  'log-outputs': ['default', 'stderr (the default), stdout or both'],
  'log-format': ['json', 'json or console'],
} as const satisfies Record<string, readonly [defaultText: string, description: string]>

export type SupportedFlag = keyof typeof SUPPORTED_FLAGS

const FOLLOWED_SWITCHES: ReadonlySet<string> = new Set<SupportedFlag>(['client-cert-auth', 'upgrade-cluster'])

/** The flags that have a value and no effect. They tune parts of etcd that Loggerhead does not have. */
const IGNORED = [
  ...['backend-batch-interval', 'backend-batch-limit', 'backend-bbolt-freelist-type', 'bcrypt-cost'],
  ...['bootstrap-defrag-threshold-megabytes', 'compact-hash-check-time', 'compaction-batch-limit'],
  ...['compaction-sleep-interval', 'corrupt-check-time', 'cors', 'downgrade-check-time', 'feature-gates'],
  ...['grpc-keepalive-interval', 'grpc-keepalive-min-time', 'grpc-keepalive-timeout', 'heartbeat-interval'],
  ...['log-rotation-config-json', 'logger', 'max-concurrent-streams', 'max-learners'],
  ...['max-snapshots', 'max-wals', 'metrics', 'raft-read-timeout', 'raft-write-timeout', 'snapshot-count'],
  ...['snapshot-catchup-entries', 'v2-deprecation', 'wal-dir', 'warning-apply-duration'],
  // These only say how to do something that needs another flag, which is refused.
  ...['discovery-cacert', 'discovery-cert', 'discovery-dial-timeout', 'discovery-fallback', 'discovery-key'],
  ...['discovery-keepalive-time', 'discovery-keepalive-timeout', 'discovery-password', 'discovery-proxy'],
  ...[
    'discovery-request-timeout',
    'discovery-user',
    'distributed-tracing-address',
    'self-signed-cert-validity',
  ],
  ...[
    'distributed-tracing-instance-id',
    'distributed-tracing-sampling-rate',
    'distributed-tracing-service-name',
  ],
  // In etcd, its gateway for JSON connects to the server with these.
  ...['warning-unary-request-duration', 'client-cert-file', 'client-key-file'],
] as const
/** The flags that are true or false, and have no effect. */
const IGNORED_SWITCHES = [
  ...['enable-grpc-gateway', 'enable-log-rotation', 'enable-pprof', 'initial-election-tick-advance'],
  ...['memory-mlock', 'pre-vote', 'socket-reuse-address', 'socket-reuse-port', 'strict-reconfig-check'],
  ...['unsafe-no-fsync', 'discovery-insecure-skip-tls-verify', 'discovery-insecure-transport'],
] as const

/** The flags that ask for what members do anyway. */
const ALWAYS = ['peer-client-cert-auth', 'peer-skip-client-san-verification'] as const

const NO_AUTO_TLS =
  'automatic certificates are not supported: set --cert-file and --key-file, or --peer-cert-file and ' +
  '--peer-key-file'
const NO_NAMES = 'every certificate issued by the CA is accepted: use a dedicated CA, and omit this flag'
const NO_CRL = 'revocation lists are not supported: use short-lived certificates'
const NO_DISCOVERY = 'discovery is not supported: list all members in --initial-cluster'

/** The flags that ask for something that Loggerhead cannot do, with the remedy. */
const REFUSED: readonly (readonly [names: readonly string[], remedy: string])[] = [
  [['client-crl-file', 'peer-crl-file'], NO_CRL],
  [['client-cert-allowed-hostname', 'peer-cert-allowed-cn', 'peer-cert-allowed-hostname'], NO_NAMES],
  [
    ['peer-client-cert-file', 'peer-client-key-file'],
    'members present the certificate in --peer-cert-file in both directions: omit this flag',
  ],
  [
    ['discovery', 'discovery-token', 'discovery-endpoints', 'discovery-srv', 'discovery-srv-name'],
    NO_DISCOVERY,
  ],
  [['listen-client-http-urls'], 'one port serves everything: use --listen-client-urls'],
  [['config-file'], 'configuration files are not supported: pass the settings as flags or ETCD_ variables'],
]
const REFUSED_SWITCHES: readonly (readonly [names: readonly string[], remedy: string])[] = [
  [['auto-tls', 'peer-auto-tls'], NO_AUTO_TLS],
  [
    ['force-new-cluster'],
    'use `loggerhead cluster recover --data DIR`, or restore a snapshot into an empty --data-dir',
  ],
  [['enable-distributed-tracing'], 'tracing is not supported: omit this flag'],
]

/** The ignored flags that restrict something with some values. Those values are refused. */
const RESTRICTIONS: Readonly<Record<string, readonly [isMet: (text: string) => boolean, remedy: string]>> = {
  'bcrypt-cost': [
    text => Number(text) <= 10,
    'passwords are hashed for SCRAM, at a fixed cost: omit this flag',
  ],
  'enable-grpc-gateway': [text => text === 'true', 'the JSON gateway cannot be disabled: omit this flag'],
  'max-concurrent-streams': [
    text => Number(text) >= CONNECTION_CALLS_MAX,
    `the limit is fixed at ${CONNECTION_CALLS_MAX}: omit this flag`,
  ],
}

/** With these variables, Bitnami's image enables authentication before it starts etcd. */
const ROOT_PASSWORDS = ['ETCD_ROOT_PASSWORD', 'ETCD_ROOT_PASSWORD_FILE']
const NO_ROOT =
  'this would not protect the store: unset it, and run `etcdctl user add root` and `etcdctl auth enable` once'

/** A flag as the command declares it. */
export interface EtcdFlag {
  readonly name: string
  readonly isSwitch: boolean
  /** The description, for flags that have an effect. */
  readonly description?: string
}

const remedies = new Map(
  [...REFUSED, ...REFUSED_SWITCHES].flatMap(([names, remedy]) => names.map(name => [name, remedy] as const)),
)
const switches = [...IGNORED_SWITCHES, ...ALWAYS, ...REFUSED_SWITCHES.flatMap(([names]) => names)]

export const flags: readonly EtcdFlag[] = [
  ...Object.entries(SUPPORTED_FLAGS).map(([name, [, description]]) => ({
    name,
    description,
    isSwitch: FOLLOWED_SWITCHES.has(name),
  })),
  ...[...IGNORED, ...REFUSED.flatMap(([names]) => names)].map(name => ({ name, isSwitch: false })),
  ...switches.map(name => ({ name, isSwitch: true })),
]

/** The flags that were given. */
export interface GivenFlags {
  /** The text of each flag that Loggerhead follows, or etcd's default. */
  readonly texts: Readonly<Record<SupportedFlag, string>>
  /** The flags that have no effect, as they were given. */
  readonly ignored: readonly string[]
  /** Returns a flag as it was given, for messages: `--name` or `ETCD_NAME`. */
  originOf(name: SupportedFlag): string
  /** Returns a setting of the broker that follows from a flag. By default, it has the text of the flag. */
  setting(name: string, flag: SupportedFlag, text?: string): SettingFlag
}

/**
 * Reads the flags from the command line and the environment. An empty text is the same as no flag. Throws if
 * a flag asks for something that Loggerhead cannot do.
 */
export function readFlags(
  given: ReadonlyMap<string, string>,
  env: Readonly<Record<string, string | undefined>>,
): GivenFlags {
  const found = new Map<string, { readonly text: string; readonly origin: string }>()
  for (const { name, isSwitch } of flags) {
    const variable = `ETCD_${name.toUpperCase().replaceAll('-', '_')}`
    const text = given.get(name) ?? env[variable]
    const origin = given.has(name) ? `--${name}` : variable
    if (text) found.set(name, { text: isSwitch ? switchOf(text, origin) : text, origin })
  }
  for (const [name, { text, origin }] of found) {
    const remedy = text === 'false' ? undefined : remedies.get(name)
    if (remedy) throw new UsageError(`${origin}: ${remedy}`)
    const [isMet, instead] = RESTRICTIONS[name] ?? []
    if (isMet?.(text) === false) throw new UsageError(`${origin} ${text}: ${instead}`)
  }
  const rootPassword = ROOT_PASSWORDS.find(variable => env[variable])
  if (rootPassword) throw new UsageError(`${rootPassword}: ${NO_ROOT}`)
  const pairs = Object.entries(SUPPORTED_FLAGS).map(([name, [text]]) => [name, found.get(name)?.text ?? text])
  const texts: GivenFlags['texts'] = Object.fromEntries(pairs)
  const originOf = (name: SupportedFlag) => found.get(name)?.origin ?? `--${name}`
  return {
    texts,
    ignored: [...IGNORED, ...IGNORED_SWITCHES].flatMap(name => found.get(name)?.origin ?? []),
    originOf,
    setting: (name, flag, text = texts[flag]) => ({ name, text, flag: originOf(flag) }),
  }
}

/** Returns `true` or `false` for the spellings that etcd accepts. */
function switchOf(text: string, origin: string): string {
  if (/^(1|t|true)$/i.test(text)) return 'true'
  if (/^(0|f|false)$/i.test(text)) return 'false'
  throw new UsageError(`${origin} ${text}: must be true or false`)
}
