import { expect, test } from 'vitest'
import { Operation } from '../../security/acl.ts'
import type { Asking } from './access.ts'
import { clusterOperations, topicOperations } from './authorized-operations.ts'

const { ALTER, CREATE, DESCRIBE } = Operation

function clientWith(...rights: readonly number[]): Asking {
  const operations = rights.reduce((field, operation) => field | (1 << operation), 0)
  const authorizer = { operationsOn: () => operations }
  const session = { user: 'bob', clientHost: '/127.0.0.1', isInternal: false }
  return { broker: { authorizer, internalTopics: { find: () => undefined } }, session } as unknown as Asking
}

test('tells a client which operations on the cluster it may use', () => {
  expect(clusterOperations(clientWith(ALTER, DESCRIBE))).toBe((1 << ALTER) | (1 << DESCRIBE))
})

test('tells nothing about the cluster to a client that may not describe it', () => {
  expect(clusterOperations(clientWith(CREATE))).toBe(0)
  expect(topicOperations(clientWith(CREATE), 'orders')).toBe(1 << CREATE)
})
