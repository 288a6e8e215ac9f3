/** @module-tag system */
import { expect, test } from 'vitest'
import { hitsOf } from '../../../../test/support/checkers/limit-hits.ts'
import { type BusClient, BusFixture } from '../../../../test/support/fixtures/bus-fixture.ts'
import { aclOf } from '../../../../test/support/fixtures/console-users.ts'
import { createAcls } from '../../../client/admin/acls.ts'
import { fetchCommitted } from '../../../client/group-offsets.ts'
import { deleteTopics, growTopics, trimPartitions } from '../../../client/topics.ts'
import { AclPermission } from '../../../security/acl.ts'

const HEADERS = {
  'content-type': 'application/vnd.kafka.v2+json',
  accept: 'application/vnd.kafka.json.v2+json',
}
const ONE = '/consumers/shop/instances/one'
const TWO = '/consumers/shop/instances/two'

const call = (client: BusClient, request: string, body?: object) => client.fetch(request, body, HEADERS)

function create(client: BusClient, name?: string, config: object = {}) {
  return call(client, 'POST /consumers/shop', {
    name,
    format: 'json',
    'auto.offset.reset': 'earliest',
    ...config,
  })
}

async function subscribe(client: BusClient, name: string, body: object = { topics: ['orders'] }) {
  await create(client, name)
  await call(client, `POST /consumers/shop/instances/${name}/subscription`, body)
}

async function poll(client: BusClient, path = ONE, query = ''): Promise<unknown[]> {
  const { status, json } = await call(client, `GET ${path}/records${query}`)
  expect(status, json.message).toBe(200)
  return json.map(({ value }: { value: unknown }) => value)
}

async function committed({ cluster }: BusFixture): Promise<number[]> {
  return (await fetchCommitted(cluster.client, 'shop')).map(({ offset }) => offset)
}

async function fill({ console }: BusFixture, ...values: string[]): Promise<void> {
  await console.createTopic('orders')
  await console.produce('orders', values)
}

test('any broker serves an instance, a name exists once, and an instance ends with its broker', () =>
  BusFixture.play(
    async fixture => {
      await fill(fixture, '1', '2')
      const race = await Promise.all([1, 2, 3].map(nodeId => create(fixture.on(nodeId), 'two')))
      expect(race.map(({ json }) => json.error_code).sort()).toEqual([40902, 40902, undefined])

      await create(fixture.on(3), 'one')
      expect((await create(fixture, 'one')).status).toBe(409)
      await call(fixture, `POST ${ONE}/subscription`, { topics: ['orders'] })
      expect(await poll(fixture.on(2), ONE, '?max_bytes=1')).toEqual([1])
      expect(await poll(fixture)).toEqual([2])
      await call(fixture.on(2), `POST ${ONE}/offsets`)
      expect(await committed(fixture)).toEqual([2])

      const generated = new URL((await create(fixture.on(2))).json.base_uri).pathname
      expect((await call(fixture, `DELETE ${generated}`)).status).toBe(204)
      expect((await call(fixture, `DELETE ${generated}`)).json.error_code).toBe(40403)

      fixture.cluster.hosts.get(3)!.cutPower()
      expect((await call(fixture, `GET ${ONE}/records`)).json.error_code).toBe(40403)
      await fixture.console.produce('orders', ['3'])
      await subscribe(fixture.on(2), 'one')
      expect(await poll(fixture)).toEqual([3])
    },
    { brokers: 3 },
  ))

test('the records for a client that has gone come again, also through another broker', () =>
  BusFixture.play(
    async fixture => {
      await fill(fixture)
      await subscribe(fixture, 'one')
      await poll(fixture)
      for (const nodeId of [1, 2]) {
        const abandoned = await fixture.on(nodeId).open(`GET ${ONE}/records`, '', HEADERS)
        await fixture.cluster.pause(100)
        abandoned.cancel()
        await fixture.console.produce('orders', [`${nodeId}`])
        await fixture.cluster.pause(5_000)
        expect(await poll(fixture)).toEqual([nodeId])
        expect(await committed(fixture)).toEqual([nodeId - 1])
      }
    },
    { brokers: 2 },
  ))

test('an idle instance expires, makes room, and does not commit the records of its last poll', () =>
  BusFixture.play(
    async fixture => {
      await fill(fixture, '1', '2')
      await create(fixture, 'one')
      await call(fixture, `POST ${ONE}/assignments`, { partitions: [{ topic: 'orders', partition: 0 }] })
      expect(await poll(fixture, ONE, '?max_bytes=1')).toEqual([1])
      expect(await poll(fixture)).toEqual([2])
      expect((await create(fixture, 'two')).json.message).toContain('loggerhead.events.consumers.max')
      const broker = fixture.cluster.brokers.get(1)!
      expect(await hitsOf(broker, 'loggerhead.events.consumers.max')).toBe(1)
      await fixture.cluster.pause(301_000)
      expect((await call(fixture, `GET ${ONE}/records`)).status).toBe(404)
      expect(await committed(fixture)).toEqual([1])

      await subscribe(fixture, 'two')
      expect(await poll(fixture, TWO)).toEqual([2])
      await call(fixture, `DELETE ${TWO}`)
      expect(await committed(fixture)).toEqual([2])
    },
    { settings: { 'loggerhead.events.consumers.max': 1 } },
  ))

test('auto-commit undoes neither a commit nor a seek of the client', () =>
  BusFixture.play(async fixture => {
    await fill(fixture, '1', '2', '3')
    await subscribe(fixture, 'one')
    await poll(fixture)
    await call(fixture, `POST ${ONE}/offsets`)
    await fixture.cluster.pause(301_000)
    expect(await committed(fixture)).toEqual([3])

    await subscribe(fixture, 'one')
    await poll(fixture)
    await call(fixture, `POST ${ONE}/positions`, { offsets: [{ topic: 'orders', partition: 0, offset: 1 }] })
    await fixture.cluster.pause(301_000)
    expect(await committed(fixture)).toEqual([1])
  }))

test('the waits of polls that overlap do not add up', () =>
  BusFixture.play(async fixture => {
    await fill(fixture)
    await subscribe(fixture, 'one')
    await poll(fixture)
    const { clock } = fixture.cluster.client
    const beganMs = clock.mono()
    await Promise.all([1, 2, 3, 4].map(() => poll(fixture)))
    expect(clock.mono() - beganMs).toBeLessThan(1_500)
  }))

test('a member gives up a partition between polls, and a pattern follows new and recreated topics', () =>
  BusFixture.play(async fixture => {
    const { console, cluster } = fixture
    await fill(fixture, '1', '2')
    await subscribe(fixture, 'one', { topic_pattern: 'ord.*' })
    expect(await poll(fixture)).toEqual([1, 2])

    await deleteTopics(cluster.client, ['orders'])
    await fill(fixture, '3', '4', '5')
    expect(await poll(fixture)).toEqual([3, 4, 5])

    await growTopics(cluster.client, new Map([['orders', 2]]))
    await console.createTopic('ordinary')
    await console.produce('ordinary', ['6'])
    await cluster.pause(2_000)
    expect(await poll(fixture)).toEqual([6])

    await subscribe(fixture, 'two')
    await poll(fixture, TWO)
    const assigned = async (path: string) => (await call(fixture, `GET ${path}/assignments`)).json.partitions
    expect([(await assigned(ONE)).length, (await assigned(TWO)).length]).toEqual([2, 1])
  }))

test('a poll keeps the digits of numbers, and stops at a record that is not JSON until the client seeks', () =>
  BusFixture.play(async fixture => {
    await fill(fixture, '[9223372036854775807,0.10]', '1},{"value":"forged"', '3')
    await subscribe(fixture, 'one')
    expect((await call(fixture, `GET ${ONE}/records`)).text).toBe(
      '[{"topic":"orders","key":null,"value":[9223372036854775807,0.10],"partition":0,"offset":0}]',
    )
    expect((await call(fixture, `GET ${ONE}/records`)).json.message).toContain('at offset 1 of orders-0')
    await call(fixture, `POST ${ONE}/positions`, { offsets: [{ topic: 'orders', partition: 0, offset: 2 }] })
    expect(await poll(fixture)).toEqual([3])
  }))

test('an instance belongs to its creator, and returns no buffered record after the right to read is gone', () =>
  BusFixture.play(
    async fixture => {
      const ada = fixture.as('ada')
      await fill(fixture, '1', '2')
      await subscribe(ada, 'one')
      expect(await poll(ada, ONE, '?max_bytes=1')).toEqual([1])
      expect((await call(fixture, `GET ${ONE}/records`)).json.error_code).toBe(40403)
      expect((await create(fixture.as('eve'))).json.error_code).toBe(40301)

      const denial = { ...aclOf('ada', 'READ TOPIC orders'), permission: AclPermission.DENY }
      await createAcls(fixture.cluster.client, [denial])
      await fixture.cluster.pause(100)
      expect((await call(ada, `GET ${ONE}/records`)).json.error_code).toBe(40301)
    },
    { users: { ada: ['READ TOPIC orders', 'READ GROUP shop'], eve: ['READ TOPIC orders'] } },
  ))

test('base_uri leads through the load balancer', () =>
  BusFixture.play(async fixture => {
    const { json } = await fixture.fetch(
      'POST /consumers/a%2Fb',
      { name: 'c d' },
      {
        ...HEADERS,
        'x-forwarded-proto': 'https',
        'x-forwarded-host': 'shop.example, inner:8082',
        'x-forwarded-prefix': '/kafka/',
      },
    )
    expect(json.base_uri).toBe('https://shop.example/kafka/consumers/a%2Fb/instances/c%20d')
  }))

test('a client of v1 polls a topic without subscribing', () =>
  BusFixture.play(async fixture => {
    await fill(fixture, '1')
    const v1 = {
      'content-type': 'application/vnd.kafka.v1+json',
      accept: 'application/vnd.kafka.binary.v1+json',
    }
    await fixture.fetch('POST /consumers/shop', { id: 'one', 'auto.offset.reset': 'smallest' }, v1)
    expect((await fixture.fetch(`GET ${ONE}/topics/orders`, '', v1)).json).toMatchObject([{ value: 'MQ==' }])
    expect((await fixture.fetch(`GET ${ONE}/topics/other`, '', v1)).json.error_code).toBe(40901)
  }))

test('a partition that a request repeats counts once, with its last entry', () =>
  BusFixture.play(async fixture => {
    await fill(fixture, '1', '2')
    await create(fixture, 'one')
    const partition = { topic: 'orders', partition: 0 }
    await call(fixture, `POST ${ONE}/offsets`, { offsets: [0, 1].map(offset => ({ ...partition, offset })) })
    const { json } = await call(fixture, `GET ${ONE}/offsets`, { partitions: Array(1_000).fill(partition) })
    expect(json.offsets).toMatchObject([{ offset: 2 }])
  }))

test('an offset or metadata that Kafka cannot carry is refused as invalid', () =>
  BusFixture.play(async fixture => {
    await fill(fixture, '1')
    await create(fixture, 'one')
    for (const fields of [{ offset: Number.MAX_SAFE_INTEGER }, { offset: 0, metadata: 'm'.repeat(40_000) }]) {
      const offsets = [{ topic: 'orders', partition: 0, ...fields }]
      expect((await call(fixture, `POST ${ONE}/offsets`, { offsets })).status).toBe(400)
    }
  }))

test.each(['latest', 'none'])('with auto.offset.reset=%s, no deleted record is skipped in silence', reset =>
  BusFixture.play(async fixture => {
    const place = { topic: 'orders', partition: 0 }
    await fill(fixture, '1', '2', '3')
    await create(fixture, 'one', { 'auto.offset.reset': reset })
    await call(fixture, `POST ${ONE}/assignments`, { partitions: [place] })
    await call(fixture, `POST ${ONE}/positions/beginning`, { partitions: [place] })
    await trimPartitions(fixture.cluster.client, [{ ...place, offset: 2 }])
    const { json } = await call(fixture, `GET ${ONE}/records`)
    const checks = fixture.cluster.brokers.get(1)!.health()
    const warning = checks.find(({ name }) => name === 'consumer instances')?.reason
    expect(reset === 'none' ? json.message : warning).toContain('offsets 0 to 1 of orders-0 were deleted')
    if (reset === 'none') await call(fixture, `POST ${ONE}/positions/beginning`, { partitions: [place] })
    expect(reset === 'none' ? await poll(fixture) : [json[0].value]).toEqual([3])
  }),
)
