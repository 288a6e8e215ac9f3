/**
 * Tests that an engine with files keeps these promises if the disk misbehaves:
 * - A flipped bit is either detected or does no harm.
 * - If the disk is full, only refused batches are missing.
 * - After a failed write or sync, all durable batches are still there.
 */
import { expect, test } from 'vitest'
import { EngineHistory, type Moment, type OpenEngine } from '../../../test/support/checkers/engine-history.ts'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { byEffort, CASE_STEP } from '../../../test/support/harness/effort.ts'
import { CorruptionError, readWhole } from '../../base/disk.ts'
import { type DiskFaultRule, MemoryDisk } from '../../base/memory/memory-disk.ts'
import { EngineFailedError } from '../engine.ts'
import { UnknownVersionError } from '../sealed-file.ts'
import { put } from './engine.contract.ts'

const FOLDER = '/engine'
/**
 * Number of bytes that the test damages in each file, one at a time. With the effort `long`, the test
 * instead damages every byte in two files of each kind.
 */
const FLIPS = 150 / CASE_STEP
const EVERY_BYTE = byEffort({ quick: false, ci: false, long: true })
const BATCHES = 60

export function testFaults(open: OpenEngine): void {
  test('never returns a value that was changed by a flipped bit', async () => {
    const outcomes = await flipBytes(open)
    expect(outcomes.refused).toBeGreaterThan(0)
  })

  test('does not confuse a value with another one that is written to its place during a slow read', async () => {
    for (const bytes of [300, 700, 3_000]) {
      for (let skip = 0; skip < 3; skip++) await readSlowly(open, bytes, skip)
    }
  })

  test('loses only refused batches when the disk is full for a while', async () => {
    // A write to the log may also sync it. If such a write fails, the engine has to fail too. So the number
    // of failed engines is not checked here.
    await everyFault(open, { on: ['write', 'create'], path: /\.wal$/, code: 'ENOSPC' })
    const failed = await everyFault(open, {
      on: ['write', 'create'],
      path: /(?<!\.wal)$/,
      code: 'ENOSPC',
    })
    expect(failed).toBe(0)
  })

  test('keeps all durable batches when any sync fails', async () => {
    await everyFault(open, { on: ['sync', 'syncDirectory'], code: 'EIO' })
  })

  test('keeps all durable batches when any write fails', async () => {
    await everyFault(open, { on: ['write', 'create', 'rename'], code: 'EIO' })
  })
}

/**
 * Delays one read of a value. In the meantime, replaces this value and writes others, which may get the old
 * place of the value in the file. Then checks that the engine returns the new values.
 */
async function readSlowly(open: OpenEngine, bytes: number, skip: number): Promise<void> {
  const disk = new MemoryDisk({ folders: [FOLDER] })
  const keyOf = (number: number) => Buffer.from(`key ${number % 50}`)
  const textOf = (number: number) => Buffer.alloc(bytes, 65 + number)
  const before = await open(disk)
  await before.write([put(keyOf(0), textOf(0))])
  await before.close()
  const holdRead = withLateReads(disk)
  const engine = await open(disk)
  const end = holdRead(skip)
  const slow = engine.get(keyOf(0))
  const writes: Promise<void>[] = []
  for (let number = 50; number < 100; number++) {
    writes.push(engine.write([put(keyOf(number), textOf(number))]))
    // Runs some turns of the event loop instead of waiting for the write, because the write might not end
    // before the delayed read does.
    for (let turns = 0; turns < 10; turns++) await new Promise(resolve => setImmediate(resolve))
  }
  end()
  await Promise.all([slow, ...writes])
  for (let number = 50; number < 100; number++)
    expect(String(await engine.get(keyOf(number)))).toBe(String(textOf(number)))
  await engine.close()
}

/**
 * Prepares a disk so that a test can delay one read. The returned function lets `skip` reads pass, and delays
 * the next one. Its result is another function, which ends the delay.
 */
function withLateReads(disk: MemoryDisk): (skip: number) => () => void {
  let left = Number.POSITIVE_INFINITY
  const { promise: isOver, resolve: end } = Promise.withResolvers<void>()
  const openFile = disk.open.bind(disk)
  disk.open = async (path, options) => {
    const file = await openFile(path, options)
    const read = file.read.bind(file)
    file.read = async (position, into) => {
      const isHeld = left-- === 0
      const length = await read(position, into)
      if (isHeld) await isOver
      return length
    }
    return file
  }
  return skip => {
    left = skip
    return end
  }
}

async function flipBytes(open: OpenEngine): Promise<{ refused: number; harmless: number }> {
  const outcomes = { refused: 0, harmless: 0 }
  const history = new EngineHistory(open)
  const { disk: original, ...moment } = await killedAtWork(history)
  const random = new SeededRandom(9)
  const files = await filesOf(original, FOLDER)
  for (const path of EVERY_BYTE ? firstAndLastOfEachKind(files) : files) {
    const { length } = await readWhole(original, path)
    const every = EVERY_BYTE ? 1 : Math.max(1, Math.floor(length / FLIPS))
    // Damage to the last synced write looks like a torn write. So the engine may drop the batch of that
    // write.
    const durable = /\.wal$|manifest$/.test(path) ? moment.durableBefore : moment.durable
    for (let position = random.below(every); position < length; position += every) {
      const disk = original.afterCrash()
      disk.flip(path, position, 1 << random.below(8))
      const served = await named(`${path} at ${position}`, () =>
        history.check({ ...moment, durable, disk }).catch(refusal),
      )
      if (served === undefined) outcomes.refused++
      else outcomes.harmless++
    }
  }
  return outcomes
}

/**
 * Returns the first and the last file of each kind. This includes files that are in use, such as the first
 * table and the last segment of the log.
 */
function firstAndLastOfEachKind(paths: readonly string[]): Set<string> {
  const kindOf = (path: string) => path.replace(/^.*[./]/, '')
  const first = new Map([...paths].reverse().map(path => [kindOf(path), path]))
  const last = new Map(paths.map(path => [kindOf(path), path]))
  return new Set([...first.values(), ...last.values()])
}

/**
 * Returns the disk of an engine that was killed in the middle of its work. The disk has files of every kind.
 */
async function killedAtWork(history: EngineHistory): Promise<Moment> {
  const moments: Moment[] = []
  const disk = new MemoryDisk({ folders: [FOLDER] })
  disk.beforeChange = () => moments.push(history.moment(disk.afterCrash({ keep: 'all' })))
  await history.run(disk, new SeededRandom(5), 150)
  return moments[Math.floor(moments.length * 0.9)]!
}

/**
 * Ignores an error with which an engine refuses damaged files. Rethrows any other error, so that the test
 * fails.
 */
function refusal(error: unknown): undefined {
  if (error instanceof CorruptionError || error instanceof UnknownVersionError) return undefined
  throw error
}

type Rule = DiskFaultRule & { on: readonly string[]; code: string }

/**
 * Tests a fault in each disk operation that `rule` matches. For each of these operations, runs an engine
 * whose disk refuses this operation, and sometimes the next one or two as well. Also checks what would be
 * left after power failures during these runs. Returns the number of engines that have failed.
 */
async function everyFault(open: OpenEngine, rule: Rule): Promise<number> {
  const { operations, changes } = await countOperations(open, rule)
  const random = new SeededRandom(13)
  let failed = 0
  for (let skip = 0; skip < operations; skip += CASE_STEP) {
    const disk = new MemoryDisk({ folders: [FOLDER] })
    const history = new EngineHistory(open)
    await (await open(disk)).close() // creates the files without faults
    const heal = disk.fail({ ...rule, skip, times: 1 + random.below(3) })
    await named(`${rule.code} after ${skip}`, async () => {
      const moments: Moment[] = []
      const crashes = [random.below(changes), random.below(changes)]
      disk.beforeChange = ({ number }) => {
        if (crashes.includes(number)) moments.push(history.moment(disk.afterCrash({ random, order: 'weak' })))
      }
      const outcome = await history.run(disk, new SeededRandom(11), BATCHES).catch(faultAtStart(rule.code))
      if (outcome?.hasFailed) failed++
      heal()
      for (const moment of moments) await history.check(moment)
      await history.run(disk, new SeededRandom(12), 5)
      await history.check(history.moment(disk.crash()))
    })
  }
  return failed
}

/**
 * Runs an engine without faults. Returns the number of all changes of the disk, and the number of disk
 * operations that the rule matches.
 */
async function countOperations(
  open: OpenEngine,
  { on, path }: Rule,
): Promise<{ operations: number; changes: number }> {
  const disk = new MemoryDisk({ folders: [FOLDER] })
  await (await open(disk)).close()
  let operations = 0
  disk.beforeChange = change => {
    if (on.includes(change.kind) && (!path || new RegExp(path).test(change.path))) operations++
  }
  await new EngineHistory(open).run(disk, new SeededRandom(11), BATCHES)
  return { operations, changes: disk.changes }
}

/**
 * Returns a function that handles an error at the start of an engine. The function ignores the injected
 * error, and rethrows any other error.
 */
function faultAtStart(code: string) {
  return (error: unknown) => {
    if ((error as NodeJS.ErrnoException).code !== code && !(error instanceof EngineFailedError)) throw error
  }
}

/** Calls `run`. If it fails, adds `what` to the error message, to name the case that was being tested. */
export async function named<T>(what: string, run: () => Promise<T>): Promise<T> {
  try {
    return await run()
  } catch (error) {
    throw new Error(`${what}: ${error instanceof Error ? error.message : String(error)}`, { cause: error })
  }
}

async function filesOf(disk: MemoryDisk, folder: string): Promise<string[]> {
  const found: string[] = []
  for (const name of await disk.list(folder)) {
    const path = `${folder}/${name}`
    const inner = await disk.list(path).catch(() => undefined)
    if (inner) found.push(...(await filesOf(disk, path)))
    else found.push(path)
  }
  return found
}
