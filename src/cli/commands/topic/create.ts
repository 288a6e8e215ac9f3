/** `loggerhead topic create`: creates topics, and waits until they have leaders. */
import { createOwnTopics } from '../../../client/own-topics.ts'
import { createTopics, waitForMetadata } from '../../../client/topics.ts'
import type { ClusterFlags, ClusterRun } from '../../connect/cluster-flags.ts'
import { parseCount } from '../../numbers.ts'
import { printOutcomes } from '../../output/outcomes.ts'
import { parseSettingPair } from '../../repeated.ts'
import { printWarnings, twoReplicasWarning } from '../../replica-warnings.ts'

interface CreateOptions extends ClusterFlags {
  partitions?: string
  replicas?: string
  topicConfig: string[]
  dry?: boolean
  ifNotExists?: boolean
  /** Set by our imitation of Kafka's topic tool, whose topics must expire as in Kafka. */
  kafkaDefaults?: boolean
}

const BROKERS_DEFAULT = -1

export async function createTopic(run: ClusterRun<CreateOptions>, names: readonly string[]): Promise<void> {
  const { client, terminal, options } = run
  const { partitions, replicas, dry = false, ifNotExists = false } = options
  const shape = {
    partitions: partitions === undefined ? BROKERS_DEFAULT : parseCount(partitions, '--partitions'),
    replicationFactor: replicas === undefined ? BROKERS_DEFAULT : parseCount(replicas, '--replicas'),
    configs: new Map(options.topicConfig.map(pair => parseSettingPair(pair, '--topic-config'))),
  }
  const topics = names.map(name => ({ name, ...shape }))
  const create = options.kafkaDefaults ? createTopics : createOwnTopics
  const created = await create(client, topics, { validateOnly: dry })
  const made = created.filter(({ error }) => !error).map(({ topic }) => topic)
  // Waits until the topics have leaders, so that the user's next command can use them.
  if (!dry)
    await waitForMetadata(
      client,
      made,
      ({ errorCode, partitions }) => errorCode === 0 && partitions.every(({ leader }) => leader >= 0),
    )
  const outcomes = created.map(({ topic, error }) => {
    const isFine = ifNotExists && error?.error === 'TOPIC_ALREADY_EXISTS'
    return { name: topic, error: isFine ? undefined : error }
  })
  await printOutcomes(run, outcomes, { kind: 'topic', done: dry ? 'could be created' : 'OK' })
  const warnings = created
    .filter(({ error, replicationFactor }) => !error && replicationFactor === 2)
    .map(({ topic }) => twoReplicasWarning(topic))
  printWarnings(terminal, warnings)
}
