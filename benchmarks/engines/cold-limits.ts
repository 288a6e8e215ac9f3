/**
 * Measures what the machine allows for cold point reads: it reads the files of a store without an engine.
 * An engine can read one page for each get, or load its files and then find the pages in memory.
 */
import { closeSync, fstatSync, openSync, read, readSync } from 'node:fs'
import { promisify } from 'node:util'
import { spread } from '../figure-text.ts'
import type { Figures } from './figures.ts'
import { table } from './report.ts'
import { contenders } from './stores/index.ts'
import { scattered } from './work/entries.ts'
import { evict, filesIn } from './work/files.ts'
import { COLD_SAMPLE } from './work/read.ts'

const PAGE_BYTES = 4 << 10
const LOAD_BYTES = 2 << 20

const ways = {
  blocking: 'one read of 4 KiB for each get, which blocks the event loop',
  pooled: 'one read of 4 KiB for each get, in the thread pool',
  loaded: 'as many bytes as the engine has loaded, read in order, and nothing else',
} as const

/** The gets per second that each way of reading allows. */
type Limits = Record<keyof typeof ways, number>
/** The limits of each round, with the files of each of our engines. */
export type ColdLimits = Record<'lsm' | 'btree', Limits[]>

const readInPool = promisify(read)

/** Reads the store in `folder` in each way. `loadedBytes` is what its engine has read from the disk. */
export async function measureLimits(folder: string, loadedBytes: number): Promise<Limits> {
  const paths = filesIn(folder, { recursive: false }) // without the log, which gets do not read
  const files = paths.map(path => openSync(path, 'r'))
  const sample = samplePages(files)
  const buffer = Buffer.alloc(LOAD_BYTES)
  const rateOf = async (readAll: () => unknown) => {
    evict(paths)
    const began = performance.now()
    await readAll()
    return (sample.length * 1_000) / (performance.now() - began)
  }
  try {
    return {
      blocking: await rateOf(() => {
        for (const { file, position } of sample) readSync(file, buffer, 0, PAGE_BYTES, position)
      }),
      pooled: await rateOf(async () => {
        for (const { file, position } of sample) await readInPool(file, buffer, 0, PAGE_BYTES, position)
      }),
      // This way is the last, so that it leaves the files in memory, like a run of the engine.
      loaded: await rateOf(() => {
        let left = loadedBytes
        for (const file of files)
          for (let length = 1; length > 0 && left > 0; left -= length) length = readSync(file, buffer)
      }),
    }
  } finally {
    for (const file of files) closeSync(file)
  }
}

/** Returns one page for each get, scattered over all files. */
function samplePages(files: readonly number[]): { file: number; position: number }[] {
  const pages = files.flatMap(file =>
    Array.from({ length: fstatSync(file).size / PAGE_BYTES }, (_, i) => ({ file, position: i * PAGE_BYTES })),
  )
  const numberAt = scattered(pages.length)
  return Array.from({ length: Math.min(COLD_SAMPLE, pages.length) }, (_, i) => pages[numberAt(i)]!)
}

export function limitTable(figures: Figures, limits: ColdLimits): string[] {
  const engines = ['lsm', 'btree'] as const
  const row = (title: string, of: (engine: keyof ColdLimits) => number[]) => [
    title,
    ...engines.map(engine => spread(of(engine))),
  ]
  return table(
    ['gets/s', ...engines.map(engine => contenders[engine].name)],
    [
      row('the engine', engine => figures.of('read-cold', engine, 'rate')),
      ...Object.entries(ways).map(([way, title]) =>
        row(`no engine: ${title}`, engine => limits[engine].map(round => round[way as keyof Limits])),
      ),
    ],
  )
}

export function limitLines(limits: ColdLimits): string[] {
  return Object.entries(limits).map(([files, rounds]) =>
    JSON.stringify({ limit: 'read-cold', files, unit: 'entries/s', rounds }),
  )
}
