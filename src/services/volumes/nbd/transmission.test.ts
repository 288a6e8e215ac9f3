/**
 * @module-tag system
 */
import { expect, onTestFinished, test, vi } from 'vitest'
import { be, NbdCommand } from '../../../../test/support/clients/nbd-client.ts'
import { DB_BYTES, outcomeOf, playNbd } from '../../../../test/support/fixtures/nbd-fixture.ts'
import { VolumeDisk } from './disk.ts'

const { READ, WRITE, TRIM, WRITE_ZEROES, BLOCK_STATUS } = NbdCommand
const bytesOf = (length: number) => Buffer.alloc(length, 'a text of 19 bytes.')

test('writes, trims and zeroes at any offset, and reports the holes', () =>
  playNbd(async ({ open, fixture }) => {
    const [disk, reader] = [await open('db/a', { isStructured: true }), await open('db')]
    const model = Buffer.alloc(400_000)
    bytesOf(300_000).copy(model, 100)
    await Promise.all([
      disk.write(100, model.subarray(100, 300_000)),
      disk.write(300_000, model.subarray(300_000, 300_100), 1),
    ])
    await disk.trim(4_000, 8_400)
    model.fill(0, 4_096, 12_288)
    for (const [offset, length] of [
      [20_000, 10_000],
      [40_000, 10],
      [45_056, 5],
    ] as const) {
      await disk.writeZeroes(offset, length)
      model.fill(0, offset, offset + length)
    }
    for (const client of [disk, reader]) {
      expect((await client.read(7, 399_993)).equals(model.subarray(7))).toBe(true)
      expect(await client.read(0, 0)).toHaveLength(0)
    }
    const extents = [4_000, -8_192, 8_192, -8_192, 1_424].map(n => ({ length: Math.abs(n), hasData: n > 0 }))
    expect(await disk.blockStatus(96, 30_000)).toEqual(extents)
    expect(await disk.blockStatus(96, 30_000, 8)).toEqual(extents.slice(0, 1))

    await disk.write(DB_BYTES - 2, Buffer.of(1, 2))
    await disk.writeZeroes(0, DB_BYTES - 1)
    expect(await disk.blockStatus(0, DB_BYTES)).toEqual([
      { length: DB_BYTES - 512, hasData: false },
      { length: 512, hasData: true },
    ])
    expect(await disk.read(DB_BYTES - 2, 2)).toEqual(Buffer.of(0, 2))
    const metrics = String((await fixture.cluster.portOf(1, 9644).fetch('GET /metrics')).body)
    expect(metrics).toContain('loggerhead_volumes_connections 2\n')
    expect(metrics).toContain('loggerhead_volumes_received_bytes_total 300002\n')
    expect(metrics).toContain('loggerhead_volumes_requests_total{operation="TRIM",status="OK"} 1\n')
  }))

test('merges adjacent reads that wait, and fails only the wrong one among them', () =>
  playNbd(async ({ open }) => {
    const disk = await open('db/a', { isStructured: true })
    const [size, count] = [128 << 10, 22]
    const [model, start] = [bytesOf(count * size), DB_BYTES - count * size]
    await disk.write(start, model)
    const reads = vi.spyOn(VolumeDisk.prototype, 'read')
    onTestFinished(() => reads.mockRestore())
    const answers = Array.from({ length: count + 1 }, (_, at) => disk.read(start + at * size, size))
    expect(await outcomeOf(answers.pop()!)).toMatch('EINVAL')
    expect(Buffer.concat(await Promise.all(answers)).equals(model)).toBe(true)
    expect(Math.max(...reads.mock.calls.map(([, target]) => target.length))).toBe(8 * size)
    expect(await disk.blockStatus(start, model.length)).toEqual([{ length: model.length, hasData: true }])
  }))

test('answers a wrong request with an error, and closes only for one that it cannot skip', () =>
  playNbd(async ({ open }) => {
    const [disk, reader] = [await open('db/a', { isStructured: true }), await open('db')]
    for (const [client, command, offset, flags, code] of [
      [disk, READ, DB_BYTES - 1, 0, 'EINVAL'],
      [disk, READ, 2n ** 64n - 1n, 0, 'EINVAL'],
      [disk, TRIM, DB_BYTES, 0, 'EINVAL'],
      [disk, BLOCK_STATUS, DB_BYTES, 0, 'EINVAL'],
      [disk, WRITE, DB_BYTES - 1, 0, 'ENOSPC'],
      [disk, WRITE_ZEROES, DB_BYTES - 1, 0, 'ENOSPC'],
      [disk, WRITE, 0, 2, 'EINVAL'],
      [disk, 99, 0, 0, 'EINVAL'],
      [reader, WRITE, 0, 0, 'EPERM'],
      [reader, TRIM, 0, 0, 'EPERM'],
      [reader, WRITE_ZEROES, 0, 0, 'EPERM'],
    ] as const) {
      const answer = client.request(command, offset, 2, flags, bytesOf(command === WRITE ? 2 : 0))
      await expect(answer).rejects.toMatchObject({ code })
    }
    expect(await reader.read(0, 2)).toEqual(Buffer.alloc(2))
    expect(await outcomeOf(disk.request(WRITE, 0, (32 << 20) + 1))).toBe('CLOSED')
    reader.send(be(4, 1), Buffer.alloc(24))
    await reader.closed
  }))

test('a deleted snapshot or volume answers with errors, never with zeros', () =>
  playNbd(async ({ open, volume }) => {
    const disk = await open('db/a')
    await disk.write(0, Buffer.from('old'))
    await volume.write('snapshot', { name: 'monday' })
    await disk.write(0, Buffer.from('new'))
    const [snapshot, reader] = [await open('db@monday', { isStructured: true }), await open('db')]
    expect(String(await snapshot.read(0, 3))).toBe('old')
    await volume.write('deleteSnapshot', { name: 'monday' })
    expect(await outcomeOf(snapshot.read(0, 3))).toBe('EIO the snapshot has been deleted')
    await volume.delete()
    expect([await outcomeOf(reader.read(0, 3)), await outcomeOf(disk.write(0, bytesOf(1)))]).toEqual([
      'EIO',
      'EIO',
    ])
    await disk.closed
  }))

test('a full disk refuses writes with ENOSPC, and still attaches, reads and trims', () =>
  playNbd(async ({ open, cluster }) => {
    await (await open('db/a')).write(0, bytesOf(1 << 20))
    const { disk: hardware } = cluster.hosts.get(1)!
    const { totalBytes, availableBytes } = await hardware.space('/')
    hardware.quotaBytes = totalBytes - availableBytes + 10_000
    await cluster.pause(15_000)
    const disk = await open('db/a')
    expect(await outcomeOf(disk.write(0, bytesOf(4_096)))).toBe('ENOSPC')
    await disk.trim(0, 4_096)
    expect(await disk.read(4_095, 2)).toEqual(Buffer.of(0, bytesOf(8_192)[4_096]!))
    hardware.quotaBytes = Number.POSITIVE_INFINITY
    await cluster.pause(15_000)
    await disk.write(0, bytesOf(4_096))
  }))

test('another replica serves a block that is damaged on the broker of the connection', () =>
  playNbd(
    async ({ open, cluster, volume }) => {
      await (await open('db/a')).write(0, bytesOf(65_536))
      await cluster.pause(1_000)
      const { path } = cluster.partitionOn(1, volume.topic).log.segments[0]!
      await cluster.brokers.get(1)!.close()
      await cluster.start(1)
      await cluster.pause(5_000)
      const reader = await open('db')
      cluster.hosts.get(1)!.disk.flip(path, 30_000)
      expect((await reader.read(0, 65_536)).equals(bytesOf(65_536))).toBe(true)
    },
    { brokers: 3 },
  ))
