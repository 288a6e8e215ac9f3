/**
 * Opens the data folders of earlier versions. Each file in `data-folders/` has one folder, as a broker left
 * it after a clean stop or `kill -9`. The number in its name is that of the format:
 *
 * 1. The journal has frames of its own kind. Topics are stored with their partitions.
 * 2. The journal and the write-ahead logs have the same frames.
 * 3. Replicas have a hard state, and partitions have metadata records of their own.
 *
 * `test/support/pack-data-folder.ts` packs the folder of another format.
 *
 * @module-tag system
 */

import { readdirSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { createBroker } from '../src/index.ts'
import { openSealedFile, sealFile } from '../src/storage/sealed-file.ts'
import { unpackFolder } from './support/unpack-folder.ts'

const FOLDERS = fileURLToPath(new URL('data-folders/', import.meta.url))

/** Removes the creation time from a checkpoint. With it, the broker would treat the folder as a copy. */
function asOriginal(path: string, bytes: Buffer): Buffer {
  if (path !== 'loggerhead-checkpoint') return bytes
  const { version, body } = openSealedFile('LHCP', 1, bytes, path)
  const { birth: _, ...checkpoint } = JSON.parse(body.toString())
  return sealFile('LHCP', version, Buffer.from(JSON.stringify(checkpoint)))
}

test.each(readdirSync(FOLDERS))('the data folder %s opens with all its data', async name => {
  const dataDir = await unpackFolder(`${FOLDERS}${name}`, asOriginal)
  for (const added of [[], ['new']]) {
    const broker = await createBroker({ dataDir })
    const values = async (topic: string) => (await broker.records(topic)).map(({ value }) => value)
    expect(broker.topics().map(topic => [topic.name, topic.partitions.length])).toEqual([
      ['keyed', 1],
      ['plain', 2],
    ])
    expect(await values('plain')).toEqual(['value 1', 'value 2', 'value 3', ...added])
    expect(await values('keyed')).toEqual(['a', 'b', 'c'])
    expect(await broker.group('readers')).toMatchObject({
      offsets: [{ topic: 'plain', partition: 0, offset: 2 }],
    })
    if (added.length === 0) await broker.produce('plain', [{ value: 'new', partition: 0 }])
    await broker.close()
    expect(readdirSync(dataDir).filter(one => /gone|stray/.test(one))).toEqual([])
  }
})
