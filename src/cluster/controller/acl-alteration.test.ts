import { expect, test } from 'vitest'
import { type Acl, AclOperation, AclPermission, PatternType, ResourceType } from '../../security/acl.ts'
import type { AclFilter } from '../../security/acl-filter.ts'
import { Acls } from '../../security/acls.ts'
import { ACLS_MAX, planAclCreation, planAclDeletion } from './acl-alteration.ts'

function rule(differences: Partial<Acl> = {}): Acl {
  return {
    resourceType: ResourceType.TOPIC,
    resourceName: 'orders',
    patternType: PatternType.LITERAL,
    principal: 'User:ann',
    host: '*',
    operation: AclOperation.READ,
    permission: AclPermission.ALLOW,
    ...differences,
  }
}

const everything: AclFilter = {
  resourceType: ResourceType.ANY,
  resourceName: null,
  patternType: PatternType.ANY,
  principal: null,
  host: null,
  operation: AclOperation.ANY,
  permission: AclPermission.ANY,
}

function aclsWith(...rules: readonly Acl[]): Acls {
  const acls = new Acls()
  for (const one of rules) acls.replay(one, false)
  return acls
}

test('adds new rules once, and refuses wrong ones alone', () => {
  const wanted = [rule(), rule({ host: '::1' }), rule({ host: '::1' }), rule({ principal: 'ann' })]
  const { changes, result } = planAclCreation(aclsWith(rule()), wanted)
  expect(changes).toEqual([{ type: 'acl', acl: rule({ host: '::1' }), isRemoved: false }])
  expect(result.map(error => error?.error)).toEqual([undefined, undefined, undefined, 'INVALID_REQUEST'])
})

test.each<[differences: Partial<Acl>, text: string]>([
  [{ resourceType: ResourceType.CLUSTER }, 'The only valid name for the CLUSTER resource is kafka-cluster'],
  [{ resourceName: '' }, 'Invalid empty resource name'],
  [{ resourceType: ResourceType.ANY }, 'Invalid resourceType ANY'],
  [{ patternType: PatternType.MATCH }, 'Invalid patternType MATCH'],
  [{ operation: 99 }, 'Invalid operation UNKNOWN'],
  [{ permission: AclPermission.ANY }, 'Invalid permissionType ANY'],
  [{ host: '' }, 'Host pattern cannot be null or empty'],
  [{ host: '10.0.0.0/33' }, "Invalid CIDR notation '10.0.0.0/33'"],
  [{ resourceName: 'x'.repeat(2_000) }, 'an ACL is limited to 2000 bytes'],
])('refuses a rule with %j', (differences, text) => {
  expect(planAclCreation(aclsWith(), [rule(differences)])).toMatchObject({
    changes: [],
    result: [{ message: text }],
  })
})

test('refuses rules above the limit, but not those that exist', () => {
  const acls = aclsWith(
    ...Array.from({ length: ACLS_MAX - 1 }, (_, index) => rule({ resourceName: `t${index}` })),
  )
  const { changes, result } = planAclCreation(acls, [
    rule(),
    rule({ host: '::1' }),
    rule({ resourceName: 't0' }),
  ])
  expect(changes).toHaveLength(1)
  expect(result.map(error => error?.error)).toEqual([undefined, 'POLICY_VIOLATION', undefined])
})

test('refuses rules that would make the batch of their removal too large', () => {
  const long = Array.from({ length: 1_100 }, (_, index) =>
    rule({ resourceName: `${index}`.padEnd(1_900, 'x') }),
  )
  const { changes, result } = planAclCreation(aclsWith(...long.slice(0, 500)), long.slice(100))
  expect(changes).toHaveLength(547)
  expect(result.at(-1)?.message).toBe('ACLs are limited to 2000000 bytes in total')
})

test('refuses a request whose rules can never fit, without looking at them one by one', () => {
  const text = 'a request can add at most 10000 ACLs and 2000000 bytes in total'
  const long = Array.from({ length: 1_100 }, () => rule({ resourceName: 'x'.repeat(1_900) }))
  expect(() => planAclCreation(aclsWith(), long)).toThrow(text)
  expect(() => planAclCreation(aclsWith(), Array(ACLS_MAX + 1).fill(rule()))).toThrow(text)
})

test('removes the rules that filters select, and names them for each filter, as Kafka does', () => {
  const read = rule()
  const write = rule({ operation: AclOperation.WRITE })
  const prefix = rule({ resourceName: 'ord', patternType: PatternType.PREFIXED })
  const all = rule({ resourceName: '*' })
  const filters: AclFilter[] = [
    { ...everything, operation: AclOperation.WRITE },
    { ...everything, resourceName: 'orders', patternType: PatternType.MATCH },
    everything,
    { ...everything, permission: 9 },
  ]
  const { changes, result } = planAclDeletion(
    aclsWith(read, write, prefix, all, rule({ resourceName: 'x' })),
    filters,
  )
  expect(result.map(({ acls }) => acls)).toEqual([
    [write],
    [read, write, prefix, all],
    [read, write, prefix, all, rule({ resourceName: 'x' })],
    [],
  ])
  expect(result[3]?.error?.message).toBe('Unknown entryFilter.')
  expect(changes).toHaveLength(5)
})

test('refuses a request with too many filters', () => {
  const filters = Array.from({ length: 1_001 }, () => everything)
  expect(() => planAclDeletion(aclsWith(), filters)).toThrow('a request can contain at most 1000 filters')
})

test('refuses a request that would compare filters with rules more than a million times', () => {
  const acls = aclsWith(...Array.from({ length: 2_000 }, (_, index) => rule({ resourceName: `t${index}` })))
  const named = Array.from({ length: 1_000 }, (_, index) => ({ ...everything, resourceName: `t${index}` }))
  expect(planAclDeletion(acls, named).changes).toHaveLength(1_000)
  const nameless = named.map(filter => ({ ...filter, resourceName: null }))
  expect(() => planAclDeletion(acls, nameless)).toThrow('send fewer in each request')
})
