/**
 * @module-tag system
 */
import { describe, expect, test, vi } from 'vitest'
import { QueueScene } from '../../../test/support/fixtures/queue-fixture.ts'
import { errorOf } from '../../client/error-response.ts'
import { deleteTopics } from '../../client/topics.ts'
import { ConfigResource } from '../../cluster/metadata/metadata.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { SHARE_STATE_TOPIC } from '../../protocol/internal/topic-names.ts'
import { AlterShareGroupOffsets } from '../../protocol/messages/alter-share-group-offsets.ts'
import { DeleteGroups } from '../../protocol/messages/delete-groups.ts'

async function restart(scene: QueueScene, stop: () => unknown): Promise<void> {
  await stop()
  await scene.cluster.start(1)
  await scene.whenLed('jobs')
}

function seek(scene: QueueScene, startOffset: number) {
  const topics = [{ topicName: 'jobs', partitions: [{ partitionIndex: 0, startOffset }] }]
  const request = { groupId: 'g', topics }
  return scene.cluster.client.askCoordinator('g', AlterShareGroupOffsets, request, one =>
    errorOf(one.errorCode),
  )
}

describe('on one broker', () => {
  test('a power cut keeps what was confirmed, and delivers locked records again', () =>
    QueueScene.play({}, async scene => {
      const a = await scene.worker('a')
      await scene.produce(4)
      await a.fetch()
      await a.send('release', 1)
      await a.send('accept', 2)
      await restart(scene, () => scene.cluster.hosts.get(1)!.cutPower())
      expect(await (await scene.worker('b')).fetch()).toBe('0 1#2 3')
    }))

  test('the acknowledgements of a repeated partition are carried out in any order, and copies once', () =>
    QueueScene.play({}, async scene => {
      const a = await scene.worker('a')
      await scene.produce(3)
      await a.fetch()
      const { topicId } = scene.cluster.brokers.get(1)!.context.cluster.metadata.findTopic('jobs')!
      const release = (offset: number) => ({
        partitionIndex: 0,
        acknowledgementBatches: [{ firstOffset: offset, lastOffset: offset, acknowledgeTypes: [2] }],
      })
      const topics = [[2, 0], [2]].map(offsets => ({ topicId, partitions: offsets.map(release) }))
      expect(`${await a.fetch(100, 0, { topics })} ${await a.fetch()}`.trim()).toBe('0#2 2#2')
    }))

  test('a worker that restarts before its first acknowledgement misses nothing, nor does its broker', () =>
    QueueScene.play({ group: { 'share.auto.offset.reset': 'latest' } }, async scene => {
      await scene.produce(2)
      expect(await (await scene.worker('a')).fetch()).toBe('')
      await restart(scene, () => scene.cluster.hosts.get(1)!.cutPower())
      await scene.produce(2)
      expect(await (await scene.worker('b')).fetch()).toBe('2-3')
    }))

  test.each([null, 'latest'])('health reports a skipped backlog only if nobody has chosen that (%s)', reset =>
    QueueScene.play({ group: { 'share.auto.offset.reset': reset } }, async scene => {
      await scene.produce(2)
      expect(await (await scene.worker('a')).fetch()).toBe('')
      expect(scene.leader.context.health().some(({ name }) => name === 'new queues')).toBe(reset === null)
    }),
  )

  test('a broker that stops does not count the deliveries that it interrupts', () =>
    QueueScene.play({}, async scene => {
      await scene.produce(1)
      await (await scene.worker('a')).fetch()
      await restart(scene, () => scene.leader.close())
      expect(await (await scene.worker('b')).fetch()).toBe('0')
    }))

  test('a queue is unloaded when its last session has ended, but not before its back-off', () =>
    QueueScene.play({ group: { 'loggerhead.share.retry.backoff.ms': 5_000 } }, async scene => {
      const { queues, sessions } = scene.leader.context.sharing
      const a = await scene.worker('a')
      await scene.produce(1)
      await a.fetch()
      a.connection.close()
      await scene.cluster.pause(4_000)
      expect([sessions.size, queues.size, queues.unfinished]).toEqual([0, 1, 1])
      await scene.cluster.pause(2_000)
      expect([queues.groups.size, queues.size, queues.unfinished]).toEqual([0, 0, 0])
    }))

  test('a new member sees altered offsets, although an old session has kept the queue loaded', () =>
    QueueScene.play({}, async scene => {
      const a = await scene.worker('a')
      await scene.produce(3)
      await a.fetch()
      await a.send('accept', 0, 1)
      await scene.heartbeat('a', -1)
      // The leader gets no notice of this call.
      const key = { groupId: 'g', topicId: scene.topicId, partition: 0 }
      await scene.leader.context.sharing.states.call('initialize', key, { stateEpoch: 9, startOffset: 1 })
      expect(await (await scene.worker('b')).fetch()).toBe('1-2')
      expect(await a.send('accept', 2)).toBe('INVALID_RECORD_STATE')
    }))

  test('a session of a deleted group cannot finish records for a new group with its id', () =>
    QueueScene.play({}, async scene => {
      const a = await scene.worker('a')
      await scene.produce(3)
      await a.fetch()
      await scene.heartbeat('a', -1)
      vi.spyOn(scene.leader.context.sharing.queues, 'find').mockReturnValueOnce(undefined) // loses the notice
      await scene.cluster.ask(1, DeleteGroups, { groupsNames: ['g'] })
      const b = await scene.worker('b')
      expect([await a.send('accept', 0, 2), await b.fetch()]).toEqual(['INVALID_RECORD_STATE', '0-2'])
    }))

  test('a state that reaches beyond the log is cut to its end', () =>
    QueueScene.play({}, async scene => {
      const { states, queues } = scene.leader.context.sharing
      const a = await scene.worker('a')
      await scene.produce(3)
      const stateBatches = [{ firstOffset: 2, lastOffset: 2 ** 40, deliveryState: 2, deliveryCount: 1 }]
      const epochs = { stateEpoch: -1, leaderEpoch: -1, createTimestamp: -1 }
      const update = { ...epochs, startOffset: 0, deliveryCompleteCount: 0, stateBatches }
      await states.call('write', { groupId: 'g', topicId: scene.topicId, partition: 0 }, update)
      await a.fetch(0)
      await scene.produce(1)
      expect([await a.fetch(), queues.unfinished]).toEqual(['0-1 3', 3])
    }))

  test('a waiting fetch hears that its topic is deleted', () =>
    QueueScene.play({}, async scene => {
      const fetching = (await scene.worker('a')).fetch(1, 20_000)
      const { queues } = scene.leader.context.sharing
      await scene.cluster.pause(100)
      await deleteTopics(scene.cluster.client, ['jobs'])
      expect([await fetching, queues.size]).toEqual(['UNKNOWN_TOPIC_ID', 0])
    }))

  /** Deletes `jobs` just before the next call reaches the share coordinator, and times `request`. */
  async function whileDeleting<T>(scene: QueueScene, request: () => Promise<T>) {
    const { sharing, cluster } = scene.leader.context
    const serve = sharing.coordinator.serve.bind(sharing.coordinator)
    vi.spyOn(sharing.coordinator, 'serve').mockImplementationOnce(async (...call) => {
      await cluster.admin.deleteTopic(cluster.metadata.findTopic('jobs')!)
      return await serve(...call)
    })
    const { clock } = scene.cluster.client
    const begun = clock.mono()
    return { response: await request(), ms: clock.mono() - begun }
  }

  test('a change of offsets learns at once that its topic was deleted meanwhile', () =>
    QueueScene.play({}, async scene => {
      const { response, ms } = await whileDeleting(scene, () => seek(scene, 1))
      expect(response.responses[0]!.partitions).toMatchObject([
        { errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION },
      ])
      expect(ms).toBeLessThan(1_000)
    }))

  test('a group is deleted at once although its topic was deleted meanwhile', () =>
    QueueScene.play({}, async scene => {
      await seek(scene, 1)
      const { response, ms } = await whileDeleting(scene, () =>
        scene.cluster.client.askCoordinator('g', DeleteGroups, { groupsNames: ['g'] }, () => undefined),
      )
      expect(response.results).toMatchObject([{ errorCode: ErrorCode.NONE }])
      expect(ms).toBeLessThan(1_000)
    }))

  test('only the share coordinator deletes records of its topic, and so frees the disk', () =>
    QueueScene.play({}, async scene => {
      const { sharing, cluster } = scene.leader.context
      // An earlier build has stored such settings.
      const configs = Object.entries({
        'segment.bytes': '1048576',
        'retention.ms': '1',
        'cleanup.policy': 'compact,delete',
      })
      await cluster.admin.alterConfigs(
        ConfigResource.TOPIC,
        SHARE_STATE_TOPIC,
        present => new Map([...present, ...configs]),
        false,
      )
      const key = (i: number) => ({ groupId: `${i}`.padEnd(100), topicId: scene.topicId, partition: 0 })
      for (let stateEpoch = 1; stateEpoch <= 21; stateEpoch++) {
        const start = { stateEpoch, startOffset: 0 }
        await Promise.all(
          Array.from({ length: 500 }, (_, i) => sharing.states.call('initialize', key(i), start)),
        )
      }
      const { log } = cluster.partitions.require(SHARE_STATE_TOPIC, 0)
      expect(log.segments).toHaveLength(2)
      await scene.cluster.pause(400_000)
      expect([log.endOffset - log.startOffset, log.segments.length]).toEqual([500, 1])
    }))

  test('a queue whose state was deleted says so, and works again when an operator has set its offsets', () =>
    QueueScene.play({ settings: { 'share.coordinator.state.topic.num.partitions': 1 } }, async scene => {
      const a = await scene.worker('a')
      await scene.produce(2)
      await scene.cluster.deleteTopic(SHARE_STATE_TOPIC)
      const { clock } = scene.cluster.client
      const begun = clock.mono()
      expect(await a.fetch(1, 3_000)).toBe('UNKNOWN_TOPIC_OR_PARTITION')
      expect(clock.mono() - begun, 'clients ask again at once').toBeGreaterThanOrEqual(3_000)
      expect(scene.warnings.join()).toContain('`loggerhead group seek --topics` set the offsets')
      await scene.heartbeat('a', -1)
      await seek(scene, 1)
      expect(await a.fetch()).toBe('1')
    }))
})

describe('in a cluster', () => {
  test('members keep their locks when the share coordinator dies', () =>
    QueueScene.play({ brokers: 4 }, async scene => {
      const [a, b] = [await scene.worker('a'), await scene.worker('b')]
      await scene.produce(3)
      await a.fetch()
      scene.kill(scene.leaderOf(SHARE_STATE_TOPIC))
      expect([await a.send('accept', 0), await b.fetch(), await a.send('accept', 1)]).toEqual([
        'NONE',
        '',
        'NONE',
      ])
      expect(await scene.offsets()).toEqual(['from 2, lag 1'])
    }))

  test('without a share coordinator, nothing is confirmed or delivered, not even below the start offset', () =>
    QueueScene.play({ brokers: 4 }, async scene => {
      const [a, b] = [await scene.worker('a'), await scene.worker('b')]
      await scene.produce(3)
      await Promise.all([a.fetch(1), b.fetch(0)])
      const { network } = scene.cluster.simulation
      for (const nodeId of [1, 2, 3]) network.cut('broker-4', `broker-${nodeId}`)
      const away = 'COORDINATOR_NOT_AVAILABLE'
      expect([await a.send('accept', 0), await a.send('accept', 0), await b.fetch()]).toEqual([
        away,
        away,
        '',
      ])
      network.heal()
      expect(await b.fetch(100, 20_000)).toBe('1-2')
    }))

  test('a session that has outlived its membership gets the records to which an operator goes back', () =>
    QueueScene.play({ brokers: 4 }, async scene => {
      const a = await scene.worker('a')
      await scene.produce(3)
      await a.fetch()
      await a.send('accept', 0, 2)
      await scene.heartbeat('a', -1)
      const fetching = a.fetch(100, 20_000)
      await seek(scene, 1)
      expect(await fetching).toBe('1-2')
    }))

  test('a new leader goes on with the stored state', () =>
    QueueScene.play({ brokers: 3 }, async scene => {
      const a = await scene.worker('a')
      await scene.produce(3)
      await a.fetch()
      await a.send('accept', 1)
      scene.kill(scene.leaderOf('jobs'))
      await scene.whenLed('jobs')
      expect(await (await scene.worker('b')).fetch(100, 5_000)).toBe('0 2')
    }))

  test('a waiting fetch hears at once that its leader has resigned', () =>
    QueueScene.play({ brokers: 3 }, async scene => {
      const fetching = (await scene.worker('a')).fetch(1, 20_000)
      await scene.cluster.pause(100)
      await scene.leader.context.cluster.transferLeadership()
      expect(await fetching).toBe('NOT_LEADER_OR_FOLLOWER')
    }))

  test('a leader that is cut off delivers nothing, because its successor may have finished the records', () =>
    QueueScene.play({ brokers: 3 }, async scene => {
      const a = await scene.worker('a')
      await scene.produce(1)
      await a.fetch(0)
      const old = scene.leaderOf('jobs')
      for (const nodeId of scene.cluster.nodes)
        if (nodeId !== old) scene.cluster.simulation.network.cut(`broker-${old}`, `broker-${nodeId}`)
      expect(await a.fetch()).toBe('NOT_LEADER_OR_FOLLOWER')
    }))
})
