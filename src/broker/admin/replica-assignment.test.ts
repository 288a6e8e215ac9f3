import { expect, test } from 'vitest'
import { RawClient } from '../../../test/support/clients/raw-client.ts'
import { startLiveBroker } from '../../../test/support/fixtures/live-broker.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { AssignReplicasToDirs } from '../../protocol/messages/assign-replicas-to-dirs.ts'
import { buildBatch } from '../../protocol/record.ts'

const NODES = [1, 2, 3]

test('every broker of a cluster can move a replica to another of its log directories', () =>
  SimulatedCluster.play(
    async cluster => {
      await cluster.createTopic('t', [NODES])
      const on = (id: number) => {
        const { cluster: node, directories } = cluster.brokers.get(id)!.context
        return { node, directories, partition: node.partitions.find('t', 0)! }
      }
      const leader = on(cluster.leadersOf('t', 1)[0]!).partition
      const append = async (value: string) => {
        const timestamp = cluster.client.clock.wall()
        await (await leader.append(buildBatch([{ value, timestamp }]), null)).done
      }
      await append('before')
      const moved = new Map<number, string>()
      for (const id of NODES) {
        const { node, directories, partition } = on(id)
        const target = directories.find(({ root }) => root !== partition.log.root)!
        moved.set(id, target.root)
        node.moves.begin(partition, target)
        await cluster.until(() => node.moves.count === 0)
        expect(partition.log.root).toBe(target.root)
      }
      await append('after')
      for (const id of NODES) {
        await cluster.until(() => on(id).partition.log.committedEnd === 2)
        const named = on(id).node.metadata.findTopic('t')!.partitions[0]!.voters
        const roots = named.map(({ nodeId, directoryId }) => {
          return on(nodeId).directories.find(one => one.directoryId === directoryId)?.root
        })
        expect(roots).toEqual(NODES.map(nodeId => moved.get(nodeId)))
      }
    },
    { 'log.dirs': '/data/a,/data/b' },
  ))

test('clients cannot assign replicas to directories', async () => {
  const { broker } = await startLiveBroker()
  const client = await RawClient.connect(broker.port)
  const answer = await client.request(AssignReplicasToDirs, 0, { brokerId: 1, directories: [] })
  expect(answer.errorCode).toBe(ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
  await client.close()
})
