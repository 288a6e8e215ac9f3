/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { RegistryFixture } from '../../../../test/support/fixtures/registry-fixture.ts'
import { createAcls } from '../../../client/admin/acls.ts'
import { writePrefix } from '../../../schemas/wire-format.ts'
import { AclOperation, AclPermission, PatternType, ResourceType } from '../../../security/acl.ts'

const as = (user: string) => ({ authorization: `Basic ${btoa(`${user}:${user}-secret`)}` })
const [ROOT, ALICE] = [as('root'), as('alice')]

/** Plays a story in which alice has some rights to the topic `orders`. The subject `secret` has the id 2. */
const playWith = (
  operations: (keyof typeof AclOperation)[],
  story: (fixture: RegistryFixture) => Promise<void>,
) =>
  RegistryFixture.play(
    async fixture => {
      const rule = {
        resourceType: ResourceType.TOPIC,
        resourceName: 'orders',
        patternType: PatternType.LITERAL,
        host: '*',
        permission: AclPermission.ALLOW,
        principal: 'User:alice',
      }
      await createAcls(
        fixture.cluster.client,
        operations.map(name => ({ ...rule, operation: AclOperation[name] })),
      )
      await fixture.cluster.pause(1_000)
      await fixture.register(1, 'a-secret', '"int"', ROOT)
      await fixture.register(1, 'orders-value', '"int"', ROOT)
      await fixture.register(1, 'secret', '{"type":"fixed","name":"Secret","size":1}', ROOT)
      await fixture.register(1, ':.hidden:secret', '"long"', ROOT)
      await story(fixture)
    },
    host => ({
      listeners: `PLAINTEXT://${host}:9092,SASL_PLAINTEXT://${host}:9094,CONTROLLER://${host}:9093`,
      'sasl.enabled.mechanisms': 'PLAIN,OAUTHBEARER',
      'loggerhead.oauthbearer.unsigned.enable': true,
      'loggerhead.users': 'alice:alice-secret,root:root-secret',
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:ANONYMOUS;User:root',
    }),
  )

const REQUESTS: [line: string, body: object | undefined, needed: string][] = [
  ['GET /subjects/orders-value/versions/1', undefined, 'DESCRIBE'],
  ['GET /schemas/ids/1', undefined, 'DESCRIBE'],
  ['POST /subjects/orders-value', { schema: '"int"' }, 'DESCRIBE'],
  ['POST /compatibility/subjects/orders-value/versions', { schema: '"int"' }, 'DESCRIBE'],
  ['POST /subjects/orders-key/versions', { schema: '"int"' }, 'WRITE'],
  ['PUT /config/orders-value', { compatibility: 'NONE' }, 'ALTER_CONFIGS'],
  ['PUT /mode/orders-key', { mode: 'READWRITE' }, 'ALTER_CONFIGS'],
  ['DELETE /subjects/orders-value/versions/1', undefined, 'DELETE'],
  ['PUT /config', { compatibility: 'NONE' }, 'cluster'],
  ['PUT /config/:.other:', { compatibility: 'NONE' }, 'cluster'],
  ['PUT /mode/orders?force=true', { mode: 'IMPORT' }, 'cluster'],
  ['POST /subjects/orders/versions', { schema: '"int"', id: 9 }, 'cluster'],
  ['DELETE /contexts/.hidden', undefined, 'cluster'],
]

test.each([
  ['READ', ['DESCRIBE']],
  ['WRITE', ['DESCRIBE', 'WRITE']],
  ['DELETE', ['DESCRIBE', 'DELETE']],
  ['ALTER_CONFIGS', ['ALTER_CONFIGS']],
] as const)('with %s on a topic, a user may do with its subjects what needs %j', (operation, granted) =>
  playWith([operation], async fixture => {
    for (const [line, body, needed] of REQUESTS) {
      const { error_code } = await fixture.call(2, line, body, ALICE)
      expect([line, error_code]).toEqual([
        line,
        (granted as readonly string[]).includes(needed) ? undefined : 40301,
      ])
    }
  }),
)

test('lists hide what a user may not see, and no id, alias or reference shows it', () =>
  playWith(['ALL'], async fixture => {
    const call = (line: string, body?: object) => fixture.call(2, line, body, ALICE)
    expect(await call('GET /subjects')).toEqual(['orders-value'])
    expect(await call('GET /contexts')).toEqual(['.'])
    expect(await call('GET /schemas?subjectPrefix=:*:')).toMatchObject([{ subject: 'orders-value' }])
    expect(await call('GET /schemas/ids/1/subjects')).toEqual(['orders-value'])
    expect(await call('GET /schemas/ids/1')).toMatchObject({ subject: 'orders-value' })
    await call('PUT /config/orders-key', { alias: 'secret' })
    const { guid } = await fixture.call(1, 'GET /schemas/ids/2', undefined, ROOT)
    const references = [{ name: 'Secret', subject: 'secret', version: 1 }]
    await fixture.register(1, 'orders', { schema: '["null","Secret"]', references }, ROOT)
    const indirect = [{ name: 'U', subject: 'orders', version: 1 }]
    const refusals = await Promise.all([
      call('POST /compatibility/subjects/orders/versions?verbose=true', {
        schema: '"Secret"',
        references: indirect,
      }),
      ...[
        '/schemas/ids/2',
        '/schemas/ids/2/versions',
        `/schemas/guids/${guid}`,
        '/subjects/orders-key/versions/1',
        '/subjects/missing/versions',
      ].map(path => call(`GET ${path}`)),
      call('POST /subjects/orders/versions?format=resolved', { schema: '["Secret"]', references }),
    ])
    expect(refusals.map(({ error_code }) => error_code)).toEqual(Array(7).fill(40301))
  }))

test('a client logs in with a password or a bearer token, or gets 401', () =>
  playWith(['READ'], async fixture => {
    const seconds = Math.floor(fixture.cluster.client.clock.wall() / 1_000)
    const tokenFor = (exp: number) =>
      [{ alg: 'none' }, { sub: 'alice', iat: seconds - 7_200, exp }]
        .map(part => `${Buffer.from(JSON.stringify(part)).toString('base64url')}.`)
        .join('')
    const subjects = (authorization?: string) =>
      fixture.call(3, 'GET /subjects', undefined, authorization ? { authorization } : {})
    expect(await subjects(`Bearer ${tokenFor(seconds + 3_600)}`)).toEqual(['orders-value'])
    for (const wrong of [
      undefined,
      as('eve').authorization,
      `Bearer ${tokenFor(seconds - 3_600)}`,
      'Bearer a.b.c',
    ])
      expect(await subjects(wrong)).toEqual({ error_code: 401, message: expect.any(String) })
  }))

test.each([
  ['its own subject', 'orders-value', {}, true],
  ['an alias', 'payroll', {}, false],
  ['a record name', 'Pay', { 'confluent.value.subject.name.strategy': 'RecordNameStrategy' }, false],
])('a topic that validates by %s reveals only the fields of its own schemas', (_, subject, more, isShown) =>
  playWith([], async fixture => {
    await fixture.cluster.createTopic('orders', [[1]])
    await fixture.configure('orders', { 'loggerhead.schema.validation.payload': 'true', ...more })
    await fixture.call(1, 'PUT /config', { compatibility: 'NONE' }, ROOT)
    if (subject === 'payroll') await fixture.call(1, 'PUT /config/orders-value', { alias: subject }, ROOT)
    const schema = JSON.stringify({ title: 'Pay', type: 'object', required: ['salary'] })
    const { id } = await fixture.register(1, subject, { schemaType: 'JSON', schema }, ROOT)
    const value = Buffer.concat([writePrefix(id, 'JSON', []), Buffer.from('{}')])
    const response = JSON.stringify(await fixture.produce(1, 'orders', [{ value }]))
    expect(response).toContain(`does not match its schema ${id}`)
    expect(response.includes('salary')).toBe(isShown)
  }),
)

test('a config that would restrict fields is refused, because nothing enforces it', () =>
  playWith([], async fixture => {
    const set = (validateFields: boolean) => fixture.call(1, 'PUT /config', { validateFields }, ROOT)
    expect(await set(true)).toEqual({ error_code: 42205, message: expect.stringContaining('validateFields') })
    expect(await set(false)).toEqual({ validateFields: false })
  }))
