import { expect, test } from 'vitest'
import { ConfigError, loadConfig } from '../load.ts'

const load = (users: string) => loadConfig({ env: { LOGGERHEAD_USERS: users } })
const listOf = (count: number) => Array.from({ length: count }, (_, index) => `u${index}:hunter2`).join()

test.each([
  ['a name is too long', `ann:hunter2,${'n'.repeat(256)}:hunter2`, 'user 2 .* shorten it to 255'],
  ['there are too many', listOf(10_001), '10001 users.* at most 10000; remove'],
  ['a name is repeated', 'ann:hunter2,bob:b, ann:c', 'users 1 and 3 .* list each user once'],
  ['a name is repeated in JSON', '{"ann":"hunter2", "\\u0061nn" : "b"}', 'users 1 and 2'],
  ['a part of a password reads as a repeated name', 'ann:a,hunter2:x,bob:a,hunter2:x', 'users 2 and 4'],
])('the first users are refused without showing a password if %s', (_, users, problem) => {
  expect(() => load(users)).toThrow(ConfigError)
  expect(() => load(users)).toThrow(new RegExp(`loggerhead\\.users \\(.*LOGGERHEAD_USERS.*${problem}`))
  expect(() => load(users)).not.toThrow('hunter2')
})

test.each([
  ['the longest name', `${'n'.repeat(255)}:a`],
  ['as many names as a cluster allows', listOf(10_000)],
  ['passwords that look like names', JSON.stringify({ ann: 'ann', bob: '","ann":"\\', eve: ':' })],
])('the first users may have %s', (_, users) => {
  expect(load(users).value('loggerhead.users')).toBe(users)
})
