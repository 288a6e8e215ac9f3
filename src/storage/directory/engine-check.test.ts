import { describe, expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { openBtree } from '../btree/btree.ts'
import { put } from '../engine/engine.contract.ts'
import { openLsm } from '../lsm/lsm.ts'
import { checkEngine } from './engine-check.ts'
import { findEngine } from './engine-kind.ts'

const FOLDER = '/engine'

/**
 * Returns the disk of an engine whose process was killed while all batches were still in the write-ahead log.
 */
async function written(kind: 'lsm' | 'btree') {
  const disk = new MemoryDisk({ folders: [FOLDER] })
  const options = { disk, clock: new ManualClock(), folder: FOLDER }
  const engine = kind === 'lsm' ? await openLsm(options) : await openBtree(options)
  for (let i = 0; i < 20; i++) {
    await engine.write([put(Buffer.from(`key ${i}`), Buffer.alloc(100, i))], { durable: true })
  }
  const [log] = (await disk.list(`${FOLDER}/wal`)).filter(name => name.endsWith('.wal'))
  return { disk: disk.crash({ keep: 'all' }), log: `${FOLDER}/wal/${log}` }
}

const findings = async (disk: MemoryDisk) => await Array.fromAsync(checkEngine(disk, FOLDER))

describe.each(['lsm', 'btree'] as const)('check of an engine: %s', kind => {
  test('reports nothing for an intact engine or an empty folder', async () => {
    const { disk } = await written(kind)
    expect(await findEngine(disk, FOLDER)).toBe(kind)
    expect(await findings(disk)).toEqual([])
    const empty = new MemoryDisk({ folders: [FOLDER] })
    expect(await findEngine(empty, FOLDER)).toBeUndefined()
    expect(await findings(empty)).toEqual([])
  })

  test('reports a flipped byte in the log as damage, and a torn end as a note', async () => {
    const damaged = await written(kind)
    damaged.disk.flip(damaged.log, 80)
    expect(await findings(damaged.disk)).toMatchObject([{ kind: 'damage', file: damaged.log }])

    const torn = await written(kind)
    const file = await torn.disk.open(torn.log, { mode: 'write' })
    await file.write((await file.size()) - 8, [Buffer.alloc(8, 1)])
    expect(await findings(torn.disk)).toMatchObject([{ kind: 'note', file: torn.log }])
    const before = await torn.disk.list(`${FOLDER}/wal`)
    expect(await findings(torn.disk)).toHaveLength(1) // the first check has not changed the file
    expect(await torn.disk.list(`${FOLDER}/wal`)).toEqual(before)
  })
})
