import { expect, test } from 'vitest'
import { runCommand } from '../../../test/support/clients/command-line.ts'
import { startLiveBroker } from '../../../test/support/fixtures/live-broker.ts'

async function start(config = {}) {
  const { broker } = await startLiveBroker({ config })
  const env = { LOGGERHEAD_BROKERS: `127.0.0.1:${broker.port}` }
  return (command: string) => runCommand(['acl', ...command.split(' ')], { env })
}

const withRules = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS',
}

test('creates, lists and deletes access rules', async () => {
  const acl = await start(withRules)
  const created = await acl('create --allow-principal ann --operation read,DescribeConfigs --topic orders')
  expect(created).toMatchObject({
    code: 0,
    lines: [
      'PRINCIPAL  HOST  RESOURCE  NAME    PATTERN  OPERATION         PERMISSION  STATUS',
      'User:ann   *     topic     orders  literal  read              allow       OK',
      'User:ann   *     topic     orders  literal  describe-configs  allow       OK',
    ],
  })
  await acl(
    'create --deny-principal * --deny-host ::1 --operation all --topic o --resource-pattern-type prefixed',
  )
  const lines = async (command: string) => (await acl(command)).lines.slice(1)
  const denial = 'User:*     ::1   topic     o     prefixed  all        deny'
  expect(await lines('list --topic orders')).toHaveLength(2)
  expect(await lines('list --deny-principal *')).toEqual([denial])
  expect(await lines('list --topic orders --resource-pattern-type match')).toHaveLength(3)
  expect(await lines('delete --operation all --dry')).toEqual([denial])
  expect(await lines('delete --topic orders --yes')).toHaveLength(2)
  expect(await lines('list')).toEqual([denial])
  expect(JSON.parse((await acl('delete --all --yes --json')).lines[0]!)).toEqual([
    {
      ...{ principal: 'User:*', host: '::1', resourceType: 'topic', resourceName: 'o' },
      ...{ patternType: 'prefixed', operation: 'all', permission: 'deny' },
    },
  ])
})

test.each([
  ['create --allow-principal ann --operation read', 'acl create requires a resource'],
  ['create --allow-principal ann --topic t', 'acl create requires --operation'],
  ['create --operation read --topic t', 'acl create requires --allow-principal or --deny-principal'],
  [
    'create --allow-principal ann --deny-host ::1 --operation read --topic t',
    '--deny-host requires --deny-principal',
  ],
  ['create --allow-principal ann --allow-host pc --operation read --topic t', 'pc: must be an IP address'],
  [
    'create --allow-principal ann --operation look --topic t',
    '--operation look: must be one of any, all, read',
  ],
  ['delete', 'acl delete requires a filter option, or --all'],
])('refuses `acl %s`', async (command, note) => {
  const { code, notes } = await runCommand(['acl', ...command.split(' ')])
  expect({ code, note: notes[0] }).toEqual({ code: 2, note: expect.stringContaining(note) })
})

test('says what to do if the broker checks no rules', async () => {
  const acl = await start()
  const { code, notes } = await acl('list')
  expect(code).toBe(1)
  expect(notes[0]).toContain('Set authorizer.class.name on every broker')
})
