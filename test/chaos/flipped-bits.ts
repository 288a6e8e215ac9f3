/**
 * Flips a bit in a different batch on each node, while the nodes run, and waits until they have repaired
 * their files. So no other fault meets a record of which only one copy is left.
 */
import { open, readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { BATCH_HEADER_BYTES, batchBytesOf } from '../../src/protocol/record-batch.ts'
import type { Cluster } from '../support/harness/cluster/cluster.ts'
import type { Draw } from '../support/harness/draw.ts'
import { until } from '../support/harness/process.ts'

/** Consumers read the newest records, so it is the scrubber that must find the damage. */
export const scrubbing = { 'loggerhead.scrub.interval.ms': '3000' }

const repairMs = 60_000
/** The bits flip in the first batches of a partition, which all nodes have written to their files. */
const batchesPerNode = 3

export async function flipBits(cluster: Cluster, topics: readonly string[], draw: Draw): Promise<string> {
  const folder = `${topics[0]}-${draw(2)}`
  const repairs: Promise<unknown>[] = []
  for (const [index, { logFolder, name }] of cluster.nodes.entries()) {
    const [segment] = (await readdir(join(logFolder, folder))).filter(file => file.endsWith('.log')).sort()
    const path = join(logFolder, folder, segment!)
    const bytes = await readFile(path)
    const position = findByte(bytes, index * batchesPerNode + draw(batchesPerNode), draw)
    if (position === undefined) continue
    const file = await open(path, 'r+')
    await file.write(Buffer.of(bytes[position]! ^ (1 << draw(8))), 0, 1, position)
    await file.close()
    const isRepaired = async () => (await readFile(path))[position] === bytes[position]
    repairs.push(until(`${name} to repair byte ${position} of ${path}`, isRepaired, repairMs))
  }
  await Promise.all(repairs)
  return `${repairs.length} bits in ${folder}`
}

/** Returns a position in a batch, often in its header. Undefined if the file has too few batches. */
function findByte(bytes: Buffer, batch: number, draw: Draw): number | undefined {
  for (let at = 0, number = 0; at + BATCH_HEADER_BYTES <= bytes.length; number++) {
    const length = batchBytesOf(bytes, at)
    if (at + length > bytes.length) break
    if (number === batch) return at + draw(draw(2) === 0 ? BATCH_HEADER_BYTES : length)
    at += length
  }
  return undefined
}
