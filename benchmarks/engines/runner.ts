/**
 * Runs workloads on the contenders in turn (A B A B), each measurement in its own process. Workloads that
 * read use the stores that the workload `filling` has written. If `filling` was not selected, the runner
 * fills these stores first.
 */
import { mkdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { runOrThrow } from '../../test/support/harness/process.ts'
import { node } from '../install.ts'
import { settleDisk } from '../machine.ts'
import { type ColdLimits, measureLimits } from './cold-limits.ts'
import { Figures } from './figures.ts'
import { COLD_CACHE_BYTES, type Form, HOT_BYTES_A_KEY, MEMORY_CACHE_BYTES } from './options.ts'
import { type Contender, contenders } from './stores/index.ts'
import type { Measured, Task, Work } from './work/work.ts'
import { filling, type Workload } from './workloads.ts'

const program = fileURLToPath(new URL('work/process.ts', import.meta.url))

/** Thrown if a measurement is impossible on this machine, for example because it has no disk. */
export class NotHere extends Error {}

export class Runner {
  readonly figures = new Figures()
  readonly limits: ColdLimits = { lsm: [], btree: [] }
  readonly #form: Form
  readonly #folder: string
  readonly #filled = new Set<string>()

  constructor(form: Form, folder: string) {
    this.#form = form
    this.#folder = folder
  }

  /** Runs all rounds of a workload. Throws `NotHere` if the measurement is impossible on this machine. */
  async run(workload: Workload): Promise<void> {
    const { rounds, isLong } = this.#form
    for (let round = 0; round < (workload.isJudged || isLong ? rounds : 1); round++) {
      for (const contender of workload.contenders) {
        const measured = await this.#measure(workload, contender)
        this.figures.add(workload, contender, measured, this.#keysOf(workload.work))
      }
      if (workload.id === 'read-cold') await this.#measureLimits(workload)
    }
  }

  /** Reads the files of our engines without them. This is part of each round, because disks vary. */
  async #measureLimits({ id, work }: Workload): Promise<void> {
    for (const engine of ['lsm', 'btree'] as const) {
      const loadedBytes = this.figures.of(id, engine, 'fromDisk').at(-1)! * 2 ** 20
      this.limits[engine].push(
        await measureLimits(this.#pathOfFilled(engine, this.#keysOf(work)), loadedBytes),
      )
    }
  }

  async #measure(workload: Workload, contender: Contender): Promise<Measured> {
    const { work, store, isShort } = workload
    const keys = this.#keysOf(work)
    if (store === 'filled') {
      const folder = await this.#filledFolder(contender, keys)
      await settleDisk(this.#folder)
      const measured = await this.#start(contender, folder, work, keys)
      if (measured.coldBytes === 0) throw new NotHere('the files stay in memory; choose another --folder')
      return measured
    }
    if (workload === filling) return this.#fill(contender, keys)
    const folder = join(this.#folder, 'new')
    await this.#empty(folder)
    const measured = await this.#start(contender, folder, work, keys, isShort)
    await rm(folder, { recursive: true })
    return measured
  }

  #pathOfFilled(contender: Contender, keys: number): string {
    return join(this.#folder, `filled-${contenders[contender].files}-${keys}`)
  }

  async #filledFolder(contender: Contender, keys: number): Promise<string> {
    const folder = this.#pathOfFilled(contender, keys)
    if (!this.#filled.has(folder)) await this.#fill(contender, keys)
    return folder
  }

  async #fill(contender: Contender, keys: number): Promise<Measured> {
    const folder = this.#pathOfFilled(contender, keys)
    await this.#empty(folder)
    const measured = await this.#start(contender, folder, filling.work, keys)
    this.#filled.add(folder)
    return measured
  }

  async #empty(folder: string): Promise<void> {
    await rm(folder, { recursive: true, force: true })
    await mkdir(folder)
    await settleDisk(this.#folder)
  }

  async #start(
    contender: Contender,
    folder: string,
    work: Work,
    keys: number,
    isShort = false,
  ): Promise<Measured> {
    const { seconds, secondsMax } = this.#form
    const task: Task = {
      contender,
      folder,
      work,
      keys,
      seconds,
      secondsMax: isShort ? seconds : secondsMax,
      cacheBytes: cacheBytesFor(work, keys),
    }
    // The timeout is longer than `secondsMax`, the time limit for the writes. The process also needs time to
    // fill the caches, and to wait for the engine's background work.
    const timeoutMs = (secondsMax * 3 + 120) * 1_000
    // Node keeps compiled modules in this folder. Otherwise every process would compile them again, which
    // takes half the time of a short run.
    const env = { ...process.env, NODE_COMPILE_CACHE: join(this.#folder, 'compiled') }
    const answer = await runOrThrow(node, [program, JSON.stringify(task)], { timeoutMs, env })
    const measured = JSON.parse(answer) as Measured
    if ((work === filling.work || work.do === 'memory') && measured.writes < keys)
      throw new Error(`${contender} has written only ${measured.writes} of ${keys} keys in ${secondsMax} s`)
    return measured
  }

  #keysOf(work: Work): number {
    if (work.do === 'memory') return this.#form.memoryKeys
    return ('keys' in work ? work.keys : undefined) ?? this.#form.keys
  }
}

function cacheBytesFor(work: Work, keys: number): number {
  if (work.do === 'memory') return MEMORY_CACHE_BYTES
  return 'hot' in work && !work.hot ? COLD_CACHE_BYTES : keys * HOT_BYTES_A_KEY
}

/** Returns the maximum resident memory of a Node process without an engine. */
export async function emptyProcessBytes(): Promise<number> {
  return Number(await runOrThrow(node, ['--eval', 'console.log(process.resourceUsage().maxRSS * 1024)']))
}
