import { expect, test } from 'vitest'
import { ConsoleFixture } from '../../../../test/support/fixtures/console-fixture.ts'

const namesOf = ({ rows }: { rows: { name: string }[] }) => rows.map(({ name }) => name)

test('a topic is created, configured, extended, emptied and deleted', () =>
  ConsoleFixture.play(async fixture => {
    const [name, resource] = ['__proto__', { type: 'topic', name: '__proto__' } as const]
    const retention = async () =>
      (await fixture.call('GET /configs', resource)).configs.find(one => one.name === 'retention.ms')
    expect(namesOf(await fixture.call('GET /topics', {}))).toEqual([])
    await fixture.call('POST /topics', {
      name,
      configs: [{ name: 'retention.ms', value: '9223372036854775807' }],
    })
    expect(namesOf(await fixture.call('GET /topics', {}))).toEqual([name])
    expect(await retention()).toMatchObject({ value: '9223372036854775807', source: 'topic' })
    const setRetention = (value: string) =>
      fixture.call('PATCH /configs', { ...resource, setting: 'retention.ms', value })
    await setRetention('1d')
    expect(await retention()).toMatchObject({ value: '86400000' })
    await expect(setRetention('1GiB')).rejects.toThrow('must be milliseconds, or a duration')
    await fixture.call('PATCH /configs', { ...resource, setting: 'retention.ms', value: null })
    expect(await retention()).toMatchObject({ value: '604800000', isDefault: true })
    const wrong = fixture.call('PATCH /configs', { ...resource, setting: 'retention.ms', value: 'soon' })
    await expect(wrong).rejects.toMatchObject({ status: 400, message: expect.stringContaining('soon') })

    await fixture.call('PATCH /topic', { name, partitions: 2 })
    for (const partition of [0, 1]) await fixture.produce(name, ['a', 'b', 'c'], partition)
    const starts = async () => (await fixture.call('GET /topic', { name })).rows.map(({ start }) => start)
    await expect(fixture.call('DELETE /topic/records', { name, before: 2 })).rejects.toThrow(
      'a single partition',
    )
    await expect(fixture.call('DELETE /topic/records', { name, partition: 1, before: 4 })).rejects.toThrow(
      'partition 1: the offset is beyond the end of the partition',
    )
    await fixture.call('DELETE /topic/records', { name, partition: 1, before: 2 })
    expect(await starts()).toEqual([0, 2])
    await fixture.call('DELETE /topic/records', { name })
    expect(await starts()).toEqual([3, 3])

    await fixture.call('DELETE /topic', { name })
    expect(namesOf(await fixture.call('GET /topics', {}))).toEqual([])
    await expect(fixture.call('GET /topic', { name })).rejects.toMatchObject({ status: 404 })
  }))

test('sizes and rates count each partition once, and a broker that is frozen or alone still answers', () =>
  ConsoleFixture.play(
    async fixture => {
      const { cluster } = fixture
      await fixture.createTopic('orders', 3)
      await fixture.createTopic('audit')
      expect((await fixture.call('GET /overview', {})).load.recordsIn).toBe(0)
      const beganMs = cluster.client.clock.mono()
      for (const partition of [0, 1, 2]) await fixture.produce('orders', ['a', 'b'], partition)
      await cluster.pause(beganMs + 2_000 - cluster.client.clock.mono())
      const { load, brokers } = await fixture.call('GET /overview', {})
      expect(load).toMatchObject({ records: 6, recordsIn: expect.closeTo(3, 1), bytesOut: 0 })
      const { checks } = JSON.parse(String((await cluster.portOf(2, 9644).fetch('GET /health/ready')).body))
      expect(brokers[1]).toMatchObject({ checks, listeners: [{ host: 'broker-2', port: 9092 }] })
      const largest = await fixture.call('GET /topics', { sort: '-size', limit: 1 })
      expect(largest).toMatchObject({ total: 2, rows: [{ name: 'orders', replicas: 3, load }] })
      expect(namesOf(await fixture.call('GET /topics', { filter: 'AUD' }))).toEqual(['audit'])

      cluster.hosts.get(3)!.clock.pause()
      const { rows } = await fixture.call('GET /topic', { name: 'orders' })
      expect(rows[0]!.end).toBe(2)
      const silences = async () => (await fixture.call('GET /overview', {})).brokers.map(one => one.silence)
      expect(await silences()).toEqual([undefined, undefined, expect.stringMatching(/timeout|down/)])
      cluster.hosts.get(3)!.clock.resume()

      for (const nodeId of [2, 3]) cluster.hosts.get(nodeId)!.cutPower()
      await cluster.pause(10_000)
      const alone = await fixture.call('GET /overview', {})
      expect(alone).toMatchObject({ controllerId: -1, topics: 2, leaderless: 4 })
      expect(JSON.stringify(alone.brokers[0])).toContain(
        'a majority of the nodes must be able to reach each other',
      )
      expect(await fixture.call('GET /topic', { name: 'orders' })).toMatchObject({ leaderless: 3 })
      expect((await fixture.call('GET /configs', { type: 'topic', name: 'orders' })).configs).not.toEqual([])
    },
    { brokers: 3 },
  ))

test('a user sees and counts only the topics that they may describe, and changes none', () =>
  ConsoleFixture.play(
    async fixture => {
      const ann = fixture.as('ann')
      for (const topic of ['orders', 'salaries']) {
        await fixture.createTopic(topic)
        await fixture.produce(topic, ['a'])
      }
      expect(await ann.call('GET /topics', { internal: true })).toMatchObject({
        total: 1,
        rows: [{ name: 'orders' }],
      })
      const overview = await ann.call('GET /overview', {})
      expect(overview).toMatchObject({ seesCluster: false, topics: 1, load: { records: 1 } })
      expect(overview.brokers[0]).not.toHaveProperty('details')
      expect((await fixture.call('GET /overview', {})).brokers[0]).toMatchObject({ details: { leaders: 2 } })
      const name = 'orders'
      for (const [route, input] of [
        ['GET /topic', { name: 'salaries' }],
        ['GET /configs', { type: 'topic', name }],
        ['PATCH /configs', { type: 'topic', name, setting: 'retention.ms', value: '1' }],
        ['POST /topics', { name: 'mine' }],
        ['PATCH /topic', { name, partitions: 2 }],
        ['DELETE /topic/records', { name }],
        ['DELETE /topic', { name }],
      ] as const)
        expect((await ann.fetch(route, input)).status, route).toBe(403)
    },
    { users: { ann: ['READ TOPIC orders'] } },
  ))

test('an error that is only a code in the protocol gets a sentence', () =>
  ConsoleFixture.play(
    async fixture => {
      await expect(fixture.as('ann').call('POST /topics', { name: 'orders' })).rejects.toMatchObject({
        error: 'TOPIC_AUTHORIZATION_FAILED',
        message: 'permission denied: the console shows the missing permission under Denied requests',
      })
    },
    { users: { ann: [] } },
  ))
