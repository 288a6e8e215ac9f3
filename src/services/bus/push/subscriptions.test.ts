/** @module-tag system */
import { expect, onTestFinished, test, vi } from 'vitest'
import { hitsOf } from '../../../../test/support/checkers/limit-hits.ts'
import { storedRecords } from '../../../../test/support/clients/stored-records.ts'
import { loggedLines } from '../../../../test/support/fakes/logged-lines.ts'
import { MemorySink, SINK_IP } from '../../../../test/support/fakes/memory-sink.ts'
import { aclOf } from '../../../../test/support/fixtures/console-users.ts'
import { BILLING, PushFixture, SUBSCRIPTIONS } from '../../../../test/support/fixtures/push-fixture.ts'
import { deleteAcls } from '../../../client/admin/acls.ts'
import { deleteUser, listUsers, setPassword } from '../../../client/admin/users.ts'
import { fetchCommitted } from '../../../client/group-offsets.ts'
import { Producer } from '../../../client/producer.ts'
import { TransactionalProducer } from '../../../client/records/transactional-producer.ts'
import { deleteTopics, growTopics, trimPartitions } from '../../../client/topics.ts'
import { WebhookSigner } from './signature.ts'

test('delivers the matching, committed events after the PUT, signed, and shows no secret again', () =>
  PushFixture.play(async fixture => {
    const { bus, sink, cluster } = fixture
    await fixture.publish('{"n":9}')
    const spec = {
      format: 'structured',
      filters: [{ cel: 'data.n > 1' }],
      headers: { token: 'sesame' },
    } as const
    const { status, json: created } = await fixture.put({ ...spec, filters: [...spec.filters] })
    expect([status, created.deadLetterTopic, created.headerNames]).toEqual([201, 'dlq.billing', ['token']])
    const aborted = await TransactionalProducer.open(cluster.client, {
      transactionalId: 't',
      timeoutMs: 9_000,
    })
    await aborted.send('orders', {
      key: null,
      value: Buffer.from('{"n":8}'),
      headers: [],
      timestamp: 0,
      partition: 0,
    })
    await aborted.flush()
    await fixture.publish('{"n":1} {"n":2} text')
    expect(sink.requests).toEqual([])
    await aborted.abort()
    await cluster.pause(3_000)
    expect(fixture.bodies.map(body => JSON.parse(body).data)).toEqual([{ n: 2 }])
    expect(await fixture.status()).toMatchObject({
      state: 'active',
      backlog: 0,
      delivered: 1,
      filterErrors: 1,
    })
    expect(await fetchCommitted(cluster.client, 'push.billing')).toContainEqual({
      topic: 'orders',
      partition: 0,
      offset: 6,
    })
    expect(await cluster.brokers.get(1)!.metrics()).toContain(
      'loggerhead_events_push_attempts_total{subscription="billing",result="delivered"} 1',
    )

    const { secret } = (await fixture.post('secret')).json
    expect((await fixture.post('test')).json).toMatchObject({ status: 200, attempt: 1 })
    for (const [index, secrets] of [[created.secret], [secret, created.secret]].entries()) {
      const { headers, body } = sink.requests[index]!
      const signature = new WebhookSigner(
        secrets,
        headers['webhook-id']!,
        Number(headers['webhook-timestamp']),
      )
        .update(body)
        .digest()
      expect(headers).toMatchObject({ 'webhook-signature': signature, token: 'sesame' })
    }
    const reads = [SUBSCRIPTIONS, BILLING, `${BILLING}/attempts`].map(path => bus.fetch(`GET ${path}`))
    for (const { status, text } of await Promise.all([...reads, fixture.put()])) {
      expect(status).toBe(200)
      expect(text).not.toMatch(/whsec_|sesame/)
    }

    expect((await bus.fetch(`DELETE ${BILLING}`)).status).toBe(204)
    await fixture.publish('late')
    expect((await bus.fetch(`GET ${BILLING}`)).json.error).toBe('SUBSCRIPTION_NOT_FOUND')
    expect([sink.requests.length, sink.connections.size]).toEqual([2, 0])
  }))

test('refuses a bad subscription with the name of the field, and one too many', () =>
  PushFixture.play(
    async fixture => {
      const { bus, cluster } = fixture
      const refusalOf = async (...put: Parameters<PushFixture['put']>) => {
        const { status, json } = await fixture.put(...put)
        return `${status} ${json.message}`
      }
      expect((await bus.fetch(`GET ${SUBSCRIPTIONS}`)).json).toEqual({ subscriptions: [] })
      expect(await refusalOf({}, '..')).toMatch(/^400 name: /)
      expect(await refusalOf({ retry: ['5s', '0s'] })).toMatch(/^400 retry.1: a duration from 1ms/)
      expect(await refusalOf({ sink: 'http://169.254.169.254/' })).toMatch(/^400 sink: /)
      expect(await refusalOf({ headers: { a: 'b\r\nc: d' } })).toMatch(/^400 headers: /)
      expect(await refusalOf({ filters: [{ cel: '1 +' }] })).toMatch(/^400 filters: /)
      expect(await refusalOf({ topics: ['typo'] })).toMatch(/^404 topics: there is no topic typo/)
      expect(await refusalOf({ deadLetterTopic: 'orders' })).toMatch(/^400 deadLetterTopic: .* its own dead/)
      expect(cluster.brokers.get(1)!.context.cluster.metadata.findTopic('__push_state')).toBeUndefined()

      await bus.console.createTopic('failed')
      await fixture.put({ deadLetterTopic: 'failed' })
      expect(await refusalOf({ ordering: 'partition' })).toMatch(/^409 ordering: /)
      expect(await refusalOf({ topics: ['__push_state'] })).toMatch(/^403 .* READ on the topic __push_state/)
      expect(await refusalOf({ topics: ['failed'], deadLetterTopic: 'orders' }, 'back')).toMatch(/^400 dead/)
      expect(await refusalOf({}, 'second')).toMatch(/^409 .*push.subscriptions.max is 1/)
      const broker = cluster.brokers.get(1)!
      expect(await hitsOf(broker, 'loggerhead.events.push.subscriptions.max')).toBe(1)
      await bus.console.createTopic('wide', 99)
      expect(await refusalOf({ topics: ['orders', 'wide'] })).toMatch(/^409 .* limited to 100 partitions/)
    },
    { settings: { 'loggerhead.events.push.subscriptions.max': 1 } },
  ))

test('writes dead letters, and sends them and old events again with their ids, also across a restart', () =>
  PushFixture.play(async fixture => {
    const { cluster, sink, accepted } = fixture
    fixture.respond = body => (body === 'a' ? 200 : { status: body === 'b' ? 500 : 422, body: 'no' })
    await fixture.put({ retry: ['10h'], rate: 2 })
    await fixture.publish('a b c', { thenMs: 2_000 })
    expect(await fixture.status()).toMatchObject({
      retries: 1,
      deadLetters: 1,
      oldestEventAgeMs: expect.any(Number),
    })
    await fixture.post('retry')
    await cluster.pause(1_000)
    const letters = await storedRecords(cluster.client, 'dlq.billing')
    expect(letters.map(({ value }) => value)).toEqual(['c', 'b'])
    expect(cluster.partitionOn(1, 'dlq.billing').log.settings.retentionMs).toBe(-1)
    expect(letters[1]!.headers).toMatchObject({
      '__dlq.errors.topic': 'orders',
      '__dlq.errors.partition': '0',
      '__dlq.errors.offset': '1',
      '__dlq.errors.group': 'push.billing',
      '__dlq.errors.delivery.count': '2',
      '__dlq.errors.message': 'status 500: no',
      '__dlq.errors.status': '500',
    })
    const { attempts } = (await fixture.bus.fetch(`GET ${BILLING}/attempts`)).json
    expect(attempts[0]).toMatchObject({ offset: 1, attempt: 2, status: 500, response: 'no' })

    fixture.respond = () => 200
    await fixture.bus.console.produce('dlq.billing', ['no dead letter'])
    await fixture.post('pause')
    expect((await fixture.post('redrive', {})).json.status.job).toMatchObject({ kind: 'redrive', total: 3 })
    expect((await fixture.post('replay', {})).json.error).toBe('JOB_IN_PROGRESS')
    cluster.hosts.get(1)!.cutPower()
    await cluster.start(1)
    expect(await fixture.status()).toMatchObject({ state: 'paused', deadLetters: 2, job: { total: 3 } })
    await fixture.post('resume')
    await cluster.pause(2_000)
    expect((await fixture.post('redrive', {})).json.status.job.total).toBe(0)
    await fixture.post('replay', { partition: 0, from: 0, to: 1 })
    await cluster.pause(1_000)
    expect(accepted).toEqual(['a', 'c', 'b', 'a'])
    expect(new Set(sink.requests.map(({ headers }) => headers['webhook-id'])).size).toBe(3)

    await fixture.post('pause')
    await fixture.post('replay', {})
    await cluster.pause(100)
    expect((await fixture.bus.fetch(`DELETE ${BILLING}/job`)).json.status.job).toMatchObject({
      total: 3,
      remaining: 0,
    })
    await fixture.post('resume')
    await cluster.pause(2_000)
    expect(accepted).toHaveLength(4)
  }))

test('says why events wait: a sink that is gone or down, or too many retries', () =>
  PushFixture.play(
    async fixture => {
      const { cluster, accepted } = fixture
      await fixture.put({ concurrency: 1, retry: ['1h'], deadLetterTopic: null })
      fixture.respond = () => 410
      await fixture.publish('a b c d e f g h i j k l m')
      expect(await fixture.status()).toMatchObject({
        state: 'paused',
        reason: expect.stringContaining('410'),
        backlog: 13,
      })
      fixture.respond = () => 'reset'
      await fixture.post('resume')
      await cluster.pause(500)
      expect(await fixture.status()).toMatchObject({ state: 'circuit-open', retries: 10, backlog: 3 })
      fixture.respond = () => 200
      await cluster.pause(2_000)
      fixture.respond = () => 500
      await fixture.publish('n o', { thenMs: 2_000 })
      expect(await fixture.status()).toMatchObject({ state: 'blocked', retries: 11, backlog: 1 })
      const broker = cluster.brokers.get(1)!
      expect(await hitsOf(broker, 'loggerhead.events.push.retries.max')).toBeGreaterThan(0)
      fixture.respond = body => (body === 'n' ? 500 : 200)
      await fixture.post('retry')
      await cluster.pause(500)
      expect(accepted.toSorted().join('')).toBe('abcdefghijklmo')
      expect(await fixture.status()).toMatchObject({
        state: 'active',
        retries: 0,
        dropped: 1,
        oldestEventAgeMs: null,
      })
    },
    { settings: { 'loggerhead.events.push.retries.max': 11 } },
  ))

test('follows new partitions and a topic that is created again, and reports what retention has deleted', () => {
  const { lines, logger } = loggedLines()
  logger.limited = (_cause, fields, text) => logger.error(fields, text)
  return PushFixture.play(
    async fixture => {
      const { cluster, accepted } = fixture
      fixture.respond = body => (body === 'a' ? 500 : 200)
      await fixture.put({ ordering: 'partition', retry: ['1h'] })
      await fixture.publish('a b c d')
      await trimPartitions(cluster.client, [{ topic: 'orders', partition: 0, offset: 3 }])
      await growTopics(cluster.client, new Map([['orders', 3]]))
      await fixture.publish('new', { partition: 2, thenMs: 12_000 })
      const reason = '2 records of orders-0 were deleted before the subscription billing had read them'
      expect(lines).toContain(`error push-events-lost: ${reason}`)
      expect(cluster.brokers.get(1)!.health()).toContainEqual({ name: 'subscriptions', ok: true, reason })
      fixture.respond = () => 200
      await fixture.post('retry')
      await cluster.pause(100)

      await deleteTopics(cluster.client, ['orders'])
      await cluster.pause(2_000)
      expect(await fixture.status()).toMatchObject({
        state: 'blocked',
        reason: 'the topic orders was deleted',
      })
      await fixture.bus.console.createTopic('orders')
      await fixture.publish('again', { thenMs: 2_500 })
      expect(accepted).toEqual(['new', 'a', 'd', 'again'])
      expect(await fixture.status()).toMatchObject({ state: 'active', lost: 2, backlog: 0 })
    },
    { logger },
  )
})

const MEMBER = ['READ GROUP push.billing', 'WRITE TOPIC dlq.billing'] as const
const users = {
  ann: [...MEMBER, 'READ TOPIC orders'],
  bob: [...MEMBER, 'READ TOPIC orders'],
  eve: [...MEMBER, 'READ TOPIC own'],
  joe: ['READ TOPIC orders'],
} as const

test('has the rights of its user, lends them to nobody, and pauses without them', () =>
  PushFixture.play(
    async fixture => {
      const { bus, cluster, accepted } = fixture
      await bus.console.createTopic('own')
      fixture.caller = bus.as('ann')
      expect((await fixture.put({ deadLetterTopic: 'own' })).json.message).toMatch(
        /needs the permission WRITE on the topic own/,
      )
      await fixture.put()
      fixture.caller = bus.as('joe')
      expect((await fixture.caller.fetch(`GET ${SUBSCRIPTIONS}`)).json.subscriptions).toEqual([])
      expect((await fixture.caller.fetch(`GET ${BILLING}`)).status).toBe(403)
      fixture.caller = bus.as('eve')
      const tries = [
        fixture.put(),
        fixture.put({ topics: ['own'] }),
        fixture.post('secret'),
        fixture.caller.fetch(`GET ${BILLING}/attempts`),
        fixture.caller.fetch(`DELETE ${BILLING}`),
      ]
      expect((await Promise.all(tries)).map(({ status }) => status)).toEqual([403, 403, 403, 403, 403])

      fixture.caller = bus.as('bob')
      fixture.respond = body => (body === 'bad' ? 400 : 500)
      await fixture.publish('bad waits')
      expect(await fixture.status()).toMatchObject({
        state: 'blocked',
        reason: expect.stringMatching(/^a dead letter cannot/),
        retries: 2,
      })
      fixture.respond = () => 200
      await deleteAcls(cluster.client, [aclOf('ann', 'READ TOPIC orders')])
      await fixture.post('retry')
      await cluster.pause(100)
      expect(await fixture.status()).toMatchObject({
        state: 'paused',
        reason: 'the user ann needs the permission READ on the topic orders',
      })
      expect([(await fixture.post('resume')).status, accepted]).toEqual([409, []])

      await bus.console.createTopic('dlq.billing')
      expect((await fixture.put()).json.user).toBe('bob')
      await fixture.post('resume')
      await fixture.post('retry')
      await cluster.pause(100)
      expect(await fixture.status()).toMatchObject({ state: 'active', delivered: 1, deadLetters: 1 })
      await deleteUser(cluster.client, (await listUsers(cluster.client)).find(({ name }) => name === 'bob')!)
      // A new user with the name does not inherit the subscription.
      await setPassword(cluster.client, 'bob', 'another', cluster.client.random)
      await fixture.publish('secret', { thenMs: 2_500 })
      fixture.caller = bus
      expect(await fixture.status()).toMatchObject({
        state: 'paused',
        reason: 'the user bob can no longer authenticate',
      })
      expect((await fixture.post('resume')).status).toBe(409)
      expect(accepted).toEqual(['waits'])
    },
    { users },
  ))

test.each([
  ['its user was deleted', 'active'],
  ['somebody asked for it', 'paused'],
])('a subscription that paused because %s is %s after another user takes it over', (_, state) =>
  PushFixture.play(
    async fixture => {
      const { bus, cluster } = fixture
      fixture.caller = bus.as('bob')
      await fixture.put()
      if (state === 'paused') await fixture.post('pause')
      fixture.caller = bus
      await deleteUser(cluster.client, (await listUsers(cluster.client)).find(({ name }) => name === 'bob')!)
      await fixture.publish('waits', { thenMs: 2_500 })
      const refused = await fixture.post('resume')
      await fixture.put()
      await cluster.pause(2_500)
      expect(await fixture.status()).toMatchObject({ state, delivered: state === 'active' ? 1 : 0 })
      expect(refused.json.message).toContain('loggerhead subscription create --replace')
    },
    { users },
  ),
)

test('the next user of a subscription gets no waiting event of a topic that it may not read', () =>
  PushFixture.play(
    async fixture => {
      const { bus, cluster } = fixture
      await bus.console.createTopic('own')
      fixture.caller = bus.as('ann')
      fixture.respond = () => 400
      await fixture.put()
      await fixture.publish('secret')
      fixture.caller = bus
      await fixture.put({ topics: ['own'] })
      await fixture.post('pause')
      await bus.console.createTopic('dlq.billing')
      fixture.caller = bus.as('eve')
      await fixture.put({ topics: ['own'] })
      await fixture.post('resume')
      await fixture.post('retry')
      await cluster.pause(100)
      expect(await fixture.status()).toMatchObject({ state: 'paused', retries: 1 })
      expect(await storedRecords(cluster.client, 'dlq.billing')).toEqual([])
    },
    { users },
  ))

test('another broker goes on within 5 s after the owner is killed, with the retries and in order', () =>
  PushFixture.play(
    async fixture => {
      const { cluster, accepted } = fixture
      fixture.respond = body => (body === 'b' ? 500 : 200)
      await fixture.put({ ordering: 'partition', retry: ['4s', '4s'] })
      await fixture.publish('a b c')
      const { broker } = await fixture.status()
      cluster.hosts.get(broker)!.kill()
      const killedMs = cluster.client.clock.mono()
      fixture.respond = () => 200
      await fixture.publish('x', { partition: 1 })
      await cluster.until(() => accepted.includes('x'))
      expect(cluster.client.clock.mono() - killedMs).toBeLessThan(5_000)
      await cluster.until(() => accepted.includes('c'))
      expect(accepted.filter(body => body !== 'x').join('')).toMatch(/^abb?c$/)
      fixture.caller = fixture.bus.on((broker % 3) + 1)
      expect(await fixture.status()).toMatchObject({ state: 'active', backlog: 0, retries: 0 })
    },
    { brokers: 3 },
  ))

test('a single event outlasts an outage of its sink, which uses up none of its attempts', () => {
  const { lines, logger } = loggedLines()
  return PushFixture.play(
    async fixture => {
      const { cluster } = fixture
      const address = { host: SINK_IP, port: 3000 }
      await fixture.put({ sink: `http://${SINK_IP}:3000`, retry: ['1s'] })
      await fixture.publish('a', { thenMs: 10_000 })
      expect(await fixture.status()).toMatchObject({ state: 'circuit-open', backlog: 1, deadLetters: 0 })
      const sink = await MemorySink.listen(
        cluster.simulation.network,
        cluster.client.clock,
        () => 200,
        address,
      )
      await cluster.pause(10_000)
      expect(sink.requests.map(({ body }) => String(body))).toEqual(['a'])
      expect(lines.filter(line => line.startsWith('warn push-circuit-open'))).toHaveLength(1)
    },
    { logger },
  )
})

test('subscriptions and queues read only the last 1,000 headers of a record', () =>
  PushFixture.play(async fixture => {
    const { bus, cluster } = fixture
    await fixture.put({ format: 'structured' })
    const headers = ['ce_early', 'ce_late', ...Array(999).fill('')].map(key => ({ key, value: 'x' }))
    await cluster.client.requireTopic('orders')
    const producer = new Producer(cluster.client)
    await producer.send('orders', { key: null, value: Buffer.from('1'), headers, timestamp: 0, partition: 0 })
    await producer.flush()
    const { json } = await bus.fetch('POST /events/v1/queues/q/receive', {
      topics: ['orders'],
      from: 'earliest',
    })
    await cluster.pause(100)
    for (const { early, late, loggerheadtruncated } of [
      JSON.parse(fixture.bodies[0]!),
      json.deliveries[0].event,
    ])
      expect([early, late, loggerheadtruncated]).toEqual([undefined, 'x', 'true'])
  }))

test('a record whose headers are left out is marked in each attempt and after a redrive, and health warns', () =>
  PushFixture.play(async fixture => {
    const { cluster } = fixture
    fixture.respond = () => 500
    await fixture.put({
      format: 'structured',
      retry: ['1m'],
      filters: [{ exact: { partitionkey: 'wanted' } }],
    })
    const headers = Array(1_001).fill({ key: '', value: 'x' })
    await cluster.client.requireTopic('orders')
    const producer = new Producer(cluster.client)
    const send = async (key: string) => {
      await producer.send('orders', {
        key: Buffer.from(key),
        value: null,
        headers,
        timestamp: 0,
        partition: 0,
      })
      await producer.flush()
      await cluster.pause(2_000)
    }
    await send('refused')
    const reason = expect.stringContaining('offset 0 of orders-0')
    expect(cluster.brokers.get(1)!.health()).toContainEqual({ name: 'truncated events', ok: true, reason })
    await send('wanted')
    await fixture.post('retry')
    await cluster.pause(2_000)
    await fixture.post('redrive', {})
    await cluster.pause(2_000)
    expect(fixture.bodies.map(body => JSON.parse(body).loggerheadtruncated)).toEqual(['true', 'true', 'true'])
  }))

test('subscriptions and queues render a large event in steps', () =>
  PushFixture.play(
    async fixture => {
      const { bus, cluster } = fixture
      await fixture.put({ format: 'structured' })
      const from = vi.spyOn(Buffer, 'from')
      onTestFinished(() => from.mockRestore())
      const text = 'é"'.repeat(400_000)
      await cluster.client.requireTopic('orders')
      const producer = new Producer(cluster.client)
      await producer.send('orders', {
        key: null,
        value: Buffer.from(text),
        headers: [],
        timestamp: 0,
        partition: 0,
      })
      await producer.flush()
      const { json } = await bus.fetch('POST /events/v1/queues/q/receive', {
        topics: ['orders'],
        from: 'earliest',
      })
      await cluster.until(() => fixture.bodies.length > 0)
      expect([JSON.parse(fixture.bodies[0]!).data === text, json.deliveries[0].event.data === text]).toEqual([
        true,
        true,
      ])
      const lengths = from.mock.calls.map(([input]) =>
        typeof input === 'string' && input !== text ? input.length : 0,
      )
      expect(Math.max(...lengths), 'encoded in one step').toBeLessThan(256 << 10)
    },
    { settings: { 'message.max.bytes': 2 << 20 } },
  ))

test('a batch that only a raised limit of decompression admits reaches a sink and a queue', () =>
  PushFixture.play(
    async fixture => {
      // Virtual time does not wait for Node's thread pool.
      const zlib = process.getBuiltinModule('node:zlib')
      const inPool = vi
        .spyOn(zlib, 'zstdDecompress')
        .mockImplementation((bytes, options, done) => done(null, zlib.zstdDecompressSync(bytes, options)))
      onTestFinished(() => inPool.mockRestore())
      await fixture.put()
      const { client } = fixture.cluster
      await client.requireTopic('orders')
      const producer = new Producer(client, { compression: 'zstd' })
      await producer.send('orders', {
        key: null,
        value: Buffer.alloc(2 << 20, 'a'),
        headers: [],
        timestamp: 0,
      })
      await producer.flush()
      await fixture.cluster.pause(1_000)
      expect(fixture.bodies.map(body => body.length)).toEqual([2 << 20])
      const receive = { topics: ['orders'], from: 'earliest' }
      expect(
        (await fixture.bus.fetch('POST /events/v1/queues/q/receive', receive)).json.deliveries,
      ).toHaveLength(1)
    },
    { settings: { 'loggerhead.decompressed.batch.max.ratio': 1_000_000 } },
  ))

test('sinks that never respond get a limited number of connections, and stop no other subscription', () =>
  PushFixture.play(
    async fixture => {
      fixture.respond = body => (body === 'late' ? 200 : 'hang')
      await fixture.publish('a '.repeat(50).trim())
      for (const name of 'abcdef')
        await fixture.put({ from: 'earliest', concurrency: 50, timeout: '5m' }, name)
      await fixture.cluster.pause(5_000)
      expect(fixture.sink.connections.size).toBe(8 + 4 + 2 + 1 + 1 + 1)
      const broker = fixture.cluster.brokers.get(1)!
      expect(await hitsOf(broker, 'loggerhead.events.push.connections.max')).toBeGreaterThan(0)
      await fixture.put()
      await fixture.publish('late')
      expect(fixture.accepted).toEqual(['late'])
      for (const name of 'abcdef') await fixture.caller.fetch(`DELETE ${SUBSCRIPTIONS}/${name}`)
      await fixture.publish('a '.repeat(50).trim())
      expect(fixture.sink.connections.size).toBe(8)
    },
    { settings: { 'loggerhead.events.push.connections.max': '16' } },
  ))

test('logs each event that it gives up', () => {
  const { lines, logger } = loggedLines()
  return PushFixture.play(
    async fixture => {
      await fixture.put({ deadLetterTopic: null, concurrency: 1 })
      fixture.respond = () => 400
      await fixture.publish('a b c', { thenMs: 2_000 })
      expect(lines.filter(line => line.includes('given-up'))).toEqual(
        ['orders-0@0', 'orders-0@1, orders-0@2'].map(
          places =>
            `warn push-events-given-up: the subscription billing gave up on ${places}, without dead letters`,
        ),
      )
    },
    { logger },
  )
})
