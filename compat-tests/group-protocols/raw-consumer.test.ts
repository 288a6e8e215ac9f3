/**
 * Tests the rules of consumer groups (KIP-848) with single requests. The properties of a result are evaluated
 * in their order, so each result reads as the story of its scenario.
 */
import { DescribeGroups } from '../../src/protocol/messages/describe-groups.ts'
import { sleep, until } from '../../test/support/harness/process.ts'
import { type Admin, nameOf } from './admin.ts'
import { ClassicConsumer, Consumer, counted, removeMember, StreamsThread, settle } from './raw-members.ts'
import { beginTransaction, commit, committed, deleteOffset, outsider } from './raw-offsets.ts'
import { groupSuite } from './suite.ts'

/** Creates the topic `a` with four partitions, and returns three members that have not joined yet. */
async function prepare(admin: Admin, topics: Record<string, number> = {}) {
  await admin.createTopics({ a: 4, ...topics })
  return [new Consumer(admin, 'one'), new Consumer(admin, 'two'), new Consumer(admin, 'three')] as const
}

async function outline(admin: Admin): Promise<string> {
  const group = await admin.consumerGroup()
  if (group.errorCode !== 0) return nameOf(group)
  const { groupState, groupEpoch, assignmentEpoch, members } = group
  return `${groupState}, epoch ${groupEpoch}, target ${assignmentEpoch}, ${members.length} members`
}

async function described(admin: Admin, version = 1) {
  const { groupId, members, errorMessage, ...group } = await admin.consumerGroup(version)
  const count = ({ topicPartitions }: (typeof members)[number]['assignment']) =>
    counted(topicPartitions, one => `${admin.shortName(one.topicName)}=${admin.topicOf(one.topicId)}`)
  const all = members.map(member => ({
    ...member,
    memberId: member.memberId.replace(/^test-.*/, 'classic'),
    subscribedTopicNames: member.subscribedTopicNames.map(admin.shortName).sort(),
    assignment: count(member.assignment),
    targetAssignment: count(member.targetAssignment),
  }))
  return { ...group, members: all.sort((a, b) => a.memberId.localeCompare(b.memberId)) }
}

/** Sends heartbeats until the member has this assignment. Apache Kafka may need a few. */
const comesToHave = (member: Consumer, has: string) =>
  until(has, async () => (await member.acknowledge()) && member.has === has && has)

groupSuite('raw consumer groups', scenario => {
  scenario('refuses invalid heartbeats', async admin => {
    const [one] = await prepare(admin)
    return {
      noGroup: await one.join({ groupId: '' }),
      noMemberId: await one.join({ memberId: '' }),
      emptyInstance: await one.join({ instanceId: '' }),
      emptyRack: await one.join({ rackId: '' }),
      noTimeout: await one.join({ rebalanceTimeoutMs: -1 }),
      noPartitions: await one.join({ topicPartitions: null }),
      ownsPartitions: await one.join({ topicPartitions: [{ topicId: admin.topicId('a'), partitions: [0] }] }),
      noSubscription: await one.join({ subscribedTopicNames: null }),
      unknownAssignor: await one.join({ serverAssignor: 'sticky' }),
      invalidRegex: await one.join({ subscribedTopicRegex: '(' }),
      lookahead: await one.join({ subscribedTopicRegex: 'a(?=b)' }),
      staticLeaveWithoutInstance: await one.send({ memberEpoch: -2 }),
      epochTooLow: await one.send({ memberEpoch: -3 }),
      unknownGroup: await one.send({ memberEpoch: 1, groupId: admin.name('none') }),
      leaveOfUnknownGroup: await one.leave({ groupId: admin.name('none') }),
      noTopics: await one.join({ subscribedTopicNames: [] }),
      unknownMember: await one.send({ memberId: 'nobody' }),
    }
  })

  scenario('joins, keeps and removes a single member', async admin => {
    const [one, two] = await prepare(admin)
    const complete = { rebalanceTimeoutMs: 60_000, subscribedTopicNames: [admin.name('a')] }
    return {
      joined: [await one.join(), one.last.memberId, one.last.heartbeatIntervalMs > 0],
      asBefore: await one.send(),
      acknowledged: await one.acknowledge(),
      complete: await one.acknowledge(complete),
      joinedAgain: await one.join(),
      stable: await outline(admin),
      deletedTooEarly: await admin.deleteGroup(),
      left: [await one.leave(), one.last.memberId, one.last.heartbeatIntervalMs],
      leftAgain: await one.leave(),
      empty: [await outline(admin), await admin.listed()],
      version0: [await two.join({ memberId: '' }, 0), two.last.memberId!.length > 0],
      leftWithGivenId: await two.leave({ memberId: two.last.memberId! }),
      deleted: [await admin.deleteGroup(), await outline(admin), await admin.listed()],
      deletedAgain: await admin.deleteGroup(),
    }
  })

  scenario('moves a partition to its new owner only after the old one has given it up', async admin => {
    const [one, two] = await prepare(admin)
    await one.join()
    const all = one.assigned
    return {
      second: await two.join(),
      told: await one.send(),
      nullIsNoAcknowledgement: await one.send(),
      stillOwns: await one.send({ topicPartitions: all }),
      waits: await two.acknowledge(),
      reconciling: await described(admin),
      gaveUp: await one.acknowledge(),
      got: await two.send(),
      all: [...one.partitionsOf('a'), ...two.partitionsOf('a')].sort(),
      stable: await outline(admin),
      left: await two.leave(),
      gotBack: await one.send(),
    }
  })

  scenario('fences wrong epochs, but accepts the previous one after a lost response', async admin => {
    const [one, two] = await prepare(admin)
    await one.join()
    const all = one.assigned
    await two.join()
    await settle(admin, one, two)
    return {
      newer: await one.acknowledge({ memberEpoch: 4 }),
      older: await one.acknowledge({ memberEpoch: 1 }),
      previousWithoutPartitions: await one.send({ memberEpoch: 2 }),
      previousWithTooMany: await one.send({ memberEpoch: 2, topicPartitions: all }),
      previous: await one.acknowledge({ memberEpoch: 2 }),
      stays: await outline(admin),
    }
  })

  scenario('lets a member join again while it revokes, and while it waits', async admin => {
    const [one, two] = await prepare(admin)
    return {
      before: [await one.join(), await two.join(), await one.send()],
      waiting: await two.join(),
      revoking: await one.join(),
      settled: await settle(admin, one, two),
      group: await outline(admin),
    }
  })

  scenario('removes a member that does not give up its partitions in time', async admin => {
    const [one, two] = await prepare(admin)
    await one.join({ rebalanceTimeoutMs: 300 })
    await sleep(400)
    const withNothingToRevoke = await one.send()
    await two.join()
    const removed = await until('the removal', async () => /^[A-Z_]+$/.exec(await one.send())?.[0])
    return { withNothingToRevoke, removed, other: await two.send() }
  })

  scenario('removes a member without heartbeats after the session timeout of the group', async admin => {
    const [one] = await prepare(admin)
    await admin.configure({ 'consumer.session.timeout.ms': '1000', 'consumer.heartbeat.interval.ms': '100' })
    const began = performance.now()
    await one.join()
    await until('an empty group', async () => (await admin.listed()).endsWith('Empty'), 10_000)
    return { isAfterTimeout: performance.now() - began > 950, late: await one.send() }
  })

  scenario('checks the settings of a group', async admin => ({
    shortSession: await admin.configure({ 'consumer.session.timeout.ms': '999' }),
    longSession: await admin.configure({ 'consumer.session.timeout.ms': '100000000' }),
    shortInterval: await admin.configure({ 'consumer.heartbeat.interval.ms': '99' }),
    longInterval: await admin.configure({ 'consumer.heartbeat.interval.ms': '15001' }),
    intervalAboveSession: await admin.configure({
      'consumer.session.timeout.ms': '2000',
      'consumer.heartbeat.interval.ms': '3000',
    }),
    noNumber: await admin.configure({ 'consumer.session.timeout.ms': 'long' }),
    unknown: await admin.configure({ 'consumer.colour': 'green' }),
    manyStandbys: await admin.configure({ 'streams.num.standby.replicas': '3' }),
    unknownAssignor: await admin.configure({ 'streams.assignor.name': 'range' }),
    valid: await admin.configure({ 'consumer.session.timeout.ms': '50000' }),
    values: await admin.settings([
      'consumer.session.timeout.ms',
      'streams.session.timeout.ms',
      'streams.num.standby.replicas',
    ]),
  }))

  scenario('follows subscriptions, and topics that appear, grow and disappear', async admin => {
    const [one] = await prepare(admin)
    const joined = await one.join({ subscribedTopicNames: ['a', 'b'].map(admin.name) })
    await admin.createTopics({ b: 1 })
    await comesToHave(one, 'a×4 b×1')
    await admin.growTopic('b', 3)
    await comesToHave(one, 'a×4 b×3')
    const grown = await outline(admin)
    const unsubscribed = [
      await one.send({ subscribedTopicNames: [admin.name('b')] }),
      await one.acknowledge(),
    ]
    await admin.deleteTopic('b')
    await comesToHave(one, 'nothing')
    return { joined, grown, unsubscribed, settled: await settle(admin, one), group: await outline(admin) }
  })

  scenario('uses the assignor that most members name', async admin => {
    const [one, two, three] = await prepare(admin, { b: 4 })
    const subscribedTopicNames = ['a', 'b'].map(admin.name)
    await one.join({ subscribedTopicNames })
    const byDefault = (await admin.consumerGroup()).assignorName
    await two.join({ subscribedTopicNames, serverAssignor: 'range' })
    await three.join({ subscribedTopicNames })
    return {
      byDefault,
      shares: (await settle(admin, one, two, three)).sort(),
      named: (await admin.consumerGroup()).assignorName,
      areCopartitioned: [one, two, three].map(it => `${it.partitionsOf('a')}` === `${it.partitionsOf('b')}`),
    }
  })

  scenario('subscribes to the topics whose whole name matches an expression', async admin => {
    const [one, two] = await prepare(admin, { ab: 1, b: 2 })
    await one.join({ subscribedTopicNames: [], subscribedTopicRegex: admin.name('[ab]') })
    await comesToHave(one, 'a×4 b×2')
    const deleted = [await deleteOffset(admin, 'b'), await deleteOffset(admin, 'ab')]
    const { subscribedTopicRegex } = (await admin.consumerGroup()).members[0]!
    await two.join({ subscribedTopicNames: [admin.name('ab')], subscribedTopicRegex })
    const shared = await settle(admin, one, two)
    await one.send({ subscribedTopicRegex: '' })
    return {
      deleted,
      regex: admin.shortName(subscribedTopicRegex!),
      counts: shared.map(has => has !== 'nothing'),
      withoutRegex: await settle(admin, one, two),
    }
  })

  scenario('keeps the partitions of a static member for its successor', async admin => {
    const [one, two, three] = await prepare(admin)
    const instanceId = 'instance'
    await one.join({ instanceId })
    await two.join()
    await settle(admin, one, two)
    const before = one.partitionsOf('a')
    return {
      tooEarly: await three.join({ instanceId }),
      unknownInstance: await one.send({ instanceId: 'other' }),
      paused: await one.leave({ instanceId, memberEpoch: -2 }),
      meanwhile: [await two.send(), await described(admin)],
      successor: [await three.join({ instanceId }), `${three.partitionsOf('a')}` === `${before}`],
      other: await two.send(),
      replaced: await one.send({ instanceId, memberEpoch: 3 }),
      leaveOfReplaced: await one.leave({ instanceId }),
      commitOfOldEpoch: await commit(admin, { id: three.id, epoch: 1 }, { partitions: before }),
      removedUnknown: await removeMember(admin, { memberId: '', groupInstanceId: 'other' }),
      removedWithOldId: await removeMember(admin, { memberId: one.id, groupInstanceId: instanceId }),
      removed: await removeMember(admin, { memberId: '', groupInstanceId: instanceId }),
      rest: await two.send(),
      leftForGood: [await one.join({ instanceId }), await one.leave({ instanceId }), await two.send()],
    }
  })

  scenario(
    'accepts a commit with an older epoch only for partitions that the member had then',
    async admin => {
      const [one, two] = await prepare(admin, { b: 1 })
      await one.join()
      await two.join()
      await one.send()
      const kept = one.partitionsOf('a')
      const moved = [0, 1, 2, 3].filter(partition => !kept.includes(partition))
      const whileRevoking = await commit(admin, one, { partitions: moved })
      await settle(admin, one, two)
      const old = { id: one.id, epoch: 2 }
      return {
        whileRevoking,
        anyPartition: await commit(admin, one, { partitions: [0, 1, 2, 3] }),
        byTopicId: await commit(admin, one, { version: 10, offset: 6 }),
        oldVersion: await commit(admin, one, { version: 8 }),
        kept: await commit(admin, old, { partitions: kept }),
        moved: await commit(admin, old, { partitions: moved }),
        both: await commit(admin, old, { partitions: [kept[0]!, moved[0]!], offset: 7 }),
        beforeAssignment: await commit(admin, { id: two.id, epoch: 2 }, { partitions: moved }),
        newer: await commit(admin, { id: one.id, epoch: 4 }),
        unknown: await commit(admin, { id: 'nobody', epoch: 3 }),
        outsider: await commit(admin, outsider),
        fetched: [await committed(admin), await committed(admin, one), await committed(admin, old)],
        fetchedByUnknown: await committed(admin, { id: 'nobody', epoch: 3 }),
        deleted: [await deleteOffset(admin, 'a'), await deleteOffset(admin, 'b')],
        left: [await one.leave(), await two.leave()],
        whenEmpty: [await commit(admin, outsider), await deleteOffset(admin, 'a'), await committed(admin)],
      }
    },
  )

  scenario('checks the member of a commit in a transaction', async admin => {
    const [one, two] = await prepare(admin)
    await one.join()
    await two.join()
    await settle(admin, one, two)
    const transaction = await beginTransaction(admin)
    const old = { id: one.id, epoch: 2 }
    const inVersion = async (version: number) => ({
      kept: await transaction.commit(old, { version, partitions: one.partitionsOf('a') }),
      moved: await transaction.commit(old, { version, partitions: two.partitionsOf('a') }),
      newer: await transaction.commit({ id: one.id, epoch: 4 }, { version }),
      unknownMember: await transaction.commit({ id: 'nobody', epoch: 3 }, { version }),
      unknownGroup: await transaction.commit(one, { version, groupId: admin.name('none') }),
      unknownPartition: await transaction.commit(one, { version, partitions: [9] }),
      outsider: await transaction.commit(outsider, { version }),
      present: await transaction.commit(one, { version, partitions: [0, 1, 2, 3], offset: version }),
    })
    return {
      version5: await inVersion(5),
      version6: await inVersion(6),
      unknownTopic: await transaction.commit(one, { topicId: 'AAAAAAAAAAAAAAAAAAAAQQ' }),
      ended: [await transaction.end(), await committed(admin, one, [0, 1, 2, 3])],
    }
  })

  scenario('describes and lists a group', async admin => {
    const [one] = await prepare(admin)
    await one.join({ instanceId: 'instance', rackId: 'rack', serverAssignor: 'range' })
    const asClassic = async (version: number) => {
      const [group] = (await admin.client.request(DescribeGroups, version, { groups: [admin.group] })).groups
      return { error: nameOf(group!), state: group!.groupState, members: group!.members.length }
    }
    return {
      version0: await described(admin, 0),
      version1: await described(admin, 1),
      unknown: nameOf(await admin.consumerGroup(1, admin.name('none'))),
      noId: nameOf(await admin.consumerGroup(1, '')),
      asStreams: nameOf(await admin.streamsGroup()),
      asClassic: { version5: await asClassic(5), version6: await asClassic(6) },
      listed: await admin.listed(),
      byType: [
        await admin.listed({ typesFilter: ['Consumer'] }),
        await admin.listed({ typesFilter: ['classic', 'streams'] }),
      ],
      byState: [
        await admin.listed({ statesFilter: ['stable'] }),
        await admin.listed({ statesFilter: ['Reconciling'] }),
      ],
    }
  })

  scenario('changes the type of an empty group, which keeps its offsets', async admin => {
    const [one] = await prepare(admin)
    const [classic, thread] = [new ClassicConsumer(admin), new StreamsThread(admin, 'thread')]
    return {
      simple: [await commit(admin, outsider), await admin.listed(), await outline(admin)],
      consumer: [await one.join(), await admin.listed(), await committed(admin)],
      streamsMeanwhile: await thread.join(),
      emptyConsumer: [await one.leave(), await thread.join()],
      classic: [await classic.join(), await classic.sync([0]), await admin.listed(), await committed(admin)],
      streamsInClassic: await thread.join(),
      streams: [await classic.leave(), await thread.join(), await admin.listed(), await committed(admin)],
      othersMeanwhile: [await one.join(), await new ClassicConsumer(admin).join()],
      emptyStreams: [await thread.leave(), await one.join()],
      classicAgain: [await new ClassicConsumer(admin).join(), await committed(admin)],
    }
  })

  scenario('upgrades a running classic group, and downgrades it again', async admin => {
    const [one] = await prepare(admin)
    const classic = new ClassicConsumer(admin)
    return {
      classic: [await classic.join(), await classic.sync([0, 1, 2, 3])],
      upgraded: [await one.join(), await admin.listed()],
      described: await described(admin),
      told: await classic.heartbeat(),
      commits: [await commit(admin, classic, { version: 8 }), await commit(admin, { ...classic, epoch: 7 })],
      rejoined: [await classic.join(), await classic.sync(), await classic.heartbeat()],
      wrongGeneration: await classic.heartbeat(1),
      got: [await one.send(), await outline(admin)],
      otherProtocolType: await new ClassicConsumer(admin).join({ protocolType: 'connect' }),
      downgraded: [await one.leave(), await admin.listed(), await classic.heartbeat()],
      leads: [await classic.join(), await classic.sync([0, 1, 2, 3]), await admin.listed()],
      offset: await committed(admin),
    }
  })

  scenario('lets a cooperative classic member revoke and get partitions in a consumer group', async admin => {
    const [one, two] = await prepare(admin, { b: 1 })
    const classic = new ClassicConsumer(admin)
    const rejoin = async () => [await classic.join({ isCooperative: true }), await classic.sync()]
    await one.join()
    return {
      joined: [...(await rejoin()), await classic.heartbeat()],
      freed: [await one.send(), await one.acknowledge(), await classic.heartbeat()],
      got: [...(await rejoin()), await classic.heartbeat()],
      alone: [
        await two.join({ subscribedTopicNames: [admin.name('b')] }),
        await one.leave(),
        await two.send(),
      ],
      gotAll: [await classic.heartbeat(), ...(await rejoin())],
      mustRevoke: [await one.join(), await classic.heartbeat(), ...(await rejoin()), await one.send()],
      revoked: [await classic.heartbeat(), ...(await rejoin()), await one.send()],
      left: [await classic.leave(), await classic.heartbeat(), await one.send()],
    }
  })

  scenario('downgrades a group when a classic member replaces its last static member', async admin => {
    const [one] = await prepare(admin)
    const [first, second] = [new ClassicConsumer(admin), new ClassicConsumer(admin)]
    return {
      joined: await one.join({ instanceId: 'instance' }),
      paused: await one.leave({ instanceId: 'instance', memberEpoch: -2 }),
      replaced: [await first.join({ groupInstanceId: 'instance' }), await admin.listed(), await first.sync()],
      again: await second.join({ groupInstanceId: 'instance' }),
    }
  })

  scenario('does not upgrade a group whose assignments have user data', async admin => {
    const [one] = await prepare(admin)
    const classic = new ClassicConsumer(admin)
    await classic.join()
    await classic.sync([0], Buffer.from('private'))
    return [await one.join(), await classic.heartbeat(), await admin.listed()]
  })

  scenario('does not upgrade a group of another protocol type', async admin => {
    const [one] = await prepare(admin)
    const worker = new ClassicConsumer(admin)
    await worker.join({ protocolType: 'connect' })
    await worker.sync([0])
    return [await one.join(), await worker.heartbeat(), await admin.listed()]
  })
})
