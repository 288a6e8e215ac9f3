/** Finds settings with which a cluster would start, but not work as its operator expects. */
import { formatAddress } from '../base/network.ts'
import { GROUP_TOPIC, SHARE_STATE_TOPIC, TRANSACTION_TOPIC } from '../protocol/internal/topic-names.ts'
import { hasTls } from './listeners.ts'
import { areAllLocal, type QuorumConfig, quorumSettingOf } from './quorum.ts'
import type { StartupSettings } from './startup-settings.ts'

const OPTIONAL_TLS = 'loggerhead.cluster.tls.optional'
const SHARE_FACTOR = 'share.coordinator.state.topic.replication.factor'
const INTERNAL_TOPICS = [
  { setting: 'offsets.topic.replication.factor', topic: GROUP_TOPIC, stores: 'consumer groups' },
  {
    setting: 'transaction.state.log.replication.factor',
    topic: TRANSACTION_TOPIC,
    stores: 'transactional ids',
  },
  { setting: SHARE_FACTOR, topic: SHARE_STATE_TOPIC, stores: 'share group state' },
] as const

/** Returns what the broker should warn about when it starts. */
export function clusterWarnings(settings: StartupSettings): string[] {
  const { quorum } = settings
  const ofLinks = quorum === null ? [] : [linkWarnings, portWarnings].flatMap(of => of(settings, quorum))
  return [
    ...ofLinks,
    ...zooKeeperWarnings(settings),
    ...replicationWarnings(settings),
    ...availabilityWarnings(settings),
  ]
}

/** Returns a warning if the settings expect ZooKeeper to form a cluster. */
function zooKeeperWarnings(settings: StartupSettings): string[] {
  const setting = 'zookeeper.connect'
  if (settings.quorum || !settings.given.has(setting)) return []
  return [
    `${setting}${originNoteOf(settings, setting)} has no effect, so this broker runs alone. To form a ` +
      'cluster, configure a controller listener, controller.quorum.voters and loggerhead.cluster.secret ' +
      'on each broker (see docs/guides/cluster.md)',
  ]
}

/** Returns a warning if the other nodes will dial a port on which this node does not listen. */
function portWarnings(settings: StartupSettings, { address, listener }: QuorumConfig): string[] {
  // An advertised port that differs is deliberate.
  if (listener.advertised !== null || address.port === listener.port) return []
  const setting = 'controller.quorum.voters'
  return [
    `${setting}${originNoteOf(settings, setting)} lists this node as ${formatAddress(address)}, but ` +
      `its listener ${listener.name} uses port ${listener.port}: use the same port in both, unless the ` +
      'port is forwarded',
  ]
}

/** Returns a warning if this node will refuse the other nodes, or will accept them without TLS. */
function linkWarnings(settings: StartupSettings, quorum: QuorumConfig): string[] {
  if (hasTls(quorum.listener)) {
    if (!settings.value(OPTIONAL_TLS)) return []
    const remedy = 'remove it once all nodes use TLS'
    return [`${shownSetting(settings, OPTIONAL_TLS)} accepts other nodes without TLS: ${remedy}`]
  }
  if (quorum.secret !== null || areAllLocal(quorum)) return []
  const remedy = 'set loggerhead.cluster.secret (LOGGERHEAD_CLUSTER_SECRET) to the same value on every node'
  const setting = quorumSettingOf({ voters: settings.value('controller.quorum.voters') })
  return [
    `${setting}${originNoteOf(settings, setting)} lists nodes on other machines, but without a secret ` +
      `this node accepts only nodes on its own machine: ${remedy}`,
  ]
}

/**
 * Returns a warning for each replication factor that is larger than the number of brokers. Without the
 * warning, operators would only learn from their clients that topics cannot be created.
 */
function replicationWarnings(settings: StartupSettings): string[] {
  const refused = {
    'offsets.topic.replication.factor': 'consumer groups are refused until __consumer_offsets can be created',
    'transaction.state.log.replication.factor':
      'transactions are refused until __transaction_state can be created',
    [SHARE_FACTOR]: 'share groups get no partitions until __share_group_state can be created',
    'default.replication.factor': 'topics without an explicit replication factor are refused',
  } as const
  const count = brokerCountOf(settings)
  if (count === undefined) return []
  const brokers = count === 1 ? 'this one' : `the ${count} of this cluster`
  const names = Object.keys(refused) as (keyof typeof refused)[]
  return names
    .filter(name => settings.value(name) > count)
    .map(
      name =>
        `${shownSetting(settings, name)} requires more brokers than ${brokers}: ${refused[name]}; set it to ` +
        `${count}`,
    )
}

/**
 * Returns a warning for each replication factor with which the cluster survives less than it seems to. A
 * partition needs a majority of its replicas, so two replicas survive no failure at all.
 */
function availabilityWarnings(settings: StartupSettings): string[] {
  const count = brokerCountOf(settings) ?? settings.quorum!.servers.length
  if (count === 1 || !settings.value('process.roles').includes('broker')) return []
  // The metadata has two replicas then, so no factor helps.
  if (brokerCountOf(settings) === 2) {
    const setting = quorumSettingOf({ voters: settings.value('controller.quorum.voters') })
    return [
      `${setting}${originNoteOf(settings, setting)} lists two nodes. The cluster requires both, so it ` +
        'is less available than a single broker: add a third node',
    ]
  }
  const raise = `${brokerCountOf(settings) ? '' : 'once there are three brokers, '}set it to 3`
  const needsBoth = 'a partition with two replicas requires both, so it is less available than with one'
  const warnings = INTERNAL_TOPICS.flatMap(({ setting, topic, stores }) => {
    const factor = settings.value(setting)
    // Unless it is set, the factor of the share states follows that of the offsets.
    if (factor > 2 || (setting === SHARE_FACTOR && settings.origin(setting) === undefined)) return []
    const risk = factor === 2 ? needsBoth : `losing one disk loses some ${stores}`
    const remedy = `loggerhead cluster balance --replicas 3 --topic ${topic}`
    return `${shownSetting(settings, setting)}: ${risk}; ${raise}, and if ${topic} already exists, run \`${remedy}\``
  })
  if (settings.value('default.replication.factor') !== 2) return warnings
  const remedy = `${raise}; \`loggerhead cluster health\` lists the topics that already have two replicas`
  return [...warnings, `${shownSetting(settings, 'default.replication.factor')}: ${needsBoth}; ${remedy}`]
}

/** Returns with how many brokers the cluster begins. Undefined if the settings of this node do not say it. */
function brokerCountOf(settings: StartupSettings): number | undefined {
  const { quorum } = settings
  if (!quorum) return 1
  const listsBrokers =
    quorum.mayFound && quorum.servers.length > 1 && settings.value('process.roles').includes('broker')
  return listsBrokers ? quorum.servers.length : undefined
}

/** Returns a setting with its value and its source, for a message. */
export function shownSetting(settings: StartupSettings, name: string): string {
  return `${name}=${settings.text(name)}${originNoteOf(settings, name)}`
}

/** Returns the source of a value in brackets, or an empty text for a default. */
export function originNoteOf(settings: StartupSettings, name: string): string {
  const origin = settings.origin(name)
  return origin === undefined ? '' : ` (${origin})`
}
