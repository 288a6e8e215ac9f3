/**
 * Tests a storage engine on a disk that becomes completely full at random moments.
 *
 * While the disk is full, the engine may refuse batches, but reads must work. When there is space again,
 * writes must succeed again. No accepted batch may be lost.
 */
import { join } from 'node:path'
import { hasCode } from '../../src/base/disk.ts'
import { openMemoryEngine } from '../../src/storage/engine/memory-engine.ts'
import type { KeyValueEngine } from '../../src/storage/engine.ts'
import type { Draw } from '../support/harness/draw.ts'
import type { Report } from '../support/harness/report.ts'
import { SmallDisk } from '../support/harness/small-disk.ts'
import { batchOf, type EngineKind, engineKinds, openEngine } from './engine-batches.ts'
import { findingsIn, firstDifference } from './engine-comparison.ts'

const diskMegabytes = 48
/**
 * The maximum number of batches that are written to the full disk. The first ones may still succeed, because
 * the engine's files have allocated space that is not used yet.
 */
const batchesWhenFullMax = 5_000

export async function engineFullDisk(rounds: number, draw: Draw, report: Report): Promise<void> {
  for (const kind of engineKinds) {
    const disk = await SmallDisk.create('tmpfs', diskMegabytes)
    try {
      const { refused, problems } = await playRounds(kind, disk, rounds, draw)
      report.judge(`${kind}, a full disk, ${rounds} times: ${refused} batches refused`, problems)
    } finally {
      await disk.remove()
    }
  }
}

async function playRounds(kind: EngineKind, disk: SmallDisk, rounds: number, draw: Draw) {
  const folder = join(disk.mountPoint, kind)
  const load = new Load(openMemoryEngine(), draw(2 ** 30))
  const problems: string[] = []
  for (let round = 1; round <= rounds && problems.length === 0; round++) {
    const engine = await openEngine(kind, folder)
    for (let left = draw(300); left > 0; left--) await load.write(engine)
    await disk.fill()
    const before = load.refused
    for (let left = batchesWhenFullMax; left > 0 && load.refused < before + 20; left--)
      await load.write(engine)
    if (load.refused === before) problems.push('no batch was refused on a full disk')
    problems.push(...(await firstDifference(engine, load.model)))
    await disk.free()
    const { refused } = load
    for (let left = 100; left > 0; left--) await load.write(engine)
    if (load.refused > refused + 1)
      problems.push(`${load.refused - refused} batches were refused although there was space`)
    await engine.close()
    const again = await openEngine(kind, folder)
    problems.push(...(await firstDifference(again, load.model)))
    await again.close()
    problems.push(...(await findingsIn(folder)))
  }
  return { refused: load.refused, problems }
}

/** Writes batches to an engine and to a model of its contents. */
class Load {
  readonly model: KeyValueEngine
  readonly #seed: number
  #number = 0
  refused = 0

  constructor(model: KeyValueEngine, seed: number) {
    this.model = model
    this.#seed = seed
  }

  async write(engine: KeyValueEngine): Promise<void> {
    const batch = batchOf(this.#seed, 0, ++this.#number)
    try {
      await engine.write(batch, { durable: this.#number % 4 === 0 })
    } catch (error) {
      if (!hasCode(error, 'ENOSPC')) throw error
      this.refused++
      return
    }
    await this.model.write(batch)
  }
}
