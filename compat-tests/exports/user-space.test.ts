/**
 * Uses volumes and file systems with the clients of libnbd, QEMU, fio and libnfs, which need no module of the
 * kernel. The clients write through one broker of three, and read through another.
 */
import { spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { run, runOrThrow, until } from '../../test/support/harness/process.ts'
import { another, Exporters } from './exporters.ts'

const MIB = 2 ** 20

const missing = ['nbdinfo', 'nbdcopy', 'qemu-io', 'fio', 'nfs-ls'].filter(
  program => spawnSync(program, ['--version']).error,
)
if (missing.length > 0) process.stderr.write(`SKIPPED: .ci/prepare installs ${missing.join(', ')}\n`)

describe.skipIf(missing.length > 0)('clients in user space', { timeout: 180_000 }, () => {
  let brokers: Exporters
  let folder: string

  const at = (name: string) => join(folder, name)
  const nbd = (name: string, nodeId = 1) => `nbd://localhost:${brokers.portsOf(nodeId).nbd}/${name}`
  const qemuIo = (url: string, ...commands: string[]) =>
    runOrThrow('qemu-io', ['--format=raw', '--discard=unmap', ...commands.flatMap(one => ['-c', one]), url])

  function nfs(path: string, nodeId = 1): string {
    const port = brokers.portsOf(nodeId).nfs
    return `nfs://127.0.0.1/${path}?nfsport=${port}&mountport=${port}`
  }

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'loggerhead-compat-exports-'))
    brokers = await Exporters.start()
    const volumes = ['copied', 'patterns', 'verified'].map(name => `volume create ${name} --size 4M`)
    await Promise.all([...volumes, 'files create uploads'].map(line => brokers.command(line)))
  })

  afterAll(async () => {
    await brokers?.cluster.remove()
    await rm(folder, { recursive: true, force: true })
  })

  test('nbdcopy writes an image, and reads it from the volume and from a snapshot', async () => {
    const image = Buffer.concat([randomBytes(MIB + 1000), Buffer.alloc(2 * MIB - 1000), randomBytes(MIB)])
    await writeFile(at('image'), image)
    await runOrThrow('nbdcopy', ['--flush', at('image'), nbd('copied/a')])
    await brokers.command('volume snapshot copied monday')
    await qemuIo(nbd('copied/a'), 'write -P 7 1000 1M')
    await runOrThrow('nbdcopy', [nbd('copied@monday', 2), at('before')])
    await runOrThrow('nbdcopy', [nbd('copied', 3), at('after')])
    expect(image.equals(await readFile(at('before')))).toBe(true)
    expect(image.fill(7, 1000, 1000 + MIB).equals(await readFile(at('after')))).toBe(true)
  })

  test('nbdinfo lists the volumes, which are read-only without the name of a holder', async () => {
    const { exports } = JSON.parse(await runOrThrow('nbdinfo', ['--list', '--json', nbd('', 2)]))
    expect(exports).toContainEqual(
      expect.objectContaining({ 'export-name': 'patterns', 'export-size': 4 * MIB, is_read_only: true }),
    )
  })

  test('qemu-io writes, zeroes and discards ranges, and nbdinfo maps what is left', async () => {
    // qemu-io fails if a read does not find its pattern.
    const writes = ['write -P 1 0 3M', 'write -P 2 4000 200', 'write -z -u 1M 512K', 'discard 2M 1M', 'flush']
    const reads = ['1 0 4000', '2 4000 200', '1 4200 8000', '0 1M 512K', '1 1536K 512K', '0 2M 2M']
    await qemuIo(nbd('patterns/a'), ...writes)
    await qemuIo(nbd('patterns/a', 2), ...reads.map(range => `read -P ${range}`))
    const map: { offset: number; description: string }[] = JSON.parse(
      await runOrThrow('nbdinfo', ['--map', '--json', nbd('patterns', 3)]),
    )
    expect(map.map(({ offset, description }) => `${offset / MIB} ${description}`)).toEqual([
      '0 data',
      '1 hole,zero',
      '1.5 data',
      '2 hole,zero',
    ])
  })

  test('nfs-cp writes and reads a file, nfs-ls lists it, and nfs-cat prints it', async () => {
    const text = randomBytes(MIB + 1).toString('hex')
    await writeFile(at('text'), text)
    await runOrThrow('nfs-cp', [at('text'), nfs('uploads/text')])
    await runOrThrow('nfs-cp', [nfs('uploads/text', 2), at('copy')])
    expect((await readFile(at('copy'), 'utf8')) === text).toBe(true)
    expect((await runOrThrow('nfs-cat', [nfs('uploads/text', 3)])) === text).toBe(true)
    expect(await runOrThrow('nfs-ls', [nfs('uploads', 3)])).toMatch(
      new RegExp(`^-rw.* ${text.length} text\n$`),
    )
    expect((await run('nfs-cat', [nfs('uploads/other')])).stderr).toContain('NFS3ERR_NOENT')
  })

  test('fio finds each of its random writes, although the leader is killed among them', async () => {
    const leader = await brokers.leaderOf('__volume.verified')
    const own = another(leader)
    const job = `--name=job --ioengine=nbd --uri=${nbd('verified/a', own)} --rw=randwrite --bs=4k --iodepth=8
      --verify=crc32c --verify_fatal=1 --rate_iops=,300`
    const writing = runOrThrow('fio', job.split(/\s+/), { cwd: folder, timeoutMs: 150_000 })
    const hasData = async () =>
      (await runOrThrow('nbdinfo', ['--map', nbd('verified', own)])).includes('data')
    await Promise.race([writing, until('the first write', hasData)])
    await brokers.cluster.node(leader).kill()
    expect(await writing).toMatch(/issued rwts: total=1024,1024,/)
  })
})
