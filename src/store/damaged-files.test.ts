/**
 * Damages each file of a store in turn. The store has all durable writes, or says that it is damaged.
 *
 * @module-tag system
 */
import { describe, expect, test } from 'vitest'
import { contentsOf } from '../../test/support/checkers/folder-contents.ts'
import { ManualClock } from '../../test/support/fakes/manual-clock.ts'
import { damageFile, damages } from '../../test/support/fixtures/file-damages.ts'
import { MemoryDisk } from '../base/memory/memory-disk.ts'
import { openBtree } from '../storage/btree/btree.ts'
import { checkEngine } from '../storage/directory/engine-check.ts'
import { openLsm } from '../storage/lsm/lsm.ts'
import { text } from './encodings.ts'
import { type EngineName, openStoreIn } from './open.ts'

const FOLDER = '/store'
const VALUES = Array.from({ length: 12 }, (_, i) => String(i).padEnd(i % 4 === 1 ? 40_000 : 300))
const KINDS = {
  lsm: ['manifest', 'table', 'values', 'wal', 'wal-needed', 'windex'],
  btree: ['btree', 'wal', 'wal-needed', 'windex'],
}

/** Returns the disk as a kill leaves it, and as a clean stop does. The log has several segments. */
async function fill(kind: EngineName): Promise<{ killed: MemoryDisk; closed: MemoryDisk }> {
  const disk = new MemoryDisk()
  const place = { disk, clock: new ManualClock(), folder: FOLDER }
  const open = () =>
    kind === 'lsm'
      ? openLsm({ ...place, walSegmentBytes: 4_096 })
      : openBtree({ ...place, segmentBytes: 4_096 })
  let engine = await open()
  for (const [i, value] of VALUES.entries()) {
    if (i === 4 || i === 8) engine = await engine.close().then(open)
    const put = { type: 'put', key: Buffer.from(String(10 + i)), value: Buffer.from(value) } as const
    await engine.write([put], { durable: true })
  }
  const killed = disk.afterCrash({ keep: 'all' })
  await engine.close()
  return { killed, closed: disk }
}

describe.each(['lsm', 'btree'] as const)('a store (%s)', kind => {
  test.each(damages)('loses no write silently if any of its files is %s', async damage => {
    const seen = new Set<string>()
    for (const whole of Object.values(await fill(kind))) {
      for (const path of Object.keys(await contentsOf(whole, FOLDER))) {
        seen.add(path.split(/[./]/).at(-1)!)
        const disk = whole.afterCrash({ keep: 'all' })
        await damageFile(disk, path, damage)
        const before = await contentsOf(disk, FOLDER)
        const findings = await Array.fromAsync(checkEngine(disk, FOLDER))
        const reported = (error: Error) => {
          expect(error.message, path).toContain('is corrupt')
          expect(
            findings.map(one => one.kind),
            path,
          ).toContain('damage')
          return undefined
        }
        const place = { disk, clock: new ManualClock(), folder: FOLDER }
        await using store = await openStoreIn(place, { keys: text, values: text }, {}).catch(reported)
        if (!store) expect(await contentsOf(disk, FOLDER), path).toEqual(before)
        const values = store && (await Array.fromAsync(store.values()).catch(reported))
        if (values) expect(values.join() === VALUES.join(), path).toBe(true)
      }
    }
    expect([...seen].sort()).toEqual(KINDS[kind])
  })
})
