/** `kafka-topics`, as an alias of `loggerhead topic`. */
import { describeConfigs } from '../../client/admin/configs.ts'
import type { KnownPartition, KnownTopic } from '../../client/cluster-view.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { isCoordinatorTopic } from '../../protocol/internal/topic-names.ts'
import { InputError } from '../failure.ts'
import { parseCount } from '../numbers.ts'
import { listTopics, parseExpression } from '../topic-names.ts'
import { CONNECTION_OPTIONS, type KafkaTool } from './tool.ts'
import type { ToolRun } from './tool-run.ts'

/** The options that show only partitions with a problem. */
const problems: Readonly<Record<string, (partition: KnownPartition) => boolean>> = {
  '--under-replicated-partitions': ({ inSync, replicas }) => inSync.length < replicas.length,
  '--unavailable-partitions': ({ leader }) => leader < 0,
}

export const kafkaTopics: KafkaTool = {
  command: 'topic',
  options: `--topic= ${CONNECTION_OPTIONS}`,
  actions: {
    '--list': { options: '--exclude-internal', run: list },
    '--describe': {
      options: `--exclude-internal --if-exists ${Object.keys(problems).join(' ')}`,
      run: describe,
    },
    '--create': { options: '--partitions= --replication-factor= --config= --if-not-exists', run: create },
    '--alter': { options: '--partitions= --if-exists', run: alter },
    '--delete': { options: '--if-exists', run: remove },
  },
}

async function list(tool: ToolRun): Promise<void> {
  for (const { name } of await tool.withClient(client => findMatches(tool, client))) await tool.print(name)
}

function describe(tool: ToolRun): Promise<void> {
  const filters = Object.entries(problems).flatMap(([flag, filter]) => (tool.has(flag) ? [filter] : []))
  return tool.withClient(async client => {
    for (const topic of requireSome(tool, await findMatches(tool, client))) {
      if (filters.length === 0) await tool.print(await summaryLine(client, topic))
      for (const one of topic.partitions)
        if (filters.length === 0 || filters.some(hasProblem => hasProblem(one)))
          await tool.print(partitionLine(topic.name, one))
    }
  })
}

async function summaryLine(client: KafkaClient, { name, topicId, partitions }: KnownTopic): Promise<string> {
  const configs = (await describeConfigs(client, { type: 'topic', name })).filter(one => !one.isDefault)
  return [
    `Topic: ${name}`,
    `TopicId: ${topicId}`,
    `PartitionCount: ${partitions.length}`,
    `ReplicationFactor: ${partitions[0]?.replicas.length}`,
    `Configs: ${configs.map(({ name, value }) => `${name}=${value}`)}`,
  ].join('\t')
}

function partitionLine(topic: string, { partition, leader, replicas, inSync }: KnownPartition): string {
  return `\tTopic: ${topic}\tPartition: ${partition}\tLeader: ${leader < 0 ? 'none' : leader}\tReplicas: ${replicas}\tIsr: ${inSync}`
}

async function create(tool: ToolRun): Promise<void> {
  const name = tool.require('--topic')
  const options = [
    ...tool.forward('--partitions'),
    ...tool.forward('--replication-factor', '--replicas'),
    ...tool.forward('--config', '--topic-config'),
  ]
  try {
    await tool.json(['topic', 'create', '--kafka-defaults', ...options], [name])
  } catch (error) {
    if (!(error instanceof KafkaError) || error.error !== 'TOPIC_ALREADY_EXISTS') throw error
    if (tool.has('--if-not-exists')) return
    await tool.print(`Error while executing topic command : Topic '${name}' already exists.`)
    return tool.terminal.exit(1)
  }
  await tool.print(`Created topic ${name}.`)
}

async function alter(tool: ToolRun): Promise<void> {
  const wanted = parseCount(tool.require('--partitions'), '--partitions')
  for (const { name, partitions } of await topicsToChange(tool)) {
    const { length } = partitions
    if (wanted <= length)
      throw new InputError(
        `Topic ${name} already has ${length} partitions, and the count can only be increased`,
      )
    await tool.json(['topic', 'add-partitions', `--num=${wanted - length}`], [name])
  }
}

async function remove(tool: ToolRun): Promise<void> {
  const names = (await topicsToChange(tool)).map(({ name }) => name)
  if (names.length > 0) await tool.json(['topic', 'delete'], names)
}

async function topicsToChange(tool: ToolRun): Promise<KnownTopic[]> {
  tool.require('--topic')
  const topics = await tool.withClient(client => findMatches(tool, client))
  return requireSome(
    tool,
    topics.filter(({ isInternal }) => !isInternal),
  )
}

/**
 * As in Kafka, `--topic` is a regular expression of Java, in which `\Q…\E` encloses literal text. A comma
 * separates alternatives, and spaces and enclosing quotes are ignored.
 */
function parseTopicPattern(text: string): RegExp {
  const bare = text.replaceAll(',', '|').replaceAll(/ |^["']+|["']+$/g, '')
  return parseExpression(
    bare.replaceAll(/\\Q(.*?)(?:\\E|$)/g, (_, literal: string) => literal.replaceAll(/\W/g, '\\$&')),
  )
}

async function findMatches(tool: ToolRun, client: KafkaClient): Promise<KnownTopic[]> {
  const pattern = parseTopicPattern(tool.find('--topic') ?? '.*')
  const topics = await listTopics(client, { internal: !tool.has('--exclude-internal') })
  // Scripts would take internal topics that Kafka does not have for topics of an application.
  return topics.filter(
    ({ name, isInternal }) => pattern.test(name) && (!isInternal || isCoordinatorTopic(name)),
  )
}

function requireSome(tool: ToolRun, topics: KnownTopic[]): KnownTopic[] {
  if (topics.length > 0 || !tool.has('--topic') || tool.has('--if-exists')) return topics
  throw new InputError(`Topic '${tool.find('--topic')}' does not exist as expected`)
}
