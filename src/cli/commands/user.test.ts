import { expect, test } from 'vitest'
import { runCommand } from '../../../test/support/clients/command-line.ts'
import { startLiveBroker } from '../../../test/support/fixtures/live-broker.ts'

async function startWithLogins() {
  const { broker } = await startLiveBroker({
    config: {
      'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT',
      'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256,SCRAM-SHA-512',
      'sasl.jaas.config': 'PlainLoginModule required user_admin="root";',
      'connection.failed.authentication.delay.ms': 0,
    },
  })
  return broker
}

test('creates, lists and deletes users, who can log in in the meantime', async () => {
  const broker = await startWithLogins()
  const as = (user: string, password: string, ...args: string[]) =>
    runCommand(
      [...args, '--user', user, '-X', `sasl.mechanism=${user === 'admin' ? 'PLAIN' : 'SCRAM-SHA-512'}`],
      {
        env: { LOGGERHEAD_BROKERS: `127.0.0.1:${broker.port}`, LOGGERHEAD_PASSWORD: password },
        input: 'secret\n',
      },
    )
  const cli = (...args: string[]) => as('admin', 'root', ...args)
  expect(await cli('user', 'create', 'alice')).toMatchObject({
    code: 0,
    lines: ['USER   STATUS', 'alice  OK'],
  })
  expect((await cli('user', 'list')).lines).toEqual([
    'USER   MECHANISMS',
    'alice  SCRAM-SHA-256, SCRAM-SHA-512',
  ])
  const again = await cli('user', 'create', 'alice')
  expect(again).toMatchObject({ code: 2, notes: [expect.stringContaining('--replace')] })
  expect((await cli('user', 'create', 'alice', '--replace')).code).toBe(0)
  expect((await cli('user', 'revoke', 'alice', 'User:CN=bob')).lines.slice(1)).toEqual([
    'alice   OK',
    'CN=bob  OK',
  ])
  expect((await as('alice', 'secret', 'topic', 'list')).code).toBe(0)
  expect((await as('alice', 'wrong', 'topic', 'list')).code).toBe(1)
  expect((await cli('user', 'delete', 'alice', 'bob')).lines.slice(1)).toEqual([
    'alice  OK',
    expect.stringMatching(/^bob .*no such user/),
  ])
  expect((await as('alice', 'secret', 'topic', 'list')).code).toBe(1)
})

test.each(['revoke', 'delete'])('a user can %s herself together with others', async verb => {
  const { broker } = await startLiveBroker({
    config: {
      'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT',
      'loggerhead.users': 'ann:secret,bob:secret',
    },
  })
  const env = { LOGGERHEAD_BROKERS: `127.0.0.1:${broker.port}`, LOGGERHEAD_PASSWORD: 'secret' }
  expect(await runCommand(['user', verb, 'ann', 'bob', '--user', 'ann'], { env })).toMatchObject({
    code: 0,
    lines: ['USER  STATUS', 'ann   OK', 'bob   OK'],
  })
})

test('revoking ANONYMOUS or a wildcard is refused, because it would end nothing', async () => {
  const { broker } = await startLiveBroker()
  const { lines } = await runCommand([
    'user',
    'revoke',
    'ANONYMOUS',
    'User:*',
    '-b',
    `127.0.0.1:${broker.port}`,
  ])
  expect(lines.slice(1)).toEqual(Array(2).fill(expect.stringContaining('is not a single user')))
})

test('a new password is typed twice, or is the first line of the input in UTF-8', async () => {
  const { port } = await startWithLogins()
  const env = { LOGGERHEAD_BROKERS: `127.0.0.1:${port}` }
  const create = ['user', 'create', 'ann', '--user', 'admin', '-X', 'sasl.mechanism=PLAIN']
  expect(await runCommand(create, { env, secrets: ['root', 'one', 'other'] })).toMatchObject({
    code: 2,
    notes: [
      'password for admin: ',
      'new password for ann: ',
      'confirm the password: ',
      expect.stringContaining('the passwords do not match'),
    ],
  })
  expect((await runCommand(create, { env, secrets: ['root'], input: 'grün' })).code).toBe(0)
  expect((await runCommand(['topic', 'list', '--user', 'ann'], { env, secrets: ['grün'] })).code).toBe(0)
})
