/** @module-tag system */
import { expect, test } from 'vitest'
import { hitsOf } from '../../../../test/support/checkers/limit-hits.ts'
import { type BusClient, BusScene } from '../../../../test/support/fixtures/bus-fixture.ts'
import { aclOf } from '../../../../test/support/fixtures/console-users.ts'
import { createAcls } from '../../../client/admin/acls.ts'
import { fetchCommitted } from '../../../client/group-offsets.ts'
import { deleteTopics, growTopics, trimPartitions } from '../../../client/topics.ts'
import { Permission } from '../../../security/acl.ts'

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

async function committed({ cluster }: BusScene): Promise<number[]> {
  return (await fetchCommitted(cluster.client, 'shop')).map(({ offset }) => offset)
}

async function fill({ console }: BusScene, ...values: string[]): Promise<void> {
  await console.createTopic('orders')
  await console.produce('orders', values)
}

test('any broker serves an instance, a name exists once, and an instance ends with its broker', () =>
  BusScene.play(
    async scene => {
      await fill(scene, '1', '2')
      const race = await Promise.all([1, 2, 3].map(nodeId => create(scene.on(nodeId), 'two')))
      expect(race.map(({ json }) => json.error_code).sort()).toEqual([40902, 40902, undefined])

      await create(scene.on(3), 'one')
      expect((await create(scene, 'one')).status).toBe(409)
      await call(scene, `POST ${ONE}/subscription`, { topics: ['orders'] })
      expect(await poll(scene.on(2), ONE, '?max_bytes=1')).toEqual([1])
      expect(await poll(scene)).toEqual([2])
      await call(scene.on(2), `POST ${ONE}/offsets`)
      expect(await committed(scene)).toEqual([2])

      const generated = new URL((await create(scene.on(2))).json.base_uri).pathname
      expect((await call(scene, `DELETE ${generated}`)).status).toBe(204)
      expect((await call(scene, `DELETE ${generated}`)).json.error_code).toBe(40403)

      scene.cluster.hosts.get(3)!.cutPower()
      expect((await call(scene, `GET ${ONE}/records`)).json.error_code).toBe(40403)
      await scene.console.produce('orders', ['3'])
      await subscribe(scene.on(2), 'one')
      expect(await poll(scene)).toEqual([3])
    },
    { brokers: 3 },
  ))

test('the records for a client that has gone come again, also through another broker', () =>
  BusScene.play(
    async scene => {
      await fill(scene)
      await subscribe(scene, 'one')
      await poll(scene)
      for (const nodeId of [1, 2]) {
        const abandoned = await scene.on(nodeId).open(`GET ${ONE}/records`, '', HEADERS)
        await scene.cluster.pause(100)
        abandoned.cancel()
        await scene.console.produce('orders', [`${nodeId}`])
        await scene.cluster.pause(5_000)
        expect(await poll(scene)).toEqual([nodeId])
        expect(await committed(scene)).toEqual([nodeId - 1])
      }
    },
    { brokers: 2 },
  ))

test('an idle instance expires, makes room, and does not commit the records of its last poll', () =>
  BusScene.play(
    async scene => {
      await fill(scene, '1', '2')
      await create(scene, 'one')
      await call(scene, `POST ${ONE}/assignments`, { partitions: [{ topic: 'orders', partition: 0 }] })
      expect(await poll(scene, ONE, '?max_bytes=1')).toEqual([1])
      expect(await poll(scene)).toEqual([2])
      expect((await create(scene, 'two')).json.message).toContain('loggerhead.events.consumers.max')
      const broker = scene.cluster.brokers.get(1)!
      expect(await hitsOf(broker, 'loggerhead.events.consumers.max')).toBe(1)
      await scene.cluster.pause(301_000)
      expect((await call(scene, `GET ${ONE}/records`)).status).toBe(404)
      expect(await committed(scene)).toEqual([1])

      await subscribe(scene, 'two')
      expect(await poll(scene, TWO)).toEqual([2])
      await call(scene, `DELETE ${TWO}`)
      expect(await committed(scene)).toEqual([2])
    },
    { settings: { 'loggerhead.events.consumers.max': 1 } },
  ))

test('auto-commit undoes neither a commit nor a seek of the client', () =>
  BusScene.play(async scene => {
    await fill(scene, '1', '2', '3')
    await subscribe(scene, 'one')
    await poll(scene)
    await call(scene, `POST ${ONE}/offsets`)
    await scene.cluster.pause(301_000)
    expect(await committed(scene)).toEqual([3])

    await subscribe(scene, 'one')
    await poll(scene)
    await call(scene, `POST ${ONE}/positions`, { offsets: [{ topic: 'orders', partition: 0, offset: 1 }] })
    await scene.cluster.pause(301_000)
    expect(await committed(scene)).toEqual([1])
  }))

test('the waits of polls that overlap do not add up', () =>
  BusScene.play(async scene => {
    await fill(scene)
    await subscribe(scene, 'one')
    await poll(scene)
    const { clock } = scene.cluster.client
    const beganMs = clock.mono()
    await Promise.all([1, 2, 3, 4].map(() => poll(scene)))
    expect(clock.mono() - beganMs).toBeLessThan(1_500)
  }))

test('a member gives up a partition between polls, and a pattern follows new and recreated topics', () =>
  BusScene.play(async scene => {
    const { console, cluster } = scene
    await fill(scene, '1', '2')
    await subscribe(scene, 'one', { topic_pattern: 'ord.*' })
    expect(await poll(scene)).toEqual([1, 2])

    await deleteTopics(cluster.client, ['orders'])
    await fill(scene, '3', '4', '5')
    expect(await poll(scene)).toEqual([3, 4, 5])

    await growTopics(cluster.client, new Map([['orders', 2]]))
    await console.createTopic('ordinary')
    await console.produce('ordinary', ['6'])
    await cluster.pause(2_000)
    expect(await poll(scene)).toEqual([6])

    await subscribe(scene, 'two')
    await poll(scene, TWO)
    const assigned = async (path: string) => (await call(scene, `GET ${path}/assignments`)).json.partitions
    expect([(await assigned(ONE)).length, (await assigned(TWO)).length]).toEqual([2, 1])
  }))

test('a poll keeps the digits of numbers, and stops at a record that is not JSON until the client seeks', () =>
  BusScene.play(async scene => {
    await fill(scene, '[9223372036854775807,0.10]', '1},{"value":"forged"', '3')
    await subscribe(scene, 'one')
    expect((await call(scene, `GET ${ONE}/records`)).text).toBe(
      '[{"topic":"orders","key":null,"value":[9223372036854775807,0.10],"partition":0,"offset":0}]',
    )
    expect((await call(scene, `GET ${ONE}/records`)).json.message).toContain('at offset 1 of orders-0')
    await call(scene, `POST ${ONE}/positions`, { offsets: [{ topic: 'orders', partition: 0, offset: 2 }] })
    expect(await poll(scene)).toEqual([3])
  }))

test('an instance belongs to its creator, and returns no buffered record after the right to read is gone', () =>
  BusScene.play(
    async scene => {
      const ada = scene.as('ada')
      await fill(scene, '1', '2')
      await subscribe(ada, 'one')
      expect(await poll(ada, ONE, '?max_bytes=1')).toEqual([1])
      expect((await call(scene, `GET ${ONE}/records`)).json.error_code).toBe(40403)
      expect((await create(scene.as('eve'))).json.error_code).toBe(40301)

      const denial = { ...aclOf('ada', 'READ TOPIC orders'), permission: Permission.DENY }
      await createAcls(scene.cluster.client, [denial])
      await scene.cluster.pause(100)
      expect((await call(ada, `GET ${ONE}/records`)).json.error_code).toBe(40301)
    },
    { users: { ada: ['READ TOPIC orders', 'READ GROUP shop'], eve: ['READ TOPIC orders'] } },
  ))

test('base_uri leads through the load balancer', () =>
  BusScene.play(async scene => {
    const { json } = await scene.fetch(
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
  BusScene.play(async scene => {
    await fill(scene, '1')
    const v1 = {
      'content-type': 'application/vnd.kafka.v1+json',
      accept: 'application/vnd.kafka.binary.v1+json',
    }
    await scene.fetch('POST /consumers/shop', { id: 'one', 'auto.offset.reset': 'smallest' }, v1)
    expect((await scene.fetch(`GET ${ONE}/topics/orders`, '', v1)).json).toMatchObject([{ value: 'MQ==' }])
    expect((await scene.fetch(`GET ${ONE}/topics/other`, '', v1)).json.error_code).toBe(40901)
  }))

test('a partition that a request repeats counts once, with its last entry', () =>
  BusScene.play(async scene => {
    await fill(scene, '1', '2')
    await create(scene, 'one')
    const partition = { topic: 'orders', partition: 0 }
    await call(scene, `POST ${ONE}/offsets`, { offsets: [0, 1].map(offset => ({ ...partition, offset })) })
    const { json } = await call(scene, `GET ${ONE}/offsets`, { partitions: Array(1_000).fill(partition) })
    expect(json.offsets).toMatchObject([{ offset: 2 }])
  }))

test('an offset or metadata that Kafka cannot carry is refused as invalid', () =>
  BusScene.play(async scene => {
    await fill(scene, '1')
    await create(scene, 'one')
    for (const fields of [{ offset: Number.MAX_SAFE_INTEGER }, { offset: 0, metadata: 'm'.repeat(40_000) }]) {
      const offsets = [{ topic: 'orders', partition: 0, ...fields }]
      expect((await call(scene, `POST ${ONE}/offsets`, { offsets })).status).toBe(400)
    }
  }))

test.each(['latest', 'none'])('with auto.offset.reset=%s, no deleted record is skipped in silence', reset =>
  BusScene.play(async scene => {
    const place = { topic: 'orders', partition: 0 }
    await fill(scene, '1', '2', '3')
    await create(scene, 'one', { 'auto.offset.reset': reset })
    await call(scene, `POST ${ONE}/assignments`, { partitions: [place] })
    await call(scene, `POST ${ONE}/positions/beginning`, { partitions: [place] })
    await trimPartitions(scene.cluster.client, [{ ...place, offset: 2 }])
    const { json } = await call(scene, `GET ${ONE}/records`)
    const checks = scene.cluster.brokers.get(1)!.health()
    const warning = checks.find(({ name }) => name === 'consumer instances')?.reason
    expect(reset === 'none' ? json.message : warning).toContain('offsets 0 to 1 of orders-0 were deleted')
    if (reset === 'none') await call(scene, `POST ${ONE}/positions/beginning`, { partitions: [place] })
    expect(reset === 'none' ? await poll(scene) : [json[0].value]).toEqual([3])
  }),
)
