import { expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { MemoryAccounts } from '../../../test/support/fakes/store-accounts.ts'
import { CERTIFICATE_SUBJECT } from '../../base/rpc.ts'
import { KvAuthorizer } from './kv-authorizer.ts'

test.each([
  ['CN=alice', 'alice'],
  ['UID=7,CN=alice,O=Example', 'alice'],
  ['O=Example+CN=alice,C=DE', 'alice'],
  ['CN=a\\,b\\=c', 'a,b=c'],
  ['O=x\\,CN=root,CN=alice', 'alice'],
  ['O=x\\,CN=root', undefined],
  ['CN=root\\00.example', undefined],
  ['OU=alice', undefined],
  [undefined, undefined],
])('the certificate of %s is that of the user %s', async (subject, user) => {
  const authorizer = new KvAuthorizer(new MemoryAccounts(new ManualClock()))
  expect(await authorizer.userOf(name => (name === CERTIFICATE_SUBJECT ? subject : undefined))).toBe(user)
})

test('a login comes before the certificate, and a wrong one is not ignored', async () => {
  const accounts = new MemoryAccounts(new ManualClock())
  accounts.decide({ addUser: { name: 'bob', credentials: await accounts.credentialsOf('pw') } })
  const authorizer = new KvAuthorizer(accounts)
  const userWith = (token: string) =>
    authorizer.userOf(name => ({ token, [CERTIFICATE_SUBJECT]: 'CN=alice' })[name as 'token'])
  expect(await userWith((await accounts.tokens.issue('bob'))!)).toBe('bob')
  await expect(userWith('wrong')).rejects.toThrow('invalid auth token')
})

test.each(['has logged out', 'was deleted and created again'])(
  'an open request loses its rights when its user %s',
  async event => {
    const accounts = new MemoryAccounts(new ManualClock())
    const addUser = { name: 'bob', credentials: await accounts.credentialsOf('pw') }
    accounts.decide({ addUser })
    const token = (await accounts.tokens.issue('bob'))!
    const rights = await new KvAuthorizer(accounts).rightsOf(name => (name === 'token' ? token : undefined))
    accounts.sharesKeys = true
    rights.requireLogin()
    if (event === 'has logged out') await accounts.tokens.logOut(token)
    else for (const command of [{ deleteUser: { name: 'bob' } }, { addUser }]) accounts.decide(command)
    expect(() => rights.requireLogin()).toThrow('permission denied')
  },
)

test("an open request with a certificate ends with its user's revocation, and a later one works", async () => {
  const accounts = new MemoryAccounts(new ManualClock())
  accounts.sharesKeys = true
  const authorizer = new KvAuthorizer(accounts)
  const open = () => authorizer.rightsOf(name => (name === CERTIFICATE_SUBJECT ? 'CN=alice' : undefined))
  const before = await open()
  accounts.metadata.credentials.replayRevocations('bob', 1)
  before.requireLogin()
  accounts.metadata.credentials.replayRevocations('alice', 1)
  expect(() => before.requireLogin()).toThrow('permission denied')
  const after = await open()
  after.requireLogin()
})
