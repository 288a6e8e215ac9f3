import { readFileSync } from 'node:fs'
import { Ajv } from 'ajv'
import { expect, expectTypeOf, test } from 'vitest'
import { parse } from 'yaml'
import { MemoryDisk } from '../base/memory/memory-disk.ts'
import type { ClusterDeclaration } from '../index.ts'
import { aclText } from '../security/acl.ts'
import { createTopicsSourceOf } from './create-topics-variable.ts'
import { configTextsOf, type Declaration } from './declaration.ts'
import type { WrittenDeclaration } from './format.ts'
import { loadDeclaration, loadDeclarationText } from './load-declaration.ts'

async function load(text: string, files: Record<string, string> = {}) {
  const disk = new MemoryDisk({ folders: ['/etc'] })
  for (const [name, contents] of Object.entries(files))
    await (await disk.open(`/etc/${name}`, { mode: 'create' })).write(0, [Buffer.from(contents)])
  return loadDeclarationText(text, '/etc/c.yaml', { disk, env: { SET: 'hunter2', EMPTY: '' } })
}

const topicsOf = ({ topics }: Declaration) =>
  topics.map(one => [one.name, one.partitions?.value, one.replicas?.value, ...configTextsOf(one).values()])

test('keeps names that YAML or JavaScript would treat specially', async () => {
  const names = ['007', '1e3', '0x10', 'no', 'true', 'null', '1.10', 'prototype', 'constructor']
  const { topics } = await load(`topics:\n${names.map(name => `  ${name}:\n`).join('')}`)
  expect(topics.map(({ name }) => name)).toEqual(names)
})

test('shares values through anchors and merge keys', async () => {
  const text = `x-base: &base { partitions: 3, replicas: 2 }\ntopics:\n  a: *base\n  b: { replicas: 1, <<: *base }`
  expect(topicsOf(await load(text))).toEqual([
    ['a', 3, 2],
    ['b', 3, 1],
  ])
})

test('expands an ACL to each combination, once', async () => {
  const rule = `  - { principal: [ann, 'User:*'], deny: describe-configs, topic: [a-*, '*'], host: 10.0.0.0/8 }\n`
  expect((await load(`acls:\n${rule}${rule}`)).acls.map(({ acl }) => aclText(acl))).toEqual([
    'DENY User:ann from 10.0.0.0/8 DESCRIBE_CONFIGS on TOPIC a-… (prefix)',
    'DENY User:* from 10.0.0.0/8 DESCRIBE_CONFIGS on TOPIC a-… (prefix)',
    'DENY User:ann from 10.0.0.0/8 DESCRIBE_CONFIGS on TOPIC *',
    'DENY User:* from 10.0.0.0/8 DESCRIBE_CONFIGS on TOPIC *',
  ])
})

test('reads passwords, and only notes why one is missing', async () => {
  const sources = ['env: SET', 'file: secret', 'env: EMPTY', 'file: /etc/none']
  const text = `users:\n${sources.map((source, at) => `  u${at}: { password: { ${source} } }\n`).join('')}`
  expect((await load(text, { secret: ' pass word\r\n' })).users.map(({ password }) => password)).toEqual([
    'hunter2',
    ' pass word',
    { place: '/etc/c.yaml:4:9', message: 'user u2 has no password: set the environment variable EMPTY' },
    { place: '/etc/c.yaml:5:9', message: 'user u3 has no password: /etc/none cannot be read (ENOENT)' },
  ])
})

test.each([
  ['', '1:1: the declaration must be a mapping'],
  ['[]', '1:1: the declaration must be a mapping'],
  ['topics:\n  a: {\n', '3:1: invalid YAML'],
  ['topics:\n\ta:', '2:1: invalid YAML'],
  ['topics:\n---\nusers:', '2:1: the file must contain one YAML document'],
  ['topics:\n  a:\n  a:', '3:3: a is declared twice'],
  ['topics:\n  - name: a', '1:1: topics must be a mapping with names as keys, not a list'],
  ['topics:\n  a:\n    partition: 3', '3:5: topics.a.partition is unknown, did you mean partitions?'],
  ['topics:\n  a:\n    config: [a]', '3:5: config must be a mapping'],
  ['topics:\n  a:\n    config:\n      retention.ms:', '4:7: topics.a.config.retention.ms must be a value'],
  ['topics:\n  prototype:\n    replicas: 0', '3:5: topics.prototype.replicas must be a whole number from 1'],
  ['topics:\n  a:\n    partitions: 4294967297', '3:5: topics.a.partitions must be a whole number'],
  ['topics:\n  a:\n    partitions: !!int 3', '3:17: tags are not supported'],
  ['topics:\n  a b:', '2:3: topic a b: a topic name can contain only'],
  ['topics:\n  a.b:\n  a_b:', '3:3: topic a_b collides with a.b'],
  ['topics:\n  __kv:', '2:3: topic __kv: names that start with __ are reserved'],
  ['topics:\n  a: &a { <<: *a }', '2:15: this alias has no preceding anchor'],
  ['topics:\n  a:\n    config: { retention.ms: 1GiB }', '3:15: retention.ms=1GiB: must be milliseconds'],
  ['topics:\n  a:\n    schemas: { key: { file: a.avsc } }', '3:16: /etc/a.avsc cannot be read (ENOENT)'],
  ['topics:\n  a:\n    schemas: { key: { text: x } }', '3:16: a schema requires a type'],
  ['topics:\n  a:\n    schemas: { key: { text: \'"strin"\', type: avro } }', '3:16: the schema: '],
  ['users:\n  a: { password: {} }', '2:8: a password requires either env or file'],
  ['acls:\n  - { allow: read, topic: a }', '2:5: acls.0.principal is required'],
  ['acls:\n  - { principal: a, allow: [reed], topic: a }', '2:21: acls.0.allow must be one of all, read'],
  ['acls:\n  - { principal: a, allow: read }', '2:5: an ACL requires a topic'],
  [
    'acls:\n  - { principal: a, allow: read, deny: write, topic: a }',
    '2:5: an ACL requires either allow or deny',
  ],
  ['acls:\n  - { principal: a, deny: read, topic: a.*.b }', '2:5: a.*.b: * is only supported at the end'],
  ['acls:\n  - { principal: a, deny: read, topic: a, host: pc }', '2:43: pc must be an IP address'],
  [
    'acls:\n  - principal: a\n    topic: *',
    "3:12: an alias requires a name; to match all resources, write '*'",
  ],
  [
    'quotas:\n  - { user: a, producer_byte_rate: fast }',
    '2:16: producer_byte_rate must be a number greater than 0',
  ],
  ["quotas:\n  - { user: '*', request_percentage: 1 }", '2:5: quotas do not support wildcards'],
  ['quotas:\n  - &q { user: a, request_percentage: 1 }\n  - *q', '3:5: user=a is declared twice'],
])('names the line of the problem in %j', async (text, problem) => {
  await expect(load(text)).rejects.toThrow(`/etc/c.yaml:${problem}`)
})

test.each([
  'hunter2',
  '{ value: hunter2 }',
  '[hunter2]',
  '"hunter2',
  '*hunter2',
  '!hunter2',
  '|hunter2',
  '@hunter2',
])('does not print a password that is written into the file as %s', async password => {
  const error = await load(`users:\n  ann:\n    password: ${password}`).catch(String)
  expect(error).toContain('c.yaml:3:')
  expect(error).not.toContain('hunter2')
})

test('refuses aliases that expand to a billion values', async () => {
  const levels = Array.from({ length: 9 }, (_, at) => `x-${at}: &l${at + 1} [${`*l${at}, `.repeat(10)}]`)
  await expect(load(['x-a: &l0 lol', ...levels].join('\n'))).rejects.toThrow('aliases expand to more than')
})

test.each([
  [{ KAFKA_CREATE_TOPICS: '"007:6:1, b:1:1:compact,c,"' }, ['b', 1, 1, 'compact']],
  [
    { KAFKA_CREATE_TOPICS: '007:6:1\nb:1:1:compact,delete\nc\n', KAFKA_CREATE_TOPICS_SEPARATOR: "$'\\n'" },
    ['b', 1, 1, 'compact,delete'],
  ],
])('reads the topics of %j', async (env, second) => {
  const declaration = await loadDeclaration(createTopicsSourceOf(env), { disk: new MemoryDisk(), env })
  expect(topicsOf(declaration)).toEqual([['007', 6, 1], second, ['c', undefined, undefined]])
})

test('the JSON Schema accepts the files of the guide as an editor reads them, and refuses a misspelling', () => {
  const read = (path: string) => readFileSync(new URL(`../../docs/${path}`, import.meta.url), 'utf8')
  const isValid = new Ajv({ strict: false }).compile(JSON.parse(read('reference/apply.schema.json')))
  const files = [...read('guides/apply.md').matchAll(/(?:```yaml|<<'YAML')\n(.*?)^(?:```|YAML)/gms)]
  expect(files.map(([, text]) => isValid(parse(text!)))).toEqual([true, true])
  expect(isValid(parse('x-base: 1\ntopics:\n  a:'))).toBe(true)
  expect(isValid(parse('topics: { a: { partition: 1 } }'))).toBe(false)
})

test('the type of the option `apply` has the keys of the format', () => {
  type Keys<T extends ClusterDeclaration | WrittenDeclaration> = [
    keyof T,
    keyof NonNullable<NonNullable<T['topics']>[string]>,
    keyof NonNullable<T['acls']>[number],
    keyof NonNullable<T['quotas']>[number],
  ]
  expectTypeOf<Keys<ClusterDeclaration>>().toEqualTypeOf<Keys<WrittenDeclaration>>()
})
