/** Commits, fetches and deletes the offsets of a scenario's group, in the name of any member and epoch. */
import { AddOffsetsToTxn } from '../../src/protocol/messages/add-offsets-to-txn.ts'
import { EndTxn } from '../../src/protocol/messages/end-txn.ts'
import { FindCoordinator } from '../../src/protocol/messages/find-coordinator.ts'
import { InitProducerId } from '../../src/protocol/messages/init-producer-id.ts'
import { OffsetCommit } from '../../src/protocol/messages/offset-commit.ts'
import { OffsetDelete } from '../../src/protocol/messages/offset-delete.ts'
import { OffsetFetch } from '../../src/protocol/messages/offset-fetch.ts'
import { TxnOffsetCommit } from '../../src/protocol/messages/txn-offset-commit.ts'
import { until } from '../../test/support/harness/process.ts'
import { type Admin, nameOf } from './admin.ts'

export interface Committer {
  id: string
  epoch: number
}

/** An admin client, or a consumer that has assigned its partitions itself. */
export const outsider: Committer = { id: '', epoch: -1 }

interface Commit {
  version?: number
  partitions?: readonly number[]
  offset?: number
  topicId?: string
  groupId?: string
}

/** Returns what a commit says of the topic `a`. */
function topicsOf(admin: Admin, { partitions = [0], offset = 5, topicId = admin.topicId('a') }: Commit) {
  const committed = { committedOffset: offset, committedMetadata: '' }
  const all = partitions.map(partitionIndex => ({ partitionIndex, ...committed }))
  return [{ name: admin.name('a'), topicId, partitions: all }]
}

const errorsOf = ({ topics }: { topics: readonly { partitions: readonly { errorCode: number }[] }[] }) =>
  topics.flatMap(({ partitions }) => partitions.map(nameOf)).join(' ')

export async function commit(admin: Admin, { id, epoch }: Committer, options: Commit = {}): Promise<string> {
  const request = { groupId: admin.group, memberId: id, generationIdOrMemberEpoch: epoch }
  const topics = topicsOf(admin, options)
  return errorsOf(await admin.client.request(OffsetCommit, options.version ?? 9, { ...request, topics }))
}

/** Returns the committed offsets of the topic `a`, or the error. */
export async function committed(admin: Admin, member?: Committer, partitionIndexes = [0]) {
  const topics = [{ name: admin.name('a'), partitionIndexes }]
  const asker = member && { memberId: member.id, memberEpoch: member.epoch }
  const groups = [{ groupId: admin.group, topics, ...asker }]
  // The markers of a transaction may still be on their way.
  return until('stable offsets', async () => {
    const group = (await admin.client.request(OffsetFetch, 9, { groups, requireStable: true })).groups[0]!
    if (group.errorCode !== 0) return nameOf(group)
    const offsets = group.topics[0]!.partitions.toSorted((a, b) => a.partitionIndex - b.partitionIndex)
    return offsets.every(one => one.errorCode === 0) && offsets.map(one => one.committedOffset).join(' ')
  })
}

export async function deleteOffset(admin: Admin, topic: string): Promise<string> {
  const topics = [{ name: admin.name(topic), partitions: [{ partitionIndex: 0 }] }]
  const answer = await admin.client.request(OffsetDelete, 0, { groupId: admin.group, topics })
  return answer.errorCode === 0 ? errorsOf(answer) : nameOf(answer)
}

/** Begins a transaction to which the group's offsets belong. */
export async function beginTransaction(admin: Admin) {
  const { client, group: transactionalId } = admin
  const { producerId, producerEpoch } = await until('a producer id', async () => {
    await client.request(FindCoordinator, 3, { key: transactionalId, keyType: 1 })
    const answer = await client.request(InitProducerId, 5, { transactionalId, transactionTimeoutMs: 60_000 })
    return answer.errorCode === 0 && answer
  })
  const producer = { transactionalId, producerId, producerEpoch }
  await client.request(AddOffsetsToTxn, 4, { ...producer, groupId: admin.group })
  return {
    async commit({ id, epoch }: Committer, options: Commit = {}): Promise<string> {
      const { version = 6, groupId = admin.group } = options
      const member = { groupId, memberId: id, generationIdOrMemberEpoch: epoch }
      const topics = topicsOf(admin, options)
      return errorsOf(await client.request(TxnOffsetCommit, version, { ...producer, ...member, topics }))
    },
    end: async () => nameOf(await client.request(EndTxn, 5, { ...producer, committed: true })),
  }
}
