import { expect, test } from 'vitest'
import { silentLogger } from '../base/logger.ts'
import { type Acl, AclOperation, AclPermission, PatternType, ResourceType } from './acl.ts'
import { Acls } from './acls.ts'
import { Authorizer, type AuthorizerSettings } from './authorizer.ts'

const { TOPIC, GROUP } = ResourceType
const { READ, WRITE, CREATE, DELETE, DESCRIBE, ALL, ALTER_CONFIGS, DESCRIBE_CONFIGS } = AclOperation
const ann = { user: 'ann', host: '/10.0.0.1' }

/** Returns a rule that allows Ann to read the topic `orders`, with the given differences. */
function rule(differences: Partial<Acl> = {}): Acl {
  return {
    resourceType: TOPIC,
    resourceName: 'orders',
    patternType: PatternType.LITERAL,
    principal: 'User:ann',
    host: '*',
    operation: READ,
    permission: AclPermission.ALLOW,
    ...differences,
  }
}
const deny = (differences: Partial<Acl> = {}) => rule({ permission: AclPermission.DENY, ...differences })

function authorizerWith(rules: readonly Acl[], settings: Partial<AuthorizerSettings> = {}) {
  const acls = new Acls()
  for (const one of rules) acls.replay(one, false)
  return new Authorizer(acls, { superUsers: new Set(), allowsWithoutRules: false, ...settings }, silentLogger)
}

test('refuses what no rule allows', () => {
  const authorizer = authorizerWith([rule()])
  expect(authorizer.allows(ann, READ, TOPIC, 'orders')).toBe(true)
  expect(authorizer.allows(ann, WRITE, TOPIC, 'orders')).toBe(false)
  expect(authorizer.allows(ann, READ, TOPIC, 'orders2')).toBe(false)
  expect(authorizer.allows(ann, READ, GROUP, 'orders')).toBe(false)
  expect(authorizer.allows({ ...ann, user: 'bob' }, READ, TOPIC, 'orders')).toBe(false)
})

test('a rule can apply to a prefix, to all names, to everyone and to one address', () => {
  const authorizer = authorizerWith([
    rule({ resourceName: 'ord', patternType: PatternType.PREFIXED }),
    rule({ resourceName: '*', operation: WRITE }),
    rule({ principal: 'User:*', operation: DELETE }),
    rule({ operation: CREATE, host: '10.0.0.1' }),
  ])
  const namesFor = (operation: number, client = ann) =>
    ['or', 'ord', 'orders'].filter(name => authorizer.allows(client, operation, TOPIC, name))
  expect(namesFor(READ)).toEqual(['ord', 'orders'])
  expect(namesFor(WRITE)).toEqual(['or', 'ord', 'orders'])
  expect(namesFor(DELETE, { ...ann, user: 'bob' })).toEqual(['orders'])
  expect(namesFor(CREATE)).toEqual(['orders'])
  expect(namesFor(CREATE, { ...ann, host: '/10.0.0.2' })).toEqual([])
})

test('knows an IPv6 address in every spelling', () => {
  const authorizer = authorizerWith([rule({ host: '0:0:0:0:0:0:0:1' }), rule({ host: 'FE80::1' })])
  const reads = (host: string) => authorizer.allows({ user: 'ann', host }, READ, TOPIC, 'orders')
  expect(['/::1', '::1', 'fe80::1%eth0', '/::2'].map(reads)).toEqual([true, true, true, false])
})

test('a rule can apply to a range of addresses, also if another rule names a part of it', () => {
  const authorizer = authorizerWith([
    rule({ host: '10.0.0.0/8' }),
    deny({ host: '10.1.0.0/16' }),
    rule({ host: '10.1.0.1' }),
    rule({ host: '10.2.0.1', operation: WRITE }),
  ])
  const reads = (host: string) => authorizer.allows({ user: 'ann', host }, READ, TOPIC, 'orders')
  const hosts = ['/10.0.0.1', '/10.1.0.1', '/10.1.0.2', '/10.2.0.1', '/11.0.0.1', '/a00::1']
  expect(hosts.filter(reads)).toEqual(['/10.0.0.1', '/10.2.0.1'])
})

test('a rule that denies beats all that allow, and denies only its own operation', () => {
  const authorizer = authorizerWith([rule(), rule({ operation: ALL }), deny({ principal: 'User:*' })])
  expect(authorizer.allows(ann, READ, TOPIC, 'orders')).toBe(false)
  expect(authorizer.allows(ann, DESCRIBE, TOPIC, 'orders')).toBe(true)
})

test('some operations include the description of the resource, and CREATE does not', () => {
  const included = (operation: number) => {
    const authorizer = authorizerWith([rule({ operation })])
    return [DESCRIBE, DESCRIBE_CONFIGS].filter(one => authorizer.allows(ann, one, TOPIC, 'orders'))
  }
  for (const operation of [READ, WRITE, DELETE, AclOperation.ALTER])
    expect(included(operation)).toEqual([DESCRIBE])
  expect(included(ALTER_CONFIGS)).toEqual([DESCRIBE_CONFIGS])
  expect(included(CREATE)).toEqual([])
})

test('super users may do everything, whatever the rules say', () => {
  const superUsers = new Set(['User:ann'])
  const authorizer = authorizerWith([deny({ operation: ALL })], { superUsers })
  expect(authorizer.allows(ann, READ, TOPIC, 'orders')).toBe(true)
  expect(authorizer.allowsAny(ann, WRITE, TOPIC)).toBe(true)
})

test('with allow.everyone.if.no.acl.found, any rule closes its resource to everyone else', () => {
  const bob = { ...ann, user: 'bob' }
  const other = deny({ principal: 'User:carl' })
  const authorizer = authorizerWith([other], { allowsWithoutRules: true })
  expect(authorizer.allows(bob, READ, TOPIC, 'payments')).toBe(true)
  expect(authorizer.allows(bob, READ, TOPIC, 'orders')).toBe(false)
  const prefix = { ...other, resourceName: 'pay', patternType: PatternType.PREFIXED }
  const closed = authorizerWith([prefix], { allowsWithoutRules: true })
  expect(closed.allows(bob, READ, TOPIC, 'payments')).toBe(false)
})

test('finds out whether a client may use any resource of a type', () => {
  const prefixed = { resourceName: 'ord', patternType: PatternType.PREFIXED }
  const writes = (...rules: Acl[]) => authorizerWith(rules).allowsAny(ann, READ, TOPIC)
  expect(writes()).toBe(false)
  expect(writes(rule())).toBe(true)
  expect(writes(rule(), deny())).toBe(false)
  expect(writes(rule(prefixed), deny())).toBe(true)
  expect(writes(rule(prefixed), rule(), deny(prefixed))).toBe(false)
  expect(
    writes(rule({ resourceName: '*' }), deny({ resourceName: 'o', patternType: PatternType.PREFIXED })),
  ).toBe(true)
  expect(writes(rule(), rule({ resourceName: '*' }), deny({ resourceName: '*' }))).toBe(false)
  expect(authorizerWith([], { allowsWithoutRules: true }).allowsAny(ann, READ, TOPIC)).toBe(true)
})

test('follows each change of the rules, also after many decisions', () => {
  const acls = new Acls()
  const settings = { superUsers: new Set<string>(), allowsWithoutRules: false, rememberedMax: 20 }
  const authorizer = new Authorizer(acls, settings, silentLogger)
  for (let index = 0; index < 50; index++) authorizer.allows(ann, READ, TOPIC, `topic-${index}`)
  expect(authorizer.allows(ann, READ, TOPIC, 'orders')).toBe(false)
  acls.replay(rule(), false)
  expect(authorizer.allows(ann, READ, TOPIC, 'orders')).toBe(true)
  acls.replay(rule(), true)
  expect(authorizer.allows(ann, READ, TOPIC, 'orders')).toBe(false)
})

test('logs and counts refusals, with the name shortened', () => {
  const lines: unknown[] = []
  const limited = (_cause: string, fields: object) => void lines.push(fields)
  const logger = { ...silentLogger, limited }
  const authorizer = new Authorizer(new Acls(), { superUsers: new Set(), allowsWithoutRules: false }, logger)
  authorizer.recordDenial(ann, READ, TOPIC, 'x'.repeat(2_000))
  const expected = { event: 'access-denied', user: 'ann', client: '/10.0.0.1', operation: 'READ' }
  expect(lines).toEqual([{ ...expected, resourceType: 'TOPIC', resource: `${'x'.repeat(1_000)}…` }])
  expect([authorizer.refusals.get('TOPIC'), authorizer.refusals.get('GROUP')]).toEqual([1, 0])
})
