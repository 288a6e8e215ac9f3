import { describe, expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { MemoryRegionLog } from '../../../test/support/fakes/memory-region-log.ts'
import { allOf, MemoryStore } from '../../../test/support/fakes/memory-store.ts'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { silentLogger } from '../../base/logger.ts'
import { encodeMessage, id64 } from '../../protocol/protobuf/protobuf-message.ts'
import { openMemoryEngine } from '../../storage/engine/memory-engine.ts'
import { encodeCommand, type NewKvCommand } from '../machine/command.ts'
import { RegionReplica } from './region-replica.ts'

test('a leader that is replaced while it ends a lease does not let its successor end it', async () => {
  const clock = new ManualClock()
  const log = new MemoryRegionLog()
  const [engine, random] = [openMemoryEngine(), new SeededRandom(1)]
  const options = { clock, log, engine, random, logger: silentLogger, timeoutMs: 1_000, logBytesMin: 100_000 }
  const region = await RegionReplica.open(options)
  const granting = region.propose({ grant: { lease: 1n, ttl: 2 } })
  await clock.settle()
  await granting
  // The broker leads when it decides, and hears of its successor when it appends.
  const append = log.append.bind(log)
  log.append = (commands, term) => {
    log.isLeading = false
    return append(commands, term)
  }
  await clock.advance(3_000)
  expect(log.isLeading).toBe(false)
  expect(region.leases.ids).toEqual([1n])
  await region.close()
})

test('a broker serves others while it applies a long log', async () => {
  const log = new MemoryRegionLog()
  const command = encodeCommand({ txn: { success: [{ put: { key: Buffer.from('key') } }] } })
  await log.append(Array.from({ length: 1_000 }, () => ({ origin: Buffer.alloc(0), command })))
  // Each look at this clock takes a tenth of a millisecond.
  const clock = new ManualClock()
  let now = 0
  clock.mono = () => (now += 0.1)
  let turns = 0
  const count = () => {
    turns++
    counting = setImmediate(count)
  }
  let counting = setImmediate(count)
  const [engine, random] = [openMemoryEngine(), new SeededRandom(1)]
  const options = { clock, log, engine, random, logger: silentLogger, timeoutMs: 1_000, logBytesMin: 1 << 20 }
  const region = await RegionReplica.open(options)
  clearImmediate(counting)
  expect(region.machine.appliedEnd).toBe(1_000)
  expect(turns).toBeGreaterThanOrEqual(9)
  await region.close()
})

test('a leader that has closed does not say that a lease has ended', async () => {
  const { store, region } = await MemoryStore.open()
  await store.propose({ grant: { lease: 1n, ttl: 5 } })
  const question = encodeMessage({ lease: id64(1) }, { lease: 1n })
  await region.close()
  await expect(region.answer(question)).rejects.toThrow('server stopped')
})

describe('while the machine is busy with a long command', () => {
  /** Returns a store with the leases 1 and 2, whose engine does not finish its next write until `resume`. */
  async function openBusy() {
    const one = await MemoryStore.open()
    for (const lease of [1n, 2n]) await one.store.propose({ grant: { lease, ttl: 5 } })
    const { promise, resolve: resume } = Promise.withResolvers<void>()
    const write = one.engine.write.bind(one.engine)
    one.engine.write = operations => promise.then(() => write(operations))
    const commit = (command: NewKvCommand) =>
      one.log.append([{ origin: Buffer.alloc(0), command: encodeCommand(command) }])
    await commit({ txn: { success: [{ put: { key: Buffer.from('key') } }] } })
    await one.clock.settle()
    return { ...one, commit, resume }
  }

  test('a lease that is renewed lives on, and one that is not renewed ends', async () => {
    const { region, clock, resume } = await openBusy()
    for (let second = 0; second < 12; second++) {
      expect(await region.askForLease(1n, true)).toEqual({ left: 5, granted: 5 })
      await clock.advance(1_000)
    }
    expect((await region.askForLease(2n, true)).left).toBe(-1)
    resume()
    await region.whenCurrent()
    expect(region.leases.ids).toEqual([1n])
  })

  test('a renewal knows of grants and ends that another replica may have answered', async () => {
    const { region, commit } = await openBusy()
    await commit({ revoke: { lease: 1n } })
    await commit({ grant: { lease: 3n, ttl: 9 } })
    const times = await Promise.all([1n, 2n, 3n, 4n].map(lease => region.askForLease(lease, true)))
    expect(times.map(({ left }) => left)).toEqual([-1, 5, 9, -1])
  })
})

test('the caller of a large deletion waits for its end, however long that takes', async () => {
  const one = await MemoryStore.open()
  await one.fill(3_000)
  const write = one.engine.write.bind(one.engine)
  one.engine.write = async operations => {
    await write(operations)
    await one.clock.advance(400) // the timeout is a second
  }
  expect((await one.store.deleteRange(allOf())).deleted).toBe(3_000)
})
