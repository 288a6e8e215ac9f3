/**
 * Sends a request of every API as users who have one right each, and compares the error codes of both
 * brokers. Also checks what a user without rights can see and change.
 */
import { expect } from 'vitest'
import { handlers } from '../../src/broker/handlers/index.ts'
import {
  CreateTopics,
  DeleteRecords,
  DeleteTopics,
  DescribeCluster,
  DescribeGroups,
  FindCoordinator,
  IncrementalAlterConfigs,
  ListGroups,
  ListOffsets,
  Metadata,
  Produce,
} from '../../src/protocol/messages/index.ts'
import { type AnyApi, ZERO_UUID } from '../../src/protocol/schema.ts'
import { rightRequests, type Stage, setStage } from '../raw-frames/right-requests.ts'
import { type Body, type Caller, outline } from '../support/answers.ts'
import { addRules, type SecuredScene, securedSuite } from './secured-scenario.ts'
import { shareRequests } from './share-requests.ts'

const resources = { topic: 2, group: 3, cluster: 4, transaction: 5 }
const operations = {
  all: 2,
  read: 3,
  write: 4,
  create: 5,
  delete: 6,
  alter: 7,
  describe: 8,
  clusterAction: 9,
  describeConfigs: 10,
  alterConfigs: 11,
  idempotentWrite: 12,
}
type Resource = keyof typeof resources
type Operation = keyof typeof operations
type Rule = readonly [Resource, Operation]

/** The rights of each user, who is named after them. */
const users: Readonly<Record<string, readonly Rule[]>> = {
  nobody: [],
  ...single('topic', [
    'read',
    'write',
    'create',
    'delete',
    'alter',
    'describe',
    'describeConfigs',
    'alterConfigs',
  ]),
  ...single('group', ['read', 'delete', 'describe']),
  ...single('cluster', ['create', 'alter', 'describe', 'clusterAction', 'describeConfigs', 'alterConfigs']),
  ...single('cluster', ['idempotentWrite']),
  ...single('transaction', ['write', 'describe']),
  'writes-transactions': [
    ['transaction', 'write'],
    ['topic', 'write'],
  ],
  'copies-in-transactions': [
    ['transaction', 'write'],
    ['topic', 'read'],
    ['group', 'read'],
  ],
  'reads-both': [
    ['topic', 'read'],
    ['group', 'read'],
  ],
  'deletes-offsets': [
    ['topic', 'read'],
    ['group', 'delete'],
  ],
  'describes-both': [
    ['topic', 'describe'],
    ['group', 'describe'],
  ],
  everything: [
    ['topic', 'all'],
    ['group', 'all'],
    ['cluster', 'all'],
    ['transaction', 'all'],
  ],
}

function single(resource: Resource, all: readonly Operation[]): Record<string, readonly Rule[]> {
  return Object.fromEntries(all.map(operation => [`${resource}-${operation}`, [[resource, operation]]]))
}

/** APIs for which only this suite has a valid request. */
const moreRequests: typeof rightRequests = {
  CreateAcls: ({ topic }) => ({ creations: [bindingOf(topic, 'somebody', ['topic', 'read'])] }),
  DescribeAcls: ({ topic }) => filterOf(topic),
  DeleteAcls: ({ fresh }) => ({ filters: [filterOf(fresh())] }),
  AlterUserScramCredentials: () => ({ deletions: [{ name: 'stranger', mechanism: 1 }], upsertions: [] }),
}

/** Requests of transactional producers, to APIs that others use too. */
const transactionalRequests: typeof rightRequests = {
  InitProducerId: ({ fresh }) => ({ transactionalId: fresh(), transactionTimeoutMs: 60_000 }),
  FindCoordinator: ({ fresh }) => ({ keyType: 1, coordinatorKeys: [fresh()] }),
}

function bindingOf(name: string, user: string, [resource, operation]: Rule) {
  return {
    resourceType: resources[resource],
    resourceName: resource === 'cluster' ? 'kafka-cluster' : name,
    resourcePatternType: resource === 'cluster' ? 3 : 4,
    principal: `User:${user}`,
    host: '*',
    operation: operations[operation],
    permissionType: 3,
  }
}

const filterOf = (name: string) => ({
  resourceTypeFilter: 2,
  resourceNameFilter: name,
  patternTypeFilter: 3,
  principalFilter: null,
  hostFilter: null,
  operation: 1,
  permissionType: 1,
})

/** Gives all users their rights on what the names of a scenario begin with. */
async function grant(caller: Caller, name: string): Promise<void> {
  const creations = Object.entries(users).flatMap(([user, rules]) =>
    rules.map(rule => bindingOf(name, user, rule)),
  )
  await addRules(caller, creations)
}

const requests = { ...rightRequests, ...moreRequests, ...shareRequests }

securedSuite(
  'rights',
  scenario => {
    for (const { api, versions } of handlers) {
      const [request, transactional] = [requests[api.name], transactionalRequests[api.name]]
      if (request) scenario(`of ${api.name}`, fixture => askAsEveryone(fixture, api, versions[1], request))
      if (transactional)
        scenario(`of ${api.name} for a transaction`, fixture =>
          askAsEveryone(fixture, api, versions[1], transactional),
        )
    }

    scenario('of FindCoordinator for a share partition', fixture =>
      askAsEveryone(fixture, FindCoordinator, 6, ({ group, topicId }) => ({
        keyType: 2,
        coordinatorKeys: [`${group}:${topicId}:0`],
      })),
    )
    scenario('are told to clients that ask for them', tellRights)
    scenario('are needed to see names', seeNames)
    scenario('are needed to change anything', changeNothing)
  },
  Object.keys(users),
)

async function askAsEveryone(
  fixture: SecuredScene,
  api: AnyApi,
  version: number,
  request: (typeof rightRequests)[string],
) {
  const stage = await setStage(fixture)
  await grant(stage.caller, fixture.name())
  const answers: Record<string, string> = {}
  for (const user of Object.keys(users)) {
    const caller = await fixture.login(user)
    const body = await request(stage, version)
    answers[user] = codesOf(outline(api, version, await caller.ask(api, version, body)))
    await caller.close()
  }
  await stage.caller.close()
  return answers
}

/**
 * Returns the different error codes of an outline. If a whole request is refused, Apache Kafka repeats the
 * code for each of its parts only in some APIs. Loggerhead also adds messages where Apache Kafka has none.
 */
const codesOf = (answer: string) => [...new Set(answer.replaceAll(/top |!/g, '').split(' '))].join(' ')

async function tellRights(fixture: SecuredScene) {
  const { topic, group, caller: admin } = await setStage(fixture)
  await grant(admin, fixture.name())
  const answers: Record<string, unknown> = {}
  for (const user of Object.keys(users)) {
    const caller = await fixture.login(user)
    const cluster = await caller.ask(DescribeCluster, 1, { includeClusterAuthorizedOperations: true })
    const metadata = await caller.ask(Metadata, 12, {
      topics: [{ name: topic }],
      allowAutoTopicCreation: false,
      includeTopicAuthorizedOperations: true,
    })
    const groups = await caller.ask(DescribeGroups, 5, { groups: [group], includeAuthorizedOperations: true })
    answers[user] = [
      cluster!.clusterAuthorizedOperations,
      ...(metadata!.topics as Body[]).map(one => one.topicAuthorizedOperations),
      ...(groups!.groups as Body[]).map(one => one.authorizedOperations),
    ]
    await caller.close()
  }
  await admin.close()
  return answers
}

/** Asks for everything that exists, as a user without rights. */
async function seeNames(fixture: SecuredScene) {
  const { topic, topicId, group, caller: admin } = await setStage(fixture)
  const caller = await fixture.login('nobody')
  const answers = {
    topics: (await caller.ask(Metadata, 12, { topics: null }))!.topics,
    byId: (await caller.ask(Metadata, 12, { topics: [{ topicId, name: null }] }))!.topics,
    groups: (await caller.ask(ListGroups, 4, {}))!.groups,
  }
  expect(JSON.stringify(answers)).not.toContain(topic)
  expect(JSON.stringify(answers)).not.toContain(group)
  await Promise.all([caller.close(), admin.close()])
  return { ...answers, byId: (answers.byId as Body[]).map(({ errorCode, name }) => ({ errorCode, name })) }
}

/** Tries to change a topic and to create another one, as a user without rights. */
async function changeNothing(fixture: SecuredScene) {
  const stage = await setStage(fixture)
  const { topic, caller: admin } = stage
  const caller = await fixture.login('nobody')
  const ask = async (api: AnyApi, version: number, body: Body) =>
    outline(api, version, await caller.ask(api, version, body))
  const partitions = [{ partitionIndex: 0, offset: 2 }]
  const config = { name: 'retention.ms', configOperation: 0, value: '77000' }
  const other = fixture.name('other')
  const answers = [
    await ask(Produce, 9, (await rightRequests.Produce!(stage, 9)) as Body),
    await ask(DeleteRecords, 2, { topics: [{ name: topic, partitions }], timeoutMs: 5_000 }),
    await ask(IncrementalAlterConfigs, 1, {
      resources: [{ resourceType: 2, resourceName: topic, configs: [config] }],
      validateOnly: false,
    }),
    await ask(DeleteTopics, 6, { topics: [{ name: topic, topicId: ZERO_UUID }], timeoutMs: 5_000 }),
    await ask(CreateTopics, 7, {
      topics: [{ name: other, numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }],
      timeoutMs: 5_000,
    }),
    await ask(Metadata, 12, { topics: [{ name: other }], allowAutoTopicCreation: true }),
  ]
  const after = await stateOf(admin, stage)
  expect(after).toEqual({ first: 0, next: 3, topics: [topic] })
  await Promise.all([caller.close(), admin.close()])
  return answers
}

async function stateOf(admin: Caller, { topic }: Stage) {
  const offset = async (timestamp: number) => {
    const partitions = [{ partitionIndex: 0, timestamp }]
    const answer = await admin.ask(ListOffsets, 6, { replicaId: -1, topics: [{ name: topic, partitions }] })
    const [found] = answer!.topics as { partitions: { offset: number }[] }[]
    return found!.partitions[0]!.offset
  }
  const listed = (await admin.ask(Metadata, 12, { topics: null }))!.topics as { name: string }[]
  const topics = listed.map(({ name }) => name).filter(name => name.startsWith(topic))
  return { first: await offset(-2), next: await offset(-1), topics }
}
