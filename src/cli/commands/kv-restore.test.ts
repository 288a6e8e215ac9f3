/**
 * @module-tag system
 */
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http2'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { runCommand } from '../../../test/support/clients/command-line.ts'
import { createBroker } from '../../index.ts'

/** etcd 3.7 has written this file: three keys, one with a lease, and a history that begins at revision 4. */
const saved = gunzipSync(
  readFileSync(new URL('../../kv/backup/testdata/etcd-snapshot.db.gz', import.meta.url)),
)
let folder: string

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'loggerhead-restore-'))
})
afterAll(() => rm(folder, { recursive: true, force: true }))

async function restore(snapshot: Buffer, ...options: string[]) {
  const file = join(folder, 'snapshot.db')
  await writeFile(file, snapshot)
  return runCommand(['kv', 'restore', file, '--data', join(folder, 'data'), '--keep-revision', ...options])
}

test('restores a snapshot once, and again only if it may replace the keys', { tags: 'system' }, async () => {
  const first = await restore(saved)
  expect(first).toMatchObject({ code: 0, notes: [] })
  expect(first.lines[0]).toBe('3 keys and 1 lease at revision 9')
  const second = await restore(saved)
  expect(second).toMatchObject({ code: 1, notes: [expect.stringContaining('not empty')] })
  const third = await restore(saved, '--replace', '--json')
  expect(third.lines).toEqual(['{"revision":9,"keys":3,"leases":1}'])
  await mkdir(join(folder, 'data', `__kv-0.${'1'.repeat(32)}-stray`)) // as a recovered cluster leaves it
  const { code, lines } = await runCommand(['kv', 'check', join(folder, 'data')])
  expect({ code, lines }).toEqual({
    code: 0,
    lines: [expect.stringMatching(/^3 keys at revision 9, .* hash \d+$/)],
  })
})

test('restores with the settings of a broker that requires a login', { tags: 'system' }, async () => {
  const file = join(folder, 'server.properties')
  await writeFile(
    file,
    [
      'listeners=APPS://localhost:9092',
      'advertised.listeners=APPS://kafka:9092',
      'listener.security.protocol.map=APPS:SASL_PLAINTEXT',
      'inter.broker.listener.name=APPS',
      'loggerhead.users=ann:secret',
    ].join('\n'),
  )
  expect(await restore(saved, '--replace', '--config', file)).toMatchObject({ code: 0 })
})

test('refuses a file that is damaged, has no checksum, or belongs to something else', async () => {
  const damaged = Buffer.from(saved)
  damaged[9_000]! ^= 1
  expect((await restore(damaged)).notes).toEqual([expect.stringContaining('checksum does not match')])
  const plain = saved.subarray(0, -32)
  expect((await restore(plain)).notes).toEqual([expect.stringContaining('--skip-hash-check')])
  expect((await restore(plain, '--skip-hash-check', '--replace')).code).toBe(0)
  expect((await restore(Buffer.from('hello'), '--skip-hash-check')).notes).toEqual([
    expect.stringContaining('does not start with the header'),
  ])
}, 60_000)

test('fills the store of a running broker, and ends its watches', async () => {
  const broker = await createBroker({ kv: true })
  const { kv, kvUrl } = broker
  try {
    await kv.put('earlier', '1')
    const isEnded = expect(kv.watch('earlier').next()).rejects.toThrow('compacted')
    const file = join(folder, 'snapshot.db')
    await writeFile(file, saved)
    const command = ['kv', 'restore', file, '--endpoints', kvUrl]
    expect(await runCommand(command)).toMatchObject({
      code: 1,
      notes: [expect.stringContaining('--replace')],
    })
    const lines = ['3 keys and 1 lease at revision 9']
    expect(await runCommand([...command, '--replace', '--keep-revision'])).toMatchObject({ code: 0, lines })
    await isEnded
    let newest = (await kv.put('later', '1')).revision
    expect(newest).toBe(10)
    // Without that option, no revision is used twice, however often the snapshot is restored.
    for (const _ of ['first', 'second']) {
      expect((await runCommand([...command, '--replace'])).code).toBe(0)
      const { revision } = await kv.put('later', '1')
      expect(revision).toBeGreaterThan(newest)
      newest = revision
    }
  } finally {
    await broker.close()
  }
}, 60_000)

/** Runs `loggerhead kv`, and returns its output, or else its error. */
const kvAt =
  ({ kvUrl }: { kvUrl: string }) =>
  async (words: string, login?: string) => {
    const user = login ? ['--user', login] : []
    const { code, lines, notes } = await runCommand([
      'kv',
      ...words.split(' '),
      '--endpoints',
      kvUrl,
      ...user,
    ])
    return (code === 0 ? lines : notes).join('\n')
  }

test('protected keys stay protected, with their users, passwords and roles', async () => {
  await using source = await createBroker({ kv: true })
  await using target = await createBroker({ kv: true })
  const [from, to, file] = [kvAt(source), kvAt(target), join(folder, 'protected.db')]
  for (const words of [
    ...['put app/a 1', 'put secret 2', 'user add root:r', 'user add ann:a', 'role add app'],
    ...['role grant-permission app read app/ --prefix', 'user grant-role ann app', 'auth enable'],
  ])
    await from(words)
  await from(`snapshot save ${file}`, 'root:r')

  await target.kv.put('earlier', '1')
  expect(await to(`restore ${file}`)).toContain('not empty')
  expect(await to('get earlier')).toBe('earlier\n1')
  const report = await to(`restore ${file} --replace`)
  expect(await to('get secret')).toContain('user name is empty')
  expect(report).toContain('users and roles were restored')
  expect(await to('get secret', 'ann:a')).toContain('permission denied')
  expect([await to('get app/a', 'ann:a'), await to('get secret', 'root:r')]).toEqual([
    'app/a\n1',
    'secret\n2',
  ])

  await to('user revoke-role ann app', 'root:r')
  expect(await to(`restore ${file} --replace`, 'root:r')).toContain('keeps its own users and roles')
  expect(await to('get app/a', 'ann:a')).toContain('permission denied')

  const dataDir = join(folder, 'protected')
  expect((await runCommand(['kv', 'restore', file, '--data', dataDir])).code).toBe(0)
  await using stopped = await createBroker({ kv: true, dataDir })
  expect(await kvAt(stopped)('get secret')).toContain('user name is empty')
}, 60_000)

test("etcd's protected keys need a new password for root, and its other users get theirs afterwards", async () => {
  // etcd 3.4 has written this file. `ann` may read `app/`, and `cert` has no password.
  const packed = readFileSync(new URL('../../kv/backup/testdata/etcd-auth-snapshot.db.gz', import.meta.url))
  const file = join(folder, 'etcd-auth.db')
  await writeFile(file, gunzipSync(packed))
  await using broker = await createBroker({ kv: true })
  const kv = kvAt(broker)
  expect(await kv(`restore ${file}`)).toContain('loggerhead kv user add root')
  expect([await kv('get secret'), await kv('user list')]).toEqual(['', ''])
  await kv('user add root:new')
  expect(await kv(`restore ${file}`)).toContain('set a password for ann:')
  expect(await kv('get secret')).toContain('user name is empty')
  const passwd = ['kv', 'user', 'passwd', 'ann', '--interactive=false', '--user', 'root:new']
  await runCommand([...passwd, '--endpoints', broker.kvUrl], { input: 'fresh\n' })
  expect(await kv('get app/a', 'ann:fresh')).toBe('app/a\n1')
  expect(await kv('get secret', 'ann:fresh')).toContain('permission denied')
}, 60_000)

test('says what to do for an etcd, which cannot be filled while it runs', async () => {
  const etcd = createServer((_, { stream }) => {
    const headers = {
      'content-type': 'application/grpc',
      'grpc-status': '12',
      'grpc-message': 'unknown service',
    }
    stream.respond(headers, { endStream: true })
  })
  await once(etcd.listen(0, '127.0.0.1'), 'listening')
  try {
    const file = join(folder, 'snapshot.db')
    await writeFile(file, saved)
    const endpoint = `127.0.0.1:${(etcd.address() as AddressInfo).port}`
    expect(await runCommand(['kv', 'restore', file, '--endpoints', endpoint])).toMatchObject({
      code: 1,
      notes: [expect.stringContaining('for etcd, use etcdutl snapshot restore')],
    })
  } finally {
    etcd.close()
  }
}, 60_000)

test('refuses the settings of a cluster', async () => {
  const settings = [
    'node.id=1',
    'listeners=PLAINTEXT://localhost:0,CONTROLLER://localhost:1',
    'controller.listener.names=CONTROLLER',
    'controller.quorum.voters=1@localhost:1,2@localhost:2,3@localhost:3',
  ]
  const { code, notes } = await restore(saved, ...settings.flatMap(setting => ['--set', setting]))
  expect({ code, notes }).toEqual({
    code: 1,
    notes: [expect.stringContaining('must belong to a single broker, not a cluster')],
  })
})

test('restores a snapshot of commit 5f19fc2c, and says that it does not record its protection', async () => {
  const file = join(folder, 'released.db')
  const packed = readFileSync(new URL('../../kv/backup/testdata/5f19fc2c-snapshot.db.gz', import.meta.url))
  await writeFile(file, gunzipSync(packed))
  const { code, lines, notes } = await runCommand(['kv', 'restore', file, '--data', join(folder, 'released')])
  expect([code, lines[0]]).toEqual([0, expect.stringMatching(/^1 key /)])
  expect(notes).toEqual([expect.stringContaining('does not record whether its keys were protected')])
})
