/**
 * Warns about numbers of replicas that work, but survive less than their owner expects.
 *
 * - Two replicas. A partition needs a majority of its replicas, and the majority of two is two. Apache Kafka
 *   goes on with one of them, and its guides often recommend two.
 * - One replica of an internal topic. Nobody creates these topics by hand, so nobody notices.
 * - A majority of the replicas on one host, although there are enough others.
 * - Fewer than three voters on the metadata, although there are enough hosts.
 *
 * Hosts count, not brokers: the workers of one machine fail together.
 */
import type { KnownTopic } from '../client/cluster-view.ts'
import { GROUP_TOPIC, SHARE_STATE_TOPIC, TRANSACTION_TOPIC } from '../protocol/internal/topic-names.ts'
import { isOnEveryBroker } from '../services/catalogue.ts'
import { withOwnCommand } from './own-command.ts'
import type { Terminal } from './terminal.ts'

const PRINTED_MAX = 10

/** The contents of the internal topics. */
const STORED = new Map([
  [GROUP_TOPIC, 'consumer groups'],
  [TRANSACTION_TOPIC, 'transactional ids'],
  [SHARE_STATE_TOPIC, 'share group states'],
  ['__push_state', 'subscriptions and mirrors'],
])

/** Returns a warning for each such topic. `hosts` has the host of each broker, and is empty if unknown. */
export function replicaWarnings(topics: readonly KnownTopic[], hosts: ReadonlyMap<number, string>): string[] {
  const hostOf = (id: number) => hosts.get(id) || id
  const hostCount = new Set(Array.from(hosts.keys(), hostOf)).size
  const mainHostOf = (replicas: readonly number[]) =>
    [...Map.groupBy(replicas, hostOf)].find(
      ([, { length }]) => length > 1 && length * 2 > replicas.length,
    )?.[0]
  return topics.flatMap(({ name, partitions }) => {
    const has = (count: number) => partitions.some(({ replicas }) => replicas.length === count)
    if (hostCount > 1 && STORED.has(name) && has(1)) {
      const risk = `a disk failure would lose some ${STORED.get(name)}`
      return `${name} has one replica, so ${risk}: ${remedyFor(name, hosts.size)}`
    }
    if (has(2)) return isOnEveryBroker(name) && hostCount === 1 ? [] : twoReplicasWarning(name, hosts.size)
    const [host] = hostCount < 3 ? [] : partitions.flatMap(({ replicas }) => mainHostOf(replicas) ?? [])
    if (host === undefined || isOnEveryBroker(name)) return []
    return (
      `${name} has a majority of a partition's replicas on the host ${host}, and would fail with it: ` +
      `spread them with \`loggerhead cluster balance --topic ${name}\``
    )
  })
}

/** Returns a warning if brokers on three or more hosts depend on each voter on the metadata. */
export function voterWarnings(voters: readonly number[], hosts: ReadonlyMap<number, string>): string[] {
  const hostCount = new Set(Array.from(hosts, ([id, host]) => host || id)).size
  if (voters.length === 0 || voters.length >= 3 || hostCount < 3) return []
  return [
    `the cluster loses its controller if node ${voters.join(' or ')} fails, because there are no other ` +
      'metadata voters: give three nodes the controller role, and list them in loggerhead.metadata.voters ' +
      'if that is set',
  ]
}

/** Returns the warning for a topic with two replicas. `brokers` is their number, if it is known. */
export function twoReplicasWarning(topic: string, brokers = 0): string {
  return (
    `${topic} has two replicas and requires both, so it is less available than with one: ` +
    `${remedyFor(topic, brokers)}`
  )
}

/** Prints the first warnings to standard error. */
export function printWarnings(terminal: Terminal, warnings: readonly string[]): void {
  for (const text of warnings.slice(0, PRINTED_MAX))
    terminal.note(`warning: ${withOwnCommand(text, terminal.command)}`)
  if (warnings.length > PRINTED_MAX) terminal.note(`and ${warnings.length - PRINTED_MAX} more warnings`)
}

function remedyFor(topic: string, brokers: number): string {
  const first = brokers === 2 ? 'add a third broker, and ' : ''
  return `${first}copy it to three brokers with \`loggerhead cluster balance --replicas 3 --topic ${topic}\``
}
