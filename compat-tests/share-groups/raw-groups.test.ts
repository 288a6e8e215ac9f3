/**
 * Tests the coordinators of share groups (KIP-932) with single requests: members, settings, offsets, and the
 * stored state. The properties of a result are evaluated in their order, so each result reads as a story.
 */
import * as apis from '../../src/protocol/messages/index.ts'
import { until } from '../../test/support/harness/process.ts'
import { type Admin, nameOf } from '../group-protocols/admin.ts'
import { ClassicConsumer, Consumer, counted, StreamsThread } from '../group-protocols/raw-members.ts'
import { commit, committed, deleteOffset, outsider } from '../group-protocols/raw-offsets.ts'
import { groupSuite } from '../group-protocols/suite.ts'
import { alterOffset, createQueue, deleteOffsets, describeGroup, lag, offsets } from './queue.ts'
import { Member } from './raw-member.ts'
import { Worker } from './raw-worker.ts'

const membersOf = (admin: Admin) => ['one', 'two', 'three'].map(id => new Member(admin, id)) as Three
type Three = [Member, Member, Member]

async function outline(admin: Admin): Promise<string> {
  const group = await describeGroup(admin)
  if (group.errorCode !== 0) return nameOf(group)
  const target = group.assignmentEpoch === group.groupEpoch ? '' : ', the target is behind'
  return `${group.groupState}, ${group.members.length} members${target}`
}

/** Returns the error for each of some values of a setting of the group. */
async function validate(admin: Admin, name: string, values: readonly (string | number)[]) {
  const errors: string[] = []
  for (const value of values) {
    const configs = [{ name, value: String(value), configOperation: 0 }]
    const resources = [{ resourceType: 32, resourceName: admin.group, configs }]
    const answer = await admin.client.request(apis.IncrementalAlterConfigs, 1, {
      resources,
      validateOnly: true,
    })
    errors.push(`${admin.shortName(String(value))}: ${nameOf(answer.responses[0]!)}`)
  }
  return errors
}

/** Returns functions that send the APIs 83 to 87 for one partition, as brokers do. */
function stateOf(admin: Admin, { groupId = admin.group, topicId = admin.topicId('a'), partition = 0 } = {}) {
  const { client } = admin
  const about = <T>(fields: T) => ({ groupId, topics: [{ topicId, partitions: [{ partition, ...fields }] }] })
  const resultOf = <T extends { errorCode: number }>(answer: {
    results: readonly { partitions: readonly T[] }[]
  }) => {
    const result = answer.results[0]?.partitions[0]
    if (!result) return 'no result'
    const { errorCode, errorMessage, partition, ...rest } = result as T & Record<string, unknown>
    return errorCode === 0 && Object.keys(rest).length > 0 ? JSON.stringify(rest) : nameOf(result)
  }
  return {
    initialize: (stateEpoch: number, startOffset: number) =>
      client.request(apis.InitializeShareGroupState, 0, about({ stateEpoch, startOffset })).then(resultOf),
    async read(leaderEpoch: number) {
      const answer = await client.request(apis.ReadShareGroupState, 0, about({ leaderEpoch }))
      const state = answer.results[0]?.partitions[0]
      if (state?.errorCode !== 0) return resultOf(answer)
      const ranges = state.stateBatches.map(one => ` ${Object.values(one).join(':')}`)
      return `epoch ${state.stateEpoch}, from ${state.startOffset}${ranges.join('')}`
    },
    /** A range is `FIRST:LAST:STATE:COUNT`. */
    write(fields: Record<string, number>, ...ranges: string[]) {
      const stateBatches = ranges.map(range => {
        const [firstOffset = 0, lastOffset = 0, deliveryState = 0, deliveryCount = 0] = range
          .split(':')
          .map(Number)
        return { firstOffset, lastOffset, deliveryState, deliveryCount }
      })
      const usual = { stateEpoch: 5, leaderEpoch: 3, startOffset: -1, deliveryCompleteCount: 0, stateBatches }
      return client.request(apis.WriteShareGroupState, 1, about({ ...usual, ...fields })).then(resultOf)
    },
    summary: () =>
      client.request(apis.ReadShareGroupStateSummary, 1, about({ leaderEpoch: 0 })).then(resultOf),
    delete: () => client.request(apis.DeleteShareGroupState, 0, about({})).then(resultOf),
  }
}

groupSuite('raw share groups', scenario => {
  scenario('refuses invalid heartbeats', async admin => {
    await admin.createTopics({ a: 1 })
    const [one] = membersOf(admin)
    return {
      noGroup: await one.join({ groupId: '' }),
      noMemberId: await one.join({ memberId: '' }),
      longMemberId: await one.join({ memberId: 'x'.repeat(37) }),
      emptyRack: await one.join({ rackId: '' }),
      noSubscription: await one.join({ subscribedTopicNames: null }),
      noTopics: await one.join({ subscribedTopicNames: [] }),
      staticLeave: await one.send({ memberEpoch: -2 }),
      unknownGroup: await one.send({ memberEpoch: 1, groupId: admin.name('none') }),
      leaveOfUnknownGroup: await one.leave({ groupId: admin.name('none') }),
      unknownTopic: await one.join({ subscribedTopicNames: [admin.name('none')] }),
      unknownMember: await one.send({ memberId: 'nobody' }),
    }
  })

  scenario('joins, keeps and removes a single member', async admin => {
    await admin.createTopics({ a: 2 })
    const [one] = membersOf(admin)
    return {
      joined: [await one.join(), one.last.memberId, one.last.heartbeatIntervalMs > 0],
      assigned: await one.comesToHave('a×2'),
      asBefore: await one.send(),
      complete: await one.subscribe('a'),
      joinedAgain: await one.join(),
      stable: [await outline(admin), await admin.listed()],
      deletedTooEarly: await admin.deleteGroup(),
      left: [await one.leave(), one.last.memberId, one.last.memberEpoch, one.last.heartbeatIntervalMs],
      leftAgain: await one.leave(),
      empty: [await outline(admin), await admin.listed()],
      deleted: [await admin.deleteGroup(), await outline(admin), await admin.listed()],
      deletedAgain: await admin.deleteGroup(),
    }
  })

  scenario('accepts the previous epoch, and fences all others', async admin => {
    await createQueue(admin)
    const [one, two, three] = membersOf(admin)
    await one.join()
    const oldest = one.epoch
    await two.join()
    await one.send()
    const previous = one.epoch
    await three.join()
    await one.send()
    return {
      grows: oldest < previous && previous < one.epoch,
      oldest: await one.send({ memberEpoch: oldest }),
      future: await one.send({ memberEpoch: one.epoch + 1 }),
      stillThere: await outline(admin),
      previous: [await one.send({ memberEpoch: previous }), one.epoch === three.epoch],
      joinedAgain: await one.join(),
    }
  })

  scenario('lets members share a partition, and follows their topics', async admin => {
    await createQueue(admin)
    const [one, two] = membersOf(admin)
    const getsMore = (member: Member) =>
      until('more partitions', async () => (await member.send()) && member.has !== 'a×1' && member.has)
    return {
      shared: [await one.join(), await two.join(), await one.comesToHave('a×1')],
      grown: await admin.growTopic('a', 4).then(() => Promise.all([one, two].map(getsMore))),
      left: await two.leave().then(() => one.comesToHave('a×4')),
      subscribed: await one.subscribe('a', 'b'),
      created: await admin.createTopics({ b: 1 }).then(() => one.comesToHave('a×4 b×1')),
      deleted: await admin.deleteTopic('a').then(() => one.comesToHave('b×1')),
      offsets: await until('no offsets of a', async () => {
        const lines = await offsets(admin)
        return lines.length === 1 && lines
      }),
    }
  })

  scenario('limits the members, and removes those that are silent', async admin => {
    await createQueue(admin)
    const members = Array.from({ length: 6 }, (_, index) => new Member(admin, `member-${index}`))
    const joined: string[] = []
    for (const member of members) joined.push(await member.join())
    for (const member of members) await member.leave()
    await admin.configure({ 'share.session.timeout.ms': '1000' })
    await members[0]!.join()
    await until('an empty group', async () => (await admin.listed()).endsWith('Empty'))
    return { joined, silent: await members[0]!.send() }
  })

  scenario('describes and lists a group', async admin => {
    await createQueue(admin, { partitions: 2 })
    const [one] = membersOf(admin)
    await one.join({ rackId: 'rack' })
    const { groupId, groupEpoch, assignmentEpoch, members, ...group } = await describeGroup(admin)
    const asClassic = async (version: number) => {
      const answer = await admin.client.request(apis.DescribeGroups, version, { groups: [admin.group] })
      return answer.groups.map(one => `${nameOf(one)} ${one.groupState}, ${one.members.length} members`)[0]
    }
    return {
      group,
      members: members.map(member => ({
        ...member,
        memberEpoch: member.memberEpoch === groupEpoch,
        subscribedTopicNames: member.subscribedTopicNames.map(admin.shortName),
        assignment: counted(member.assignment.topicPartitions, one => admin.shortName(one.topicName)),
      })),
      unknown: [
        nameOf(await describeGroup(admin, admin.name('none'))),
        nameOf(await describeGroup(admin, '')),
      ],
      filtered: [
        await admin.listed({ typesFilter: ['Share'] }),
        await admin.listed({ typesFilter: ['consumer'] }),
      ],
      asClassic: [await asClassic(5), await asClassic(6)],
      asOthers: [nameOf(await admin.consumerGroup()), nameOf(await admin.streamsGroup())],
    }
  })

  scenario('never changes its type, and has no committed offsets', async admin => {
    await createQueue(admin)
    const [one] = membersOf(admin)
    const [consumers, committers] = [admin.name('consumers'), admin.name('committers')]
    await new Consumer(admin, 'one').join({ groupId: consumers })
    const topics = [
      {
        name: admin.name('a'),
        partitions: [{ partitionIndex: 0, committedOffset: 0, committedMetadata: '' }],
      },
    ]
    await admin.client.request(apis.OffsetCommit, 9, { groupId: committers, memberId: '', topics })
    return {
      consumer: await new Consumer(admin, 'one').join(),
      streams: await new StreamsThread(admin, 'one').join(),
      classic: await new ClassicConsumer(admin).join(),
      offsets: [await commit(admin, outsider), await committed(admin), await deleteOffset(admin, 'a')],
      inConsumerGroup: [
        await one.join({ groupId: consumers }),
        nameOf(await describeGroup(admin, consumers)),
        await offsets(admin, undefined, consumers),
        await alterOffset(admin, 0, { groupId: consumers }),
        await deleteOffsets(admin, 'a', consumers),
      ],
      inEmptyClassicGroup: await one.join({ groupId: committers }),
    }
  })

  scenario('has settings with defaults and bounds', async admin => {
    await admin.createTopics({ a: 1 })
    const tried = {
      'share.auto.offset.reset': [
        'earliest',
        'none',
        'by_duration:PT1H',
        'by_duration:1h',
        'by_duration:-PT1H',
      ],
      'share.isolation.level': ['read_committed', 'serializable'],
      'share.delivery.count.limit': [1, 2, 10, 11],
      'share.partition.max.record.locks': [99, 100, 4000, 4001],
      'share.record.lock.duration.ms': [999, 1000, 60_000, 60_001],
      'share.session.timeout.ms': [999, 1000, 60_000, 60_001],
      'share.heartbeat.interval.ms': [99, 100, 15_000, 15_001],
      'share.assignment.interval.ms': [-1, 0, 15_000, 15_001],
      'share.renew.acknowledge.enable': ['false', 'maybe'],
      'errors.deadletterqueue.copy.record.enable': ['true', 'maybe'],
      'errors.deadletterqueue.topic.name': ['dlq.none', 'no-prefix', '', '__letters'],
    }
    const errors: Record<string, string[]> = {}
    for (const [name, values] of Object.entries(tried)) errors[name] = await validate(admin, name, values)
    return {
      defaults: await admin.settings(Object.keys(tried)),
      ofTopic: await admin.settings(['errors.deadletterqueue.group.enable'], 'a'),
      errors,
      heartbeatAfterSession: await admin.configure({
        'share.session.timeout.ms': '2000',
        'share.heartbeat.interval.ms': '2000',
      }),
    }
  })

  scenario('describes offsets', async admin => {
    await createQueue(admin, { partitions: 2, batches: [5, 5] })
    await admin.createTopics({ b: 1 })
    const worker = new Worker(admin, 'one')
    return {
      beforeFirstFetch: await offsets(admin),
      taken: await worker.take(),
      inTheMiddle: [await worker.ack('accept 3-4', 'reject 5', 'release 6'), await offsets(admin)],
      all: [await worker.ack('accept 0-2', 'accept 7-9'), await lag(admin)],
      notOfTheGroup: await offsets(admin, { b: [0], none: [0] }),
      noTopics: await offsets(admin, {}),
      unknownGroup: await offsets(admin, undefined, admin.name('none')),
      topicOfUnknownGroup: await offsets(admin, { a: [0] }, admin.name('none')),
      noGroup: await offsets(admin, undefined, ''),
    }
  })

  scenario('alters offsets', async admin => {
    await createQueue(admin, { batches: [10] })
    const [member, worker, groupId] = [new Member(admin, 'one'), new Worker(admin, 'one'), admin.name('new')]
    await member.join()
    await worker.take()
    await worker.ack('accept 0-4', 'release 5-9')
    await worker.quit()
    return {
      tooEarly: await alterOffset(admin, 3),
      altered: await member.leave().then(() => alterOffset(admin, 3)),
      withoutFetch: await offsets(admin),
      countsAreForgotten: await member.join().then(() => worker.take()),
      beyondTheEnd: await member.leave().then(() => alterOffset(admin, 100)),
      described: await offsets(admin),
      unknown: [
        await alterOffset(admin, 0, { topic: 'none' }),
        await alterOffset(admin, 0, { partition: 1 }),
      ],
      noGroup: await alterOffset(admin, 0, { groupId: '' }),
      newGroup: [await alterOffset(admin, 7, { groupId }), await offsets(admin, undefined, groupId)],
      stateOfNewGroup: (await describeGroup(admin, groupId)).groupState,
    }
  })

  scenario('deletes offsets, alone and with their group', async admin => {
    await createQueue(admin, { batches: [3] })
    await admin.createTopics({ b: 1 })
    const [member, worker] = [new Member(admin, 'one'), new Worker(admin, 'one')]
    const workOff = async () => {
      await member.join()
      await member.comesToHave('a×1')
      return [await worker.take(), await worker.ack('accept 0-2').finally(() => worker.quit())]
    }
    return {
      first: await workOff(),
      tooEarly: await deleteOffsets(admin),
      left: await member.leave(),
      unknown: [await deleteOffsets(admin, 'none'), await deleteOffsets(admin, 'b')],
      unknownGroup: [
        await deleteOffsets(admin, 'a', admin.name('none')),
        await deleteOffsets(admin, 'a', ''),
      ],
      deleted: [await deleteOffsets(admin), await offsets(admin), await deleteOffsets(admin)],
      second: await workOff(),
      groupDeleted: [await member.leave(), await admin.deleteGroup(), await offsets(admin, { a: [0] })],
      third: await workOff(),
    }
  })

  scenario('finds the coordinator of a share partition, whose topic is not compacted', async admin => {
    await createQueue(admin)
    const key = `${admin.group}:${admin.topicId('a')}`
    const find = async (key: string, version = 6) => {
      const answer = await admin.client.request(apis.FindCoordinator, version, {
        keyType: 2,
        coordinatorKeys: [key],
      })
      return answer.coordinators.map(one => `${nameOf(one)}, node ${one.nodeId}`)[0]
    }
    const resourceName = '__share_group_state'
    const resources = [
      { resourceType: 2, resourceName, configurationKeys: ['cleanup.policy', 'retention.ms'] },
    ]
    const { results } = await admin.client.request(apis.DescribeConfigs, 4, { resources })
    const { topics } = await admin.client.request(apis.Metadata, 9, { topics: [{ name: resourceName }] })
    return {
      found: [await find(`${key}:0`), await find(`with:colon:${key}:7`)],
      oldVersion: await find(`${key}:0`, 5),
      invalid: [
        await find(admin.group),
        await find(key),
        await find(`${key}:x`),
        await find('group:no id:0'),
      ],
      settings: results[0]!.configs.map(({ name, value }) => `${name}=${value}`).sort(),
      isInternal: topics[0]!.isInternal,
    }
  })

  scenario('stores the state of a share partition, and fences old epochs', async admin => {
    await createQueue(admin)
    const state = stateOf(admin, { groupId: admin.name('state') })
    const all = async (one: typeof state) => [
      await one.read(3),
      await one.write({}),
      await one.summary(),
      await one.delete(),
    ]
    const withInitialize = async (one: typeof state) => [await one.initialize(5, 0), ...(await all(one))]
    return {
      uninitialized: await all(state),
      initialized: [await state.initialize(5, 10), await state.summary(), await state.read(3)],
      written: [
        await state.write({ startOffset: 10, deliveryCompleteCount: 5 }, '10:19:0:2', '20:24:2:1'),
        await state.summary(),
      ],
      lowerCount: [await state.write({}, '10:11:2:1'), await state.read(3)],
      higherState: [await state.write({}, '12:13:2:2'), await state.read(3)],
      higherCount: [await state.write({}, '13:14:0:3'), await state.read(3)],
      moved: [await state.write({ startOffset: 14 }), await state.read(3)],
      movedBack: [await state.write({ startOffset: 12 }), await state.read(3)],
      newLeader: [await state.read(4), await state.write({}), await state.read(3)],
      oldState: [await state.write({ leaderEpoch: 4, stateEpoch: 4 }), await state.initialize(4, 0)],
      initializedAgain: [await state.initialize(6, 2), await state.summary(), await state.read(4)],
      deleted: [await state.delete(), await state.summary()],
      unknownTopic: await withInitialize(stateOf(admin, { topicId: 'AAAAAAAAAAAAAAAAAAAABw' })),
      unknownPartition: await withInitialize(stateOf(admin, { partition: 1 })),
      negativePartition: await withInitialize(stateOf(admin, { partition: -1 })),
      noGroup: await withInitialize(stateOf(admin, { groupId: '' })),
    }
  })
})
