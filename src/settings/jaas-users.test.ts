import { expect, test } from 'vitest'
import { jaasUsers } from './jaas-users.ts'

test('reads the users of PlainLoginModule, but not how the broker itself logs in', () => {
  const text = `org.apache.kafka.common.security.plain.PlainLoginModule required
    username="admin" password="own" user_admin="own" user_alice="a \\"b\\"; user_x=1" user_bob=plain;`
  expect([...jaasUsers(text)]).toEqual([
    ['admin', 'own'],
    ['alice', 'a "b"; user_x=1'],
    ['bob', 'plain'],
  ])
})
