import { describe, expect, test } from 'vitest'
import { commitRequest, committed, openCoordinator } from '../../test/support/clients/group-client.ts'
import { ManualClock } from '../../test/support/fakes/manual-clock.ts'
import { MemoryCoordinatorLog } from '../../test/support/fakes/memory-coordinator-log.ts'
import { MemoryDisk } from '../base/memory/memory-disk.ts'
import { openBtree } from '../storage/btree/btree.ts'
import { openLsm } from '../storage/lsm/lsm.ts'
import type { StateOwner } from '../storage/state/partition-state.ts'
import { StateEngine } from '../storage/state/state-engine.ts'

const FOLDER = '/data/engine'
const commitV9 = { version: 9 }

/** A log that records the offsets from which it was read. */
class ObservedLog extends MemoryCoordinatorLog {
  readonly reads: number[] = []

  override read(fromOffset: number) {
    this.reads.push(fromOffset)
    return super.read(fromOffset)
  }
}

const OWNERS: readonly StateOwner[] = [
  { kind: 'groups', partitionIndex: 0, incarnation: 'first' },
  { kind: 'groups', partitionIndex: 1, incarnation: 'second' },
]

function openEngine(kind: 'lsm' | 'btree', disk: MemoryDisk, clock: ManualClock, owners = OWNERS) {
  const discarded: string[] = []
  const options = { disk, clock, folder: FOLDER, isLogged: false }
  const engine = new StateEngine({
    clock,
    owners: () => Promise.resolve(owners),
    open: () =>
      kind === 'lsm'
        ? openLsm({ ...options, memtableBytes: 4 << 10, cacheBytes: 0 })
        : openBtree({ ...options, poolBytes: 64 << 10, checkpointBytes: 16 << 10 }),
    discard: () => disk.removeDirectory(FOLDER),
    onDiscard: error => discarded.push(error.message),
  })
  return { engine, discarded }
}

/**
 * Returns the disk and the log after an orderly stop. The group `g` has committed offset 5 for partition 1 of
 * `t`.
 */
async function stoppedAfterCommit(kind: 'lsm' | 'btree') {
  const disk = new MemoryDisk({ folders: ['/data'] })
  const log = new ObservedLog()
  const clock = new ManualClock()
  const { engine } = openEngine(kind, disk, clock)
  const { coordinator } = await openCoordinator({ log, clock, engine })
  await coordinator.commitOffsets(commitRequest('g', { 1: 5 }), commitV9)
  coordinator.close()
  await engine.close()
  return { disk, log, clock }
}

/** Damages every file of the engine. */
async function spoil(disk: MemoryDisk): Promise<void> {
  for (const name of await disk.list(FOLDER)) {
    const file = await disk.open(`${FOLDER}/${name}`, { mode: 'write' })
    await file.write(0, [Buffer.alloc(Math.min(await file.size(), 20_000), 0xee)])
    await file.close()
  }
}

describe.each(['lsm', 'btree'] as const)('the state of groups in a %s', kind => {
  test('equals the log after any power cut', async () => {
    const log = new ObservedLog()
    let disk = new MemoryDisk({ folders: ['/data'] })
    for (let life = 1; life <= 5; life++) {
      const clock = new ManualClock()
      const { engine } = openEngine(kind, disk, clock)
      const { coordinator } = await openCoordinator({ log, clock, engine })
      if (life > 1) expect(await committed(coordinator, 'g7')).toEqual({ 't-0': life - 1, 't-1': 7 })
      for (let group = 0; group < 100; group++) {
        await coordinator.commitOffsets(commitRequest(`g${group}`, { 0: life, 1: group }), commitV9)
        if (group === 50 && life % 2 === 0) await clock.advance(60_000)
      }
      await coordinator.delete({ groupsNames: ['g99'] })
      disk = disk.crash()
      coordinator.close()
    }
    const { engine } = openEngine(kind, disk, new ManualClock())
    const { coordinator } = await openCoordinator({ log, engine })
    expect((await coordinator.list({ statesFilter: [], typesFilter: [] })).groups).toHaveLength(99)
    expect(await committed(coordinator, 'g99')).toEqual({})
    // At its last start, the coordinator did not read the log from the beginning.
    expect(log.reads.at(-1)).toBeGreaterThan(0)
  })

  test('is reused after an orderly stop, without reading the log again', async () => {
    const { disk, log, clock } = await stoppedAfterCommit(kind)
    const second = openEngine(kind, disk, clock)
    const next = await openCoordinator({ log, clock, engine: second.engine })
    expect(await committed(next.coordinator, 'g')).toEqual({ 't-1': 5 })
    expect(log.reads).toEqual([0, log.endOffset])
  })

  test('is rebuilt from the log when its files are damaged', async () => {
    const { disk, log, clock } = await stoppedAfterCommit(kind)
    await spoil(disk)
    const second = openEngine(kind, disk, clock)
    const next = await openCoordinator({ log, clock, engine: second.engine })
    expect(await committed(next.coordinator, 'g')).toEqual({ 't-1': 5 })
    expect(second.discarded).toHaveLength(1)
    expect(log.reads).toEqual([0, 0])
  })

  test('is rebuilt for all partitions when a write fails while it is in use', async () => {
    const disk = new MemoryDisk({ folders: ['/data'] })
    const clock = new ManualClock()
    const { engine, discarded } = openEngine(kind, disk, clock)
    const { coordinator } = await openCoordinator({ clock, engine, partitions: 2 })
    await coordinator.runtime.lead(1, new MemoryCoordinatorLog('second'), engine)
    for (const group of ['a', 'b']) await coordinator.commitOffsets(commitRequest(group, { 1: 5 }), commitV9)
    const heal = disk.fail({ on: 'sync', code: 'EIO', times: 1 })
    await clock.advance(60_000)
    heal()
    await clock.advance(2_000)
    expect(discarded).toHaveLength(1)
    for (const group of ['a', 'b']) expect(await committed(coordinator, group)).toEqual({ 't-1': 5 })
    expect((await coordinator.commitOffsets(commitRequest('a', { 1: 6 }), commitV9)).topics).toMatchObject([
      { partitions: [{ errorCode: 0 }] },
    ])
    expect(await committed(coordinator, 'a')).toEqual({ 't-1': 6 })
  })

  test('tells compaction which records are durably applied', async () => {
    const disk = new MemoryDisk({ folders: ['/data'] })
    const clock = new ManualClock()
    const { engine } = openEngine(kind, disk, clock)
    const { coordinator, log } = await openCoordinator({ clock, engine })
    await coordinator.commitOffsets(commitRequest('g', { 1: 5 }), commitV9)
    expect(engine.durablyApplied({ kind: 'groups', partitionIndex: 0, incarnation: log.incarnation })).toBe(0)
    await clock.advance(61_000)
    expect(engine.durablyApplied({ kind: 'groups', partitionIndex: 0, incarnation: log.incarnation })).toBe(
      log.endOffset,
    )
  })
})

test('removes the state of deleted partitions, and of earlier logs of the same partition', async () => {
  const disk = new MemoryDisk({ folders: ['/data'] })
  const key = Buffer.from('key')
  const ofLog = (incarnation: string): StateOwner[] =>
    [0, 1, 2, 3, 4, 5, 300].map(partitionIndex => ({ kind: 'groups', partitionIndex, incarnation }))
  const openAll = (engine: StateEngine, owners: ReturnType<typeof ofLog>) =>
    Promise.all(owners.map(owner => engine.openState(owner, () => {})))
  const before = openEngine('lsm', disk, new ManualClock(), ofLog('old')).engine
  for (const state of await openAll(before, ofLog('old'))) {
    await state.apply([{ type: 'put', key: state.key(1, key), value: key }], 7)
  }
  await before.close()
  const kept = ofLog('old').filter(({ partitionIndex }) => [1, 2, 5].includes(partitionIndex))
  const { engine } = openEngine('lsm', disk, new ManualClock(), kept.toReversed())
  const now = ofLog('old').map(owner =>
    owner.partitionIndex === 2 ? { ...owner, incarnation: 'new' } : owner,
  )
  const states = await openAll(engine, now)
  const isKept = (_: unknown, i: number) => i === 1 || i === 5
  expect(states.map(({ applied }) => applied === 7)).toEqual(states.map(isKept))
  const found = await Promise.all(states.map(state => state.get(state.key(1, key))))
  expect(found.map(value => value?.toString() === 'key')).toEqual(states.map(isKept))
})
