/** Commits offsets for a very large number of groups, as fast as the broker accepts them. */
import { CreateTopics } from '../../src/protocol/messages/create-topics.ts'
import { FindCoordinator } from '../../src/protocol/messages/find-coordinator.ts'
import { OffsetCommit } from '../../src/protocol/messages/offset-commit.ts'
import { RawClient } from '../../test/support/clients/raw-client.ts'
import { TOPIC } from './committer.ts'

const AT_ONCE = 32

export async function commitMany(port: number, groups: number, partitions: number): Promise<void> {
  const client = await RawClient.connect(port)
  await client.request(CreateTopics, 5, {
    topics: [{ name: TOPIC, numPartitions: partitions, replicationFactor: 1, assignments: [], configs: [] }],
    timeoutMs: 10_000,
  })
  await client.request(FindCoordinator, 3, { key: 'group-0', keyType: 0 })
  let next = 0
  const work = async () => {
    for (let group = next++; group < groups; group = next++) await commitAll(client, group, partitions)
  }
  await Promise.all(Array.from({ length: AT_ONCE }, work))
  await client.close()
}

async function commitAll(client: RawClient, group: number, partitions: number): Promise<void> {
  const committed = Array.from({ length: partitions }, (_, partitionIndex) => {
    return { partitionIndex, committedOffset: group + partitionIndex, committedMetadata: '' }
  })
  const { topics } = await client.request(OffsetCommit, 8, {
    groupId: `group-${group}`,
    generationIdOrMemberEpoch: -1,
    memberId: '',
    topics: [{ name: TOPIC, partitions: committed }],
  })
  const refused = topics[0]!.partitions.find(({ errorCode }) => errorCode !== 0)
  if (refused) throw new Error(`a commit was refused with error ${refused.errorCode}`)
}
