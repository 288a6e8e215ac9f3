/**
 * Measures two figures for each sync policy of the write-ahead log: the appends per second, and the number of
 * acknowledged appends that a power failure loses. The power failure is simulated on a separate file system
 * (test/support/harness/volume.ts).
 */
import { mkdir, readdir, rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { NodeClock } from '../../src/base/node/node-clock.ts'
import { NodeDisk } from '../../src/base/node/node-disk.ts'
import type { SyncPolicy } from '../../src/storage/wal/sync-policy.ts'
import { openWal } from '../../src/storage/wal/wal.ts'
import { runOrThrow, until } from '../../test/support/harness/process.ts'
import { Volume } from '../../test/support/harness/volume.ts'
import { figure, spread } from '../figure-text.ts'
import { node } from '../install.ts'
import { settleDisk } from '../machine.ts'
import type { Form } from './options.ts'
import { table } from './report.ts'
import type { Appended, Appending } from './work/appends.ts'

const program = fileURLToPath(new URL('work/appends.ts', import.meta.url))
const MANY_WRITERS = 100
const VOLUME_MEGABYTES = 1_024
/** The time limit for writers that run until the power fails. The power always fails earlier. */
const FOR_EVER_SECONDS = 60
const START_MS_MAX = 30_000

const policies: readonly { name: string; sync: SyncPolicy }[] = [
  { name: 'each append by itself', sync: { when: 'each' } },
  { name: 'group commit: all waiting writers share a sync', sync: { when: 'always' } },
  { name: 'every 1,000 entries', sync: { when: 'entries', count: 1_000 } },
  { name: 'every 10 ms', sync: { when: 'interval', ms: 10 } },
  { name: 'left to the operating system', sync: { when: 'asked' } },
]

export interface Strategy {
  name: string
  /** Appends per second with a single writer, in each round. */
  alone: number[]
  /** Appends per second with `MANY_WRITERS` writers, in each round. */
  together: number[]
  /**
   * The acknowledged appends that a power failure lost, with `MANY_WRITERS` writers. Empty if this machine
   * cannot simulate a power failure.
   */
  lost: Lost[]
}

interface Lost {
  entries: number
  /** The time that it took to append the lost entries, in milliseconds. */
  ms: number
}

export async function measureStrategies(
  folder: string,
  { rounds, seconds, isLong }: Form,
  say: (text: string) => void,
): Promise<Strategy[]> {
  const strategies = policies.map(({ name }): Strategy => ({ name, alone: [], together: [], lost: [] }))
  const obstacle = await Volume.obstacle()
  if (obstacle) say(`SKIPPED: losses by a power failure, because no volume can be created here: ${obstacle}`)
  for (let round = 0; round < (isLong ? rounds : 1); round++) {
    for (const [i, { sync }] of policies.entries()) {
      const strategy = strategies[i]!
      strategy.alone.push(await appendsPerSecond(folder, { sync, writers: 1, seconds }))
      strategy.together.push(await appendsPerSecond(folder, { sync, writers: MANY_WRITERS, seconds }))
      if (!obstacle) strategy.lost.push(await lostByPowerCut(sync, seconds))
    }
  }
  return strategies
}

async function appendsPerSecond(parent: string, load: Omit<Appending, 'folder'>): Promise<number> {
  const folder = join(parent, 'log')
  await mkdir(folder)
  await settleDisk(parent)
  const { entries, seconds } = await append({ ...load, folder })
  await rm(folder, { recursive: true })
  return entries / seconds
}

async function append(appending: Appending): Promise<Appended> {
  return JSON.parse(await runOrThrow(node, [program, JSON.stringify(appending)], { timeoutMs: 120_000 }))
}

async function lostByPowerCut(sync: SyncPolicy, seconds: number): Promise<Lost> {
  const volume = await Volume.create(VOLUME_MEGABYTES)
  try {
    const folder = join(volume.mountPoint, 'log')
    await mkdir(folder)
    await volume.sync()
    const appending = append({ folder, sync, writers: MANY_WRITERS, seconds: FOR_EVER_SECONDS })
    await until('the first append', async () => (await bytesIn(folder)) > 0, START_MS_MAX, 10)
    await setTimeout(seconds * 1_000)
    await volume.cutPower()
    const appended = await appending
    await volume.restorePower()
    const { wal } = await openWal({ disk: new NodeDisk(), clock: new NodeClock(), folder })
    const { end } = wal
    await wal.close()
    const entries = Math.max(0, appended.entries - end)
    return { entries, ms: (entries / appended.entries) * appended.seconds * 1_000 }
  } finally {
    await volume.remove()
  }
}

async function bytesIn(folder: string): Promise<number> {
  const sizes = (await readdir(folder)).map(async name => (await stat(join(folder, name))).size)
  return (await Promise.all(sizes)).reduce((sum, size) => sum + size, 0)
}

export function strategyTable(strategies: readonly Strategy[]): string[] {
  const rows = strategies.map(({ name, alone, together, lost }) => [
    name,
    spread(alone),
    spread(together),
    lostText(lost),
  ])
  return table(
    ['synced', 'appends/s, 1 writer', `${MANY_WRITERS} writers`, 'acknowledged, and lost by a power cut'],
    rows,
  )
}

export function strategyLine(strategy: Strategy): string {
  const { name, alone, together, lost } = strategy
  return JSON.stringify({ log: name, unit: 'appends/s', alone, together, lost })
}

/** Describes the largest number of entries that a power failure has lost in any round. */
function lostText(lost: readonly Lost[]): string {
  const [worst] = lost.toSorted((a, b) => b.entries - a.entries)
  if (!worst) return '–'
  return worst.entries === 0 ? 'nothing' : `${figure(worst.entries)} (of ${figure(worst.ms)} ms)`
}
