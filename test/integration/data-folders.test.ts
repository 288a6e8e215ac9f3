/**
 * Opens or refuses the data folders of earlier versions. Each file in `data-folders/` has one folder, as a
 * broker left it after a clean stop or `kill -9`. These have no record of a feature level, so they are too
 * old. The number in the name is that of the format:
 *
 * 1. The journal has frames of its own kind. Topics are stored with their partitions.
 * 2. The journal and the write-ahead logs have the same frames.
 * 3. Replicas have a hard state, and partitions have metadata records of their own.
 *
 * The files in `data-folders/all-kinds/` have every kind of state, from a build shortly before the first
 * release. Those in `data-folders/clusters/` have the same state in three brokers of commit 6d82b2ea, of
 * which one was stopped and two were killed. `releases.test.ts` opens what the releases have written.
 *
 * @module-tag system
 */
import { readdirSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { NodeDisk } from '../../src/base/node/node-disk.ts'
import { createBroker } from '../../src/index.ts'
import { contentsOf } from '../support/checkers/folder-contents.ts'
import { expectAllDurableKinds } from '../support/checkers/promised-kinds.ts'
import { asOriginal, openCluster, unpackKinds } from '../support/fixtures/packed-state.ts'
import { enter, openBroker } from '../support/fixtures/state-fixture.ts'
import { unpackFolder } from '../support/harness/unpack-folder.ts'

const FOLDERS = fileURLToPath(new URL('../data-folders/', import.meta.url))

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

test.each(packedIn(`${FOLDERS}all-kinds`))(
  'the data folder %s opens with every kind of state',
  async name => {
    await expectAllDurableKinds(await openBroker(await unpackKinds(`${FOLDERS}all-kinds/${name}`)))
  },
)

test.each(packedIn(`${FOLDERS}clusters`))('the cluster %s opens with every kind of state', async name => {
  const state = await unpackKinds(`${FOLDERS}clusters/${name}`)
  const cluster = await openCluster(state)
  for (const id of [1, 2, 3]) await expectAllDurableKinds(await enter(cluster.node(id), state.notes))
})
