import { expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { signedLoginsOn } from '../../../test/support/fakes/signed-logins.ts'
import { Credentials, type ScramCredential } from '../../security/credentials.ts'
import { LoginRecords } from '../../security/login-records.ts'
import { LoginTokens } from './login-tokens.ts'

const LIFETIME_MS = 10_000
const credentialOf = (secret: string): ScramCredential => ({
  salt: Buffer.from('salt'),
  storedKey: Buffer.from(secret),
  serverKey: Buffer.from(secret),
  iterations: 4_096,
})

/** Returns two brokers that have the same users, but have not heard of each other's logins. */
function twoBrokers() {
  const clock = new ManualClock()
  const credentials = new Credentials()
  credentials.replay('alice', 1, credentialOf('a'))
  credentials.replay('bob', 1, credentialOf('b'))
  const records = new LoginRecords()
  const [first, second] = [1, 2].map(
    nodeId => new LoginTokens(credentials, signedLoginsOn(records, clock, nodeId), clock, LIFETIME_MS),
  ) as [LoginTokens, LoginTokens]
  return { clock, credentials, records, first, second }
}

test('a token of one broker is valid on the others, and nobody can make one for another user', async () => {
  const { first, second } = twoBrokers()
  const token = (await first.issue('alice'))!
  expect([first.userOf(token), second.userOf(token)]).toEqual(['alice', 'alice'])
  const [, ...rest] = token.split('.')
  const forged = [Buffer.from('bob').toString('base64url'), ...rest].join('.')
  const changed = token.replace(/.(?=.$)/, letter => (letter === 'A' ? 'B' : 'A'))
  for (const wrong of [forged, changed, '', 'alice', `${token}x`, token.slice(0, -1)])
    expect(second.userOf(wrong)).toBeUndefined()
  expect(await first.issue('carol')).toBeUndefined()
})

test('a token ends some time after the login, or after its last use on the same broker', async () => {
  const { clock, first, second } = twoBrokers()
  const token = (await first.issue('alice'))!
  await clock.advance(LIFETIME_MS - 1)
  expect(first.userOf(token)).toBe('alice')
  await clock.advance(LIFETIME_MS - 1)
  expect([first.userOf(token), second.userOf(token)]).toEqual(['alice', undefined])
  await clock.advance(LIFETIME_MS)
  expect(first.userOf(token)).toBeUndefined()
})

test('a new password ends the tokens of the user, and so does the end of the user', async () => {
  const { credentials, first } = twoBrokers()
  const tokens = [(await first.issue('alice'))!, (await first.issue('bob'))!]
  for (const token of tokens) expect(first.userOf(token)).toBeDefined()
  credentials.replay('alice', 1, credentialOf('new'))
  credentials.replay('bob', 1, null)
  for (const token of tokens) expect(first.userOf(token)).toBeUndefined()
})

test('logouts take bounded room, and none of their tokens ever returns', async () => {
  const { clock, records, first, second } = twoBrokers()
  const tokens: string[] = []
  for (let i = 0; i < 260; i++) {
    await clock.advance(1)
    tokens.push((await first.issue('alice'))!)
  }
  const [kept] = tokens.splice(10, 1)
  expect(second.userOf(tokens[0]!)).toBe('alice')
  for (const token of tokens) await first.logOut(token)
  expect(records.logouts.values().next().value!.listed).toHaveLength(256)
  expect(tokens.filter(token => first.userOf(token))).toEqual([])
  expect([second.userOf(tokens[0]!), second.userOf(kept!)]).toEqual([undefined, 'alice'])
})
