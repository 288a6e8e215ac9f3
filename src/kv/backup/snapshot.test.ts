/**
 * @module-tag system
 */
import { describe, expect, test } from 'vitest'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import type { File } from '../../base/disk.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { openMemoryEngine } from '../../storage/engine/memory-engine.ts'
import type { EngineEntry } from '../../storage/engine.ts'
import { KvError } from '../errors.ts'
import { decodeCommand, encodeCommand, type NewKvCommand } from '../machine/command.ts'
import { HistoryCleaner } from '../machine/history-cleaner.ts'
import { KvMachine } from '../machine/kv-machine.ts'
import { checkRestore } from '../machine/restore.ts'
import { parseHistoryKey, revisionOfEvent } from '../mvcc/keys.ts'
import { keptChanges } from './kept-changes.ts'
import { restoreSnapshot } from './restore-snapshot.ts'
import { SnapshotReader, verifyChecksum } from './snapshot-reader.ts'
import { SnapshotWriter } from './snapshot-writer.ts'

async function openStore() {
  const machine = await KvMachine.open(openMemoryEngine(), 'log')
  let offset = 0
  const propose = async (command: NewKvCommand) => {
    const decoded = decodeCommand(encodeCommand(command))
    if (decoded.restore) checkRestore(decoded.restore) // as a running broker does
    const outcome = await machine.apply(decoded, offset++)
    await machine.flush()
    if (outcome.error) throw new KvError(outcome.error)
  }
  const put = (key: string, value = '', lease = 0n) =>
    propose({ txn: { success: [{ put: { key: Buffer.from(key), value: Buffer.from(value), lease } }] } })
  const remove = (key: string, rangeEnd = '') =>
    propose({
      txn: { success: [{ deleteRange: { key: Buffer.from(key), rangeEnd: Buffer.from(rangeEnd) } }] },
    })
  /** Returns whether an entry is only for watches from the compacted revision. A restore omits it. */
  const isForWatches = ({ key, value }: EngineEntry) => {
    const kind = key.toString('latin1', 0, 1)
    const place =
      kind === 'e' ? revisionOfEvent(key) : kind === 'h' && value.length === 0 && parseHistoryKey(key)
    return place && place.modRevision === machine.compactedRevision
  }
  /** Returns all other entries of the engine but the position in the log, after a compaction has ended. */
  const entries = async () => {
    await new HistoryCleaner(machine).run()
    const found = await Array.fromAsync(machine.engine.scan({ from: Buffer.from('b') }))
    return found
      .filter(one => !isForWatches(one))
      .map(({ key, value }) => `${key.toString('latin1')} → ${value.toString('latin1')}`)
  }
  return { machine, propose, put, remove, entries }
}

type KvStore = Awaited<ReturnType<typeof openStore>>

async function save({ machine }: KvStore, partBytes?: number): Promise<File> {
  const file = await new MemoryDisk().open('/snapshot', { mode: 'create' })
  await machine.atOnce(async (engine, { revision, compactedRevision, appliedEnd }) => {
    const leases = (await Array.fromAsync(machine.readLeases(engine))).flat()
    const pause = async () => {}
    const changes = () => keptChanges(engine, { revision, compactedRevision })
    const source = { changes, revision, compactedRevision, appliedEnd, term: 1, leases, pause }
    const writer = await SnapshotWriter.open({ ...source, ...(partBytes && { partBytes }) })
    let position = 0
    for await (const part of writer.write()) {
      await file.write(position, [part])
      position += part.length
    }
    expect(position).toBe(writer.size)
  })
  return file
}

async function restore(file: File, store: KvStore, replaces = false): Promise<void> {
  await restoreSnapshot(await SnapshotReader.open(file), { propose: store.propose, replaces })
}

/** Changes keys at random. Some commands fail, as those of clients do. */
async function change(store: KvStore, random: SeededRandom, commands: number): Promise<void> {
  const key = () => `key ${random.below(40)}${random.below(5) === 0 ? '\0' : ''}`
  for (let i = 0; i < commands; i++) {
    const lease = BigInt(random.below(4))
    const changes: (() => Promise<void>)[] = [
      () => store.put(key(), random.bytes(random.below(40)).toString('hex'), lease),
      () => store.put(key(), 'x'.repeat(random.below(3_000))),
      () => store.remove(key()),
      () => store.remove('key 1', 'key 2'),
      () => store.propose({ grant: { lease, ttl: 100 } }),
      () => store.propose(random.below(9) === 0 ? { revoke: { lease } } : {}),
      () =>
        store.propose(
          random.below(9) === 0 ? { compact: { revision: random.below(store.machine.revision + 1) } } : {},
        ),
    ]
    await changes[random.below(changes.length)]!().catch(error => expect(error).toBeInstanceOf(KvError))
  }
}

test('a restored store is the same as the one that was saved, with its history', async () => {
  for (let seed = 1; seed <= 20; seed++) {
    const store = await openStore()
    await change(store, new SeededRandom(seed), seed * 10)
    // A compaction may not have removed everything yet.
    const file = await save(store, seed % 3 === 0 ? 1_000 : undefined)
    const other = await openStore()
    await restore(file, other)
    expect(await other.entries(), `seed ${seed}`).toEqual(await store.entries())
    expect(other.machine.revision).toBe(store.machine.revision)
    expect(other.machine.compactedRevision).toBe(store.machine.compactedRevision)
  }
})

test('keeps the revision if the newest change was compacted', async () => {
  const store = await openStore()
  await store.put('a')
  await store.remove('a')
  await store.propose({ compact: { revision: 3 } })
  const other = await openStore()
  await restore(await save(store), other)
  expect(other.machine.revision).toBe(3)
})

test('a snapshot has the deletions of its compacted revision, from which etcd lets a watch begin', async () => {
  const store = await openStore()
  await store.put('a')
  await store.remove('a')
  await store.propose({ compact: { revision: 3 } })
  const changes = await Array.fromAsync((await SnapshotReader.open(await save(store))).changes())
  expect(changes.flat()).toMatchObject([{ modRevision: 3, isDeletion: true }])
})

test('a snapshot has one moment of the store, whatever is written meanwhile', async () => {
  const store = await openStore()
  await store.put('a', 'old')
  const before = await store.entries()
  const saving = save(store)
  await store.put('a', 'new')
  await store.put('b')
  const other = await openStore()
  await restore(await saving, other)
  expect(await other.entries()).toEqual(before)
})

test('copies more changes than fit into one step or command', { tags: 'system' }, async () => {
  const store = await openStore()
  for (let from = 0; from < 3_000; from += 1_000) {
    const success = Array.from({ length: 1_000 }, (_, index) => ({
      put: { key: Buffer.from(`key ${((from + index) * 7_919) % 3_000}`), value: Buffer.of(1), lease: 1n },
    }))
    if (from === 0) await store.propose({ grant: { lease: 1n, ttl: 10 } })
    await store.propose({ txn: { success } })
  }
  await store.propose({ compact: { revision: 3 } })
  const other = await openStore()
  await restore(await save(store, 50_000), other)
  expect(await other.entries()).toEqual(await store.entries())
})

describe('a restore', () => {
  test('is refused if the store has keys, unless it may replace them', async () => {
    const store = await openStore()
    await store.put('a', '1')
    const file = await save(store)
    const other = await openStore()
    await other.propose({ grant: { lease: 5n, ttl: 100 } })
    await other.put('b', '2', 5n)
    const before = await other.entries()
    await expect(restore(file, other)).rejects.toThrow('empty store')
    expect(await other.entries()).toEqual(before)
    await restore(file, other, true)
    expect(await other.entries()).toEqual(await store.entries())
  })

  test('ends if somebody else writes meanwhile', async () => {
    const store = await openStore()
    for (let i = 0; i < 3; i++) await store.put(`${i}`, 'x'.repeat(1_200_000))
    const other = await openStore()
    const snapshot = await SnapshotReader.open(await save(store))
    const onProgress = () => void other.put('mine')
    const restoring = restoreSnapshot(snapshot, { propose: other.propose, replaces: false, onProgress })
    await expect(restoring).rejects.toThrow('empty store')
  })

  test('refuses a key that is too long before it changes anything', async () => {
    const store = await openStore()
    await store.put('a'.repeat(32_001))
    await expect(SnapshotReader.open(await save(store))).rejects.toThrow('too large')
  })
})

test('tells a wrong checksum from a missing one', async () => {
  const file = await save(await openStore())
  expect(await verifyChecksum(file)).toBe(false)
  await file.write(await file.size(), [Buffer.alloc(32)])
  await expect(verifyChecksum(file)).rejects.toThrow('checksum does not match')
})

test.each([10, 40])('a snapshot of %i large values lets others run after about a megabyte', async count => {
  const { machine, put } = await openStore()
  for (let index = 0; index < count; index++) await put(`key ${index}`, 'v'.repeat(300_000))
  await machine.atOnce(async (engine, state) => {
    let turnBytes = 0
    const pause = async () => {
      turnBytes = 0
    }
    const changes = () => keptChanges(engine, state)
    const writer = await SnapshotWriter.open({ ...state, changes, term: 1, leases: [], pause })
    for await (const { length } of writer.write()) {
      turnBytes += length
      expect(turnBytes).toBeLessThan(1 << 20)
    }
  })
})
