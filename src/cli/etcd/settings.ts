/** Translates the flags of etcd to the settings of a broker that serves only the key-value store. */
import { addressOfUrl, formatAddress } from '../../base/network.ts'
import { parseDurationMs } from '../../kv/go-duration.ts'
import { addedNodeIdOf } from '../../kv/member-id.ts'
import type { SettingFlag } from '../../settings/load.ts'
import { isWildcard } from '../../settings/quorum.ts'
import { splitCommaList } from '../../settings/setting.ts'
import { UsageError } from '../failure.ts'
import type { GivenFlags, SupportedFlag } from './flags.ts'

/** The flags whose texts are those of a setting. */
const SAME: readonly (readonly [flag: SupportedFlag, setting: string])[] = [
  ['election-timeout', 'controller.quorum.election.timeout.ms'],
  ['host-whitelist', 'loggerhead.http.allowed.hosts'],
  ['max-txn-ops', 'loggerhead.kv.transaction.operations.max'],
  ['max-request-bytes', 'loggerhead.kv.request.max.bytes'],
]

const LEVELS: Readonly<Record<string, string>> = { dpanic: 'error', panic: 'error', fatal: 'error' }

/** Returns the folder of this member. */
export function folderOf({ texts }: GivenFlags): string {
  return texts['data-dir'] || `${texts.name}.etcd`
}

/**
 * Returns the settings of this member. `storedId` is the id in its folder, if it has one. Throws if a flag
 * cannot be followed.
 */
export function translateEtcdFlags(given: GivenFlags, storedId?: number): SettingFlag[] {
  const { texts, setting } = given
  const urls = (flag: SupportedFlag) => urlsOf(given, flag)
  const settings = [
    { ...setting('log.dirs', 'data-dir', folderOf(given)), isOneItem: true },
    setting('loggerhead.log.level', 'log-level', LEVELS[texts['log-level']] ?? texts['log-level']),
    setting('loggerhead.kv.listeners', 'listen-client-urls', urls('listen-client-urls').join(',')),
    // No client of Kafka can connect, so only etcd's own rules apply.
    setting('loggerhead.kv.public', 'listen-client-urls', 'true'),
    ...progressOf(given),
    ...loginsOf(given),
    ...metricsOf(given),
    ...membersOf(given, storedId),
  ]
  const advertised = urls('advertise-client-urls')
  if (advertised.length > 0)
    settings.push(
      setting('loggerhead.kv.advertised.listeners', 'advertise-client-urls', advertised.join(',')),
    )
  for (const [flag, name] of SAME) if (texts[flag] !== '') settings.push(setting(name, flag))
  // In etcd, 0 is the default, and any negative number is no limit.
  const quota = texts['quota-backend-bytes'].replace(/^-\d+$/, '-1')
  if (quota !== '0') settings.push(setting('loggerhead.kv.quota.bytes', 'quota-backend-bytes', quota))
  if (texts['auto-compaction-retention'] !== '0') {
    settings.push(
      setting('loggerhead.kv.compaction.mode', 'auto-compaction-mode'),
      setting('loggerhead.kv.compaction.retention', 'auto-compaction-retention'),
    )
  }
  return settings
}

/** Returns how often quiet watches report their progress. In etcd, 0 means the default. */
function progressOf({ texts, originOf }: GivenFlags): SettingFlag[] {
  const text = texts['watch-progress-notify-interval']
  const flag = originOf('watch-progress-notify-interval')
  const ms = parseDurationMs(text || '0')
  if (ms === 0) return []
  if (ms === undefined) throw new UsageError(`${flag} ${text}: must be a duration such as 5s or 10m`)
  return [{ name: 'loggerhead.kv.watch.progress.ms', text: String(Math.ceil(ms)), flag }]
}

/**
 * Returns how long a client stays logged in. Clients do not look into tokens, and ours are valid on all
 * members, which is what `jwt` is chosen for. So only its time counts, and not its keys.
 */
function loginsOf({ texts, originOf }: GivenFlags): SettingFlag[] {
  const name = 'loggerhead.kv.token.lifetime.ms'
  const [kind, ...options] = texts['auth-token'].split(',')
  if (kind === 'jwt') {
    const flag = originOf('auth-token')
    const ttl = options.find(option => option.startsWith('ttl='))?.slice('ttl='.length) || '5m'
    const ms = parseDurationMs(ttl)
    if (ms === undefined)
      throw new UsageError(`${flag} has ttl=${ttl}: must be a duration such as 30s or 10m`)
    return [{ name, text: String(Math.ceil(ms)), flag }]
  }
  if (kind !== 'simple') throw new UsageError(`${originOf('auth-token')} ${kind}: must be simple or jwt`)
  const text = texts['auth-token-ttl']
  const flag = originOf('auth-token-ttl')
  if (text === '') return []
  if (!/^\d{1,9}$/.test(text)) throw new UsageError(`${flag} ${text}: must be a number of seconds`)
  return [{ name, text: `${text}000`, flag }]
}

/** Returns where health and metrics are served, which is nowhere by default. */
function metricsOf(given: GivenFlags): SettingFlag[] {
  const flag = given.originOf('listen-metrics-urls')
  const [url] = urlsOf(given, 'listen-metrics-urls')
  if (!url) return [{ name: 'loggerhead.http.enable', text: 'false', flag }]
  const { host, port } = addressOfUrl(url)
  return [
    { name: 'loggerhead.http.host', text: host, flag },
    { name: 'loggerhead.http.port', text: String(port), flag },
    { name: 'loggerhead.http.tls.enable', text: String(isSecure(url)), flag },
  ]
}

/**
 * Returns the settings that name the members of the cluster. Without `--initial-cluster`, this one runs
 * alone.
 */
function membersOf(given: GivenFlags, storedId: number | undefined): SettingFlag[] {
  const { texts, originOf, setting } = given
  const flag = originOf('initial-cluster')
  const state = texts['initial-cluster-state']
  if (state !== 'new' && state !== 'existing')
    throw new UsageError(`${originOf('initial-cluster-state')} ${state}: must be new or existing`)
  // Clients of Kafka cannot reach this listener: see `commands/etcd.ts`.
  const clients = 'PLAINTEXT://localhost:9092'
  const members = parseMembers(texts['initial-cluster'], flag)
  const names = [...members.keys()].sort()
  if (names.length > 0 && !members.has(texts.name)) {
    const text = `${flag} lists ${names.join(', ')}, but not this member: set --name or add ${texts.name}=URL`
    throw new UsageError(text)
  }
  if (names.length === 0)
    return [
      { name: 'listeners', text: clients, flag },
      ...(storedId === undefined ? [] : [{ name: 'node.id', text: String(storedId), flag }]),
      { ...setting('loggerhead.kv.member.names', 'name'), isOneItem: true },
      ...ownPeerUrlsOf(given),
    ]
  const [peer] = urlsOf(given, 'listen-peer-urls')
  const other = [...members.values()].find(url => isSecure(url) !== isSecure(peer!))
  if (other) throw new UsageError(`${flag} has ${other}, but ${originOf('listen-peer-urls')} has ${peer}`)
  return [
    ...idsOf(given, members, storedId),
    setting('loggerhead.node.name', 'name'),
    { name: 'loggerhead.kv.member.changes', text: 'true', flag },
    // As in etcd, each member votes unless it was added as a learner.
    { name: 'loggerhead.metadata.voters', text: 'all', flag },
    { name: 'loggerhead.kv.member.names', text: names.join(','), flag },
    { name: 'controller.listener.names', text: 'CONTROLLER', flag },
    setting(
      'listener.security.protocol.map',
      'listen-peer-urls',
      `PLAINTEXT:PLAINTEXT,CONTROLLER:${isSecure(peer!) ? 'SSL' : 'PLAINTEXT'}`,
    ),
    setting('listeners', 'listen-peer-urls', `${clients},CONTROLLER://${formatAddress(addressOfUrl(peer!))}`),
    setting('loggerhead.cluster.secret', 'initial-cluster-token'),
  ]
}

/**
 * Returns the id and the address of this member, and how it finds the others. The ids of the first members
 * follow the order of their names, so that all agree even if their lists have different orders. Later, the
 * list may have other names than at first, so it only provides seeds.
 */
function idsOf(
  given: GivenFlags,
  members: ReadonlyMap<string, string>,
  storedId: number | undefined,
): SettingFlag[] {
  const { texts, originOf, setting } = given
  const flag = originOf('initial-cluster')
  const names = [...members.keys()].sort()
  const places = names.map(name => formatAddress(addressOfUrl(members.get(name)!)))
  const listed = addressOfUrl(members.get(texts.name)!)
  const isFirst = storedId === undefined && texts['initial-cluster-state'] === 'new'
  const nodeId = storedId ?? (isFirst ? names.indexOf(texts.name) + 1 : addedNodeIdOf(listed))
  // After `member update`, the list still has the old address.
  const [advertised] = urlsOf(given, 'initial-advertise-peer-urls').map(addressOfUrl)
  const bound = addressOfUrl(urlsOf(given, 'listen-peer-urls')[0]!)
  const own = advertised ?? (bound.port === listed.port || isWildcard(bound.host) ? listed : bound)
  return [
    { name: 'node.id', text: String(nodeId), flag },
    isFirst
      ? {
          name: 'controller.quorum.voters',
          text: places.map((place, at) => `${at + 1}@${place}`).join(','),
          flag,
        }
      : { name: 'controller.quorum.bootstrap.servers', text: places.join(','), flag },
    setting('advertised.listeners', 'initial-advertise-peer-urls', `CONTROLLER://${formatAddress(own)}`),
  ]
}

/** Returns the URLs that a member without others shows. Tools such as kubeadm recognize it by them. */
function ownPeerUrlsOf({ texts, setting }: GivenFlags): SettingFlag[] {
  const flag = 'initial-advertise-peer-urls'
  return texts[flag] === '' ? [] : [setting('loggerhead.kv.member.peer.urls', flag)]
}

/** Parses `a=http://host:2380,b=…`. A member may have several URLs, of which the first one is used. */
function parseMembers(text: string, flag: string): Map<string, string> {
  const members = new Map<string, string>()
  for (const entry of text.split(',').filter(part => part.trim() !== '')) {
    const [, name, url] = /^\s*([^=\s]+)=(\S+)\s*$/.exec(entry) ?? []
    if (!name || !url)
      throw new UsageError(`${flag} has ${entry}: must be NAME=URL, such as a=http://host:2380`)
    if (!members.has(name)) members.set(name, requireUrl(url, flag))
  }
  return members
}

export function urlsOf({ texts, originOf }: GivenFlags, flag: SupportedFlag): string[] {
  return splitCommaList(texts[flag]).map(url => requireUrl(url, originOf(flag)))
}

function requireUrl(text: string, flag: string): string {
  const url = URL.parse(text)
  if (/^https?:$/.test(url?.protocol ?? '') && url?.pathname === '/') return url.origin
  throw new UsageError(`${flag} has ${text}: must be a URL such as http://localhost:2379`)
}

export function isSecure(url: string): boolean {
  return url.startsWith('https:')
}
