/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { signedLoginsOn } from '../../../test/support/fakes/signed-logins.ts'
import { type Caller, ConsoleFixture } from '../../../test/support/fixtures/console-fixture.ts'
import { basicLogin, passwordOf } from '../../../test/support/fixtures/console-users.ts'
import { deleteUser, setPassword } from '../../client/admin/users.ts'
import { LoginTokens } from '../../kv/access/login-tokens.ts'
import { findCredential } from '../../security/password-authenticator.ts'

const HOUR_MS = 3_600_000
const users = { ann: [] }
const ENDED = { status: 401, error: 'LOGIN_REQUIRED' }

const holder = (fixture: ConsoleFixture, token: string, nodeId = 1) =>
  fixture.sending({ authorization: `Bearer ${token}` }, nodeId)
const logIn = async (fixture: ConsoleFixture, user: string, password = passwordOf(user)) =>
  (await fixture.sending({}).call('POST /login', { user, password })).token
const userOf = async (caller: Caller) => (await caller.call('GET /session', {})).user

test('without logins on the listeners, the caller is ANONYMOUS, and gets no token', () =>
  ConsoleFixture.play(async fixture => {
    expect(await userOf(fixture)).toBe('ANONYMOUS')
    expect(await fixture.call('GET /login', {})).toEqual({
      takesPasswords: false,
      takesTokens: false,
      requiresTls: false,
    })
    await expect(logIn(fixture, 'ANONYMOUS')).rejects.toMatchObject({ status: 403 })
  }))

test('every broker accepts a password and its token, until the password changes or the user is deleted', () =>
  ConsoleFixture.play(
    async fixture => {
      const { cluster } = fixture
      const first = holder(fixture, await logIn(fixture, 'ann'), 2)
      expect([await userOf(first), await userOf(fixture.as('ann', 3))]).toEqual(['ann', 'ann'])

      await setPassword(cluster.client, 'ann', 'new', cluster.client.random)
      await cluster.pause(200)
      await expect(userOf(first)).rejects.toMatchObject(ENDED)

      const second = holder(fixture, await logIn(fixture, 'ann', 'new'), 2)
      const stream = second.stream('POST /live', { watches: [] })
      await stream.next()
      await deleteUser(cluster.client, { name: 'ann', mechanisms: [1, 2] })
      await cluster.pause(200)
      await expect(userOf(second)).rejects.toMatchObject(ENDED)
      await expect(stream.next()).rejects.toMatchObject(ENDED)
    },
    { brokers: 3, users },
  ))

test('a token counts for eight hours, only for its user, and only for the console', () =>
  ConsoleFixture.play(
    async fixture => {
      const { clock, cluster, signedLogins } = fixture.cluster.brokers.get(1)!.context
      const { credentials, logins } = cluster.metadata
      const signed = (ageMs: number) =>
        signedLoginsOn(logins, { wall: () => clock.wall() - ageMs }).sign('ann', {
          purpose: 'session of the service console',
          userId: credentials.idOf('ann')!,
          credential: findCredential(credentials, 'ann')![1],
        })
      expect(await userOf(holder(fixture, await signed(8 * HOUR_MS - 1_000)))).toBe('ann')

      const own = await logIn(fixture, 'ann')
      const ofStore = new LoginTokens(credentials, signedLogins, clock, HOUR_MS)
      const renamed = own.replace(/^[^.]+/, Buffer.from('admin').toString('base64url'))
      const prolonged = own.replace(/\.\d+\./, `.${clock.wall() + 1}.`)
      for (const token of [signed(8 * HOUR_MS), signed(-HOUR_MS), renamed, prolonged, ofStore.issue('ann')])
        await expect(userOf(holder(fixture, (await token)!))).rejects.toMatchObject(ENDED)
      expect(ofStore.userOf(own)).toBeUndefined()
    },
    { users },
  ))

test('a wrong login gets no token, and never makes a browser ask for a password', () =>
  ConsoleFixture.play(
    async fixture => {
      const stranger = fixture.sending({})
      const responses = [
        await stranger.fetch('GET /session'),
        await stranger.fetch('POST /login', { user: 'ann', password: 'guess' }),
        await stranger.fetch('POST /login', { user: 'nobody', password: 'guess' }),
        await fixture.sending({ authorization: basicLogin('ann', 'guess') }).fetch('GET /session'),
      ]
      for (const { status, headers } of responses)
        expect([status, headers['www-authenticate']]).toEqual([401, 'Bearer realm="loggerhead"'])
      expect(String(responses[1]!.body)).toBe(String(responses[2]!.body))
    },
    { users },
  ))

test('a user of sasl.jaas.config logs in on all brokers that have the same password for her', () =>
  ConsoleFixture.play(
    async fixture => {
      await expect(logIn(fixture, 'eve', 'other')).rejects.toMatchObject(ENDED)
      const token = await logIn(fixture, 'eve', 'same')
      expect(await userOf(holder(fixture, token, 2))).toBe('eve')
      expect(await userOf(fixture.sending({ authorization: basicLogin('eve', 'same') }))).toBe('eve')
      await expect(userOf(holder(fixture, token, 3))).rejects.toMatchObject(ENDED)
    },
    {
      brokers: 3,
      users,
      settings: nodeId => ({
        'sasl.jaas.config': `org.apache.kafka.common.security.plain.PlainLoginModule required user_eve="${nodeId < 3 ? 'same' : 'other'}";`,
      }),
    },
  ))

test('a token is worthless on a broker whose listeners would not take the password', () =>
  ConsoleFixture.play(
    async fixture => {
      await expect(userOf(holder(fixture, await logIn(fixture, 'ann'), 2))).rejects.toMatchObject({
        status: 403,
      })
    },
    {
      brokers: 2,
      users,
      settings: nodeId =>
        nodeId === 1 ? {} : { listeners: 'SASL_PLAINTEXT://localhost:9092,CONTROLLER://broker-2:9093' },
    },
  ))

test('a node that is only a controller says so, and shows nothing', () =>
  ConsoleFixture.play(
    async fixture => {
      await expect(userOf(fixture.on(2))).rejects.toThrow('this node is only a controller')
    },
    {
      brokers: 2,
      settings: nodeId =>
        nodeId === 1 ? {} : { 'process.roles': 'controller', listeners: 'CONTROLLER://broker-2:9093' },
    },
  ))
