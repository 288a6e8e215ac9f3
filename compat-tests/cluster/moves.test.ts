/** Moves partitions between the nodes of a cluster with Kafka's own tool, as operators do. */
import { expect } from 'vitest'
import { Produce } from '../../src/protocol/messages/produce.ts'
import { buildBatch } from '../../src/protocol/record.ts'
import {
  ask,
  type Cluster,
  createTopic,
  partitionsOf,
  whenInSync,
} from '../../test/support/harness/kraft-cluster.ts'
import { until } from '../../test/support/harness/process.ts'
import { type Answer, tool, withFile } from '../kafka-tools/tool.ts'
import { clusterSuite } from '../support/cluster-scenario.ts'

const topic = 'moved'

/** Runs the tool with a plan that lists these nodes for the only partition of the topic. */
function reassign({ bootstrap }: Cluster, replicas: readonly number[], ...args: string[]): Promise<Answer> {
  const plan = { version: 1, partitions: [{ topic, partition: 0, replicas }] }
  return withFile(JSON.stringify(plan), path =>
    tool('kafka-reassign-partitions', bootstrap, [...args, '--reassignment-json-file', path]),
  )
}

/** Returns how `kafka-topics` describes the partition, from its replicas on. Leaves out what is in sync. */
async function describePartition({ bootstrap }: Cluster): Promise<string> {
  const { rows } = await tool('kafka-topics', bootstrap, ['--describe', '--topic', topic])
  const text = rows[1]!.join(' ')
  return text.slice(text.indexOf('Replicas:')).replace(/ Isr: [\d,]+/, '')
}

async function fill(cluster: Cluster, megabytes: number): Promise<void> {
  const [partition] = await partitionsOf(cluster.node(1), topic)
  const leader = cluster.node(partition!.leaderId)
  for (let index = 0; index < megabytes; index++) {
    const records = buildBatch([{ value: 'x'.repeat(1_000_000), timestamp: Date.now() }])
    const topicData = [{ name: topic, partitionData: [{ index: 0, records }] }]
    const { responses } = await ask(leader, Produce, 10, { acks: -1, timeoutMs: 30_000, topicData })
    expect(responses[0]!.partitionResponses[0]!.errorCode).toBe(0)
  }
}

clusterSuite('cluster moves', scenario => {
  scenario(
    'kafka-reassign-partitions moves a partition, with a throttle and without',
    async cluster => {
      await createTopic(cluster, topic, { assignments: [[1, 2]] })
      await whenInSync(cluster, topic)
      await fill(cluster, 4)
      const begun = await reassign(cluster, [3, 1], '--execute', '--throttle', '1000')
      const during = {
        described: await describePartition(cluster),
        listed: (await tool('kafka-reassign-partitions', cluster.bootstrap, ['--list'])).rows,
        verified: await reassign(cluster, [3, 1], '--verify'),
        refused: (await reassign(cluster, [3, 1], '--execute')).code,
      }
      expect(during.described).toMatch('Replicas: 3,1,2 Adding Replicas: 3 Removing Replicas: 2')
      const cancelled = await reassign(cluster, [3, 1], '--cancel')
      expect(await describePartition(cluster)).toMatch('Replicas: 1,2 Elr:')

      const again = await reassign(cluster, [3, 1], '--execute')
      const verified = await until('the end of the move', async () => {
        const answer = await reassign(cluster, [3, 1], '--verify')
        return answer.rows.flat().includes('completed.') && answer
      })
      expect(await describePartition(cluster)).toMatch('Replicas: 3,1 Elr:')
      expect([begun, cancelled, again, verified].map(({ code }) => code)).toEqual([0, 0, 0, 0])
      return { begun, during, cancelled, again, verified }
    },
    { timeoutMs: 120_000 },
  )
})
