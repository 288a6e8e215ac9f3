/**
 * Tests of partitions whose messages have a format that this broker cannot read. A start must not truncate
 * such partitions.
 */
import { describe, expect, test } from 'vitest'
import { readOldMessages } from '../../../test/support/fixtures/kafka-log.ts'
import {
  append,
  FOLDER,
  linesOf,
  listeningLogger,
  openOneLog,
  ROOT,
  readAll,
} from '../../../test/support/fixtures/one-log.ts'
import { readWhole, replaceFile } from '../../base/disk.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { buildBatch } from '../../protocol/record.ts'
import { ATTRIBUTES_AT, MAGIC_AT } from '../../protocol/record-batch.ts'
import { segmentName } from '../log/segment-names.ts'
import { checkDirectory } from './check.ts'
import { repairPartition } from './repair.ts'

const LOG = `${FOLDER}/${segmentName(0, '.log')}`
const IDENTITY = ['cluster.id=c', `directory.id=${Buffer.alloc(16, 1).toString('base64url')}`]

/** Returns the disk of a log directory with one partition folder, which no checkpoint lists. */
async function foundFolder(segment: Buffer): Promise<MemoryDisk> {
  const disk = new MemoryDisk({ folders: [ROOT, FOLDER] })
  const lines = [...IDENTITY, 'loggerhead.format.version=1', 'node.id=1', 'version=1', '']
  await replaceFile(disk, `${ROOT}/meta.properties`, Buffer.from(lines.join('\n')))
  await replaceFile(disk, LOG, segment)
  return disk
}

function withMagic3(): Buffer {
  const batch = buildBatch([{ value: 'new' }])
  batch[MAGIC_AT] = 3
  // This change makes the checksum of the batch wrong, because an unknown format may compute its checksum in
  // another way.
  batch[ATTRIBUTES_AT]! ^= 1
  return batch
}

describe.each([
  { name: 'v0', segment: readOldMessages('v0'), position: 0, remedy: /v0 .* copy the topic/ },
  { name: 'v1', segment: readOldMessages('v1'), position: 0, remedy: /v1 .* copy the topic/ },
  { name: 'v2, then v1', segment: readOldMessages('v2-then-v1'), position: 109, remedy: /v1 .* copy/ },
  { name: 'an unknown v3', segment: withMagic3(), position: 0, remedy: /v3 .* Start the version/ },
])('a last segment with messages of format $name', ({ segment, position, remedy }) => {
  test('is refused at every start, and is not changed', async () => {
    let disk = await foundFolder(segment)
    for (let start = 1; start <= 3; start++) {
      const { logger, lines } = listeningLogger()
      const one = await openOneLog({}, { disk, logger })
      await expect(append(one, [{ key: 'a', value: '1' }])).rejects.toMatchObject({
        error: 'KAFKA_STORAGE_ERROR',
      })
      expect(() => one.log.read(0, 1_000, 10, true)).toThrow(remedy)
      expect(lines).toEqual([expect.stringMatching(remedy)])
      expect(lines[0]).toContain(position === 0 ? LOG : `${LOG} from position ${position}:`)
      await one.close()
      disk = start === 1 ? disk.crash() : disk.kill()
      expect(await readWhole(disk, LOG)).toEqual(segment)
    }
  })

  test('is reported by check, and not cut by repair', async () => {
    const one = await openOneLog({}, { disk: await foundFolder(segment) })
    await one.close()
    const disk = one.disk.kill()
    const findings = []
    for await (const finding of checkDirectory(disk, ROOT)) findings.push(finding)
    expect(findings).toEqual([{ kind: 'damage', file: LOG, position, reason: expect.stringMatching(remedy) }])
    const cutAt = { segment: undefined, position }
    const repair = repairPartition({ disk, clock: one.clock, root: ROOT, folder: 'events-0', cutAt })
    await expect(repair).rejects.toThrow(remedy)
    expect(await readWhole(disk, LOG)).toEqual(segment)
  })
})

test('a damaged old message is not mistaken for a torn tail when others follow', async () => {
  const segment = readOldMessages('v1')
  segment[11]! ^= 1 // changes the size of the first message
  const disk = await foundFolder(segment)
  const one = await openOneLog({}, { disk })
  expect(one.log.damage?.message).toMatch(/corrupt at position 0/)
  await one.close()
  expect(await readWhole(disk.kill(), LOG)).toEqual(segment)
})

test('a partition is served after its messages were rewritten in the current format', async () => {
  const one = await openOneLog({}, { disk: await foundFolder(readOldMessages('v1')) })
  await one.close()
  const disk = one.disk.kill()
  await replaceFile(disk, LOG, buildBatch([{ key: 'k0', value: 'value 0' }]))
  const again = await openOneLog({}, { disk })
  expect(linesOf(await readAll(again.log))).toEqual(['0 k0=value 0'])
})

test('damage in an adopted folder is still damage at the next start', async () => {
  const batches = [0, 1, 2].map(offset => buildBatch([{ key: `k${offset}`, value: 'v', offset }]))
  const segment = Buffer.concat(batches)
  segment[batches[0]!.length + 65]! ^= 1
  let disk = await foundFolder(segment)
  for (let start = 1; start <= 2; start++) {
    const one = await openOneLog({}, { disk })
    expect(one.log.damage?.message).toMatch(/CRC/)
    await one.close()
    disk = disk.kill()
    expect(await readWhole(disk, LOG)).toEqual(segment)
  }
  const cutAt = { segment: undefined, position: batches[0]!.length }
  const { clock } = await openOneLog()
  await repairPartition({ disk, clock, root: ROOT, folder: 'events-0', cutAt })
  expect(linesOf(await readAll((await openOneLog({}, { disk })).log))).toEqual(['0 k0=v'])
})

test('a batch of ours with a damaged magic is not cut by a start, but can be cut by repair', async () => {
  const [first, second] = [0, 1].map(offset => buildBatch([{ key: `k${offset}`, value: 'v', offset }]))
  second![MAGIC_AT] = 3
  const segment = Buffer.concat([first!, second!])
  const disk = await foundFolder(segment)
  const one = await openOneLog({}, { disk })
  expect(one.log.damage?.message).toMatch(/magic 3 instead of 2/)
  await one.close()
  expect(await readWhole(disk, LOG)).toEqual(segment)
  const cutAt = { segment: undefined, position: first!.length }
  await repairPartition({ disk, clock: one.clock, root: ROOT, folder: 'events-0', cutAt })
  expect(linesOf(await readAll((await openOneLog({}, { disk })).log))).toEqual(['0 k0=v'])
})
