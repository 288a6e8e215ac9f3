/** Plays a consumer of the topic `orders`, request by request. */
import { expect } from 'vitest'
import { encode } from '../../../src/protocol/codec.ts'
import { ErrorCode } from '../../../src/protocol/errors.ts'
import { ConsumerProtocolAssignment } from '../../../src/protocol/internal/consumer-protocol.ts'
import { FindCoordinator } from '../../../src/protocol/messages/find-coordinator.ts'
import { Heartbeat } from '../../../src/protocol/messages/heartbeat.ts'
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
  const { memberId, generationId } = await join(client, groupId)
  await sync(client, { groupId, generationId, memberId }, [assignmentOf(memberId, [1, 0])])
  return memberId
}

/** Forms a group in which the first client has partition 0 of `orders`, and the second partition 1. */
export async function joinGroupOfTwo(
  [first, second]: [RawClient, RawClient],
  groupId: string,
): Promise<void> {
  const memberId = await joinGroup(first, groupId)
  const joining = join(second, groupId)
  const heartbeat = () => first.request(Heartbeat, 1, { groupId, generationId: 1, memberId })
  await expect.poll(heartbeat).toMatchObject({ errorCode: ErrorCode.REBALANCE_IN_PROGRESS })
  const { generationId } = await join(first, groupId, memberId)
  const { memberId: otherId } = await joining
  await sync(first, { groupId, generationId, memberId }, [
    assignmentOf(memberId, [0]),
    assignmentOf(otherId, [1]),
  ])
  await sync(second, { groupId, generationId, memberId: otherId }, [])
}

function join(client: RawClient, groupId: string, memberId = '') {
  return client.request(JoinGroup, 3, {
    groupId,
    sessionTimeoutMs: 10_000,
    rebalanceTimeoutMs: 10_000,
    memberId,
    protocolType: 'consumer',
    protocols: [{ name: 'range', metadata: subscription(['orders']) }],
  })
}

async function sync(
  client: RawClient,
  member: { groupId: string; generationId: number; memberId: string },
  assignments: { memberId: string; assignment: Buffer }[],
): Promise<void> {
  expect((await client.request(SyncGroup, 3, { ...member, assignments })).errorCode).toBe(0)
}

function assignmentOf(memberId: string, partitions: number[]) {
  const assigned = encode(ConsumerProtocolAssignment, 0, {
    assignedPartitions: [{ topic: 'orders', partitions }],
  })
  return { memberId, assignment: Buffer.concat([Buffer.from([0, 0]), assigned]) }
}

export async function commit(client: RawClient, groupId: string, committedOffset: number) {
  await client.request(FindCoordinator, 3, { key: groupId })
  const partitions = [{ partitionIndex: 0, committedOffset, committedMetadata: 'note' }]
  const topics = [{ name: 'orders', partitions }]
  return client.request(OffsetCommit, 7, { groupId, generationIdOrMemberEpoch: -1, memberId: '', topics })
}
