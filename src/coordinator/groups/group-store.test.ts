import { describe, expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { openStateEngine } from '../../../test/support/fakes/state-engine.ts'
import type { KeyedRecord } from '../../protocol/logged-entry.ts'
import { openMemoryEngine } from '../../storage/engine/memory-engine.ts'
import type { KeyValueEngine } from '../../storage/engine.ts'
import { GroupStore } from './group-store.ts'
import { groupRecord, offsetRecord, readGroup } from './record-codec.ts'

const GROUP = {
  protocolType: '',
  generation: 3,
  protocol: null,
  leader: null,
  currentStateTimestamp: 1,
  members: [],
}

const committed = (offset: number) => ({
  offset,
  leaderEpoch: -1,
  metadata: '',
  commitTimestamp: 0,
  expireTimestamp: -1,
  topicId: 'AAAAAAAAAAAAAAAAAAAAAA',
})

async function openStores(engine: KeyValueEngine, partitions: readonly number[]): Promise<GroupStore[]> {
  const states = openStateEngine(new ManualClock(), engine)
  return await Promise.all(
    partitions.map(
      async partitionIndex =>
        await GroupStore.open(
          await states.openState({ kind: 'groups', partitionIndex, incarnation: 'x' }, () => {}),
        ),
    ),
  )
}

async function storedGroups(store: GroupStore) {
  return Array.from(await store.groups(), ([groupId, [stored]]) => ({
    groupId,
    record: stored && readGroup(stored.value),
  }))
}

async function groupIds(store: GroupStore): Promise<string[]> {
  return [...(await store.groups()).keys()]
}

test('distinguishes groups, topics and partitions whose names begin alike', async () => {
  const stores = await openStores(openMemoryEngine(), [0, 1, 255, 256])
  const names = ['', 'a', 'ab', 'a\u0000', 'ÿ', 'ÿÿ']
  for (const [index, store] of stores.entries()) {
    const records = names.flatMap(group =>
      names.map(topic =>
        offsetRecord(group, topic, 7, committed(100 * index + 10 * group.length + topic.length)),
      ),
    )
    await store.apply(
      records.map((record, offset) => ({ ...record, offset })),
      records.length,
    )
  }
  for (const [index, store] of stores.entries()) {
    expect((await groupIds(store)).sort()).toEqual([...names].sort())
    for (const group of names) {
      const found = await Array.fromAsync(store.offsets(group))
      expect(found.map(({ topic }) => topic).sort()).toEqual([...names].sort())
      for (const topic of names) {
        expect((await Array.fromAsync(store.offsets(group, topic))).map(one => one.topic)).toEqual([topic])
        const wanted = 100 * index + 10 * group.length + topic.length
        expect((await store.find(group, topic, 7))?.offset).toBe(wanted)
      }
    }
  }
  await stores[1]!.clear()
  expect(await groupIds(stores[1]!)).toEqual([])
  expect(stores[1]!.state.applied).toBeUndefined()
  expect(stores[2]!.state.applied).toBe(names.length ** 2)
})

test('reads from an engine that returns promises', async () => {
  const memory = openMemoryEngine()
  const slow: KeyValueEngine = Object.assign(Object.create(memory), {
    get: async (key: Buffer) => await memory.get(key),
    write: (batch: Parameters<KeyValueEngine['write']>[0]) => memory.write(batch),
    scan: (...args: Parameters<KeyValueEngine['scan']>) => memory.scan(...args),
  })
  const [store] = await openStores(slow, [0])
  const records = [
    offsetRecord('g', 't', 1, committed(5)),
    groupRecord('g', GROUP),
    groupRecord('h', GROUP),
    groupRecord('h', null),
  ]
  await store!.apply(
    records.map((record, offset) => ({ ...record, offset })),
    4,
  )
  expect(store!.state.applied).toBe(4)
  expect((await store!.find('g', 't', 1))?.offset).toBe(5)
  expect(await store!.find('g', 't', 2)).toBeUndefined()
  expect(await storedGroups(store!)).toEqual([{ groupId: 'g', record: GROUP }])
})

test('lists groups correctly that were created or deleted before the stored ones were read', async () => {
  const states = openStateEngine(new ManualClock())
  const applied = async (...records: readonly KeyedRecord[]) => {
    const owner = { kind: 'groups', partitionIndex: 0, incarnation: 'x' } as const
    const store = await GroupStore.open(await states.openState(owner, () => {}))
    const from = store.state.applied ?? 0
    await store.apply(
      records.map((record, i) => ({ ...record, offset: from + i })),
      from + records.length,
    )
    return store
  }
  const before = ['gone', 'simple', 'stays'].map(group => offsetRecord(group, 't', 0, committed(5)))
  await applied(...before, groupRecord('gone', GROUP), groupRecord('stays', GROUP))
  const store = await applied(
    offsetRecord('gone', 't', 0, null),
    groupRecord('gone', null),
    offsetRecord('simple', 't', 1, committed(6)),
    offsetRecord('new', 't', 0, committed(7)),
  )
  expect(await storedGroups(store!)).toEqual([
    { groupId: 'stays', record: GROUP },
    { groupId: 'new', record: undefined },
    { groupId: 'simple', record: undefined },
  ])
})

describe('offsets in a transaction', () => {
  const offsets = async (store: GroupStore) =>
    (await Array.fromAsync(store.offsets('g'))).map(({ committed }) => committed.offset)
  const record = (offset: number, value: number | null, producerId?: number) => ({
    ...offsetRecord('g', 't', 0, value === null ? null : committed(value)),
    offset,
    producerId,
  })
  const end = (offset: number, producerId: number, isCommit = true) => ({ offset, producerId, isCommit })

  test('count when it is committed, and never if it is aborted', async () => {
    const [store] = await openStores(openMemoryEngine(), [0])
    await store!.apply([record(0, 1), record(1, 10, 7), record(2, 20, 8)], 3)
    expect([await offsets(store!), store!.isUnstable('g', 't', 0)]).toEqual([[1], true])
    await store!.apply([end(3, 8, false)], 4)
    expect([await offsets(store!), store!.isUnstable('g', 't', 0)]).toEqual([[1], true])
    await store!.apply([end(4, 7)], 5)
    expect([await offsets(store!), store!.isUnstable('g', 't', 0)]).toEqual([[10], false])
  })

  test('do not replace an offset that was committed later without one, even in the same slice', async () => {
    const [store] = await openStores(openMemoryEngine(), [0])
    await store!.apply([record(0, 10, 7), record(1, 11), end(2, 7)], 3)
    expect(await offsets(store!)).toEqual([11])
    await store!.apply([record(3, 12), record(4, 13, 7), end(5, 7)], 6)
    expect(await offsets(store!)).toEqual([13])
  })

  test('survive a restart, and go with the offset that somebody deletes', async () => {
    const states = openStateEngine(new ManualClock())
    const owner = { kind: 'groups', partitionIndex: 0, incarnation: 'x' } as const
    const open = async () => GroupStore.open(await states.openState(owner, () => {}))
    await (await open()).apply([record(0, 10, 7)], 1)
    const store = await open()
    expect(store.unstableOffsets('g')).toEqual([{ topic: 't', partitionIndex: 0 }])
    expect([...store.groupsIn(7)]).toEqual(['g'])
    await store.apply([record(1, null), end(2, 7)], 3)
    expect([await offsets(store), store.unstableOffsets('g')]).toEqual([[], []])
  })
})
