/**
 * Searches the files of all brokers for deleted records, after the times in docs/reference/deletions.md.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { DeleteRecords } from '../../src/protocol/messages/delete-records.ts'
import { filesWith } from '../support/checkers/folder-contents.ts'
import { entriesOf } from '../support/checkers/replica-contents.ts'
import { SimulatedCluster } from '../support/fixtures/simulated-cluster.ts'

const SECRET = 'the-secret'
const settings = { 'loggerhead.journal.bytes': 1 << 20 }

async function secretsOn(cluster: SimulatedCluster, nodes = cluster.nodes): Promise<string[]> {
  const found = nodes.map(nodeId => filesWith(SECRET, cluster.hosts.get(nodeId)!.disk, '/data'))
  return (await Promise.all(found)).flat()
}

async function passMinutes(cluster: SimulatedCluster, minutes: number): Promise<void> {
  for (let i = 0; i < 4 * minutes; i++) {
    cluster.simulation.schedule.skip(14_000)
    await cluster.pause(1_000)
  }
}

async function deleteRecords(cluster: SimulatedCluster, offset: number): Promise<void> {
  const topics = [{ name: 't', partitions: [{ partitionIndex: 0, offset }] }]
  const answer = await cluster.ask(cluster.leadersOf('t', 1)[0]!, DeleteRecords, { topics, timeoutMs: 5_000 })
  expect(answer.topics[0]!.partitions).toMatchObject([{ errorCode: 0 }])
}

test('a replica that has moved away, and then its deleted topic, are gone within a minute', () =>
  SimulatedCluster.playOn({ brokers: 3, settings }, async cluster => {
    await cluster.createTopic('t', [[1, 2, 3]])
    await cluster.produce('t', [SECRET])
    await cluster.reassign('t', [1, 2])
    await cluster.until(() => !cluster.findPartition(3))
    await cluster.pause(35_000)
    expect(await secretsOn(cluster, [3])).toEqual([])
    expect(await secretsOn(cluster)).not.toEqual([])
    await cluster.deleteTopic('t')
    await cluster.pause(35_000)
    expect(await secretsOn(cluster)).toEqual([])
  }))

test('DeleteRecords erases records on all replicas, and a new replica copies the rest', () =>
  SimulatedCluster.playOn({ brokers: 3, settings }, async cluster => {
    await cluster.createTopic('t', [[1, 2]])
    await cluster.produce('t', [SECRET])
    await cluster.produce('t', [SECRET, 'kept'])
    await deleteRecords(cluster, 2)
    await passMinutes(cluster, 7)
    expect(await secretsOn(cluster)).toEqual([])
    await cluster.reassign('t', [3])
    await cluster.until(() => !cluster.findPartition(1) && !cluster.findPartition(2))
    await cluster.produce('t', [SECRET])
    expect(await entriesOf(cluster.partitionOn(3))).toEqual([
      { offset: 2, value: 'kept' },
      { offset: 3, value: SECRET },
    ])
    await deleteRecords(cluster, -1)
    await passMinutes(cluster, 15)
    expect(await secretsOn(cluster)).toEqual([])
  }))
