import { expect, test } from 'vitest'
import { nodeWorld } from '../../base/node/node-world.ts'
import { MetadataImage } from '../metadata/metadata-image.ts'
import { upsertCredentials } from './credential-alteration.ts'

test('one batch of passwords cannot exceed the limit of users, in which each name counts once', () => {
  const password = { iterations: 4096, salt: Buffer.from('salt'), saltedPassword: Buffer.alloc(32) }
  const upsertions = Array.from({ length: 10_000 }, (_, index) => ({
    ...password,
    name: `user-${index}`,
    mechanism: 1,
  }))
  const upsertWith = (name: string) =>
    upsertCredentials(
      new MetadataImage().credentials,
      [...upsertions, { ...password, name, mechanism: 2 }],
      nodeWorld().random,
    )
  expect(upsertWith('user-0').at(-1)).toMatchObject({ user: 'user-0', mechanism: 2 })
  expect(() => upsertWith('another')).toThrow('the limit of 10000 users has been reached')
})
