/**
 * The program that performs one measurement, in its own process. Its argument is a `Task` as JSON, and it
 * prints a `Measured` as JSON.
 */
import { existsSync, mkdirSync, readFileSync, statSync } from 'node:fs'
import { setTimeout } from 'node:timers/promises'
import { contenders } from '../stores/index.ts'
import type { Store } from '../stores/store.ts'
import { evict, filesIn } from './files.ts'
import { fill, writers } from './fill.ts'
import { memory } from './memory.ts'
import { mixed } from './mixed.ts'
import { pauses } from './pauses.ts'
import { read, scan } from './read.ts'
import type { Begin, Measured, Outcome, Task } from './work.ts'

/** If an engine writes nothing for this time, its background work is taken as finished. */
const QUIET_MS = 200
const SETTLE_MS_MAX = 120_000
const BLOCK_BYTES = 512
/** In a store with this number of keys, a read that loads neighbouring pages as well saves time. */
const SMALL_STORE_KEYS = 100_000

const task = JSON.parse(process.argv[2]!) as Task
const { work, contender } = task

const isCold = 'hot' in work && !work.hot
if (isCold) await warmCode()
const store = await contenders[contender].open({
  folder: task.folder,
  cacheBytes: task.cacheBytes,
  durable: 'durable' in work ? work.durable : work.do === 'writers',
  isScattered: isCold && task.keys > SMALL_STORE_KEYS,
})
let before = callBytes()
let cpuBefore = process.cpuUsage()
const outcome = await run(store, async () => {
  // Waits for the engine's background work, then resets the counters. The warm-up is therefore not measured.
  await settle()
  // Not earlier, because opening a store reads some of its files.
  if (isCold) evict(filesIn(task.folder))
  before = callBytes()
  cpuBefore = process.cpuUsage()
})
const { user, system } = process.cpuUsage(cpuBefore)
if (outcome.writes > 0) await settle()
await store.close()
const after = callBytes()
const measured: Measured = {
  ...outcome,
  cpuSeconds: (user + system) / 1e6,
  readBytes: after.read - before.read,
  writtenBytes: after.written - before.written,
  ...(isCold && { coldBytes: after.fromDisk - before.fromDisk }),
  diskBytes: bytesOnDisk(task.folder),
  residentBytesMax: process.resourceUsage().maxRSS * 1_024,
}
console.log(JSON.stringify(measured))

/**
 * Reads from another store for a while, so that V8 has optimized the code. Otherwise a few thousand cold
 * reads would mostly measure how long V8 takes for this. Later rounds use the same store.
 */
async function warmCode(): Promise<void> {
  const folder = `${task.folder}-warm`
  const options = { folder, cacheBytes: task.cacheBytes, durable: false, isScattered: false }
  const filled = { ...task, keys: SMALL_STORE_KEYS }
  if (!existsSync(folder)) {
    mkdirSync(folder)
    const first = await contenders[contender].open(options)
    await fill(first, { do: 'fill', order: 'random', batch: 1_000, durable: false }, filled)
    await first.close()
  }
  const again = await contenders[contender].open(options)
  const reading = { do: 'read', present: true, hot: true } as const
  await read(again, reading, { ...filled, seconds: 0.5 }, async () => {})
  await again.close()
}

function run(store: Store, begin: Begin): Promise<Outcome> {
  switch (work.do) {
    case 'fill':
      return fill(store, work, task)
    case 'writers':
      return writers(store, work, task)
    case 'read':
      return read(store, work, task, begin)
    case 'scan':
      return scan(store, work, task, begin)
    case 'mixed':
      return mixed(store, task, begin)
    case 'pauses':
      return pauses(store, task)
    case 'memory':
      return memory(store, work, task)
  }
}

/**
 * Returns the number of bytes that this process has read and written with system calls. Bytes that are read
 * or written through a memory map are not counted, except in `fromDisk`.
 */
function callBytes(): { read: number; written: number; fromDisk: number } {
  const text = readFileSync('/proc/self/io', 'utf8')
  const field = (name: string) => Number(new RegExp(`^${name}: (\\d+)`, 'm').exec(text)![1])
  return { read: field('rchar'), written: field('wchar'), fromDisk: field('read_bytes') }
}

async function settle(): Promise<void> {
  const deadline = performance.now() + SETTLE_MS_MAX
  for (let seen = -1; performance.now() < deadline;) {
    const { written } = callBytes()
    if (written === seen) return
    seen = written
    await setTimeout(QUIET_MS)
  }
}

/** Returns the disk space that the files in a folder occupy. Holes in sparse files are not counted. */
function bytesOnDisk(folder: string): number {
  return filesIn(folder).reduce((sum, path) => sum + statSync(path).blocks * BLOCK_BYTES, 0)
}
