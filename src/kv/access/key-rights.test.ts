import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { seed } from '../../../test/support/harness/seeds.ts'
import { KvAuthState } from '../../security/kv-auth-state.ts'
import { isInSpan, spanOf } from '../mvcc/keys.ts'
import { KeyRights } from './key-rights.ts'

const LETTERS = ['a', 'b', 'c', 'd', 'e']
/** An end after which there are more keys, one for a single key, and one for all keys that follow. */
const end = fc.constantFrom('b', 'c', 'd', 'e', '', '\0')
const permission = fc.record({ kind: fc.nat(2), key: fc.constantFrom(...LETTERS), rangeEnd: end })

test('a user may use a range exactly if the permissions of all roles cover each of its keys', () => {
  // Between two of these keys there are no others that a permission could distinguish.
  const keys = LETTERS.flatMap(letter => [letter, `${letter}\0`, `${letter}x`]).map(key => Buffer.from(key))
  const wanted = fc.record({ key: fc.constantFrom(...LETTERS), rangeEnd: end })
  fc.assert(
    fc.property(
      fc.array(permission, { maxLength: 5 }),
      wanted,
      fc.nat(1),
      (all, { key, rangeEnd }, split) => {
        const access = new KvAuthState()
        const permissions = all.map(one => ({
          kind: one.kind,
          key: Buffer.from(one.key),
          rangeEnd: Buffer.from(one.rangeEnd),
        }))
        access.replayRole('one', permissions.slice(0, split))
        access.replayRole('two', permissions.slice(split))
        access.replayUser('alice', ['one', 'two', 'gone'])
        const span = spanOf(Buffer.from(key), Buffer.from(rangeEnd))
        const inside = keys.filter(one => isInSpan(one, span))
        fc.pre(inside.length > 0)
        for (const [name, other] of [['read', 1] as const, ['write', 0] as const]) {
          const useful = permissions.filter(({ kind }) => kind !== other)
          const isOpenEnded = rangeEnd === '\0'
          const covers = inside.every(one =>
            useful.some(range => isInSpan(one, spanOf(range.key, range.rangeEnd))),
          )
          const hasEnd = !isOpenEnded || useful.some(range => range.rangeEnd.equals(Buffer.of(0)))
          const allowed = new KeyRights(access).allows('alice', name, Buffer.from(key), Buffer.from(rangeEnd))
          expect(allowed).toBe(covers && hasEnd)
        }
      },
    ),
    { seed },
  )
})

test('a changed role takes effect at once, and nobody else has rights', () => {
  const access = new KvAuthState()
  const rights = new KeyRights(access)
  const key = Buffer.from('a')
  const mayRead = (user: string) => rights.allows(user, 'read', key, Buffer.alloc(0))
  access.replayUser('alice', ['readers'])
  expect([mayRead('alice'), mayRead('bob')]).toEqual([false, false])
  access.replayRole('readers', [{ kind: 0, key, rangeEnd: Buffer.alloc(0) }])
  expect([mayRead('alice'), mayRead('bob')]).toEqual([true, false])
  access.replayUser('alice', null)
  expect(mayRead('alice')).toBe(false)
})
