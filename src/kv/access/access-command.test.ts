import { expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { MemoryAccounts } from '../../../test/support/fakes/store-accounts.ts'
import type { NewAccessCommand } from './access-command.ts'

const credentials = [
  {
    mechanism: 1,
    salt: Buffer.from('s'),
    storedKey: Buffer.from('k'),
    serverKey: Buffer.from('v'),
    iterations: 4_096,
  },
]
const addUser = (name: string): NewAccessCommand => ({ addUser: { name, credentials } })
const grantRole = (user: string, role: string): NewAccessCommand => ({ grantRole: { user, role } })
const permission = { role: 'r', kind: 2, key: Buffer.from('a'), rangeEnd: Buffer.from('b') }

/** Returns accounts that have carried out some commands, and a function that tells how the next one fails. */
function accountsAfter(...commands: NewAccessCommand[]) {
  const accounts = new MemoryAccounts(new ManualClock())
  for (const command of commands) accounts.decide(command)
  const failureOf = (command: NewAccessCommand) => {
    try {
      accounts.decide(command)
      return undefined
    } catch (error) {
      return (error as { error?: string }).error
    }
  }
  return { accounts, failureOf }
}

test('refuses what etcd refuses, and changes nothing', () => {
  const { accounts, failureOf } = accountsAfter(addUser('alice'), { addRole: { name: 'r' } })
  const before = accounts.access.changes
  const wrong: [NewAccessCommand, string][] = [
    [addUser(''), 'USER_EMPTY'],
    [addUser('alice'), 'USER_EXISTS'],
    [{ deleteUser: { name: 'bob' } }, 'USER_NOT_FOUND'],
    [{ changePassword: { name: 'bob', credentials } }, 'USER_NOT_FOUND'],
    [grantRole('bob', 'r'), 'USER_NOT_FOUND'],
    [grantRole('alice', 'none'), 'ROLE_NOT_FOUND'],
    [{ revokeRole: { user: 'alice', role: 'r' } }, 'ROLE_NOT_GRANTED'],
    [{ addRole: {} }, 'ROLE_EMPTY'],
    [{ addRole: { name: 'r' } }, 'ROLE_EXISTS'],
    [{ deleteRole: { name: 'none' } }, 'ROLE_NOT_FOUND'],
    [{ grantPermission: { ...permission, key: Buffer.from('c') } }, 'INVALID_ACCESS_CHANGE'],
    [{ grantPermission: { ...permission, role: 'none' } }, 'ROLE_NOT_FOUND'],
    [{ revokePermission: permission }, 'PERMISSION_NOT_GRANTED'],
    [{ login: { isEnabled: true } }, 'ROOT_USER_MISSING'],
  ]
  for (const [command, error] of wrong) expect(failureOf(command), JSON.stringify(command)).toBe(error)
  expect(accounts.access.changes).toBe(before)
})

test('a role that is deleted is taken from its users, and a user who is deleted loses the password', () => {
  const { accounts } = accountsAfter(addUser('alice'), { addRole: { name: 'r' } }, grantRole('alice', 'r'))
  expect(accounts.access.users.get('alice')).toEqual(['r'])
  accounts.decide({ deleteRole: { name: 'r' } })
  accounts.decide({ addRole: { name: 'r' } })
  expect(accounts.access.users.get('alice')).toEqual([])
  accounts.decide({ deleteUser: { name: 'alice' } })
  expect(accounts.metadata.credentials.credentialsOf('alice')).toBeUndefined()
})

test('a permission for the same range replaces the earlier one', () => {
  const { accounts } = accountsAfter(
    { addRole: { name: 'r' } },
    { grantPermission: permission },
    { grantPermission: { ...permission, kind: 0 } },
  )
  expect(accounts.access.roles.get('r')).toEqual([expect.objectContaining({ kind: 0 })])
})

test('users of Kafka are users of the store, and can get roles', () => {
  const { accounts, failureOf } = accountsAfter()
  const [{ mechanism, ...value }] = credentials as [(typeof credentials)[0]]
  accounts.metadata.replay({ type: 'scramCredential', user: 'alice', mechanism, value })
  expect(failureOf(addUser('alice'))).toBe('USER_EXISTS')
  expect(failureOf(grantRole('alice', 'root'))).toBeUndefined()
})

test('the login cannot be enabled in a way that locks out all administrators', () => {
  const { accounts, failureOf } = accountsAfter(addUser('root'))
  const enable = { login: { isEnabled: true } }
  expect(failureOf(enable)).toBe('ROOT_ROLE_MISSING')
  accounts.decide(grantRole('root', 'root'))
  accounts.decide({ addRole: { name: 'root' } })
  expect(failureOf(enable)).toBeUndefined()
  expect(accounts.access.isEnabled).toBe(true)
  for (const command of [
    { deleteUser: { name: 'root' } },
    { revokeRole: { user: 'root', role: 'root' } },
    { deleteRole: { name: 'root' } },
  ])
    expect(failureOf(command)).toBe('INVALID_ACCESS_CHANGE')
})

test('limits the bytes of all permissions, and has room again after one is revoked', () => {
  const { failureOf } = accountsAfter({ addRole: { name: 'r' } })
  const large = (fill: number) => ({ ...permission, key: Buffer.alloc(1 << 20, fill) })
  const failures = Array.from({ length: 16 }, (_, fill) => failureOf({ grantPermission: large(fill) }))
  expect(failures.indexOf('ACCESS_NOT_CHANGED')).toBe(15)
  expect([failureOf({ revokePermission: large(0) }), failureOf({ grantPermission: large(15) })]).toEqual([
    undefined,
    undefined,
  ])
})
