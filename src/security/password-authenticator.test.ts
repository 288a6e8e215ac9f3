import { expect, test } from 'vitest'
import { ManualClock } from '../../test/support/fakes/manual-clock.ts'
import { SeededRandom } from '../../test/support/fakes/seeded-random.ts'
import { Credentials, credentialFrom, ScramMechanism, saltPassword } from './credentials.ts'
import { TooManyLoginsError } from './login-throttle.ts'
import { findCredential, PasswordAuthenticator, parseBasicAuth } from './password-authenticator.ts'

const DELAY_MS = 100
const HOST = '10.0.0.1'

async function loginsWith(user: string, password: string) {
  const clock = new ManualClock()
  const credentials = new Credentials()
  const salted = await saltPassword(ScramMechanism.SHA_512, password, new SeededRandom(1), 1)
  const credential = credentialFrom(ScramMechanism.SHA_512, salted)
  credentials.replay(user, ScramMechanism.SHA_512, credential)
  const logins = new PasswordAuthenticator({
    credentials,
    clock,
    random: new SeededRandom(2),
    delayMs: () => DELAY_MS,
  })
  /** Tries a password. Returns the outcome, and the time after which the client has learnt it. */
  const attempt = async (name: string, secret: string, host = HOST) => {
    const begin = clock.mono()
    let outcome: boolean | undefined
    const trying = logins.isRight(name, secret, { host }).then(isRight => {
      outcome = isRight
    })
    while (outcome === undefined) {
      await Promise.race([trying, clock.settle()])
      if (outcome === undefined && clock.timers > 0) await clock.advance(DELAY_MS)
    }
    return { isRight: outcome, ms: clock.mono() - begin }
  }
  return { clock, credentials, logins, attempt }
}

test('wrong passwords take longer each time, whether the user exists or not, and right ones do not', async () => {
  const { attempt } = await loginsWith('alice', 'secret')
  for (const [name, host] of [
    ['alice', HOST],
    ['nobody', '10.0.0.2'],
  ] as const) {
    for (const ms of [100, 200, 400])
      expect(await attempt(name, 'wrong', host)).toEqual({ isRight: false, ms })
  }
  expect(await attempt('alice', 'secret')).toEqual({ isRight: true, ms: 0 })
  expect(await attempt('alice', 'wrong')).toEqual({ isRight: false, ms: 100 })
})

test('nobody is kept out by strangers who try many passwords', async () => {
  const { clock, logins } = await loginsWith('alice', 'secret')
  const attempts = Array.from({ length: 20 }, (_, i) =>
    logins.isRight('alice', `wrong ${i}`, { host: '10.6.6.6' }).catch(error => error),
  )
  expect(await logins.isRight('alice', 'secret', { host: HOST })).toBe(true)
  let outcomes: unknown[] | undefined
  const all = Promise.all(attempts).then(done => {
    outcomes = done
  })
  while (!outcomes) await Promise.race([all, clock.advance(DELAY_MS)])
  expect(outcomes.filter(one => one === false)).toHaveLength(3)
  expect(outcomes.filter(one => one instanceof TooManyLoginsError)).toHaveLength(17)
})

test('many clients with the same right password can log in at the same moment', async () => {
  const { logins } = await loginsWith('alice', 'secret')
  const attempts = Array.from({ length: 50 }, () => logins.isRight('alice', 'secret', { host: HOST }))
  expect(new Set(await Promise.all(attempts))).toEqual(new Set([true]))
})

test('many different users behind one address wait for their turn, unless that address guesses', async () => {
  const { clock, credentials, logins } = await loginsWith('alice', 'secret')
  const [, credential] = findCredential(credentials, 'alice')!
  const users = Array.from({ length: 200 }, (_, i) => `user ${i}`)
  for (const user of users) credentials.replay(user, ScramMechanism.SHA_512, credential)
  const tryAll = (password: string, host: string) =>
    Promise.all(users.map(user => logins.isRight(user, password, { host }).catch(error => error.name)))
  expect(new Set(await tryAll('secret', HOST))).toEqual(new Set([true]))
  let outcomes: unknown[] | undefined
  const guessing = tryAll('wrong', '10.6.6.6').then(done => {
    outcomes = done
  })
  while (!outcomes) await Promise.race([guessing, clock.advance(DELAY_MS)])
  expect(outcomes.filter(one => one === 'TooManyLoginsError')).toHaveLength(150)
})

test('a password that was right is wrong as soon as the user has another one', async () => {
  const { credentials, attempt } = await loginsWith('alice', 'secret')
  expect((await attempt('alice', 'secret')).isRight).toBe(true)
  credentials.replay('alice', ScramMechanism.SHA_512, null)
  expect((await attempt('alice', 'secret')).isRight).toBe(false)
})

test.each([
  ['is deleted', false],
  ['is deleted and created again', true],
])('a right password is wrong if the user %s while it is checked', async (_, isCreated) => {
  const { credentials, attempt } = await loginsWith('alice', 'secret')
  const attempts = [attempt('alice', 'secret'), attempt('alice', 'secret')]
  const other = { ...credentials.credentialsOf('alice')!.get(ScramMechanism.SHA_512)! }
  credentials.replay('alice', ScramMechanism.SHA_512, null)
  if (isCreated) credentials.replay('alice', ScramMechanism.SHA_512, other)
  expect((await Promise.all(attempts)).map(({ isRight }) => isRight)).toEqual([false, false])
})

test('reads the name and the password from a header of HTTP', () => {
  const header = (text: string) => `Basic ${Buffer.from(text).toString('base64')}`
  expect(parseBasicAuth(header('alice:se:cret'))).toEqual({ user: 'alice', password: 'se:cret' })
  for (const wrong of [undefined, '', 'Basic', 'Bearer abc', header('alice'), header(':x')])
    expect(parseBasicAuth(wrong)).toBeUndefined()
})

test('a login does not shorten the delays of an attacker at the same address', async () => {
  const { attempt } = await loginsWith('alice', 'secret')
  for (const ms of [100, 200, 400]) {
    await attempt('alice', 'secret')
    expect(await attempt('alice', 'wrong')).toEqual({ isRight: false, ms })
  }
})

test('a throttled client is refused even a cached password, unless its connection has proved it', async () => {
  const { logins } = await loginsWith('alice', 'secret')
  const send = (password: string, connectionId: string) =>
    logins.isRight('alice', password, { host: HOST, connectionId })
  await send('secret', 'old')
  for (let i = 0; i < 3; i++) void send(`wrong ${i}`, 'new')
  for (const password of ['wrong', 'wrong 0', 'secret'])
    await expect(send(password, 'new')).rejects.toThrow(TooManyLoginsError)
  expect(await send('secret', 'old')).toBe(true)
  // Behind a proxy, the attacker shares the authenticated connection.
  for (const password of ['wrong', 'secret'])
    await expect(send(password, 'old')).rejects.toThrow(TooManyLoginsError)
})
