import { expect, test } from 'vitest'
import { AclOperation } from '../../security/acl.ts'
import type { AccessContext } from './access.ts'
import { clusterOperations, topicOperations } from './authorized-operations.ts'

const { ALTER, CREATE, DESCRIBE } = AclOperation

function clientWith(...rights: readonly number[]): AccessContext {
  const operations = rights.reduce((field, operation) => field | (1 << operation), 0)
  const authorizer = { operationsOn: () => operations }
  const session = { user: 'bob', clientHost: '/127.0.0.1', isInternal: false }
  return {
    broker: { authorizer, internalTopics: { find: () => undefined } },
    session,
  } as unknown as AccessContext
}

test('tells a client which operations on the cluster it may use', () => {
  expect(clusterOperations(clientWith(ALTER, DESCRIBE))).toBe((1 << ALTER) | (1 << DESCRIBE))
})

test('tells nothing about the cluster to a client that may not describe it', () => {
  expect(clusterOperations(clientWith(CREATE))).toBe(0)
  expect(topicOperations(clientWith(CREATE), 'orders')).toBe(1 << CREATE)
})
