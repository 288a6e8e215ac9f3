/** Finds the topics named on a command line, by name or by regular expression. */

import { suggestion } from '../base/close-names.ts'
import type { TopicView } from '../client/cluster-view.ts'
import { topicErrorOf } from '../client/error-response.ts'
import type { KafkaClient } from '../client/kafka-client.ts'
import { InputError, UsageError } from './failure.ts'

/** Returns the topics sorted by name. Internal topics are included only if `internal` is true. */
export async function listTopics(client: KafkaClient, { internal = false } = {}): Promise<TopicView[]> {
  const topics = await client.refresh(null)
  return topics.filter(({ isInternal }) => internal || !isInternal).sort((a, b) => (a.name < b.name ? -1 : 1))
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
): Promise<TopicView[]> {
  if (regex) {
    const found = await matchingTopics(client, names)
    if (found.length === 0) throw new InputError(`no topic matches ${names.join(' or ')}`)
    return found
  }
  const unique = [...new Set(names)]
  const topics = await client.refresh(unique)
  const missing = topics.find(({ errorCode }) => errorCode !== 0)
  if (!missing) return unique.map(name => topics.find(topic => topic.name === name)!)
  const error = topicErrorOf(missing.name, missing.errorCode)!
  if (error.error === 'INVALID_TOPIC_EXCEPTION')
    throw new InputError(`${missing.name} is not a valid topic name: use letters, digits, '.', '_' and '-'`)
  if (error.error !== 'UNKNOWN_TOPIC_OR_PARTITION') throw error
  const existing = await listTopics(client, { internal: true })
  const close = suggestion(
    missing.name,
    existing.map(({ name }) => name),
  )
  const next = advice ?? (close === '' ? '; loggerhead topic list shows the existing topics' : '')
  throw new InputError(`there is no topic ${missing.name}${close}${next}`)
}

/**
 * Returns the topics whose names match any of the expressions. Internal topics are included only if an
 * expression contains `__`.
 */
async function matchingTopics(client: KafkaClient, expressions: readonly string[]): Promise<TopicView[]> {
  const patterns = expressions.map(parseExpression)
  const topics = await listTopics(client, { internal: expressions.some(text => text.includes('__')) })
  return topics.filter(({ name }) => patterns.some(pattern => pattern.test(name)))
}

function parseExpression(text: string): RegExp {
  try {
    return new RegExp(text)
  } catch (error) {
    throw new UsageError(`${text} is not a valid regular expression: ${(error as Error).message}`)
  }
}
