/**
 * @module-tag system
 */

import { expect, test } from 'vitest'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { Scheduler } from '../../base/scheduling/scheduler.ts'
import { SchedulingGroup } from '../../base/scheduling/scheduling-group.ts'
import { newPartition } from '../../cluster/metadata/metadata-records.ts'
import { decode } from '../../protocol/codec.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { Metadata, MetadataResponseTopic } from '../../protocol/messages/metadata.ts'
import { buildBatch } from '../../protocol/record.ts'
import { RequestBudget } from '../../protocol/request-budget.ts'
import { ZERO_UUID } from '../../protocol/schema.ts'
import { newUuid } from '../../protocol/uuid.ts'
import { TopicEncoder } from './topic-encoder.ts'

const PARTITIONS = 8
const FORMAT = { version: 12, operationsOn: undefined }
const onBrokers = (...ids: number[]) => Array.from({ length: PARTITIONS }, () => ids)
const contextOf = (cluster: SimulatedCluster, nodeId: number) => cluster.brokers.get(nodeId)!.context

/** Resolves with what a broker would answer for the topic `t` in this moment. */
async function describe(cluster: SimulatedCluster, nodeId: number, encoder: TopicEncoder, version = 12) {
  const topic = contextOf(cluster, nodeId).cluster.metadata.findTopic('t')!
  const { parts } = await encoder.encode([topic], { ...FORMAT, version })
  return decode(MetadataResponseTopic, version, Buffer.concat(parts))
}

function newEncoder(cluster: SimulatedCluster, nodeId: number): TopicEncoder {
  const context = contextOf(cluster, nodeId)
  return new TopicEncoder(context.cluster, () => false)
}

/** The topic is on the brokers 1, 2 and 3, and broker 1 leads. */
const changes: Record<string, (cluster: SimulatedCluster) => unknown> = {
  'a leader dies': cluster => cluster.hosts.get(1)!.kill(),
  'a follower hangs': cluster => cluster.hosts.get(3)!.clock.pause(),
  'a follower finds damage': cluster => {
    const { log } = contextOf(cluster, 2).cluster.partitions.require('t', 0)
    cluster.hosts.get(2)!.disk.fail({ on: ['read'], times: Infinity, wait: () => cluster.pause(300) })
    log.damagedSegments.add(log.segments[0]!)
  },
  'a log goes offline': cluster =>
    contextOf(cluster, 2).cluster.partitions.require('t', 0).log.markDamaged(new Error('unreadable')),
  'a follower loses its disk': cluster => {
    cluster.hosts.get(3)!.loseDisk()
    void cluster.start(3)
  },
  'a partition moves': cluster => {
    const { assignments } = contextOf(cluster, contextOf(cluster, 1).cluster.controllerId).cluster
    void assignments.reassign([{ topic: 't', partitionIndex: 0, nodes: [1, 2, 4] }], {
      allowsOtherFactor: false,
      isByPerson: true,
    })
  },
}

test.each(Object.keys(changes))('what was kept of a topic is never sent after %s', change =>
  SimulatedCluster.playOn({ brokers: 4 }, async cluster => {
    await cluster.createTopic('t', onBrokers(1, 2, 3))
    const batch = buildBatch([{ value: 'x', timestamp: cluster.client.clock.wall() }])
    await contextOf(cluster, 1).cluster.partitions.require('t', 0).append(batch, null)
    await cluster.pause(100)
    const answers = new Set<string>()
    const compare = async (nodeId: number) => {
      const encoders = [contextOf(cluster, nodeId).topicEncoder, newEncoder(cluster, nodeId)]
      const both = await Promise.all(encoders.map(encoder => describe(cluster, nodeId, encoder)))
      const [kept, fresh] = both.map(one => JSON.stringify(one))
      expect(kept).toBe(fresh)
      answers.add(kept!)
    }
    for (const nodeId of [2, 4]) await compare(nodeId)
    changes[change]!(cluster)
    for (let ms = 0; ms < 1_500; ms += ms < 100 ? 1 : 20) {
      for (const nodeId of [2, 4]) await compare(nodeId)
      await cluster.pause(ms < 100 ? 1 : 20)
    }
    expect(answers.size).toBeGreaterThan(1)
  }),
)

test('a topic is encoded once for each version, however many clients ask', () =>
  SimulatedCluster.play(async cluster => {
    await cluster.createTopic('t', onBrokers(1, 2, 3))
    await cluster.pause(100)
    const encoder = newEncoder(cluster, 1)
    for (const version of [12, 1, 12, 1]) {
      const { name, partitions } = await describe(cluster, 1, encoder, version)
      expect([name, partitions.length, partitions[7]!.replicaNodes]).toEqual(['t', PARTITIONS, [1, 2, 3]])
    }
    await cluster.createTopic('other', onBrokers(1, 2, 3))
    await describe(cluster, 1, encoder)
    expect(encoder.encodedPartitions).toBe(2 * PARTITIONS)
  }))

test('the rights of one client are not kept for the next', () =>
  SimulatedCluster.play(async cluster => {
    await cluster.createTopic('t', onBrokers(1, 2, 3))
    await cluster.pause(100)
    const ask = async (includeTopicAuthorizedOperations: boolean) =>
      (await cluster.ask(1, Metadata, { topics: null, includeTopicAuthorizedOperations })).topics[0]!
        .topicAuthorizedOperations > 0
    expect([await ask(false), await ask(true), await ask(false)]).toEqual([false, true, false])
  }))

test('a turn encodes few partitions, and a response begins again if a leader is lost between two turns', () =>
  SimulatedCluster.play(async cluster => {
    await cluster.createTopic('t', [[2]])
    const { cluster: node, clock } = contextOf(cluster, 1)
    // On this clock, every look at the time uses up the turn, and the next turn is a little later.
    let looks = 0
    const counts = [0]
    const scheduler = new Scheduler({
      mono: () => 10 * looks++,
      soon: (run: () => void) =>
        clock.after(
          50,
          () => {
            counts.push(encoder.encodedPartitions)
            run()
          },
          'turn',
        ),
    })
    const encoder = new TopicEncoder(node, () => false)
    const turns = new SchedulingGroup({ scheduler }, 'foreground')
    const budget = new RequestBudget({ pause: () => turns.pause(), requireRoom() {} })
    const encoding = encoder.encode(new Array(2_000).fill(node.metadata.findTopic('t')), FORMAT, budget)
    cluster.hosts.get(2)!.kill()
    const bytes = Buffer.concat((await encoding).parts)
    const first = decode(MetadataResponseTopic, 12, bytes.subarray(0, bytes.length / 2_000))
    expect(first.partitions[0]!.errorCode).toBe(ErrorCode.LEADER_NOT_AVAILABLE)
    expect(counts.length).toBeGreaterThan(5)
    expect(Math.max(...counts.slice(1).map((count, at) => count - counts[at]!))).toBeLessThanOrEqual(256)
  }))

test('our client reads the Metadata of a cluster with more partitions than one broker may have', () =>
  SimulatedCluster.play(async cluster => {
    const image = newPartition([4, 5, 6].map(nodeId => ({ nodeId, directoryId: ZERO_UUID })))
    const value = { name: 'elsewhere', partitions: new Array(15_000).fill(image) }
    contextOf(cluster, 1).cluster.metadata.replay({
      type: 'topic',
      topicId: newUuid(cluster.simulation.random),
      value,
    })
    const { topics } = await cluster.ask(1, Metadata, { topics: null })
    expect(topics[0]!.partitions).toHaveLength(15_000)
  }))
