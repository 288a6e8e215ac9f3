/**
 * @module-tag system
 */
import { describe, expect, test, vi } from 'vitest'
import { QueueFixture } from '../../../test/support/fixtures/queue-fixture.ts'
import { errorOf } from '../../client/error-response.ts'
import { deleteTopics } from '../../client/topics.ts'
import { ConfigResourceCode } from '../../cluster/metadata/metadata-image.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { SHARE_STATE_TOPIC } from '../../protocol/internal/topic-names.ts'
import { AlterShareGroupOffsets } from '../../protocol/messages/alter-share-group-offsets.ts'
import { DeleteGroups } from '../../protocol/messages/delete-groups.ts'

async function restart(fixture: QueueFixture, stop: () => unknown): Promise<void> {
  await stop()
  await fixture.cluster.start(1)
  await fixture.whenLed('jobs')
}

function seek(fixture: QueueFixture, startOffset: number) {
  const topics = [{ topicName: 'jobs', partitions: [{ partitionIndex: 0, startOffset }] }]
  const request = { groupId: 'g', topics }
  return fixture.cluster.client.askCoordinator('g', AlterShareGroupOffsets, request, one =>
    errorOf(one.errorCode),
  )
}

describe('on one broker', () => {
  test('a power cut keeps what was confirmed, and delivers locked records again', () =>
    QueueFixture.play({}, async fixture => {
      const a = await fixture.worker('a')
      await fixture.produce(4)
      await a.fetch()
      await a.send('release', 1)
      await a.send('accept', 2)
      await restart(fixture, () => fixture.cluster.hosts.get(1)!.cutPower())
      expect(await (await fixture.worker('b')).fetch()).toBe('0 1#2 3')
    }))

  test('the acknowledgements of a repeated partition are carried out in any order, and copies once', () =>
    QueueFixture.play({}, async fixture => {
      const a = await fixture.worker('a')
      await fixture.produce(3)
      await a.fetch()
      const { topicId } = fixture.cluster.brokers.get(1)!.context.cluster.metadata.findTopic('jobs')!
      const release = (offset: number) => ({
        partitionIndex: 0,
        acknowledgementBatches: [{ firstOffset: offset, lastOffset: offset, acknowledgeTypes: [2] }],
      })
      const topics = [[2, 0], [2]].map(offsets => ({ topicId, partitions: offsets.map(release) }))
      expect(`${await a.fetch(100, 0, { topics })} ${await a.fetch()}`.trim()).toBe('0#2 2#2')
    }))

  test('a worker that restarts before its first acknowledgement misses nothing, nor does its broker', () =>
    QueueFixture.play({ group: { 'share.auto.offset.reset': 'latest' } }, async fixture => {
      await fixture.produce(2)
      expect(await (await fixture.worker('a')).fetch()).toBe('')
      await restart(fixture, () => fixture.cluster.hosts.get(1)!.cutPower())
      await fixture.produce(2)
      expect(await (await fixture.worker('b')).fetch()).toBe('2-3')
    }))

  test.each([null, 'latest'])('health reports a skipped backlog only if nobody has chosen that (%s)', reset =>
    QueueFixture.play({ group: { 'share.auto.offset.reset': reset } }, async fixture => {
      await fixture.produce(2)
      expect(await (await fixture.worker('a')).fetch()).toBe('')
      expect(fixture.leader.context.health().some(({ name }) => name === 'new queues')).toBe(reset === null)
    }),
  )

  test('a broker that stops does not count the deliveries that it interrupts', () =>
    QueueFixture.play({}, async fixture => {
      await fixture.produce(1)
      await (await fixture.worker('a')).fetch()
      await restart(fixture, () => fixture.leader.close())
      expect(await (await fixture.worker('b')).fetch()).toBe('0')
    }))

  test('a queue is unloaded when its last session has ended, but not before its back-off, which stays over', () =>
    QueueFixture.play({ group: { 'loggerhead.share.retry.backoff.ms': 5_000 } }, async fixture => {
      const { queues, sessions } = fixture.leader.context.shareGroups
      const a = await fixture.worker('a')
      await fixture.produce(1)
      await a.fetch()
      a.connection.close()
      await fixture.cluster.pause(4_000)
      expect([sessions.size, queues.size, queues.unfinished]).toEqual([0, 1, 1])
      await fixture.cluster.pause(2_000)
      expect([queues.groups.size, queues.size, queues.unfinished]).toEqual([0, 0, 0])
      expect(await (await fixture.worker('b')).fetch()).toBe('0#2')
    }))

  test('a new member sees altered offsets, although an old session has kept the queue loaded', () =>
    QueueFixture.play({}, async fixture => {
      const a = await fixture.worker('a')
      await fixture.produce(3)
      await a.fetch()
      await a.send('accept', 0, 1)
      await fixture.heartbeat('a', -1)
      // The leader gets no notice of this call.
      const key = { groupId: 'g', topicId: fixture.topicId, partition: 0 }
      await fixture.leader.context.shareGroups.states.call('initialize', key, {
        stateEpoch: 9,
        startOffset: 1,
      })
      expect(await (await fixture.worker('b')).fetch()).toBe('1-2')
      expect(await a.send('accept', 2)).toBe('INVALID_RECORD_STATE')
    }))

  test('a session of a deleted group cannot finish records for a new group with its id', () =>
    QueueFixture.play({}, async fixture => {
      const a = await fixture.worker('a')
      await fixture.produce(3)
      await a.fetch()
      await fixture.heartbeat('a', -1)
      vi.spyOn(fixture.leader.context.shareGroups.queues, 'find').mockReturnValueOnce(undefined) // loses the notice
      await fixture.cluster.ask(1, DeleteGroups, { groupsNames: ['g'] })
      const b = await fixture.worker('b')
      expect([await a.send('accept', 0, 2), await b.fetch()]).toEqual(['INVALID_RECORD_STATE', '0-2'])
    }))

  test('a state that reaches beyond the log is cut to its end', () =>
    QueueFixture.play({}, async fixture => {
      const { states, queues } = fixture.leader.context.shareGroups
      const a = await fixture.worker('a')
      await fixture.produce(3)
      const stateBatches = [{ firstOffset: 2, lastOffset: 2 ** 40, deliveryState: 2, deliveryCount: 1 }]
      const epochs = { stateEpoch: -1, leaderEpoch: -1, createTimestamp: -1 }
      const update = { ...epochs, startOffset: 0, deliveryCompleteCount: 0, stateBatches }
      await states.call('write', { groupId: 'g', topicId: fixture.topicId, partition: 0 }, update)
      await a.fetch(0)
      await fixture.produce(1)
      expect([await a.fetch(), queues.unfinished]).toEqual(['0-1 3', 3])
    }))

  test('a waiting fetch hears that its topic is deleted', () =>
    QueueFixture.play({}, async fixture => {
      const fetching = (await fixture.worker('a')).fetch(1, 20_000)
      const { queues } = fixture.leader.context.shareGroups
      await fixture.cluster.pause(100)
      await deleteTopics(fixture.cluster.client, ['jobs'])
      expect([await fetching, queues.size]).toEqual(['UNKNOWN_TOPIC_ID', 0])
    }))

  /** Deletes `jobs` just before the next call reaches the share coordinator, and times `request`. */
  async function whileDeleting<T>(fixture: QueueFixture, request: () => Promise<T>) {
    const { shareGroups, cluster } = fixture.leader.context
    const serve = shareGroups.coordinator.serve.bind(shareGroups.coordinator)
    vi.spyOn(shareGroups.coordinator, 'serve').mockImplementationOnce(async (...call) => {
      await cluster.admin.deleteTopic(cluster.metadata.findTopic('jobs')!)
      return await serve(...call)
    })
    const { clock } = fixture.cluster.client
    const begun = clock.mono()
    return { response: await request(), ms: clock.mono() - begun }
  }

  test('a change of offsets learns at once that its topic was deleted meanwhile', () =>
    QueueFixture.play({}, async fixture => {
      const { response, ms } = await whileDeleting(fixture, () => seek(fixture, 1))
      expect(response.responses[0]!.partitions).toMatchObject([
        { errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION },
      ])
      expect(ms).toBeLessThan(1_000)
    }))

  test('a group is deleted at once although its topic was deleted meanwhile', () =>
    QueueFixture.play({}, async fixture => {
      await seek(fixture, 1)
      const { response, ms } = await whileDeleting(fixture, () =>
        fixture.cluster.client.askCoordinator('g', DeleteGroups, { groupsNames: ['g'] }, () => undefined),
      )
      expect(response.results).toMatchObject([{ errorCode: ErrorCode.NONE }])
      expect(ms).toBeLessThan(1_000)
    }))

  test('only the share coordinator deletes records of its topic, and so frees the disk', () =>
    QueueFixture.play({}, async fixture => {
      const { shareGroups, cluster } = fixture.leader.context
      // An earlier build has stored such settings.
      const configs = Object.entries({
        'segment.bytes': '1048576',
        'retention.ms': '1',
        'cleanup.policy': 'compact,delete',
      })
      await cluster.admin.alterConfigs(
        ConfigResourceCode.TOPIC,
        SHARE_STATE_TOPIC,
        present => new Map([...present, ...configs]),
        false,
      )
      const key = (i: number) => ({ groupId: `${i}`.padEnd(100), topicId: fixture.topicId, partition: 0 })
      for (let stateEpoch = 1; stateEpoch <= 21; stateEpoch++) {
        const start = { stateEpoch, startOffset: 0 }
        await Promise.all(
          Array.from({ length: 500 }, (_, i) => shareGroups.states.call('initialize', key(i), start)),
        )
      }
      const { log } = cluster.partitions.require(SHARE_STATE_TOPIC, 0)
      expect(log.segments).toHaveLength(2)
      const second = log.segments[1]!.baseOffset
      await fixture.cluster.pause(400_000)
      expect(log.endOffset - log.startOffset).toBe(500)
      // The erasure of the records below the start has closed the second segment.
      expect(log.segments.map(({ baseOffset }) => baseOffset)).toEqual([second, log.endOffset])
    }))

  test('a queue whose state was deleted says so, and works again when an operator has set its offsets', () =>
    QueueFixture.play({ settings: { 'share.coordinator.state.topic.num.partitions': 1 } }, async fixture => {
      const a = await fixture.worker('a')
      await fixture.produce(2)
      await fixture.cluster.deleteTopic(SHARE_STATE_TOPIC)
      const { clock } = fixture.cluster.client
      const begun = clock.mono()
      expect(await a.fetch(1, 3_000)).toBe('UNKNOWN_TOPIC_OR_PARTITION')
      expect(clock.mono() - begun, 'clients ask again at once').toBeGreaterThanOrEqual(3_000)
      expect(fixture.warnings.join()).toContain('set the offsets with `loggerhead group seek --topics`')
      await fixture.heartbeat('a', -1)
      await seek(fixture, 1)
      expect(await a.fetch()).toBe('1')
    }))
})

describe('in a cluster', () => {
  test('members keep their locks when the share coordinator dies', () =>
    QueueFixture.play({ brokers: 4 }, async fixture => {
      const [a, b] = [await fixture.worker('a'), await fixture.worker('b')]
      await fixture.produce(3)
      await a.fetch()
      fixture.kill(fixture.leaderOf(SHARE_STATE_TOPIC))
      expect([await a.send('accept', 0), await b.fetch(), await a.send('accept', 1)]).toEqual([
        'NONE',
        '',
        'NONE',
      ])
      expect(await fixture.offsets()).toEqual(['from 2, lag 1'])
    }))

  test('without a share coordinator, nothing is confirmed or delivered, not even below the start offset', () =>
    QueueFixture.play({ brokers: 4 }, async fixture => {
      const [a, b] = [await fixture.worker('a'), await fixture.worker('b')]
      await fixture.produce(3)
      await Promise.all([a.fetch(1), b.fetch(0)])
      const { network } = fixture.cluster.simulation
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
    QueueFixture.play({ brokers: 4 }, async fixture => {
      const a = await fixture.worker('a')
      await fixture.produce(3)
      await a.fetch()
      await a.send('accept', 0, 2)
      await fixture.heartbeat('a', -1)
      const fetching = a.fetch(100, 20_000)
      await seek(fixture, 1)
      expect(await fetching).toBe('1-2')
    }))

  test('a new leader goes on with the stored state', () =>
    QueueFixture.play({ brokers: 3 }, async fixture => {
      const a = await fixture.worker('a')
      await fixture.produce(3)
      await a.fetch()
      await a.send('accept', 1)
      fixture.kill(fixture.leaderOf('jobs'))
      await fixture.whenLed('jobs')
      expect(await (await fixture.worker('b')).fetch(100, 5_000)).toBe('0 2')
    }))

  test('a waiting fetch hears at once that its leader has resigned', () =>
    QueueFixture.play({ brokers: 3 }, async fixture => {
      const fetching = (await fixture.worker('a')).fetch(1, 20_000)
      await fixture.cluster.pause(100)
      await fixture.leader.context.cluster.transferLeadership()
      expect(await fetching).toBe('NOT_LEADER_OR_FOLLOWER')
    }))

  test('a leader that is cut off delivers nothing, because its successor may have finished the records', () =>
    QueueFixture.play({ brokers: 3 }, async fixture => {
      const a = await fixture.worker('a')
      await fixture.produce(1)
      await a.fetch(0)
      const old = fixture.leaderOf('jobs')
      for (const nodeId of fixture.cluster.nodes)
        if (nodeId !== old) fixture.cluster.simulation.network.cut(`broker-${old}`, `broker-${nodeId}`)
      expect(await a.fetch()).toBe('NOT_LEADER_OR_FOLLOWER')
    }))
})
