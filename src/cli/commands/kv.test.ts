import { afterAll, beforeAll, expect, test } from 'vitest'
import { runCommand } from '../../../test/support/clients/command-line.ts'
import { createBroker, type EmbeddedBroker } from '../../index.ts'

let broker: EmbeddedBroker
beforeAll(async () => {
  broker = await createBroker({ kv: true })
  await broker.kv.put('a', '1') // this opens the store, which can take longer than a command waits
}, 60_000)
afterAll(() => broker.close())

const run = (...args: string[]) => runCommand(['kv', ...args, '--endpoints', new URL(broker.kvUrl).host])

test('move-leader names both members, and an error if there is no such member', async () => {
  const [id] = (await run('member', 'list')).lines[0]!.split(',')
  expect(await run('move-leader', id!)).toMatchObject({
    code: 0,
    lines: [`Leadership transferred from ${id} to ${id}`],
  })
  expect((await run('move-leader', 'ff')).notes).toEqual(['Error: etcdserver: bad leader transferee'])
  expect((await run('move-leader')).notes).toEqual(['Error: move-leader command needs 1 argument'])
  expect((await run('move-leader', 'x')).notes).toEqual([expect.stringContaining('"x" is not a member id')])
})

test('the other options of etcdctl for the connection are accepted', async () => {
  const switches = ['--debug', '--insecure-transport', '--insecure-discovery=false']
  const values = [
    '--keepalive-time',
    '2s',
    '--keepalive-timeout=6s',
    '--max-request-bytes=9',
    '--max-recv-bytes=9',
  ]
  expect(await run(...switches, 'get', 'a', ...values)).toMatchObject({ code: 0, lines: ['a', '1'] })
})

test('discovery is refused, and so is a server without TLS if that is demanded', async () => {
  const refusal = [expect.stringContaining('--discovery-srv: DNS discovery is not supported')]
  expect((await run('get', 'a', '-d', 'example.com')).notes).toEqual(refusal)
  expect((await run('get', 'a', '--insecure-transport=false')).notes).toEqual([
    expect.stringContaining('it is not using TLS'),
  ])
})

test('asks for the password of a login, and twice for that of a new user', async () => {
  const args = ['kv', 'user', 'add', 'ann', '--user', 'root', '--endpoints', broker.kvUrl]
  expect(await runCommand(args, { secrets: ['new', 'new', 'old'] })).toMatchObject({
    lines: ['User ann created'],
    notes: ['new password for ann: ', 'confirm the password: ', 'password for root: '],
  })
})
