/**
 * Opens or refuses the data folders of earlier versions. Each file in `data-folders/` has one folder, as a
 * broker left it after a clean stop or `kill -9`. These have no record of a feature level, so they are too
 * old. The number in the name is that of the format:
 *
 * 1. The journal has frames of its own kind. Topics are stored with their partitions.
 * 2. The journal and the write-ahead logs have the same frames.
 * 3. Replicas have a hard state, and partitions have metadata records of their own.
 *
 * `test/support/harness/pack-data-folder.ts` packs the folder of another format.
 *
 * The files in `data-folders/all-kinds/` have every kind of state that their version had. With `PACK_AS=1.1`,
 * this file writes those of a new version. Those in `data-folders/clusters/` have the same state in three
 * brokers, of which the first was stopped and the others were killed. Commit 6d82b2ea wrote that of 1.0.
 *
 * @module-tag system
 */
import { execFileSync } from 'node:child_process'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { silentLogger } from '../../src/base/logger.ts'
import { NodeClock } from '../../src/base/node/node-clock.ts'
import { NodeDisk } from '../../src/base/node/node-disk.ts'
import { nodeWorld } from '../../src/base/node/node-world.ts'
import { realTime } from '../../src/base/node/time/real-time.ts'
import { startEmbeddedCluster } from '../../src/embedded/embedded-cluster.ts'
import { createBroker, createCluster } from '../../src/index.ts'
import { openSealedFile, sealFile } from '../../src/storage/sealed-file.ts'
import { contentsOf } from '../support/checkers/folder-contents.ts'
import { createKinds, findKinds } from '../support/checkers/state-probes.ts'
import { temporaryFolder } from '../support/fixtures/live-broker.ts'
import { enter, openBroker, optionsOf, type StateFixture } from '../support/fixtures/state-fixture.ts'
import { unpackFolder } from '../support/harness/unpack-folder.ts'

const FOLDERS = fileURLToPath(new URL('../data-folders/', import.meta.url))

/** Removes the creation time from a checkpoint. With it, the broker would treat the folder as a copy. */
function asOriginal(path: string, bytes: Buffer): Buffer {
  if (!path.endsWith('loggerhead-checkpoint')) return bytes
  const { version, body } = openSealedFile('LHCP', 1, bytes, path)
  const { birth: _, ...checkpoint } = JSON.parse(body.toString())
  return sealFile('LHCP', version, Buffer.from(JSON.stringify(checkpoint)))
}

const packedIn = (folder: string) => readdirSync(folder).filter(name => name.endsWith('.gz'))

test.each(packedIn(FOLDERS))(
  'the data folder %s is refused with the remedy, and no file changes',
  async name => {
    const dataDir = await unpackFolder(`${FOLDERS}${name}`, asOriginal)
    const before = await contentsOf(new NodeDisk(), dataDir)
    await expect(createBroker({ dataDir })).rejects.toThrow(
      /the cluster is at level 1\. .*loggerhead cluster upgrade/,
    )
    expect(await contentsOf(new NodeDisk(), dataDir)).toEqual(before)
  },
)

function pack(folder: string, { notes }: StateFixture, name: string): void {
  writeFileSync(`${folder}/notes.json`, JSON.stringify({ ...notes, timeMs: Date.now() }))
  const packer = fileURLToPath(new URL('../support/harness/pack-data-folder.ts', import.meta.url))
  execFileSync(process.execPath, [packer, folder, `${FOLDERS}${name}.json.gz`])
}

test.runIf(process.env.PACK_AS)('packs the folders of this version', async () => {
  const folder = await temporaryFolder()
  const fixture = await openBroker({ folder })
  await createKinds(fixture)
  // The broker is in this process, so it writes nothing meanwhile.
  pack(folder, fixture, `all-kinds/${process.env.PACK_AS}-killed`)
  await fixture.broker.close()
  pack(folder, fixture, `all-kinds/${process.env.PACK_AS}-stopped`)
})

test.runIf(process.env.PACK_AS)('packs the folders of a cluster of this version', async () => {
  const folder = await temporaryFolder()
  await using cluster = await createCluster(optionsOf({ folder }))
  const fixture = await enter(cluster.node(2))
  await createKinds(fixture)
  await cluster.stop(1)
  await Promise.all([cluster.kill(2), cluster.kill(3)])
  pack(folder, fixture, `clusters/${process.env.PACK_AS}`)
})

async function unpackKinds(name: string) {
  const folder = await unpackFolder(`${FOLDERS}${name}`, asOriginal)
  const notes = JSON.parse(readFileSync(`${folder}/notes.json`, 'utf8'))
  // The broker goes on at the time of its folder. Otherwise its records, tokens and leases would expire.
  const shiftMs = notes.timeMs - Date.now()
  const clock = new NodeClock({ source: { ...realTime, wall: () => Date.now() + shiftMs } })
  return { folder, notes, clock }
}

async function expectAllDurableKinds(fixture: StateFixture): Promise<void> {
  const findLosses = async () =>
    Object.entries(await findKinds(fixture)).filter(([, found]) => found !== 'kept')
  // All of this is only in memory.
  await expect.poll(findLosses, { timeout: 60_000 }).toEqual([
    ['injected faults and killed brokers', 'lost'],
    ['log levels', 'lost'],
    ['locks and retries of share groups', 'kept, except locks'],
    ['metric counters, producer ids and revisions', 'kept, except metrics'],
    ['consumer instances of the REST Proxy', 'lost'],
    ['connections and fetch sessions', 'lost'],
  ])
}

test.each(packedIn(`${FOLDERS}all-kinds`))(
  'the data folder %s opens with every kind of state',
  async name => {
    await expectAllDurableKinds(await openBroker(await unpackKinds(`all-kinds/${name}`)))
  },
)

test.each(packedIn(`${FOLDERS}clusters`))('the cluster %s opens with every kind of state', async name => {
  const { folder, notes, clock } = await unpackKinds(`clusters/${name}`)
  const world = { ...nodeWorld(), clock, logger: silentLogger }
  const cluster = await startEmbeddedCluster(optionsOf({ folder, notes }), world)
  onTestFinished(() => cluster.close())
  for (const id of [1, 2, 3]) await expectAllDurableKinds(await enter(cluster.node(id), notes))
})
