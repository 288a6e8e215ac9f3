/**
 * Tests the rules of streams groups (KIP-1071) with single requests. The properties of a result are evaluated
 * in their order, so each result reads as the story of its scenario. Where the broker creates topics, epochs
 * are left out: they depend on how many of the topics it sees at once.
 */
import { StreamsGroupTopologyDescriptionUpdate } from '../../src/protocol/messages/streams-group-topology-description-update.ts'
import { MAX_INT64 } from '../../src/protocol/schema.ts'
import { until } from '../../test/support/harness/process.ts'
import { type Admin, nameOf } from './admin.ts'
import { countedTasks, StreamsThread, type Subtopology, settle, subtopology } from './raw-members.ts'
import { beginTransaction, commit, committed, deleteOffset, outsider } from './raw-offsets.ts'
import { groupSuite } from './suite.ts'

/** Creates the topic `a` with four partitions, and returns three members that have not joined yet. */
async function prepare(admin: Admin, topics: Record<string, number> = {}) {
  await admin.createTopics({ a: 4, ...topics })
  const thread = (id: string) => new StreamsThread(admin, id)
  return [thread('one'), thread('two'), thread('three')] as const
}

const topologyOf = (...subtopologies: Subtopology[]) => ({ topology: { epoch: 0, subtopologies } })

const internal = (name: string, partitions = 0, settings: Record<string, string> = {}) => ({
  name,
  partitions,
  replicationFactor: 0,
  topicConfigs: Object.entries(settings).map(([key, value]) => ({ key, value })),
})

/** Returns a topology that reads `a`, and has a store with the changelog `log`. */
const stateful = ({ name }: Admin) =>
  topologyOf(subtopology('s', { sourceTopics: [name('a')], stateChangelogTopics: [internal(name('log'))] }))

const withoutEpoch = (line: string) => line.replace(/^epoch \d+/, 'accepted')
const tasksOf = (tasks: StreamsThread['active']) => tasks.flatMap(({ partitions }) => partitions).sort()

async function described(admin: Admin, version = 1) {
  const { groupId, members, errorMessage, topology, ...group } = await admin.streamsGroup({ version })
  const count = ({ activeTasks, standbyTasks, warmupTasks }: (typeof members)[number]['assignment']) =>
    [activeTasks, standbyTasks, warmupTasks].map(countedTasks).join(', ')
  const all = members.map(member => ({
    ...member,
    assignment: count(member.assignment),
    targetAssignment: count(member.targetAssignment),
  }))
  return {
    ...group,
    topology: JSON.parse(admin.shortName(JSON.stringify(topology))),
    members: all.sort((a, b) => a.memberId.localeCompare(b.memberId)),
  }
}

/** Returns the endpoints of a member's last response, each with the numbers of its partitions. */
function endpointsOf(admin: Admin, { last }: StreamsThread) {
  const count = (topics: readonly { topic: string; partitions: readonly number[] }[]) =>
    topics.map(({ topic, partitions }) => `${admin.shortName(topic)}×${partitions.length}`).join(' ')
  return last.partitionsByUserEndpoint
    ?.map(({ userEndpoint: { host, port }, activePartitions, standbyPartitions }) => {
      return `${host}:${port} active ${count(activePartitions)}, standby ${count(standbyPartitions)}`
    })
    .sort()
}

groupSuite('raw streams groups', scenario => {
  scenario('refuses invalid heartbeats', async admin => {
    const [one] = await prepare(admin)
    const tasks = (subtopologyId: string, partition: number) => [{ subtopologyId, partitions: [partition] }]
    return {
      noGroup: await one.join({ groupId: '' }),
      noMemberId: await one.join({ memberId: '' }),
      emptyInstance: await one.join({ instanceId: '' }),
      emptyRack: await one.join({ rackId: '' }),
      noTimeout: await one.join({ rebalanceTimeoutMs: -1 }),
      noTopology: await one.join({ topology: null }),
      noTasks: await one.join({ activeTasks: null, standbyTasks: null, warmupTasks: null }),
      ownsTasks: await one.join({ standbyTasks: tasks('s', 0) }),
      staticLeaveWithoutInstance: await one.send({ memberEpoch: -2 }),
      epochTooLow: await one.send({ memberEpoch: -3 }),
      unknownGroup: await one.send({ memberEpoch: 1 }),
      leaveOfUnknownGroup: await one.leave(),
      joined: await one.join(),
      unknownMember: await one.send({ memberId: 'nobody' }),
      topologyAfterJoin: await one.send(stateful(admin)),
      someTasks: await one.send({ activeTasks: [] }),
      unknownSubtopology: await one.acknowledge({ activeTasks: tasks('other', 0) }),
      unknownTask: await one.acknowledge({ standbyTasks: tasks('s', 4) }),
    }
  })

  scenario('refuses invalid topologies', async admin => {
    const [one] = await prepare(admin)
    const { name } = admin
    const join = (fields: Partial<Subtopology>) =>
      one.join(topologyOf(subtopology('s', { sourceTopics: [name('a')], ...fields })))
    const loop = { repartitionSinkTopics: [name('loop')], repartitionSourceTopics: [internal(name('loop'))] }
    return {
      regex: await join({ sourceTopicRegex: ['a.*'] }),
      internalTopicOfKafka: await join({ sourceTopics: ['__consumer_offsets'] }),
      invalidName: await join({ stateChangelogTopics: [internal('no spaces')] }),
      changelogWithCount: await join({ stateChangelogTopics: [internal(name('log'), 4)] }),
      loop: await join({ sourceTopics: [], ...loop }),
      neverWritten: await join({ repartitionSourceTopics: [internal(name('shuffled'))] }),
    }
  })

  scenario('joins, keeps and removes a single member', async admin => {
    const [one] = await prepare(admin)
    const fields = () => {
      const { heartbeatIntervalMs, activeTasks, standbyTasks, topologyDescriptionRequired, ...rest } =
        one.last
      return { ...rest, hasInterval: heartbeatIntervalMs > 0 }
    }
    return {
      joined: [await one.join(), fields()],
      version0: [await one.send({}, 0), fields()],
      acknowledged: await one.acknowledge(),
      joinedAgain: await one.join(),
      listed: [await admin.listed(), await admin.listed({ typesFilter: ['consumer'] })],
      asConsumerGroup: nameOf(await admin.consumerGroup()),
      deletedTooEarly: await admin.deleteGroup(),
      left: [await one.leave(), one.last.heartbeatIntervalMs, one.last.status],
      leftAgain: await one.leave(),
      empty: await described(admin),
      deleted: [await admin.deleteGroup(), nameOf(await admin.streamsGroup()), await admin.listed()],
      noId: nameOf(await admin.streamsGroup({ groupId: '' })),
    }
  })

  scenario('moves an active task only after its owner has given it up', async admin => {
    const [one, two] = await prepare(admin)
    await one.join()
    const all = one.active
    return {
      second: await two.join(),
      told: await one.send(),
      nullIsNoAcknowledgement: await one.send(),
      stillOwns: await one.acknowledge({ activeTasks: all }),
      waits: [await two.acknowledge(), await admin.listed()],
      gaveUp: await one.acknowledge(),
      got: [await two.send(), await admin.listed()],
      all: tasksOf([...one.active, ...two.active]),
      newer: await one.acknowledge({ memberEpoch: 4 }),
      previousWithoutTasks: await one.send({ memberEpoch: 2 }),
      previousWithTooMany: await one.acknowledge({ memberEpoch: 2, activeTasks: all }),
      previous: await one.acknowledge({ memberEpoch: 2 }),
      gotBack: [await two.leave(), await one.send()],
    }
  })

  scenario('removes members that do not give up their tasks, or send no heartbeats', async admin => {
    const [one, two] = await prepare(admin)
    await one.join({ rebalanceTimeoutMs: 300 })
    await two.join()
    const removed = await until('the removal', async () => /^[A-Z_]+$/.exec(await one.send())?.[0])
    await admin.configure({ 'streams.session.timeout.ms': '1000', 'streams.heartbeat.interval.ms': '100' })
    const other = await two.send()
    await until('an empty group', async () => (await admin.listed()).endsWith('Empty'), 10_000)
    return { removed, other, late: await two.send() }
  })

  scenario('refuses another topology, and tells a member that its topology is stale', async admin => {
    const [one, two] = await prepare(admin, { b: 1 })
    const reading = (topic: string, epoch: number) => ({
      topology: { epoch, subtopologies: [subtopology('s', { sourceTopics: [admin.name(topic)] })] },
    })
    return {
      first: await one.join(reading('a', 1)),
      other: await two.join(reading('b', 1)),
      newer: await two.join(reading('a', 2)),
      older: await two.join(reading('b', 0)),
      left: [await one.leave(), await two.leave()],
      whenEmpty: withoutEpoch(await two.join(reading('b', 1))),
    }
  })

  scenario('waits for a missing source topic, and follows its growth', async admin => {
    const one = new StreamsThread(admin, 'one')
    const missing = [await one.join(), await admin.listed(), await described(admin)]
    const comesToHave = (has: string) =>
      until(has, async () => (await one.acknowledge()) && one.has.includes(has))
    await admin.createTopics({ a: 2 })
    await comesToHave('s×2')
    const found = [one.statuses, await admin.listed()]
    await admin.growTopic('a', 3)
    await comesToHave('s×3')
    await admin.deleteTopic('a')
    await comesToHave('active nothing')
    return { missing, found, deleted: [one.statuses, await admin.listed()] }
  })

  scenario('creates internal topics with the partitions and settings of the topology', async admin => {
    const [one] = await prepare(admin, { b: 2, c: 3 })
    const { name } = admin
    const topology = topologyOf(
      subtopology('s', {
        sourceTopics: [name('a'), name('b')],
        stateChangelogTopics: [internal(name('log'), 0, { 'cleanup.policy': 'compact' })],
        repartitionSinkTopics: ['derived', 'fixed', 'joined'].map(name),
      }),
      subtopology('t', { repartitionSourceTopics: [internal(name('derived'), 0, { 'retention.ms': '-1' })] }),
      subtopology('u', {
        repartitionSourceTopics: [internal(name('fixed'), 5)],
        stateChangelogTopics: [internal(name('fixed-log'))],
      }),
      subtopology('v', {
        sourceTopics: [name('c')],
        repartitionSourceTopics: [internal(name('joined'))],
        copartitionGroups: [{ sourceTopics: [0], sourceTopicRegex: [], repartitionSourceTopics: [0] }],
      }),
    )
    const joined = withoutEpoch(await one.join(topology))
    await until('the topics', async () => (await one.send()) && one.statuses.length === 0)
    const tasks = await settle(admin, one)
    const topics = ['log', 'derived', 'fixed', 'fixed-log', 'joined']
    const subtopologies = (await admin.streamsGroup()).topology!.subtopologies!
    return {
      joined,
      tasks,
      statuses: one.statuses,
      counts: await Promise.all(topics.map(async topic => `${topic}×${await admin.partitionCount(topic)}`)),
      settings: [
        await admin.settings(['cleanup.policy'], 'log'),
        await admin.settings(['retention.ms'], 'derived'),
      ],
      described: subtopologies
        .flatMap(one => [...one.stateChangelogTopics, ...one.repartitionSourceTopics])
        .map(topic => ({ ...topic, name: admin.shortName(topic.name) }))
        .sort((a, b) => a.name.localeCompare(b.name)),
    }
  })

  scenario('reports source topics that are not copartitioned', async admin => {
    const [one] = await prepare(admin, { b: 2 })
    const copartitionGroups = [{ sourceTopics: [0, 1], sourceTopicRegex: [], repartitionSourceTopics: [] }]
    const joined = subtopology('s', { sourceTopics: ['a', 'b'].map(admin.name), copartitionGroups })
    return [await one.join(topologyOf(joined)), await admin.listed()]
  })

  scenario('reports an internal topic that has another number of partitions', async admin => {
    const [one] = await prepare(admin, { log: 2 })
    return [await one.join(stateful(admin)), await admin.listed()]
  })

  scenario('says why it cannot create an internal topic', async admin => {
    const [one] = await prepare(admin)
    const stateChangelogTopics = [internal(admin.name('log'), 0, { 'cleanup.policy': 'never' })]
    await one.join(topologyOf(subtopology('s', { sourceTopics: [admin.name('a')], stateChangelogTopics })))
    const hasReason = () =>
      one.last.status!.some(({ statusDetail }) => statusDetail.includes('cleanup.policy'))
    await until('the reason', async () => (await one.send()) && hasReason())
    return [one.statuses, await admin.listed()]
  })

  scenario('delays the first assignment', async admin => {
    const [one, two] = await prepare(admin)
    await admin.configure({ 'streams.initial.rebalance.delay.ms': '1500' })
    return {
      delayed: [await one.join(), await two.join(), await admin.listed()],
      tasks: await settle(admin, one, two),
      after: await one.send(),
    }
  })

  scenario('passes a request to shut down on to all members, until the group is empty', async admin => {
    const [one, two, three] = await prepare(admin)
    await one.join()
    await two.join()
    await settle(admin, one, two)
    return {
      asked: [await one.send({ shutdownApplication: true }), await two.send()],
      newcomer: await three.join(),
      left: [await one.leave(), await two.leave(), await three.leave()],
      afterwards: [await one.join(), await two.join()],
      withLeave: [await two.leave({ shutdownApplication: true }), await one.send()],
    }
  })

  scenario('puts standby tasks on other processes, and only for tasks with a changelog', async admin => {
    const [one, two, three] = await prepare(admin, { log: 4, b: 2 })
    const { subtopologies } = stateful(admin).topology
    const topology = topologyOf(...subtopologies, subtopology('t', { sourceTopics: [admin.name('b')] }))
    const ofStore = (tasks: StreamsThread['active']) => tasksOf(tasks.filter(it => it.subtopologyId === 's'))
    await admin.configure({ 'streams.num.standby.replicas': '1' })
    await one.join({ ...topology, processId: 'first' })
    await two.join({ ...topology, processId: 'first' })
    await settle(admin, one, two)
    const inOneProcess = tasksOf([...one.standby, ...two.standby])
    await three.join(topology)
    await settle(admin, one, two, three)
    const copies = [[one, two], [three]].map(process =>
      ofStore(process.flatMap(it => [...it.active, ...it.standby])),
    )
    const standbys = [one, two, three].flatMap(({ standby }) => standby)
    const active = [one, two, three].map(({ active }) => tasksOf(active).length)
    await admin.configure({ 'streams.num.standby.replicas': '0' })
    await until('no standby tasks', async () =>
      (await settle(admin, one, two, three)).every(has => has.endsWith('standby nothing')),
    )
    return { inOneProcess, copies, standbys: [tasksOf(standbys), ofStore(standbys)], active }
  })

  scenario('changes the role of a task in place, so that its member keeps the state', async admin => {
    const [one, two] = await prepare(admin, { log: 4 })
    await admin.configure({ 'streams.num.standby.replicas': '1' })
    await one.join(stateful(admin))
    return {
      standbyFirst: await two.join(stateful(admin)),
      demoted: [await one.send(), await two.acknowledge(), two.has],
      promoted: [await one.acknowledge(), await two.acknowledge()],
      afterLeave: [await two.leave(), await one.acknowledge()],
    }
  })

  scenario('sends the partitions of all endpoints to a member that does not know them', async admin => {
    const [one, two] = await prepare(admin, { log: 4 })
    await admin.configure({ 'streams.num.standby.replicas': '1' })
    await one.join({ ...stateful(admin), userEndpoint: { host: 'one', port: 1 } })
    await two.join({ ...stateful(admin), userEndpoint: { host: 'two', port: 65535 } })
    await settle(admin, one, two)
    const ask = async (endpointInformationEpoch = one.last.endpointInformationEpoch) => {
      await one.send({ endpointInformationEpoch })
      return endpointsOf(admin, one) ?? 'not sent'
    }
    const [unknown, known] = [await ask(-1), await ask()]
    await two.send({ userEndpoint: { host: 'moved', port: 2 } })
    const moved = await ask()
    await two.leave()
    return { unknown, known, moved, left: await ask() }
  })

  scenario('keeps the tasks of a static member for its successor', async admin => {
    const [one, two, three] = await prepare(admin)
    const instance = { instanceId: 'instance', processId: 'first' }
    await one.join(instance)
    await two.join()
    await settle(admin, one, two)
    const before = tasksOf(one.active)
    return {
      tooEarly: await three.join(instance),
      unknownInstance: await one.send({ instanceId: 'other' }),
      paused: [await one.leave({ ...instance, memberEpoch: -2 }), await two.send()],
      successor: [await three.join(instance), `${tasksOf(three.active)}` === `${before}`],
      other: await two.send(),
      replaced: await one.send({ ...instance, memberEpoch: 3 }),
      leftForGood: [await three.leave(instance), await two.send()],
    }
  })

  scenario('warns a member that lacks a tag for rack-aware assignment', async admin => {
    const [one] = await prepare(admin)
    await admin.configure({ 'streams.rack.aware.assignment.tags': 'zone,cluster' })
    const tags = (...keys: string[]) => ({ clientTags: keys.map(key => ({ key, value: 'x' })) })
    return {
      missing: await one.join(tags('zone')),
      version0: await one.send({}, 0),
      complete: await one.send(tags('zone', 'cluster')),
    }
  })

  scenario('describes members with their tags, endpoints and task offsets', async admin => {
    const [one] = await prepare(admin, { log: 4 })
    const offsets = (offset: number) => [{ subtopologyId: 's', partition: 1, offset }]
    await one.join({
      ...stateful(admin),
      instanceId: 'instance',
      rackId: 'rack',
      userEndpoint: { host: 'one', port: 1 },
      clientTags: [{ key: 'zone', value: 'x' }],
    })
    // Kafka Streams sends the largest number for an end that it does not know yet.
    await one.acknowledge({ taskOffsets: offsets(5), taskEndOffsets: offsets(MAX_INT64) })
    await one.send({ taskOffsets: offsets(7) })
    // Apache Kafka shows the partitions of a changelog only after it has written another record of the group.
    const inVersion = async (version: number) => ({
      ...(await described(admin, version)),
      topology: undefined,
    })
    return { version0: await inVersion(0), version1: await inVersion(1) }
  })

  scenario('asks one member for a description of the topology, and keeps it', async admin => {
    const [one, two] = await prepare(admin)
    const node = { sourceTopics: [], sinkTopic: null, stores: [], successors: [] }
    const nodes = [
      { ...node, name: 'read', nodeType: 1, sourceTopics: ['a'], successors: ['count'] },
      { ...node, name: 'count', nodeType: 2, stores: ['counts'], successors: ['write'] },
      { ...node, name: 'write', nodeType: 3, sinkTopic: 'b' },
    ]
    const topologyDescription = { subtopologies: [{ subtopologyId: 's', nodes }], globalStores: [] }
    const push = async (fields = {}) => {
      const request = {
        groupId: admin.group,
        memberId: one.id,
        topologyEpoch: 0,
        topologyDescription,
        ...fields,
      }
      return nameOf(await admin.client.request(StreamsGroupTopologyDescriptionUpdate, 0, request))
    }
    const stored = async (includeTopologyDescription = true) => {
      const group = await admin.streamsGroup({ includeTopologyDescription })
      return [group.topologyDescriptionStatus, group.topologyDescription]
    }
    const isAsked = async (member: StreamsThread, sent: Promise<string>) =>
      (await sent) && member.last.topologyDescriptionRequired
    return {
      unknownGroup: await push(),
      asked: [await isAsked(one, one.join()), await isAsked(two, two.join())],
      before: await stored(),
      noMemberId: await push({ memberId: '' }),
      unknownMember: await push({ memberId: 'nobody' }),
      otherEpoch: await push({ topologyEpoch: 1 }),
      pushed: [await push(), await isAsked(one, one.send())],
      after: await stored(),
      notRequested: await stored(false),
    }
  })

  scenario('accepts a commit with an older epoch only for tasks that the member had then', async admin => {
    const [one, two] = await prepare(admin, { b: 1 })
    await one.join()
    await two.join()
    await settle(admin, one, two)
    const [kept, moved] = [{ partitions: tasksOf(one.active) }, { partitions: tasksOf(two.active) }]
    const old = { id: one.id, epoch: 2 }
    const transaction = await beginTransaction(admin)
    return {
      anyPartition: await commit(admin, one, moved),
      oldVersion: await commit(admin, one, { version: 8 }),
      older: [await commit(admin, old, kept), await commit(admin, old, moved)],
      newer: await commit(admin, { id: one.id, epoch: 4 }),
      outsider: await commit(admin, outsider),
      inTransaction: [
        await transaction.commit(old, kept),
        await transaction.commit(old, moved),
        await transaction.commit(old, { ...moved, version: 5 }),
        await transaction.end(),
      ],
      fetched: [await committed(admin, one), await committed(admin, old)],
      deleted: [await deleteOffset(admin, 'a'), await deleteOffset(admin, 'b')],
      whenEmpty: [await one.leave(), await two.leave(), await deleteOffset(admin, 'a')],
    }
  })
})
