import { expect, test } from 'vitest'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { buildBatch } from '../../protocol/record.ts'

test('a leader whose disk hangs lets another broker take over', () =>
  SimulatedCluster.play(async cluster => {
    await cluster.createTopic('t', [[1, 2, 3]])
    await cluster.until(() => cluster.leadersOf('t', 1)[0] === 1)
    const append = async (nodeId: number, value: string) => {
      const partition = cluster.partitionOn(nodeId)
      const timestamp = cluster.client.clock.wall()
      await (await partition.append(buildBatch([{ value, timestamp }]), null)).done
    }
    const healed = Promise.withResolvers<void>()
    const heal = cluster.hosts.get(1)!.disk.fail({
      on: ['write', 'sync'],
      times: Infinity,
      wait: () => healed.promise,
    })
    await expect(append(1, 'unconfirmed')).rejects.toThrow('the leader has changed')
    await cluster.until(() => cluster.leadersOf('t', 2)[0]! > 1, 1_000)
    await append(cluster.leadersOf('t', 2)[0]!, 'stored')

    heal()
    healed.resolve()
    const logOf = (id: number) => cluster.partitionOn(id).log
    await cluster.until(() => logOf(1).committedEnd === logOf(2).committedEnd)
  }))
