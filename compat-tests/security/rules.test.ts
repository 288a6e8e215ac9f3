/**
 * Compares what both brokers decide for many sets of access rules, which allow and deny, with every kind of
 * pattern, principal and host. The sets are random, but the same in every run.
 */

import {
  CreatePartitions,
  CreateTopics,
  DeleteRecords,
  DescribeConfigs,
  Metadata,
} from '../../src/protocol/messages/index.ts'
import { SeededRandom } from '../../test/support/fakes/seeded-random.ts'
import { until } from '../../test/support/harness/process.ts'
import type { Body, Caller } from '../support/answers.ts'
import { addRules, type Binding, type SecuredScene, securedSuite } from './secured-scenario.ts'

const sets = 150
const operations = {
  all: 2,
  read: 3,
  write: 4,
  delete: 6,
  alter: 7,
  describe: 8,
  describeConfigs: 10,
  alterConfigs: 11,
}

securedSuite('access rules', scenario => scenario('decide', decide), ['bob', 'carol'])

async function decide(fixture: SecuredScene) {
  const admin = await fixture.login('alice')
  const topics = Array.from({ length: sets }, (_, index) => fixture.name(`${index}-topic`))
  await createTopics(admin, topics)
  const random = new SeededRandom(18)
  const rules = topics.map(topic =>
    Array.from({ length: 1 + random.below(4) }, () => randomRule(random, topic)),
  )
  await addRules(admin, rules.flat())
  const bob = await fixture.login('bob')
  const answers = await askAbout(bob, topics)
  await Promise.all([admin.close(), bob.close()])
  return Object.fromEntries(topics.map((_, index) => [rules[index]!.map(shown).join(', '), answers[index]]))
}

async function createTopics(admin: Caller, names: readonly string[]): Promise<void> {
  const topics = names.map(name => ({
    name,
    numPartitions: 1,
    replicationFactor: 1,
    assignments: [],
    configs: [],
  }))
  await admin.ask(CreateTopics, 7, { topics, timeoutMs: 30_000 })
  await until('the leaders of all topics', async () => {
    const asked = { topics: names.map(name => ({ name })), allowAutoTopicCreation: false }
    const found = (await admin.ask(Metadata, 12, asked))!.topics as { partitions: Body[] }[]
    return found.every(({ partitions }) => partitions[0]?.errorCode === 0)
  })
}

function randomRule(random: SeededRandom, topic: string): Binding {
  const pick = <T>(all: readonly T[]) => all[random.below(all.length)]!
  const prefix = topic.slice(0, topic.lastIndexOf('-') + 1)
  const [resourceName, resourcePatternType] = pick([
    [topic, 3],
    [topic, 4],
    [prefix, 4],
    // These two rules do not match.
    [prefix, 3],
    [`${topic}s`, 4],
  ] as const)
  return {
    resourceType: 2,
    resourceName,
    resourcePatternType,
    principal: pick(['User:bob', 'User:bob', 'User:*', 'User:carol']),
    host: pick(['*', '*', '127.0.0.1', '10.0.0.1']),
    operation: pick(Object.values(operations)),
    permissionType: pick([3, 3, 2]),
  }
}

function shown(rule: Binding): string {
  const [operation] = Object.entries(operations).find(([, code]) => code === rule.operation)!
  const pattern = `${rule.resourceName}${rule.resourcePatternType === 4 ? '…' : ''}`
  return `${rule.permissionType === 3 ? 'allow' : 'deny'} ${operation} on ${pattern} to ${rule.principal} at ${rule.host}`
}

/** Asks for every topic in a few requests. Returns the error codes and the operations that are allowed. */
async function askAbout(caller: Caller, names: readonly string[]): Promise<string[]> {
  const named = names.map(name => ({ name }))
  const metadata = await caller.ask(Metadata, 12, {
    topics: named,
    allowAutoTopicCreation: false,
    includeTopicAuthorizedOperations: true,
  })
  const configs = await caller.ask(DescribeConfigs, 4, {
    resources: names.map(resourceName => ({
      resourceType: 2,
      resourceName,
      configurationKeys: ['retention.ms'],
    })),
  })
  const partitions = await caller.ask(CreatePartitions, 3, {
    topics: names.map(name => ({ name, count: 2, assignments: null })),
    timeoutMs: 10_000,
    validateOnly: true,
  })
  const records = await caller.ask(DeleteRecords, 2, {
    topics: names.map(name => ({ name, partitions: [{ partitionIndex: 0, offset: 0 }] })),
    timeoutMs: 10_000,
  })
  const find = (all: unknown, key: string, name: string) => (all as Body[]).find(one => one[key] === name)
  return names.map(name => {
    const topic = find(metadata!.topics, 'name', name)
    const [deleted] = find(records!.topics, 'name', name)!.partitions as Body[]
    return [
      `metadata ${topic?.errorCode} ${topic?.topicAuthorizedOperations}`,
      `configs ${find(configs!.results, 'resourceName', name)?.errorCode}`,
      `partitions ${find(partitions!.results, 'name', name)?.errorCode}`,
      `records ${deleted?.errorCode}`,
    ].join(', ')
  })
}
