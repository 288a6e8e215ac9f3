/**
 * One test for each rule of the protocol, with the one order of messages in which the rule matters.
 * test/mutants/region-mutants.ts weakens each rule.
 */
import { beforeEach, describe, expect, test } from 'vitest'
import { openMemoryRegion } from '../../../test/support/fakes/memory-region.ts'
import { MemoryRegions, type SentRequest } from '../../../test/support/fakes/memory-regions.ts'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { silentLogger } from '../../base/logger.ts'
import { completeMessage } from '../../protocol/protobuf/protobuf-message.ts'
import { KvError } from '../errors.ts'
import { encodeState } from '../machine/machine-state.ts'
import { Compare, CompareTarget, PutRequest, RequestOp } from '../messages.ts'
import { spanOf } from '../mvcc/keys.ts'
import { ALL_KEYS } from '../mvcc/spans.ts'
import { LogTrimmer } from '../replica/log-trimmer.ts'
import { migrateRange } from './range-migration.ts'
import { RoutedView } from './routed-reads.ts'
import { TwoPhaseCommitter } from './two-phase-committer.ts'

let world: MemoryRegions
beforeEach(async () => {
  world = await MemoryRegions.open()
})

const b = (text: string) => Buffer.from(text)
const router = () => world.store.routing.router
const putOf = (key: string) =>
  completeMessage(RequestOp, { put: completeMessage(PutRequest, { key: b(key) }) })
const put = async (key: string) => (await world.store.put({ key: b(key) })).header!.revision!
/** Returns the number of times that a key was written. */
const versionOf = async (key: string) => (await world.store.range({ key: b(key) })).kvs![0]?.version ?? 0
const versionsOf = (...keys: string[]) => world.finish(Promise.all(keys.map(versionOf)))
/** Writes one key in region 1, and one in region 2. */
const transfer = () => world.store.transact({ success: [putOf('h'), putOf('q')] })
const lose = () => Promise.reject(new KvError('TIMED_OUT'))
const isDecide = ({ command }: SentRequest) => command?.decide
const isResolveIn = (id: number) => (one: SentRequest) => one.region === id && one.command?.resolve

/** Returns the keys that a watch would get up to a revision. */
async function changesUpTo(revision: number): Promise<string[]> {
  const changes = new RoutedView(router(), { revision }).changes(
    ALL_KEYS,
    { modRevision: 2, change: 0 },
    false,
  )
  return (await Array.fromAsync(changes)).flat().map(({ key }) => String(key))
}

/** Makes a method wait until the returned function is called. */
function holdMethod<Name extends string>(
  owner: Record<Name, (...args: never[]) => Promise<unknown>>,
  name: Name,
) {
  const { promise, resolve } = Promise.withResolvers<void>()
  const original = owner[name].bind(owner)
  owner[name] = (...args) => promise.then(() => original(...args))
  return resolve
}

/** Lets a log learn from its next ReadIndex that another broker leads. */
function depose(id: number): void {
  const log = world.logs[id]!
  log.readIndex = async () => {
    log.isLeading = false
    return log.committedEnd
  }
}

/** Begins a put in region 1 whose stamp is on its way. Returns the stamp, and what lets the put go on. */
async function stampWithoutAppend() {
  const release = world.hold('response', ({ take }) => take?.count)
  const result = router().propose(1, { txn: { success: [putOf('h')] } })
  await world.waits(result)
  return { revision: world.store.revision, release, result }
}

describe('revisions', () => {
  test('follow real time over all regions', async () => {
    const revisions: number[] = []
    for (const key of 'hhhqaqh') revisions.push(await world.finish(put(key)))
    expect(revisions).toEqual([...new Set(revisions)].sort((a, b) => a - b))
  })

  test('of a batch are dropped if its leader has changed meanwhile', async () => {
    const { release, result } = await stampWithoutAppend()
    world.logs[1]!.isLeading = false
    release()
    expect(await world.finish(result)).toMatchObject({ error: 'NO_LEADER' })
  })

  test('come from no oracle that was replaced', async () => {
    depose(0)
    await expect(world.finish(router().call(0, { take: { count: 1 } }))).rejects.toThrow('no leader')
  })

  test('of a new oracle are above all of the old one', async () => {
    const old = await world.finish(router().take(100))
    world.logs[0]!.term++
    expect(await world.finish(router().take(1))).toBeGreaterThan(old)
  })
})

describe('a read', () => {
  test('sees a write of which its broker has not heard', async () => {
    await world.finish(put('h'))
    const take = { take: { count: 1 } }
    const stamp = (await world.finish(router().call(0, take))).now!.revision
    await world.finish(world.regionOf(1).propose({ txn: { success: [putOf('h')] }, generation: 1, stamp }))
    expect(await versionsOf('h')).toEqual([2])
  })

  test('is not served by a leader that was replaced', async () => {
    const revision = await world.finish(put('a'))
    depose(1)
    const read = { span: { from: b('h'), to: b('i') }, revision, count: true }
    await expect(world.finish(router().call(1, { read }))).rejects.toThrow('no leader')
  })

  test('and a watch wait for a batch whose stamps are on their way', async () => {
    const { revision, release } = await stampWithoutAppend()
    const [read, changes] = [new RoutedView(router(), { revision }).get(b('h')), changesUpTo(revision)]
    await world.waits(read)
    release()
    expect([(await world.finish(read))?.version, await world.finish(changes)]).toEqual([1, ['h']])
  })

  test.each([
    ['committed', () => holdMethod(world.logs[1]!, 'append')],
    ['applied', () => holdMethod(world.regionOf(1).machine.engine, 'write')],
  ])('waits until the writes with lower stamps are %s', async (_, hold) => {
    const release = hold()
    await world.waits(put('h'))
    const read = versionOf('h')
    await world.waits(read)
    release()
    expect(await world.finish(read)).toBe(1)
  })

  test('and a watch wait for a transaction that is decided, but not resolved', async () => {
    const release = world.hold('request', isResolveIn(2))
    const { header } = await world.finish(transfer())
    const [read, changes] = [versionOf('q'), changesUpTo(header!.revision!)]
    await world.waits(read)
    release()
    expect([await world.finish(read), await world.finish(changes)]).toEqual([1, ['h', 'q']])
  })
})

describe('a transaction across regions', () => {
  test('keeps writers away from the keys that it has compared', async () => {
    const release = world.hold('request', isDecide)
    const compare = [completeMessage(Compare, { key: b('h'), target: CompareTarget.VERSION })]
    await world.waits(world.store.transact({ compare, success: [putOf('q')] }))
    const written = put('h')
    expect(await world.waits(written)).toBe(true)
    release()
    await world.finish(written)
  })

  test('cannot be decided after its locks were settled, and begins again', async () => {
    const release = world.hold('request', isDecide)
    const done = transfer()
    await world.waits(done, 2_500)
    release()
    await world.finish(done)
    expect(await versionsOf('h', 'q')).toEqual([1, 1])
  })

  test('takes effect once if its decision gets no response', async () => {
    world.intercept(isDecide, serve => serve().then(lose))
    await expect(world.finish(transfer())).rejects.toThrow('timed out')
    expect(await versionsOf('h', 'q')).toEqual([1, 1])
  })

  test('is not forgotten before all its regions have resolved it', async () => {
    for (let attempt = 0; attempt < 2; attempt++) world.hold('request', isResolveIn(2))
    await world.finish(transfer())
    expect(await versionsOf('h', 'q')).toEqual([1, 1])
  })

  test('has its locks in a checkpoint', async () => {
    world.hold('request', isDecide)
    await world.waits(transfer())
    const [log, { machine }] = [world.logs[1]!, world.regionOf(1)]
    const rest = { clock: world.clock, random: new SeededRandom(2), logger: silentLogger, logBytesMin: 0 }
    new LogTrimmer({ log, machine, ...rest }).replaceLog()
    await world.clock.advance(50)
    expect(log.startOffset).toBeGreaterThan(0)
    const { region } = await world.finish(openMemoryRegion({ log, clock: world.clock }))
    expect(region.machine.shard!.locks).toHaveLength(1)
  })
})

describe('a hand-over', () => {
  const merge = () => world.store.regions.merge(1, 2)

  test('turns away the writes and reads that are on their way to the old region', async () => {
    await world.finish(put('r'))
    const releases = [
      world.hold('request', ({ command }) => command?.txn),
      world.hold('request', ({ read }) => read?.keys.length),
    ]
    const work = Promise.all([put('s'), versionOf('r')])
    await world.waits(work)
    await world.finish(world.store.regions.split(b('r')))
    for (const release of releases) release()
    expect([(await world.finish(work))[1], await versionsOf('s')]).toEqual([1, [1]])
  })

  test('waits for the locks of transactions', async () => {
    const release = world.hold('request', isDecide)
    const done = transfer()
    await world.waits(done)
    const merged = merge()
    await world.waits(merged)
    release()
    await world.finish(Promise.all([done, merged]))
    expect(await versionsOf('h', 'q')).toEqual([1, 1])
  })

  test('stops reads in the old region before the new one can be written', async () => {
    const release = world.hold('request', isResolveIn(2))
    await world.waits(merge())
    const revision = await world.finish(put('q'))
    const read = router().call(2, { read: { span: { from: b('q') }, revision, count: true } })
    await world.waits(read)
    release()
    await expect(world.finish(read)).rejects.toThrow('another region')
  })

  test('copies what was written between its first copy and its lock', async () => {
    const release = world.hold('request', ({ command }) => command?.prepare?.gives)
    const merged = merge()
    await world.waits(merged)
    await world.finish(put('q'))
    release()
    await world.finish(merged)
    expect(await versionsOf('q')).toEqual([1])
  })

  test('takes no keys from a region that is about to grow', async () => {
    const release = world.hold('request', isDecide)
    const merged = merge()
    await world.waits(merged)
    const split = migrateRange(
      new TwoPhaseCommitter(router(), world.clock, 2),
      { from: b('k'), to: b('p') },
      1,
      3,
    )
    expect(await world.waits(split)).toBe(true)
    release()
    await world.finish(merged)
    await expect(world.finish(split)).rejects.toMatchObject({ error: 'WRONG_REGION' })
  })

  test('is not undone when the log reuses the buffer of a checkpoint', async () => {
    const { machine } = world.regionOf(1)
    const state = await machine.atOnce(async (_, present) => encodeState(present))
    await machine.clear()
    await machine.adopt(state)
    state.fill(0)
    expect(machine.shard!.owned).toEqual({ from: b('g'), to: b('p') })
  })

  test('begins again if another copy has removed its own', async () => {
    await world.finish(put('q'))
    const release = world.hold('request', ({ command }) => command?.prepare?.gives)
    const merged = merge()
    await world.waits(merged)
    await world.finish(router().propose(1, { beginCopy: { copy: 1, span: { from: b('p') } } }))
    release()
    await world.finish(merged)
    expect(await versionsOf('q')).toEqual([1])
  })
})

describe('a watch', () => {
  /** Returns a list that gets the key of each later change, and the error that ends the watch. */
  async function watch(key: string): Promise<string[]> {
    const seen: string[] = []
    const options = { span: spanOf(b(key)), startRevision: 0, isWanted: () => true }
    const follow = async () => {
      for await (const { events } of world.store.watches.watch(options, new AbortController().signal))
        seen.push(...events.map(({ kv }) => String(kv.key)))
    }
    follow().catch(({ error }) => seen.push(error))
    await world.clock.advance(50)
    return seen
  }

  test.each([false, true])('of a quiet region outlasts a compaction (physical: %s)', async isPhysical => {
    const seen = await watch('q')
    await world.finish(put('a'))
    await world.finish(world.store.compact(await world.finish(put('a')), isPhysical))
    for (let second = 0; second < (isPhysical ? 0 : 12); second++) await world.clock.advance(1_000)
    await world.finish(put('q'))
    await world.clock.advance(50)
    expect(seen).toEqual(['q'])
  })

  test('does not wait for a region that has split off its own', async () => {
    const seen = await watch('q')
    world.logs[await world.finish(world.store.regions.split(b('r')))]!.isLeading = false
    await world.finish(put('q'))
    for (let step = 0; step < 100 && seen.length === 0; step++) await world.clock.advance(100)
    expect(seen).toEqual(['q'])
  })

  test('ends when a region has lost changes', async () => {
    const seen = await watch('q')
    await world.finish(world.store.routing.forgetPast())
    await world.clock.advance(50)
    expect(seen).toEqual(['COMPACTED'])
  })
})

test('a serializable read of a quiet region reports no compacted revision', async () => {
  const revision = await world.finish(router().take(1))
  await world.finish(world.store.compact(revision))
  const { header } = await world.finish(world.store.range({ key: b('q'), serializable: true }))
  expect(header!.revision).toBeGreaterThanOrEqual(revision)
})

test('a transaction that waits for a region without a leader locks no other one again and again', async () => {
  world.logs[2]!.isLeading = false
  await expect(world.finish(transfer())).rejects.toThrow('no leader')
  expect(world.store.routing.stats.retries.no_leader).toBeLessThan(100)
  expect(world.logs[1]!.committedEnd).toBeLessThan(20)
})

test('a write that is committed is not answered with NO_LEADER if its response cannot be read', async () => {
  await world.finish(world.store.put({ key: b('q'), value: Buffer.alloc(1 << 20) }))
  await world.finish(world.store.put({ key: b('r'), value: Buffer.alloc(1 << 20) }))
  world.intercept(
    ({ command }) => command?.txn,
    serve => serve().finally(() => (world.logs[2]!.isLeading = false)),
  )
  const deleted = world.store.deleteRange({ key: b('q'), rangeEnd: b('s'), prevKv: true })
  await expect(world.finish(deleted)).rejects.toMatchObject({ error: 'TIMED_OUT' })
})
