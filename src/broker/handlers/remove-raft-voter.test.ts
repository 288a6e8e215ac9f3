import { expect, test } from 'vitest'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { AddRaftVoter } from '../../protocol/messages/add-raft-voter.ts'
import { RemoveRaftVoter } from '../../protocol/messages/remove-raft-voter.ts'
import { UnregisterBroker } from '../../protocol/messages/unregister-broker.ts'

test('a broker that is gone for good is removed from the cluster', () =>
  SimulatedCluster.play(async cluster => {
    const { cluster: node } = cluster.brokers.get(1)!.context
    const gone = [2, 3].find(id => id !== node.controllerId)!
    const other = 5 - gone
    await cluster.createTopic('t', [[gone, other]])
    const { metadataDirectoryId } = cluster.brokers.get(gone)!.context.cluster
    const voter = { clusterId: null, voterId: gone, voterDirectoryId: metadataDirectoryId }
    const remove = async () => (await cluster.ask(1, RemoveRaftVoter, voter)).errorCode
    const unregister = async () => (await cluster.ask(1, UnregisterBroker, { brokerId: gone })).errorCode
    expect(await unregister()).toBe(ErrorCode.INVALID_REQUEST)

    cluster.hosts.get(gone)!.kill()
    await cluster.until(() => !node.quorum!.isAlive(gone))
    await cluster.pause(1_000)
    const add = await cluster.ask(1, AddRaftVoter, { ...voter, listeners: [], timeoutMs: 1_000 })
    expect(add.errorCode).toBe(ErrorCode.DUPLICATE_VOTER)
    expect(await unregister()).toBe(ErrorCode.INVALID_REQUEST) // it still has a partition
    expect(await remove()).toBe(ErrorCode.NONE)
    await cluster.until(() => node.metadata.quorum?.voters.length === 2)
    expect(await remove()).toBe(ErrorCode.VOTER_NOT_FOUND)
  }))
