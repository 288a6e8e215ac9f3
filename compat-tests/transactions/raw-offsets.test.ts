/**
 * Commits offsets of groups in transactions: with and without the group's generation, as members that the
 * group no longer has, and while others commit and read offsets of the same group.
 */
import { errorName } from '../../src/protocol/errors.ts'
import { DeleteGroups } from '../../src/protocol/messages/delete-groups.ts'
import { JoinGroup } from '../../src/protocol/messages/join-group.ts'
import { OffsetCommit } from '../../src/protocol/messages/offset-commit.ts'
import { OffsetDelete } from '../../src/protocol/messages/offset-delete.ts'
import { OffsetFetch } from '../../src/protocol/messages/offset-fetch.ts'
import { SyncGroup } from '../../src/protocol/messages/sync-group.ts'
import { TxnOffsetCommit } from '../../src/protocol/messages/txn-offset-commit.ts'
import type { RawClient } from '../../test/support/clients/raw-client.ts'
import { until } from '../../test/support/harness/process.ts'
import { type Scene, suite } from '../support/scenario.ts'
import { type GroupMember, onStage, protocols, type RawProducer, type Stage } from './raw-producer.ts'

/** Returns the offset that a group has committed for the first partition of a topic, or an error. */
async function committed(client: RawClient, group: string, topic: string, requireStable: boolean) {
  const topics = [{ name: topic, partitionIndexes: [0] }]
  const answer = await client.request(OffsetFetch, 7, { groupId: group, topics, requireStable })
  const { errorCode, committedOffset, metadata } = answer.topics![0]!.partitions[0]!
  const error = errorName(answer.errorCode || errorCode)
  return error === 'NONE' ? `${committedOffset} ${metadata}` : error
}

async function bothViews(client: RawClient, group: string, topic: string): Promise<string> {
  const [any, stable] = [
    await committed(client, group, topic, false),
    await committed(client, group, topic, true),
  ]
  return `${any}, stable: ${stable}`
}

/** Waits until no transaction has offsets for the group, and returns its offset. */
function settled(client: RawClient, group: string, topic: string): Promise<string> {
  return until('stable offsets', async () => {
    const offset = await committed(client, group, topic, true)
    return offset !== 'UNSTABLE_OFFSET_COMMIT' && offset
  })
}

/** Commits an offset without a transaction. */
async function commitPlain(client: RawClient, group: string, topic: string, committedOffset: number) {
  const partitions = [{ partitionIndex: 0, committedOffset, committedMetadata: 'plain' }]
  const answer = await client.request(OffsetCommit, 7, {
    groupId: group,
    generationIdOrMemberEpoch: -1,
    memberId: '',
    topics: [{ name: topic, partitions }],
  })
  return errorName(answer.topics[0]!.partitions[0]!.errorCode)
}

/** A subscription without topics. Apache Kafka does not answer if it is not valid. */
const assignors = [{ name: 'range', metadata: Buffer.from('000000000000ffffffff', 'hex') }]

async function join(client: RawClient, group: string, groupInstanceId: string | null = null) {
  const joined = await client.request(JoinGroup, 5, {
    groupId: group,
    sessionTimeoutMs: 60_000,
    rebalanceTimeoutMs: 60_000,
    memberId: await newMemberId(client, group, groupInstanceId),
    groupInstanceId,
    protocolType: 'consumer',
    protocols: assignors,
  })
  const { memberId, generationId } = joined
  await client.request(SyncGroup, 3, {
    groupId: group,
    generationId,
    memberId,
    groupInstanceId,
    assignments: [{ memberId, assignment: Buffer.alloc(0) }],
  })
  return { group, memberId, generationId, groupInstanceId }
}

/** Returns the id of a new member. It is empty for a static one. */
async function newMemberId(client: RawClient, group: string, groupInstanceId: string | null) {
  if (groupInstanceId !== null) return ''
  const { memberId } = await client.request(JoinGroup, 5, {
    groupId: group,
    sessionTimeoutMs: 60_000,
    rebalanceTimeoutMs: 60_000,
    memberId: '',
    protocolType: 'consumer',
    protocols: assignors,
  })
  return memberId
}

/** Begins a transaction if the protocol requires that, and commits an offset in it. */
async function commitIn(producer: RawProducer, member: GroupMember, topic: string, offset: number) {
  if (producer.versions.endTxn < 5) await producer.addOffsets(member.group)
  return producer.commitOffset(member, topic, offset)
}

type Play = (stage: Stage, producer: RawProducer, group: string) => Promise<unknown>

suite('raw transactional offsets', scenario => {
  for (const [protocol, versions] of Object.entries(protocols)) {
    const play = (title: string, run: Play) =>
      scenario(`${title}, in the ${protocol} protocol`, (fixture: Scene) =>
        onStage(fixture, async stage => {
          const producer = stage.producer({ versions })
          await producer.init()
          return run(stage, producer, fixture.name('group'))
        }),
      )

    play('commits and aborts offsets', async ({ client, topic }, producer, group) => {
      const steps = [await bothViews(client, group, topic)]
      for (const [offset, isCommit] of [
        [5, true],
        [6, false],
        [3, true],
      ] as const) {
        steps.push(await commitIn(producer, { group }, topic, offset), await bothViews(client, group, topic))
        steps.push(await producer.end(isCommit), await settled(client, group, topic))
      }
      return steps
    })

    play('keeps a later plain commit', async ({ client, topic }, producer, group) => {
      const steps = [await commitIn(producer, { group }, topic, 5)]
      steps.push(`${await commitPlain(client, group, topic, 9)}`, await bothViews(client, group, topic))
      steps.push(await producer.commit(), await settled(client, group, topic))
      await commitPlain(client, group, topic, 1)
      steps.push(await commitIn(producer, { group }, topic, 5), await producer.commit())
      return [...steps, await settled(client, group, topic)]
    })

    play('deletes a group while a transaction commits offsets', async (stage, producer, group) => {
      const { client, topic } = stage
      await commitPlain(client, group, topic, 1)
      const steps: unknown[] = [await commitIn(producer, { group }, topic, 5)]
      const topics = [{ name: topic, partitions: [{ partitionIndex: 0 }] }]
      const cleared = await client.request(OffsetDelete, 0, { groupId: group, topics })
      steps.push(cleared.errorCode, cleared.topics, await bothViews(client, group, topic))
      const deleted = await client.request(DeleteGroups, 2, { groupsNames: [group] })
      steps.push(errorName(deleted.results[0]!.errorCode), await bothViews(client, group, topic))
      return [...steps, await producer.commit(), await settled(client, group, topic)]
    })

    play('commits only for members of the group', async ({ client, topic }, producer, group) => {
      const member = await join(client, group)
      const commit = (other: Partial<GroupMember>) =>
        commitIn(producer, { ...member, ...other }, topic, 5).then(error => [error, Object.keys(other)])
      const steps = [
        await commit({}),
        await commit({ generationId: member.generationId + 1 }),
        await commit({ generationId: member.generationId - 1 }),
        await commit({ memberId: 'nobody' }),
        await commit({ generationId: -1, memberId: '' }),
        await commit({ generationId: -1 }),
        await commit({ memberId: '' }),
        await commit({ groupInstanceId: 'nobody' }),
        await commit({ group: `${group}-none` }),
        await commit({ group: '' }),
      ]
      return [...steps, await producer.commit(), await settled(client, group, topic)]
    })

    play('fences a static member that was replaced', async ({ client, topic }, producer, group) => {
      const first = await join(client, group, 'one')
      const steps = [await commitIn(producer, first, topic, 5), await producer.commit()]
      const second = await join(client, group, 'one')
      steps.push(await commitIn(producer, first, topic, 6), await commitIn(producer, second, topic, 7))
      return [...steps, await producer.commit(), await settled(client, group, topic)]
    })
  }

  scenario('names errors as each version of TxnOffsetCommit knows them', fixture =>
    onStage(fixture, async ({ topic, producer }) => {
      const zombie = producer({ versions: protocols.old })
      await zombie.init()
      const present = producer({ versions: protocols.old, id: zombie.id })
      await present.init()
      const member = { group: fixture.name('group') }
      const answers: Record<string, unknown> = {}
      for (let version = 0; version <= TxnOffsetCommit.versions[1]; version++) {
        const versions = { ...protocols.old, commitOffsets: version }
        answers[`v${version}`] = {
          zombie: await zombie.copy(versions).commitOffset(member, topic, 1),
          notAdded: await present.copy(versions).commitOffset(member, topic, 1),
          unknownTopic: await present.copy(versions).commitOffset(member, 'no-such-topic', 1),
        }
      }
      return answers
    }),
  )
})
