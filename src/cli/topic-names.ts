/** Finds the topics and partitions named on a command line, by name or by regular expression. */
import type { Command } from 'commander'
import { didYouMean } from '../base/did-you-mean.ts'
import { hidesTopics } from '../client/cluster-nodes.ts'
import { type KnownPartition, type KnownTopic, partitionsOf } from '../client/cluster-view.ts'
import { topicErrorOf } from '../client/error-response.ts'
import type { KafkaClient } from '../client/kafka-client.ts'
import { InputError, UsageError } from './failure.ts'
import { parseList } from './numbers.ts'

/** Returns the topics sorted by name. Internal topics are included only if `internal` is true. */
export async function listTopics(client: KafkaClient, { internal = false } = {}): Promise<KnownTopic[]> {
  const topics = await client.refresh(null)
  return topics.filter(({ isInternal }) => internal || !isInternal).sort((a, b) => (a.name < b.name ? -1 : 1))
}

export const HIDDEN_TOPICS = 'ACLs hide some topics from this user: grant it DESCRIBE on all topics'

/** Throws if a command that is meant for all topics would miss some, and still report success. */
export async function requireNoHiddenTopics(client: KafkaClient): Promise<void> {
  if (await hidesTopics(client))
    throw new InputError(`this command needs to see every topic, but ${HIDDEN_TOPICS}`)
}

/**
 * Returns the named topics. If one of them does not exist, throws an error that suggests similar names and
 * ends with `advice`. If `regex` is true, the names are regular expressions, and all topics that match any of
 * them are returned.
 */
export async function requireTopics(
  client: KafkaClient,
  names: readonly string[],
  { regex = false, advice }: { regex?: boolean | undefined; advice?: string } = {},
): Promise<KnownTopic[]> {
  if (regex) {
    const found = await matchingTopics(client, names)
    if (found.length === 0) throw new InputError(noMatchText('topic', names))
    return found
  }
  const unique = [...new Set(names)]
  const topics = await client.refresh(unique)
  const missing = topics.find(({ errorCode }) => errorCode !== 0)
  if (!missing) return unique.map(name => topics.find(topic => topic.name === name)!)
  const error = topicErrorOf(missing.name, missing.errorCode)!
  if (error.error === 'INVALID_TOPIC_EXCEPTION') {
    // Kafka's tools and rpk write partitions as in `orders:0,1`.
    const advice = /:\d/.test(missing.name)
      ? 'specify partitions with -p'
      : "use letters, digits, '.', '_' and '-'"
    throw new InputError(`${missing.name} is not a valid topic name: ${advice}`)
  }
  if (error.error !== 'UNKNOWN_TOPIC_OR_PARTITION') throw error
  const existing = await listTopics(client, { internal: true })
  const close = didYouMean(
    missing.name,
    existing.map(({ name }) => name),
  )
  const next = advice ?? (close === '' ? '; loggerhead topic list shows the existing topics' : '')
  throw new InputError(`there is no topic ${missing.name}${close}${next}`)
}

/** The value of the option `--partitions`, as typed. */
export interface PartitionsOption {
  partitions?: string
}

export function withPartitionsOption(command: Command): Command {
  return command.option('-p, --partitions <numbers>', 'only these partitions, separated by commas')
}

/**
 * Returns the partitions of the named topics, or those of them that `--partitions` lists. Without names,
 * returns the partitions of all topics, also of the internal ones. Throws if a topic or a partition is
 * missing, or hidden.
 */
export async function requirePartitions(
  client: KafkaClient,
  names: readonly string[],
  { partitions }: PartitionsOption = {},
): Promise<(KnownPartition & { readonly topic: string })[]> {
  if (names.length === 0) {
    if (partitions !== undefined) throw new UsageError('--partitions requires a topic name')
    await requireNoHiddenTopics(client)
    return partitionsOf(await listTopics(client, { internal: true }))
  }
  const numbers = partitions === undefined ? undefined : parseList(partitions, '--partitions')
  const topics = await requireTopics(client, names)
  for (const { name, partitions } of topics) {
    const missing = numbers?.find(number => number >= partitions.length)
    if (missing !== undefined) throw new InputError(`topic ${name} has no partition ${missing}`)
  }
  return partitionsOf(topics).filter(({ partition }) => numbers?.includes(partition) ?? true)
}

/**
 * Returns the topics whose names match any of the expressions. An expression matches internal topics only if
 * it contains `__`.
 */
async function matchingTopics(client: KafkaClient, expressions: readonly string[]): Promise<KnownTopic[]> {
  const patterns = expressions.map(parseExpression)
  const topics = await listTopics(client, { internal: true })
  return topics.filter(({ name, isInternal }) =>
    patterns.some(pattern => pattern.test(name) && (!isInternal || pattern.source.includes('__'))),
  )
}

export function noMatchText(kind: 'topic' | 'group', expressions: readonly string[]): string {
  return `no ${kind} matches ${expressions.join(' or ')} as a whole; .* matches any text`
}

/**
 * Returns an expression that matches only whole names, as in Kafka's tools and rpk. Otherwise `test` would
 * also delete `latest-orders`.
 */
export function parseExpression(text: string): RegExp {
  try {
    // The text is parsed alone first, so that it cannot close the group.
    return new RegExp(`^(?:${new RegExp(text).source})$`)
  } catch (error) {
    throw new UsageError(`${text} is not a valid regular expression: ${(error as Error).message}`)
  }
}
