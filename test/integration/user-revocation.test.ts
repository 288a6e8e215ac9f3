/**
 * What was derived from a user of any kind ends with a revocation, and that of a JAAS user with its removal.
 *
 * @module-tag system
 */

import { createHmac } from 'node:crypto'
import { expect, test } from 'vitest'
import { createAccessKey, listAccessKeys } from '../../src/client/admin/access-keys.ts'
import { createToken } from '../../src/client/admin/delegation-tokens.ts'
import { listUsers, revokeUsers } from '../../src/client/admin/users.ts'
import { KafkaClient } from '../../src/client/kafka-client.ts'
import type { ClientLogin } from '../../src/client/login.ts'
import { OffsetSpec, requireOffsets } from '../../src/client/offsets.ts'
import { CreateAccessKey } from '../../src/protocol/messages/create-access-key.ts'
import { CreateDelegationToken } from '../../src/protocol/messages/create-delegation-token.ts'
import { unsignedJwt } from '../support/fakes/users.ts'
import { BUS_PORT, BusClient } from '../support/fixtures/bus-fixture.ts'
import type { ConsoleFixture } from '../support/fixtures/console-fixture.ts'
import { basicLogin, passwordOf } from '../support/fixtures/console-users.ts'
import { playS3, type SendS3 } from '../support/fixtures/s3-fixture.ts'
import { SimulatedHost } from '../support/harness/simulation/simulation.ts'

/** The users have the names of their kinds. */
type User = 'stored' | 'jaas' | 'oauth'
type Key = { accessKeyId: string; secretAccessKey: string }

const ALL = ['token', 'key', 'session', 'ticket', 'mirror', 'notifications']
const NOTIFICATION =
  '<NotificationConfiguration><TopicConfiguration><Topic>arn:loggerhead:kafka:::events</Topic><Event>s3:ObjectCreated:*</Event></TopicConfiguration></NotificationConfiguration>'

function play(story: Parameters<typeof playS3>[0], hasJaasUser = (_nodeId: number) => true, brokers = 1) {
  const settings = (nodeId: number) => ({
    'loggerhead.events.listeners': `http://broker-${nodeId}:${BUS_PORT}`,
    'super.users': 'User:admin;User:stored;User:jaas;User:oauth;User:ANONYMOUS',
    'delegation.token.secret.key': 'a key',
    'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256,OAUTHBEARER',
    'loggerhead.oauthbearer.unsigned.enable': true,
    ...(hasJaasUser(nodeId) && {
      'sasl.jaas.config': `PlainLoginModule required user_jaas="${passwordOf('jaas')}";`,
    }),
  })
  return playS3(story, { brokers, users: { stored: [], nobody: [] }, settings })
}

function kafkaClient({ cluster }: ConsoleFixture, login: ClientLogin) {
  const world = new SimulatedHost(cluster.simulation, 'application').boot()
  return new KafkaClient({ bootstrap: [{ host: 'broker-1', port: 9094 }], world, login })
}

function clientOf(fixture: ConsoleFixture, user: string) {
  return kafkaClient(
    fixture,
    user === 'oauth'
      ? { mechanism: 'OAUTHBEARER', token: async () => unsignedJwt(user) }
      : { mechanism: 'PLAIN', user, password: passwordOf(user) },
  )
}

function signer(s3: SendS3, { cluster }: ConsoleFixture, key: Key, nodeId = 1) {
  return async (line: string, body = '') => {
    const date = new Date(cluster.client.clock.wall()).toUTCString()
    const mac = createHmac('sha1', key.secretAccessKey).update(line.replace(' ', `\n\n\n${date}\n`))
    const headers = { date, authorization: `AWS ${key.accessKeyId}:${mac.digest('base64')}` }
    return (await s3(line, { headers, body, nodeId })).status
  }
}

/** Derives one credential of each kind. Returns a function that lists those which still work. */
async function deriveAll(s3: SendS3, fixture: ConsoleFixture, user: User) {
  const { cluster } = fixture
  const admin = signer(s3, fixture, await createAccessKey(cluster.client, 'admin'))
  const byKey = signer(s3, fixture, await createAccessKey(cluster.client, user))
  const { tokenId, hmac } = await createToken(clientOf(fixture, user), {
    owner: undefined,
    renewers: [],
    maxLifetimeMs: undefined,
  })
  const byToken = {
    mechanism: 'SCRAM-SHA-256',
    user: tokenId,
    password: hmac.toString('base64'),
    isToken: true,
  } as const
  await byKey('PUT /photos')
  await byKey('PUT /photos?notification', NOTIFICATION)
  const session =
    user !== 'oauth' && (await fixture.call('POST /login', { user, password: passwordOf(user) })).token
  const store = await fixture.call('POST /keys/login', { user: 'admin', password: passwordOf('admin') })
  const authorization = user === 'oauth' ? `Bearer ${unsignedJwt(user)}` : basicLogin(user)
  const bus = new BusClient(cluster, 1)
  await bus.fetch(
    'PUT /events/v1/mirrors/m',
    { prefix: 'a', topic: 'mirrored' },
    { authorization, token: store.token },
  )
  const { ticket } = (await bus.fetch('POST /events/v1/tickets', { topic: 'events' }, { authorization })).json
  const endOfEvents = async () => {
    await cluster.client.requireTopic('events')
    return (await requireOffsets(cluster.client, [{ topic: 'events', partition: 0 }], OffsetSpec.END))[0]!
  }
  return async () => {
    const before = await endOfEvents()
    expect(await admin('PUT /photos/a')).toBe(200)
    await cluster.pause(5_000)
    const stream = await bus.open(`GET /events/v1/topics/events/stream?ticket=${ticket}`)
    await cluster.until(() => stream.headers[':status'] !== undefined)
    stream.cancel()
    const mirror = await bus.fetch('GET /events/v1/mirrors/m', '', { authorization: basicLogin('admin') })
    const works: Record<string, boolean> = {
      token: await listUsers(kafkaClient(fixture, byToken)).then(Boolean, () => false),
      key: (await byKey('GET /photos/a')) === 200,
      session:
        (await fixture.sending({ authorization: `Bearer ${session}` }).fetch('GET /session')).status === 200,
      ticket: Number(stream.headers[':status']) === 200,
      mirror: mirror.json.status.state === 'following',
      notifications: (await endOfEvents()) > before,
    }
    return ALL.filter(kind => works[kind])
  }
}

async function restart({ cluster }: ConsoleFixture): Promise<void> {
  await cluster.brokers.get(1)!.close()
  await cluster.start(1)
}

test.each(['stored', 'jaas', 'oauth'] as const)(
  'revoking a user (%s) ends all that was derived so far, for good, and the user can start again',
  user =>
    play(async (s3, fixture) => {
      const all = ALL.filter(kind => kind !== 'session' || user !== 'oauth')
      await fixture.createTopic('events')
      const working = await deriveAll(s3, fixture, user)
      expect((await revokeUsers(clientOf(fixture, 'nobody'), [user])).get(user)).toMatchObject({
        error: 'CLUSTER_AUTHORIZATION_FAILED',
      })
      expect(await working()).toEqual(all)
      const connection = await clientOf(fixture, user).toBroker(1)
      expect(await revokeUsers(fixture.cluster.client, [user])).toEqual(new Map())
      await expect(
        connection.request(CreateDelegationToken, { renewers: [], maxLifetimeMs: -1 }),
      ).rejects.toThrow()
      expect(await working()).toEqual([])
      await restart(fixture)
      expect(await working()).toEqual([])
      const workingAgain = await deriveAll(s3, fixture, user)
      expect(await workingAgain()).toEqual(all)
    }),
)

test('nothing that was derived from a JAAS user works after its removal from the settings', () => {
  let isListed = true
  return play(
    async (s3, fixture) => {
      await fixture.createTopic('events')
      const working = await deriveAll(s3, fixture, 'jaas')
      await restart(fixture)
      expect(await working()).toEqual(ALL)
      isListed = false
      await restart(fixture)
      expect(await working()).toEqual([])
    },
    () => isListed,
  )
})

test('a controller that lacks a JAAS user refuses its key, which goes on working on other brokers', () => {
  let informed = 0
  return play(
    async (s3, fixture) => {
      const { cluster } = fixture
      const { controllerId } = cluster.brokers.get(1)!.context.cluster
      informed = cluster.nodes.find(nodeId => nodeId !== controllerId)!
      await cluster.brokers.get(informed)!.close()
      await cluster.start(informed)
      const key = await cluster.ask(informed, CreateAccessKey, { user: 'jaas' })
      await cluster.pause(2_000)
      expect(await signer(s3, fixture, key, controllerId)('GET /')).toBe(403)
      expect(await signer(s3, fixture, key, informed)('GET /')).toBe(200)
      expect(await listAccessKeys(cluster.client)).toHaveLength(1)
    },
    nodeId => nodeId === informed,
    3,
  )
})
