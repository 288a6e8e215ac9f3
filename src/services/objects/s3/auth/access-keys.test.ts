/** @module-tag system */
import { createHmac } from 'node:crypto'
import { expect, test } from 'vitest'
import type { ConsoleFixture } from '../../../../../test/support/fixtures/console-fixture.ts'
import { AUTHORIZER, passwordOf } from '../../../../../test/support/fixtures/console-users.ts'
import { playS3, type S3Options, type SendS3 } from '../../../../../test/support/fixtures/s3-fixture.ts'
import { SimulatedHost } from '../../../../../test/support/harness/simulation/simulation.ts'
import { createAccessKey, deleteAccessKey, listAccessKeys } from '../../../../client/admin/access-keys.ts'
import { createToken, listTokens } from '../../../../client/admin/delegation-tokens.ts'
import { deleteUser, listUsers, setPassword } from '../../../../client/admin/users.ts'
import { KafkaClient } from '../../../../client/kafka-client.ts'
import { OffsetSpec, requireOffsets } from '../../../../client/offsets.ts'
import { errorName } from '../../../../protocol/errors.ts'
import { Fetch } from '../../../../protocol/messages/fetch.ts'
import { InitProducerId } from '../../../../protocol/messages/init-producer-id.ts'
import { loadConfig } from '../../../../settings/load.ts'
import { allSettings } from '../../../catalogue.ts'

const MASTER = { 'delegation.token.secret.key': 'a long random text' }
const REMOTE = { from: '10.0.0.7' }
const NOTIFICATION = {
  body: '<NotificationConfiguration><TopicConfiguration><Topic>arn:loggerhead:kafka:::events</Topic><Event>s3:ObjectCreated:*</Event></TopicConfiguration></NotificationConfiguration>',
}

/** Returns a function that sends a request with a signature of version 2, and returns its error or status. */
function signer(
  s3: SendS3,
  { cluster }: ConsoleFixture,
  key: { accessKeyId: string; secretAccessKey: string },
) {
  return async (line: string, options: S3Options = {}) => {
    const [method, path] = line.split(' ')
    const date = new Date(cluster.client.clock.wall()).toUTCString()
    const mac = createHmac('sha1', key.secretAccessKey).update(`${method}\n\n\n${date}\n${path}`)
    const headers = { date, authorization: `AWS ${key.accessKeyId}:${mac.digest('base64')}` }
    const { code, status } = await s3(line, { ...REMOTE, ...options, headers })
    return code ?? status
  }
}

function logIn({ cluster }: ConsoleFixture, user: string, password = passwordOf(user), isToken = false) {
  return new KafkaClient({
    bootstrap: [{ host: 'broker-2', port: 9094 }],
    world: new SimulatedHost(cluster.simulation, `host-of-${user}`).boot(),
    login: { mechanism: 'SCRAM-SHA-256', user, password, isToken },
  })
}

test('without keys only this machine is served, and a key that needed no login ends with a fixed key or access rules', () =>
  playS3(async (s3, fixture) => {
    const { cluster } = fixture
    const codes = async () => [
      (await s3('PUT /photos/a')).code,
      (await s3('PUT /photos/a', REMOTE)).code,
      (await s3('PUT /photos/a', { headers: { 'x-forwarded-for': '10.0.0.7' } })).code,
    ]
    await s3('PUT /photos')
    const key = await createAccessKey(cluster.client, 'ann')
    const ann = signer(s3, fixture, key)
    expect(await ann('PUT /photos/a')).toBe(200)
    expect(await codes()).toEqual(['AccessDenied', 'AccessDenied', 'AccessDenied'])
    await deleteAccessKey(cluster.client, key.accessKeyId)
    expect(await ann('PUT /photos/a')).toBe('InvalidAccessKeyId')
    expect(await codes()).toEqual([undefined, 'AccessDenied', 'AccessDenied'])

    const early = signer(s3, fixture, await createAccessKey(cluster.client, 'admin'))
    const restart = async (settings: object) => {
      await cluster.brokers.get(1)!.close()
      await cluster.start(1, settings)
    }
    await restart({})
    expect(await early('GET /photos/a', { from: '10.0.0.8' })).toBe(200)
    await restart({ 'loggerhead.s3.access.key.id': 'app', 'loggerhead.s3.secret.access.key': 'change-this' })
    expect(await early('GET /photos/a', { from: '10.0.0.10' })).toBe('InvalidAccessKeyId')
    await restart({ ...AUTHORIZER, 'allow.everyone.if.no.acl.found': true })
    expect(await early('GET /photos/a', { from: '10.0.0.9' })).toBe('InvalidAccessKeyId')
    await expect(createAccessKey(cluster.client)).rejects.toMatchObject({
      error: 'DELEGATION_TOKEN_AUTH_DISABLED',
      message: expect.stringContaining('set delegation.token.secret.key'),
    })
  }))

test('a key has the rights of its user, is no login, and ends with its user', () =>
  playS3(
    async (s3, fixture) => {
      const { cluster } = fixture
      const [annClient, bobClient] = [logIn(fixture, 'ann'), logIn(fixture, 'bob')]
      const [annKey, bobKey] = [
        await createAccessKey(annClient),
        await createAccessKey(cluster.client, 'bob'),
      ]
      await fixture.createTopic('events')
      const [ann, bob] = [signer(s3, fixture, annKey), signer(s3, fixture, bobKey)]
      const fixed = signer(s3, fixture, { accessKeyId: 'admin', secretAccessKey: 'fixed' })
      expect([await ann('PUT /photos'), await fixed('PUT /photos')]).toEqual(['AccessDenied', 200])
      expect([await bob('PUT /photos/a'), await ann('PUT /photos/a')]).toEqual(['AccessDenied', 200])
      expect([await ann('GET /photos/a'), await bob('GET /photos/a')]).toEqual(['AccessDenied', 200])

      const refusalOf = (work: Promise<unknown>) => work.catch(thrown => thrown.error ?? thrown)
      const token = await createToken(annClient, { owner: undefined, renewers: [], maxLifetimeMs: undefined })
      const byToken = logIn(fixture, token.tokenId, token.hmac.toString('base64'), true)
      const byKey = logIn(fixture, annKey.accessKeyId, annKey.secretAccessKey, true)
      expect(await refusalOf(createAccessKey(annClient, 'bob'))).toBe('CLUSTER_AUTHORIZATION_FAILED')
      expect(await refusalOf(deleteAccessKey(annClient, bobKey.accessKeyId))).toBe(
        'DELEGATION_TOKEN_NOT_FOUND',
      )
      expect(await refusalOf(createAccessKey(byToken))).toBe('DELEGATION_TOKEN_REQUEST_NOT_ALLOWED')
      await expect(byKey.refresh([])).rejects.toThrow()
      expect(await listAccessKeys(annClient)).toMatchObject([{ user: 'ann' }])
      expect(await listTokens(annClient)).toHaveLength(1)

      // WRITE on the topic and ALTER_CONFIGS on the bucket are enough, and nobody else can fence the relay.
      const endOfEvents = async () =>
        (await requireOffsets(cluster.client, [{ topic: 'events', partition: 0 }], OffsetSpec.END))[0]
      expect(await ann('PUT /photos?notification', NOTIFICATION)).toBe('AccessDenied')
      await fixture.grant({ ann: ['WRITE TOPIC events'] })
      expect(await ann('PUT /photos?notification', NOTIFICATION)).toBe(200)
      await ann('PUT /photos/b')
      await cluster.pause(2_000)
      await cluster.client.requireTopic('events')
      expect(await endOfEvents()).toBe(2)
      const fence = { transactionalId: '__bucket.photos:events', transactionTimeoutMs: 1_000 }
      expect(errorName((await bobClient.ask(InitProducerId, fence)).errorCode)).toMatch(
        /AUTHORIZATION_FAILED/,
      )

      await deleteUser(cluster.client, (await listUsers(cluster.client)).find(({ name }) => name === 'ann')!)
      // A new user with the name inherits neither the key nor the notifications.
      await setPassword(cluster.client, 'ann', 'another', cluster.client.random)
      await fixed('PUT /photos/c')
      await cluster.pause(2_000)
      expect(await ann('PUT /photos/a')).toBe('InvalidAccessKeyId')
      expect(await listAccessKeys(cluster.client)).toMatchObject([{ user: 'bob' }])
      expect(await endOfEvents()).toBe(2)
    },
    {
      brokers: 3,
      users: {
        ann: ['WRITE TOPIC __bucket.photos', 'ALTER_CONFIGS TOPIC __bucket.photos'],
        bob: ['READ TOPIC *', 'WRITE TRANSACTIONAL_ID *'],
      },
      settings: {
        ...MASTER,
        'loggerhead.s3.access.key.id': 'admin',
        'loggerhead.s3.secret.access.key': 'fixed',
      },
    },
  ))

test("Kafka's clients cannot use the records of a bucket, even without an authorizer", () =>
  playS3(async (s3, { cluster }) => {
    const topic = '__bucket.photos'
    await s3('PUT /photos')
    await cluster.client.requireTopic(topic)
    const partitions = [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1_000 }]
    const topics = [{ topic, topicId: cluster.client.view.topicIdOf(topic), partitions }]
    const { responses } = await cluster.ask(1, Fetch, { maxWaitMs: 0, minBytes: 0, topics })
    expect(errorName(responses[0]!.partitions[0]!.errorCode)).toBe('TOPIC_AUTHORIZATION_FAILED')
    await expect(cluster.produce(topic, ['x'])).rejects.toMatchObject({ error: 'TOPIC_AUTHORIZATION_FAILED' })
    expect(errorName((await cluster.createTopic('__bucket.new', [[1]])).errorCode)).toBe(
      'INVALID_TOPIC_EXCEPTION',
    )
    await cluster.client.requireTopic('__bucket.new', { allowCreate: true }).catch(() => {})
    expect((await s3('GET /')).all('Name')).toEqual(['photos'])
  }))

test("MinIO's variables set the fixed key, and one half of it stops a broker that serves S3", () => {
  const load = (env: Record<string, string>) => loadConfig({ table: allSettings(), env })
  const half = { MINIO_ROOT_USER: 'root' }
  expect(load({ ...half, MINIO_ROOT_PASSWORD: 'x' }).anyValue('loggerhead.s3.secret.access.key')).toBe('x')
  expect(() => load(half)).not.toThrow()
  expect(() => load({ ...half, LOGGERHEAD_DEV: 'true' })).toThrow(
    /MINIO_ROOT_USER.*loggerhead.s3.secret.access.key/,
  )
})
