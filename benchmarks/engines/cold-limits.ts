/**
 * Measures what the machine allows for cold point reads: it reads the files of a store without an engine.
 * An engine can read one page for each get, or load its files and then find the pages in memory.
 */
import { closeSync, fstatSync, openSync, read, readSync, readv } from 'node:fs'
import { promisify } from 'node:util'
import { spread } from '../figure-text.ts'
import type { Figures } from './figures.ts'
import { table } from './report.ts'
import { contenders } from './stores/index.ts'
import { scattered } from './work/entries.ts'
import { evict, filesIn } from './work/files.ts'
import { COLD_SAMPLE } from './work/read.ts'

const PAGE_BYTES = 4 << 10
const SECTION_BYTES = 16 << 20
const BUFFER_BYTES = 64 << 10

const ways = {
  blocking: 'one read of 4 KiB for each get, which blocks the event loop',
  pooled: 'one read of 4 KiB for each get, in the thread pool',
  loaded: 'as many bytes as the engine has loaded, read in order by two threads',
} as const

/** The gets per second that each way of reading allows. */
type Limits = Record<keyof typeof ways, number>
/** The limits of each round, with the files of each of our engines. */
export type ColdLimits = Record<'lsm' | 'btree', Limits[]>

interface Piece {
  file: number
  position: number
}

const readInPool = promisify(read)
const readvInPool = promisify(readv)

/** Reads the store in `folder` in each way. `loadedBytes` is what its engine has read from the disk. */
export async function measureLimits(folder: string, loadedBytes: number): Promise<Limits> {
  const paths = filesIn(folder, { recursive: false }) // without the log, which gets do not read
  const files = paths.map(path => openSync(path, 'r'))
  const sample = samplePages(files)
  const page = Buffer.alloc(PAGE_BYTES)
  const rateOf = async (readAll: () => unknown) => {
    evict(paths)
    const began = performance.now()
    await readAll()
    return (sample.length * 1_000) / (performance.now() - began)
  }
  try {
    const loaded = await rateOf(() => load(files, loadedBytes))
    const blocking = await rateOf(() => {
      for (const { file, position } of sample) readSync(file, page, 0, PAGE_BYTES, position)
    })
    const pooled = await rateOf(async () => {
      for (const { file, position } of sample) await readInPool(file, page, 0, PAGE_BYTES, position)
    })
    // The engine's next round must find the memory as its peers do: in use by the files of the last round.
    await load(files, loadedBytes)
    return { blocking, pooled, loaded }
  } finally {
    for (const file of files) closeSync(file)
  }
}

/** Reads about `bytes` of the files in two threads, and discards them. */
async function load(files: readonly number[], bytes: number): Promise<void> {
  const sections = piecesOf(files, SECTION_BYTES)
  const into = Array<Buffer>(SECTION_BYTES / BUFFER_BYTES).fill(Buffer.alloc(BUFFER_BYTES))
  let left = bytes
  const loadSections = async () => {
    for (let next = sections.shift(); next && left > 0; next = sections.shift()) {
      const { bytesRead } = await readvInPool(next.file, into, next.position)
      left -= bytesRead
    }
  }
  await Promise.all([loadSections(), loadSections()])
}

/** Returns one page for each get, scattered over all files. */
function samplePages(files: readonly number[]): Piece[] {
  const pages = piecesOf(files, PAGE_BYTES)
  const numberAt = scattered(pages.length)
  return Array.from({ length: Math.min(COLD_SAMPLE, pages.length) }, (_, i) => pages[numberAt(i)]!)
}

function piecesOf(files: readonly number[], bytes: number): Piece[] {
  return files.flatMap(file =>
    Array.from({ length: Math.ceil(fstatSync(file).size / bytes) }, (_, i) => ({
      file,
      position: i * bytes,
    })),
  )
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
