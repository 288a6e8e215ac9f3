import { expect, test } from 'vitest'
import { ManualClock } from '../../../../test/support/fakes/manual-clock.ts'
import { MemoryAccounts } from '../../../../test/support/fakes/store-accounts.ts'
import { KvAuthorizer } from '../../../kv/access/kv-authorizer.ts'
import { readConsistencyOf, sessionOf } from './call-options.ts'

test('a session belongs to its user, once users must log in and all brokers know of it', async () => {
  const accounts = new MemoryAccounts(new ManualClock())
  accounts.decide({ addUser: { name: 'alice', credentials: await accounts.credentialsOf('pw') } })
  const sent = { token: await accounts.tokens.issue('alice'), 'client-id': 'a', sequence: '7' }
  const session = () => sessionOf(name => sent[name as 'token'], new KvAuthorizer(accounts))
  expect(await session()).toEqual({ lease: 10n, sequence: 7 })
  accounts.needsLogin = true
  expect(await session()).toEqual({ lease: 10n, sequence: 7, user: 'alice' })
})

test('headers take any lease and any revision, but no sequence that would be rounded', async () => {
  const authorizer = new KvAuthorizer(new MemoryAccounts(new ManualClock()))
  const session = (client: string, sequence = '1') =>
    sessionOf(name => (name === 'sequence' ? sequence : client), authorizer)
  for (const id of ['-000000000000005', 'fffffffffffffffb']) expect((await session(id))?.lease).toBe(-5n)
  await expect(session('a', '9007199254740993')).rejects.toThrow('sequence must not exceed 9007199254740991')
  const reading = readConsistencyOf(
    name => (name === 'min-revision' ? '9223372036854775807' : undefined),
    false,
  )
  expect(reading.minRevision).toBe(2 ** 63)
})
