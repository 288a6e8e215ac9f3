/**
 * Follows each kind of derived credential through whole clusters: forgery, logout, restarts and deletion.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { createToken } from '../../src/client/admin/delegation-tokens.ts'
import { deleteUser, listUsers, setPassword } from '../../src/client/admin/users.ts'
import { KafkaClient } from '../../src/client/kafka-client.ts'
import { AlterUserScramCredentials } from '../../src/protocol/messages/alter-user-scram-credentials.ts'
import { CreateDelegationToken } from '../../src/protocol/messages/create-delegation-token.ts'
import { hmac } from '../../src/security/hashes.ts'
import { findCredential } from '../../src/security/password-authenticator.ts'
import { BusFixture } from '../support/fixtures/bus-fixture.ts'
import { CONSOLE_PORT } from '../support/fixtures/console-fixture.ts'
import { basicLogin, passwordOf } from '../support/fixtures/console-users.ts'
import { SimulatedHost } from '../support/harness/simulation/simulation.ts'

const OWN_TOKEN = { owner: undefined, renewers: [], maxLifetimeMs: undefined }
const ANN = { user: 'ann', password: passwordOf('ann') }

function play(brokers: number, story: (fixture: BusFixture) => Promise<void>): Promise<void> {
  const settings = {
    'super.users': 'User:admin;User:ann;User:ANONYMOUS',
    'delegation.token.secret.key': 'a key',
  }
  return BusFixture.play(story, { brokers, users: { ann: [] }, settings })
}

function kafkaClient({ cluster }: BusFixture, login: typeof ANN & { isToken?: boolean }) {
  return new KafkaClient({
    bootstrap: [{ host: 'broker-1', port: 9094 }],
    world: new SimulatedHost(cluster.simulation, `host-of-${login.user}`).boot(),
    login: { mechanism: 'SCRAM-SHA-256', ...login },
  })
}

async function logIn({ console }: BusFixture) {
  const session = (await console.sending({}).call('POST /login', ANN)).token
  return { session, store: (await console.call('POST /keys/login', ANN)).token }
}

/** Returns how the console and the store of a broker answer the holder of these tokens. */
async function statusesOf({ cluster }: BusFixture, tokens: { session: string; store: string }, nodeId = 1) {
  const responses = [
    await cluster
      .portOf(nodeId, CONSOLE_PORT)
      .another()
      .fetch('GET /api/v1/session', '', { authorization: `Bearer ${tokens.session}` }),
    await cluster
      .portOf(nodeId)
      .another()
      .fetch('POST /v3/auth/user/list', '{}', { authorization: tokens.store }),
  ]
  return responses.map(({ status }) => status)
}

test('the stored hash of a password signs no login', () =>
  play(1, async fixture => {
    const { clock, cluster } = fixture.cluster.brokers.get(1)!.context
    const { storedKey, serverKey } = findCredential(cluster.metadata.credentials, 'admin')![1]
    const text = `${Buffer.from('admin').toString('base64url')}.${clock.wall()}`
    const forge = (purpose: string) =>
      `${text}.${hmac('sha256', Buffer.concat([storedKey, serverKey]), `${purpose}\n${text}`).toString('base64url')}`
    const forged = {
      session: forge('session of the service console'),
      store: forge('login to the key-value store'),
    }
    expect(await statusesOf(fixture, forged)).toEqual([401, 401])
  }))

test('a logout revokes its tokens on all brokers and across a restart, and other logins survive both', () =>
  play(3, async fixture => {
    const { cluster, console } = fixture
    const [ended, kept] = [await logIn(fixture), await logIn(fixture)]
    expect(await statusesOf(fixture, ended, 3)).toEqual([200, 200])
    const holder = console.sending({ authorization: `Bearer ${ended.session}`, token: ended.store }, 2)
    await holder.call('POST /keys/logout', {})
    await holder.call('POST /logout', {})
    const check = async () => {
      for (const nodeId of cluster.nodes) {
        expect(await statusesOf(fixture, ended, nodeId)).toEqual([401, 401])
        expect(await statusesOf(fixture, kept, nodeId)).toEqual([200, 200])
      }
    }
    await check()
    await Promise.all(Array.from(cluster.brokers.values(), broker => broker.close()))
    await Promise.all(cluster.nodes.map(nodeId => cluster.start(nodeId)))
    await check()
  }))

test('without a quorum a user can log in, and is told that a logout has failed', () =>
  play(3, async ({ cluster, console }) => {
    await Promise.all([2, 3].map(nodeId => cluster.brokers.get(nodeId)!.close()))
    const { token } = await console.sending({}).call('POST /login', ANN)
    const holder = console.sending({ authorization: `Bearer ${token}` })
    expect((await holder.fetch('GET /session')).status).toBe(200)
    const { status, body } = await holder.fetch('POST /logout')
    expect(status).toBeGreaterThan(500)
    expect(String(body)).toContain('the token may still be valid: log out again')
  }))

const deletions = {
  Kafka: ({ cluster }: BusFixture) => deleteUser(cluster.client, { name: 'ann', mechanisms: [1, 2] }),
  etcd: ({ cluster }: BusFixture) =>
    cluster
      .portOf(1)
      .fetch('POST /v3/auth/user/delete', '{"name":"ann"}', { authorization: basicLogin('admin') }),
}

test.each(['Kafka', 'etcd'] as const)(
  'nothing of a user whom the API of %s has deleted returns with her name and password',
  api =>
    play(1, async fixture => {
      const { cluster, console } = fixture
      await console.createTopic('t')
      const ann = kafkaClient(fixture, ANN)
      const tokens = [
        await createToken(ann, OWN_TOKEN),
        await createToken(ann, { ...OWN_TOKEN, owner: 'admin' }),
        await createToken(kafkaClient(fixture, { user: 'admin', password: passwordOf('admin') }), {
          ...OWN_TOKEN,
          owner: 'ann',
        }),
      ]
      const holders = tokens.map(({ tokenId, hmac }) =>
        kafkaClient(fixture, { user: tokenId, password: hmac.toString('base64'), isToken: true }),
      )
      await fixture.as('ann').fetch('PUT /events/v1/mirrors/m', { prefix: 'a', topic: 'mirrored' })
      const mirror = async () => (await fixture.fetch('GET /events/v1/mirrors/m')).json.status

      // A new password is no deletion.
      await setPassword(cluster.client, 'ann', ANN.password, cluster.client.random)
      await cluster.pause(3_000)
      for (const holder of holders) await listUsers(holder)
      expect(await mirror()).toMatchObject({ state: 'following' })
      const logins = await logIn(fixture)
      const { ticket } = (await fixture.as('ann').fetch('POST /events/v1/tickets', { topic: 't' })).json

      await deletions[api](fixture)
      await setPassword(cluster.client, 'ann', ANN.password, cluster.client.random)
      for (const holder of holders) await expect(listUsers(holder)).rejects.toThrow()
      expect(await statusesOf(fixture, logins)).toEqual([401, 401])
      expect((await fixture.fetch(`GET /events/v1/topics/t/stream?ticket=${ticket}`)).status).toBe(401)
      await cluster.pause(5_000)
      expect(JSON.stringify(await mirror())).toContain('the user ann no longer exists')
    }),
)

test('a request whose body arrives after its user was deleted changes nothing', () =>
  play(1, async fixture => {
    const { cluster } = fixture
    const headers = { authorization: basicLogin('ann'), 'content-type': 'application/json' }
    await fixture.console.as('ann').call('GET /session', {})
    const held = await cluster.portOf(1, CONSOLE_PORT).open('POST /api/v1/users', headers)
    await cluster.pause(100)
    await deletions.Kafka(fixture)
    await held.write(Buffer.from('{"name":"ann","password":"back again"}'), true)
    expect((await held.whole()).status).toBeOneOf([401, 403])
    expect(await listUsers(cluster.client)).toMatchObject([{ name: 'admin' }])
  }))

test('a token is not created behind the deletion of its user, on whichever broker she has asked', () =>
  play(3, async fixture => {
    const { cluster } = fixture
    const ann = kafkaClient(fixture, ANN)
    const connections = await Promise.all(cluster.nodes.map(nodeId => ann.toBroker(nodeId)))
    await cluster.ask(1, AlterUserScramCredentials, {
      deletions: [{ name: 'ann', mechanism: 2 }],
      upsertions: [],
    })
    const { admin, metadata } = [...cluster.brokers.values()]
      .map(({ context }) => context.cluster)
      .find(node => node.isController)!
    const floods = connections.map(async connection => {
      for (let i = 0; i < 50; i++)
        await connection.request(CreateDelegationToken, { renewers: [], maxLifetimeMs: -1 })
    })
    const ended = Promise.allSettled(floods)
    await cluster.until(() => metadata.tokens.count > 0)
    const changes = [{ type: 'scramCredential', user: 'ann', mechanism: 1, value: null }] as const
    await admin.changeAccess(() => ({ changes, result: undefined }))
    await ended
    expect(metadata.tokens.count).toBe(0)
  }))

test('during an attack the right password gets 429 too, while tokens and authenticated connections work', () =>
  play(1, async fixture => {
    const old = fixture.cluster.portOf(1, CONSOLE_PORT).another()
    const send = async (password: string, port = old.another()) =>
      (await port.fetch('GET /api/v1/session', '', { authorization: basicLogin('ann', password) })).status
    const tokens = await logIn(fixture)
    await send(ANN.password, old)
    for (let i = 0; i < 5; i++) await send('wrong')
    const guesses = ['a', 'b', 'c'].map(password => send(password))
    await fixture.cluster.pause(100)
    expect([await send('d'), await send(ANN.password), await send(ANN.password, old)]).toEqual([
      429, 429, 200,
    ])
    expect(await statusesOf(fixture, tokens)).toEqual([200, 200])
    expect([...(await Promise.all(guesses)), await send(ANN.password)]).toEqual([401, 401, 401, 200])
  }))

test('a password and its tokens stop counting when no listener offers a mechanism that the user has', () =>
  BusFixture.play(
    async fixture => {
      const { cluster, console } = fixture
      const tokens = await logIn(fixture)
      expect(await statusesOf(fixture, tokens)).toEqual([200, 200])
      await deleteUser(cluster.client, { name: 'ann', mechanisms: [1] })
      await expect(listUsers(kafkaClient(fixture, ANN))).rejects.toThrow('invalid credentials')
      const user = { name: 'eve', password: 'a way back in' }
      const responses = [
        await console.as('ann').fetch('POST /users', user),
        await console.sending({}).fetch('POST /login', ANN),
        await fixture.as('ann').fetch('GET /events/v1/mirrors'),
        await cluster
          .portOf(1)
          .fetch('POST /v3/auth/user/add', JSON.stringify(user), { authorization: basicLogin('ann') }),
      ]
      expect(responses.map(({ status }) => status)).toEqual([403, 403, 403, 403])
      expect(await statusesOf(fixture, tokens)).toEqual([401, 403])
    },
    {
      users: { ann: [] },
      settings: { 'sasl.enabled.mechanisms': 'SCRAM-SHA-256', 'super.users': 'User:ann;User:ANONYMOUS' },
    },
  ))

test('a user who deletes herself together with hundreds of others deletes them all', () =>
  play(1, async fixture => {
    const names = Array.from({ length: 300 }, (_, index) => `user-${index}`)
    const key = Buffer.alloc(32)
    const password = { mechanism: 1, iterations: 4_096, salt: key, saltedPassword: key }
    const upsertions = names.map(name => ({ name, ...password }))
    await fixture.cluster.ask(1, AlterUserScramCredentials, { deletions: [], upsertions })
    await fixture.cluster.ask(1, AlterUserScramCredentials, {
      deletions: [{ name: 'ann', mechanism: 2 }],
      upsertions: [],
    })
    const ann = kafkaClient(fixture, ANN)
    const connection = await ann.openConnection({ nodeId: 1, host: 'broker-1', port: 9094, rack: null })
    const deletions = ['ann', ...names].map(name => ({ name, mechanism: 1 }))
    const { results } = await connection.request(AlterUserScramCredentials, { deletions, upsertions: [] })
    expect(results.filter(({ errorCode }) => errorCode === 0)).toHaveLength(301)
    connection.close()
    await ann.close()
  }))
