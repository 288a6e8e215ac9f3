/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { gaugeOf } from '../../../../test/support/checkers/limit-hits.ts'
import { encodeCall, marked, NfsClient } from '../../../../test/support/clients/nfs-client.ts'
import { SeededRandom } from '../../../../test/support/fakes/seeded-random.ts'
import {
  createFileSystem,
  EVERYBODY,
  NFS_PORT,
  playExports,
} from '../../../../test/support/fixtures/export-fixture.ts'
import type { SimulatedCluster } from '../../../../test/support/fixtures/simulated-cluster.ts'
import { silentLogger } from '../../../base/logger.ts'
import type { FileSystemMachine } from '../state/machine.ts'
import { FILE_BLOCK_BYTES, FileType } from '../state/model.ts'

const verifier = Buffer.alloc(8)
const changes = {}
const MIB = 1 << 20

function connect(cluster: SimulatedCluster, nodeId = 1, from = '10.0.0.7') {
  return NfsClient.connect(cluster.simulation.network.host(from), {
    host: `broker-${nodeId}`,
    port: NFS_PORT,
  })
}

async function mounted(cluster: SimulatedCluster, shape = {}) {
  const log = await createFileSystem<FileSystemMachine>(cluster, 'shared', shape)
  const nfs = await connect(cluster)
  return { cluster, log, nfs, root: await nfs.mount('/shared') }
}

const play = (
  story: (fixture: Awaited<ReturnType<typeof mounted>>) => Promise<void>,
  brokers = 1,
  shape = {},
) => playExports(async ({ cluster }) => story(await mounted(cluster, shape)), { brokers })

const statusOf = (call: Promise<unknown>) =>
  call.then(
    () => 'OK',
    (error: Error) => error.message,
  )

test('a file is written, read, cut and described', () =>
  play(async ({ nfs, root }) => {
    const handle = await nfs.create(root, 'a')
    const data = Buffer.alloc(256 << 10, 'abcdefg')
    const written = await nfs.write(handle, 3, data)
    expect(written).toMatchObject({
      count: data.length,
      stability: 'FILE_SYNC',
      file: { before: { size: 0 }, after: { size: data.length + 3 } },
    })
    expect((await nfs.call('COMMIT', { handle, offset: 0, count: 0 })).verifier).toEqual(written.verifier)
    const whole = await nfs.call('READ', { handle, offset: 3, count: 2 ** 32 - 1 })
    expect([whole.data.equals(data), whole.isEnd]).toEqual([true, true])
    const cut = { size: 5, mode: 0o600, mtime: [7, 8], atime: 'now' } as const
    expect(await statusOf(nfs.call('SETATTR', { handle, changes: cut, guard: [1, 1] }))).toBe('NOT_SYNC')
    await nfs.call('SETATTR', { handle, changes: cut, guard: written.file.after!.ctime })
    const attributes = await nfs.call('GETATTR', { handle })
    expect(attributes).toMatchObject({ ...cut, atime: attributes.ctime, type: FileType.FILE })
    expect(String((await nfs.call('READ', { handle, offset: 0, count: 9 })).data)).toBe('\0\0\0ab')
    expect((await nfs.call('ACCESS', { handle, access: 0x25 })).access).toBe(5)
    expect((await nfs.call('ACCESS', { handle, access: 0x25 }, { user: null })).access).toBe(0)
    expect(await nfs.call('FSINFO', { handle })).toMatchObject({
      write: { max: data.length },
      timeDelta: [0, 1],
    })
    expect(await nfs.call('PATHCONF', { handle })).toMatchObject({ nameBytesMax: 255, ignoresCase: false })

    const huge = 2 ** 63
    expect(await nfs.call('READ', { handle, offset: huge, count: 9 })).toMatchObject({
      count: 0,
      isEnd: true,
    })
    expect(await statusOf(nfs.write(handle, huge, Buffer.of(1)))).toBe('FBIG')
    expect(await statusOf(nfs.call('SETATTR', { handle, changes: { size: huge } }))).toBe('FBIG')
    expect(await statusOf(nfs.call('READDIR', { handle: root, cookie: huge, verifier, maxCount: 999 }))).toBe(
      'BAD_COOKIE',
    )
    expect(
      await statusOf(nfs.call('WRITE', { handle, offset: 0, count: 2, stability: 'UNSTABLE', data })),
    ).toBe('INVAL')
  }))

async function writeLargeFile(nfs: NfsClient, root: Buffer) {
  const handle = await nfs.create(root, 'large')
  const data = new SeededRandom(1).bytes(1.5 * MIB)
  for (let at = 0; at < data.length; at += MIB / 4)
    await nfs.write(handle, at, data.subarray(at, at + MIB / 4))
  return { handle, data }
}

test('a READ gets up to 1 MiB from the leader, from a follower, and from a broker without a replica', () =>
  play(async ({ cluster, log, nfs, root }) => {
    const { handle, data } = await writeLargeFile(nfs, root)
    expect((await nfs.call('FSINFO', { handle })).read).toMatchObject({ max: MIB, preferred: MIB })
    const replicas = [...cluster.brokers.values()].map(({ context }) =>
      context.cluster.partitions.find(log.topic, 0),
    )
    expect(replicas).toContain(undefined)
    for (const nodeId of cluster.nodes) {
      const client = await connect(cluster, nodeId)
      // Together they exceed the window of the calls that a broker forwards.
      const reads = [0, 1, 40_000, MIB / 2 - 1, MIB / 2, MIB + 1].map(async offset => {
        const found = await client.call('READ', { handle, offset, count: 2 * MIB })
        expect(found.data.equals(data.subarray(offset, offset + MIB))).toBe(true)
        expect(found.isEnd).toBe(offset >= MIB / 2)
      })
      await Promise.all(reads)
    }
  }, 4))

test.each([1, 8])(
  'with %i MiB for requests, a client that reads no answers holds its share until it is closed',
  mebibytes =>
    playExports(
      async ({ cluster }) => {
        const { nfs, root } = await mounted(cluster)
        const read = { handle: (await writeLargeFile(nfs, root)).handle, offset: 0, count: MIB }
        const heldBytes = () => gaugeOf(cluster.brokers.get(1)!, 'loggerhead_files_request_bytes_held')
        const stalled = await connect(cluster, 1, '10.0.0.8')
        stalled.stopReading()
        for (let count = 0; count < 100; count++) void statusOf(stalled.call('READ', read))
        await cluster.pause(2_000)
        expect(await heldBytes()).toBeGreaterThan(MIB)
        // The last READ that finds room may exceed it.
        expect(await heldBytes()).toBeLessThan((mebibytes / 2 + 1) * MIB)
        expect((await nfs.call('READ', read)).count).toBe(MIB)
        await cluster.pause(15_000)
        expect(await heldBytes()).toBe(0)
      },
      { settings: { 'loggerhead.requests.memory.bytes': mebibytes * MIB } },
    ),
)

test('names of all types are made, linked, moved and removed, but not across file systems', () =>
  play(async ({ cluster, nfs, root }) => {
    const at = (name: string, handle = root) => ({ handle, name })
    const folder = (await nfs.call('MKDIR', { ...at('folder'), changes })).handle!
    const link = (await nfs.call('SYMLINK', { ...at('link'), changes, target: '../\xff' })).handle!
    expect((await nfs.call('READLINK', { handle: link })).target).toBe('../\xff')
    const node = await nfs.call('MKNOD', {
      ...at('null'),
      what: { kind: 'CHARACTER', changes, device: [1, 3] },
    })
    expect(node.attributes).toMatchObject({ type: FileType.CHARACTER, device: [1, 3] })
    expect(await statusOf(nfs.call('MKNOD', { ...at('x'), what: { kind: 'FILE' } }))).toBe('BADTYPE')
    const exclusive = (byte: number) =>
      nfs.call('CREATE', { ...at('a'), how: { kind: 'exclusive', verifier: Buffer.alloc(8, byte) } })
    const handle = (await exclusive(1)).handle!
    expect([await statusOf(exclusive(1)), await statusOf(exclusive(2))]).toEqual(['OK', 'EXIST'])
    expect((await nfs.call('CREATE', { ...at('a'), how: { kind: 'unchecked', changes } })).handle).toEqual(
      handle,
    )
    expect((await nfs.call('LINK', { handle, to: at('b') })).attributes!.links).toBe(2)
    await nfs.call('RENAME', { ...at('b'), to: at('c', folder) })
    expect((await nfs.call('LOOKUP', at('c', folder))).handle).toEqual(handle)
    expect(await statusOf(nfs.call('RMDIR', at('folder')))).toBe('NOTEMPTY')
    expect(await nfs.mount('/shared//folder/')).toEqual(folder)
    const paths = ['/shared/a', '/shared/x', '/x', '/']
    expect(await Promise.all(paths.map(path => statusOf(nfs.mount(path))))).toEqual([
      'NOTDIR',
      'NOENT',
      'NOENT',
      'NOENT',
    ])
    await nfs.call('REMOVE', at('c', folder))
    await nfs.call('RMDIR', at('folder'))
    expect(await statusOf(nfs.call('GETATTR', { handle: folder }))).toBe('STALE')

    await createFileSystem(cluster, 'other')
    const other = await nfs.mount('/other')
    expect(await statusOf(nfs.call('RENAME', { ...at('a'), to: at('a', other) }))).toBe('XDEV')
    expect((await nfs.call('GETATTR', { handle: other })).fsid).not.toEqual(node.attributes!.fsid)
    expect(await statusOf(nfs.call('GETATTR', { handle: root.subarray(1) }))).toBe('BADHANDLE')
  }))

test('each page of a listing fits the sizes that the client names', () =>
  play(async ({ nfs, root }) => {
    const names = Array.from({ length: 20 }, (_, index) => 'n'.repeat(1 + 3 * index))
    for (const name of names) await nfs.create(root, name)
    expect((await nfs.list(root, 700)).map(({ name }) => name)).toEqual(['.', '..', ...names])
    const page = { handle: root, cookie: 0, verifier: Buffer.alloc(8, 9), dirCount: 9_999 }
    const sizeOf = async (name: 'READDIR' | 'READDIRPLUS', maxCount: number) => {
      const { bytes, position } = await nfs.exchange(1, marked(encodeCall(name, { ...page, maxCount })))
      return bytes.length - position
    }
    expect([await sizeOf('READDIR', 163), await sizeOf('READDIR', 164)]).toEqual([136, 164])
    expect([await sizeOf('READDIRPLUS', 403), await sizeOf('READDIRPLUS', 404)]).toEqual([256, 404])
    expect(await statusOf(nfs.call('READDIR', { ...page, maxCount: 135 }))).toBe('TOOSMALL')
    expect((await nfs.call('READDIRPLUS', { ...page, dirCount: 90, maxCount: 9_999 })).entries).toHaveLength(
      3,
    )
  }))

test('RPC refuses what is not served, joins fragments, and closes a connection that is broken or silent', () =>
  play(async ({ cluster, nfs, root }) => {
    const refusals = {
      RPC_MISMATCH: { rpcVersion: 3 },
      PROG_UNAVAIL: { program: 100_021 },
      PROG_MISMATCH: { version: 4 },
      PROC_UNAVAIL: { procedure: 22 },
      GARBAGE_ARGS: { procedure: 1 },
      AUTH_ERROR: { credential: { flavor: 6, body: verifier } },
    }
    for (const [status, header] of Object.entries(refusals))
      expect(await statusOf(nfs.call('NULL', {}, { header }))).toBe(status)
    const call = encodeCall('GETATTR', { handle: root })
    const fragments = [
      marked(call.subarray(0, 7), false),
      marked(Buffer.alloc(0), false),
      marked(call.subarray(7)),
    ]
    expect((await nfs.exchange(1, Buffer.concat(fragments))).word()).toBe(0)
    // Some clients send bytes after the arguments.
    const padded = (bytes: number) => nfs.exchange(1, marked(Buffer.concat([call, Buffer.alloc(bytes)])))
    expect([(await padded(16)).word(), await statusOf(padded(1_024))]).toEqual([0, 'GARBAGE_ARGS'])
    const endless = Buffer.alloc(4 * 1_024)
    for (const bytes of [
      Buffer.from('GET / HTTP/1.1'),
      marked(call.subarray(0, 20)),
      marked(verifier.subarray(5)),
      endless,
    ])
      expect(await statusOf((await connect(cluster)).exchange(1, bytes))).toBe('the connection has closed')
    const silent = await connect(cluster)
    await cluster.pause(31_000)
    expect([silent.isClosed, nfs.isClosed]).toEqual([true, false])
    expect(await nfs.call('DUMP', {})).toEqual([])
    await nfs.call('UMNT', { path: '/shared' })
    await nfs.call('UMNTALL', {})
  }))

test('each call obeys the address list, and EXPORT shows only what the client may mount', () =>
  play(async ({ cluster, log, nfs, root }) => {
    expect(await nfs.call('EXPORT', {})).toEqual([{ path: '/shared', groups: ['10.0.0.7'] }])
    await log.write('configure', { rules: [{ range: '10.0.0.7', isReadOnly: true }] })
    expect(await statusOf(nfs.create(root, 'a'))).toBe('ROFS')
    const stranger = await connect(cluster, 1, '10.0.0.8')
    expect(await stranger.call('EXPORT', {})).toEqual([])
    expect(await statusOf(stranger.mount('/shared'))).toBe('ACCES')
    expect(await statusOf(stranger.call('GETATTR', { handle: root }))).toBe('ACCES')
    await log.write('configure', { rules: EVERYBODY })
    await stranger.create(root, 'a')
  }))

test('FSSTAT shows the quota or the disk, and on a full disk only deletions work', () =>
  play(
    async ({ cluster, log, nfs, root }) => {
      const handle = await nfs.create(root, 'a')
      await nfs.write(handle, 0, Buffer.alloc(100))
      expect(await nfs.call('FSSTAT', { handle })).toMatchObject({ totalBytes: 1_000, availableBytes: 900 })
      await log.write('configure', { quotaBytes: null })
      const { disk } = cluster.hosts.get(1)!
      const { availableBytes, totalBytes } = await disk.space('/data')
      const { freeBytes } = await nfs.call('FSSTAT', { handle })
      expect(freeBytes > 1_000 && freeBytes <= availableBytes).toBe(true)
      disk.space = async () => ({ totalBytes, availableBytes: 1_000 })
      await cluster.pause(2_000)
      expect(await statusOf(nfs.write(handle, 0, Buffer.of(1)))).toBe('NOSPC')
      expect((await nfs.call('FSSTAT', { handle })).freeBytes).toBe(0)
      await nfs.call('REMOVE', { handle: root, name: 'a' })
    },
    1,
    { quotaBytes: 1_000 },
  ))

test('every broker answers several FSSTAT calls at once', { tags: ['system'] }, () =>
  play(async ({ cluster, root }) => {
    for (const nodeId of cluster.nodes) {
      const nfs = await connect(cluster, nodeId)
      const calls = [0, 1, 2].map(() => statusOf(nfs.call('FSSTAT', { handle: root })))
      expect(await Promise.all(calls)).toEqual(['OK', 'OK', 'OK'])
    }
  }, 3),
)

test(
  'any broker takes a handle, a repeated call runs once, and a new leader is only a pause',
  { tags: ['system'] },
  () =>
    play(async ({ cluster, log, nfs, root }) => {
      const [leader] = cluster.leadersOf(log.topic, 1)
      const [second, third] = cluster.nodes.filter(nodeId => nodeId !== leader)
      const other = await connect(cluster, second, '10.0.0.8')
      const folder = { handle: root, name: 'a', changes }
      const { handle } = await nfs.call('MKDIR', folder, { xid: 7 })
      expect((await other.call('MKDIR', folder, { xid: 7, user: { stamp: 9 } })).handle).toEqual(handle)
      expect(await statusOf(other.call('MKDIR', folder, { xid: 7, user: { machine: 'b' } }))).toBe('EXIST')
      const file = await other.create(root, 'file')
      const [old, fresh] = [Buffer.alloc(999), Buffer.alloc(999).fill(1, 998)]
      for (const data of [old, fresh, old]) await other.write(file, 0, data, { xid: 8 })
      cluster.hosts.get(leader!)!.cutPower()
      await other.create(root, 'after')
      expect((await other.call('READ', { handle: file, offset: 0, count: 999 })).data).toEqual(fresh)

      cluster.hosts.get(third!)!.cutPower()
      await cluster.pause(5_000)
      expect(await other.call('EXPORT', {})).toEqual([])
      const began = cluster.client.clock.mono()
      // Without the controller, the broker cannot know that this file system does not exist.
      const held = [other.create(root, 'never'), other.call('GETATTR', { handle: Buffer.alloc(24, 1) })]
      expect(new Set(await Promise.all(held.map(statusOf)))).toEqual(new Set(['the connection has closed']))
      expect(cluster.client.clock.mono() - began).toBeGreaterThanOrEqual(60_000)
    }, 3),
)

test('the handles of a deleted file system are stale, also when another has its name', () =>
  play(async ({ cluster, log, nfs, root }) => {
    await nfs.call('GETATTR', { handle: root })
    await log.delete()
    await createFileSystem(cluster, 'shared')
    expect(await statusOf(nfs.create(root, 'a'))).toBe('STALE')
    await nfs.create(await nfs.mount('/shared'), 'a')
    expect(await statusOf(nfs.call('GETATTR', { handle: root }))).toBe('STALE')
  }))

test('a write that lets a file grow waits for the sweep of its old bytes', { tags: ['system'] }, () =>
  play(async ({ nfs, root }) => {
    const handle = await nfs.create(root, 'a')
    const offsets = Array.from({ length: 1_600 }, (_, block) => block * FILE_BLOCK_BYTES)
    await Promise.all(offsets.map(offset => nfs.write(handle, offset, Buffer.from('old'))))
    const offset = offsets.at(-1)!
    await Promise.all([
      nfs.call('SETATTR', { handle, changes: { size: 1 } }),
      nfs.write(handle, offset + 3, Buffer.from('new')),
    ])
    expect(String((await nfs.call('READ', { handle, offset, count: 9 })).data)).toBe('\0\0\0new')
  }),
)

test('the log says why a client cannot mount, and which address the broker sees', async () => {
  const lines: string[] = []
  const logger = { ...silentLogger, limited: (_: string, __: object, text: string) => void lines.push(text) }
  await playExports(
    async ({ cluster }) => {
      const { nfs } = await mounted(cluster)
      await createFileSystem(cluster, 'foreign', { rules: [{ range: '10.9.0.0/16' }] })
      for (const path of ['/foreign', '/typo']) await statusOf(nfs.mount(path))
      await statusOf(nfs.call('NULL', {}, { header: { version: 4 } }))
    },
    { logger },
  )
  expect(lines).toEqual([
    expect.stringMatching(
      /NFS client 10.0.0.7 cannot mount "\/foreign": the client is not in the address list/,
    ),
    expect.stringMatching(/"\/typo": there is no such file system/),
    expect.stringMatching(/requested version 4/),
  ])
})
