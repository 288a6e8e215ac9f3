/** Plays a consumer of the topic `orders`, request by request. */
import { expect } from 'vitest'
import { encode } from '../../../src/protocol/codec.ts'
import { ConsumerProtocolAssignment } from '../../../src/protocol/internal/consumer-protocol.ts'
import { FindCoordinator } from '../../../src/protocol/messages/find-coordinator.ts'
import { JoinGroup } from '../../../src/protocol/messages/join-group.ts'
import { OffsetCommit } from '../../../src/protocol/messages/offset-commit.ts'
import { SyncGroup } from '../../../src/protocol/messages/sync-group.ts'
import { subscription } from '../harness/group-script.ts'
import type { RawClient } from './raw-client.ts'

/**
 * Joins a group as its only member, and assigns all partitions of `orders` to this member. Returns the member
 * id.
 */
export async function joinGroup(client: RawClient, groupId: string): Promise<string> {
  await client.request(FindCoordinator, 3, { key: groupId })
  const joined = await client.request(JoinGroup, 3, {
    groupId,
    sessionTimeoutMs: 10_000,
    rebalanceTimeoutMs: 10_000,
    memberId: '',
    protocolType: 'consumer',
    protocols: [{ name: 'range', metadata: subscription(['orders']) }],
  })
  const { memberId, generationId } = joined
  const assigned = encode(ConsumerProtocolAssignment, 0, {
    assignedPartitions: [{ topic: 'orders', partitions: [1, 0] }],
  })
  const assignment = Buffer.concat([Buffer.from([0, 0]), assigned])
  const assignments = [{ memberId, assignment }]
  const synced = await client.request(SyncGroup, 3, { groupId, generationId, memberId, assignments })
  expect(synced.errorCode).toBe(0)
  return memberId
}

export async function commit(client: RawClient, groupId: string, committedOffset: number) {
  await client.request(FindCoordinator, 3, { key: groupId })
  const partitions = [{ partitionIndex: 0, committedOffset, committedMetadata: 'note' }]
  const topics = [{ name: 'orders', partitions }]
  return client.request(OffsetCommit, 7, { groupId, generationIdOrMemberEpoch: -1, memberId: '', topics })
}
