/**
 * Helpers for tests in which the log directory /a, with the metadata, is restored from a copy of another
 * moment than the log directory /b. Each topic has one partition.
 */
import { readWhole } from '../../src/base/disk.ts'
import { MemoryDisk } from '../../src/base/memory/memory-disk.ts'
import { buildBatch, readRecords } from '../../src/protocol/record.ts'
import { batchPositions } from '../../src/protocol/record-batch.ts'
import { copyFolder } from './copied-folder.ts'
import type { OneNode } from './one-node.ts'

export const newDisk = (): MemoryDisk => new MemoryDisk({ folders: ['/a', '/b'] })

export async function append(
  { cluster }: OneNode,
  topic: string,
  value: string,
  producerId = -1,
): Promise<void> {
  const producer = producerId < 0 ? {} : { producerId, producerEpoch: 0, baseSequence: 0 }
  const batch = buildBatch([{ value, timestamp: 1 }], producer)
  await (await cluster.partitions.require(topic, 0).append(batch, null)).done
}

export async function valuesOf({ cluster }: OneNode, topic: string): Promise<string[]> {
  const { parts } = await cluster.partitions.require(topic, 0).read(0, 10_000, 0, true)
  return parts.flatMap(part =>
    [...batchPositions(part)].flatMap(at => readRecords(part, at).map(({ value }) => String(value))),
  )
}

/** Returns a disk with the folder /a of one moment, and the folder /b of another moment. */
export async function mix(metadata: MemoryDisk, partitions: MemoryDisk): Promise<MemoryDisk> {
  const disk = newDisk()
  await copyFolder(metadata, '/a', disk, '/a')
  await copyFolder(partitions, '/b', disk, '/b')
  return disk.crash({ keep: 'all' }) // makes the copies durable
}

/** Returns the bytes of all segments in /b whose folder begins with `start` and ends with `end`. */
export async function textIn(disk: MemoryDisk, start: string, end = ''): Promise<string> {
  let text = ''
  for (const folder of await disk.list('/b')) {
    if (!folder.startsWith(start) || !folder.endsWith(end)) continue
    for (const name of await disk.list(`/b/${folder}`)) {
      if (name.endsWith('.log')) text += (await readWhole(disk, `/b/${folder}/${name}`)).toString('latin1')
    }
  }
  return text
}
