/**
 * Runs long tasks, such as those of a disk, in a worker thread. The thread starts with the first task, and
 * ends after some time without a task. The thread keeps the process alive only while a task is running. The
 * code that runs inside the thread is in `task-server.ts`.
 */
import type { Worker } from 'node:worker_threads'
import type { Timer } from '../clock.ts'
import type { DiskTask, WriteGuard } from '../disk.ts'
import type { ThreadTask } from '../thread.ts'
import { BUILD_ID } from '../version.ts'
import { nodeClock } from './node-clock.ts'
import { withOwnBuffers } from './own-buffers.ts'
import { pinnedProgramOf, programOf } from './threads/programs.ts'

/** A busy engine merges several times a minute, and a new thread would compile that code each time. */
const IDLE_MS = 60_000
/**
 * Size of the memory for short-lived objects, in MiB. Tasks create few such objects. With more memory, V8
 * would only wait longer before it frees unused objects.
 */
const YOUNG_MIB = 8

/** A message to the worker thread. It starts a task, aborts it, or answers its question to the guard. */
export type TaskRequest =
  | { id: number; name: string; input: unknown }
  | { id: number; isAborted: true }
  | { id: number; refusal: string | undefined }

/**
 * A message from the worker thread, with the output or the error of a task, or with its question whether it
 * may still change files. The properties of an error are sent as plain data, because an error object would
 * lose its class and code on the way.
 */
export type TaskResponse =
  | { id: number; output: unknown }
  | { id: number; error: { name: string; message: string; code?: string; path?: string } }
  | { id: number; asksGuard: true }

/**
 * Data that the thread receives at its start. `syncs` is in shared memory, and counts the syncs that are in
 * progress in the thread. So is `served`, which the thread sets to 1 when its program has loaded.
 */
export interface ThreadStart {
  syncs: Int32Array
  served: Int32Array
  /** See `ClientActivity.lastMs`. The thread may compete with Kafka's clients for a core. */
  clients: Float64Array
  /** The build of the code that sends the tasks. */
  buildId: string
}

export interface TaskThreadOptions {
  /** Undefined if there is none, as in a bundle of an application. */
  readonly program: URL | undefined
  readonly name?: string
  readonly idleMs?: number
}

/**
 * Thrown if the thread could not be started or has ended unexpectedly. The caller must then run the task on
 * its own thread.
 */
export class ThreadLostError extends Error {
  override name = 'ThreadLostError'
}

interface Waiting {
  guard: WriteGuard | undefined
  resolve(output: unknown): void
  reject(error: Error): void
}

export class TaskThread {
  readonly #options: TaskThreadOptions
  readonly #syncs = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT))
  readonly #served = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT))
  readonly #waiting = new Map<number, Waiting>()
  #worker: Worker | undefined
  #isLost = false
  #idle: Timer | undefined
  #nextId = 0

  constructor(options: TaskThreadOptions = { program: programOf('worker', import.meta.url) }) {
    this.#options = options
  }

  /** Whether the program has become ready for tasks since its latest start. */
  get hasServed(): boolean {
    return this.#served[0] === 1
  }

  /** Whether the thread has died, or could not be started. */
  get isLost(): boolean {
    return this.#isLost
  }

  /** Whether the thread is syncing a file. */
  get isSyncing(): boolean {
    return this.#syncs[0]! > 0
  }

  async run<Input, Output>(
    task: DiskTask<Input, Output> | ThreadTask<Input, Output>,
    input: Input,
    signal?: AbortSignal,
    guard?: WriteGuard,
  ): Promise<Output> {
    this.#idle?.cancel()
    const worker = this.#require()
    const id = this.#nextId++
    const send = (request: TaskRequest) => worker.postMessage(request)
    const abort = () => send({ id, isAborted: true })
    signal?.addEventListener('abort', abort)
    worker.ref()
    try {
      return await new Promise<Output>((resolve, reject) => {
        // This line throws if the input cannot be sent. In that case, no response will arrive, so the task
        // must not be added to `#waiting`.
        send({ id, name: task.name, input: withOwnBuffers(input) })
        this.#waiting.set(id, { guard, resolve: output => resolve(output as Output), reject })
        if (signal?.aborted) abort()
      })
    } finally {
      signal?.removeEventListener('abort', abort)
      if (this.#waiting.size === 0 && worker === this.#worker) this.#rest(worker)
    }
  }

  /** Ends the thread. Its tasks reject with a `ThreadLostError`. */
  close(): void {
    const worker = this.#worker
    this.#idle?.cancel()
    if (worker) this.#end(worker, undefined)
    void worker?.terminate()
  }

  #require(): Worker {
    const { program } = this.#options
    if (this.#isLost) throw new ThreadLostError('it exited earlier')
    if (!program) throw new ThreadLostError('its script is missing from the bundle')
    try {
      this.#worker ??= this.#start(program)
      return this.#worker
    } catch (error) {
      // Node's permission model can forbid worker threads.
      this.#isLost = true
      throw new ThreadLostError('it is not allowed to start', { cause: error })
    }
  }

  #start(program: URL): Worker {
    // The module for worker threads is loaded on demand, because most processes never need it.
    const { Worker } = process.getBuiltinModule('node:worker_threads')
    const clients = nodeClock.scheduler.clients.lastMs
    this.#served[0] = 0
    const start = { syncs: this.#syncs, served: this.#served, clients, buildId: BUILD_ID }
    const worker = new Worker(pinnedProgramOf(program), {
      workerData: start satisfies ThreadStart,
      // The thread does not get the options of the process. Options such as `--input-type` may be valid only
      // for the main program.
      execArgv: [],
      name: this.#options.name ?? 'loggerhead-disk',
      resourceLimits: { maxYoungGenerationSizeMb: YOUNG_MIB },
    })
    worker.on('message', (answer: TaskResponse) => {
      const waiting = this.#waiting.get(answer.id)
      if (!waiting) return // the thread was closed
      if ('asksGuard' in answer) {
        void refusalOf(waiting.guard).then(refusal =>
          worker.postMessage({ id: answer.id, refusal } satisfies TaskRequest),
        )
        return
      }
      this.#waiting.delete(answer.id)
      if ('error' in answer) waiting.reject(Object.assign(new Error(answer.error.message), answer.error))
      else waiting.resolve(withOwnBuffers(answer.output))
    })
    // If a thread fails, it emits an `error` event before the `exit` event.
    let failure: Error | undefined
    worker.on('error', error => {
      failure = error as Error
    })
    worker.on('exit', () => this.#end(worker, failure))
    return worker
  }

  /**
   * Allows the process to end while the thread is idle. Ends the thread if it stays idle, to free its memory.
   */
  #rest(worker: Worker): void {
    worker.unref()
    this.#idle?.cancel()
    this.#idle = nodeClock.after(this.#options.idleMs ?? IDLE_MS, () => {
      this.#worker = undefined
      void worker.terminate()
    })
  }

  #end(worker: Worker, failure: Error | undefined): void {
    if (worker !== this.#worker) return
    this.#worker = undefined
    this.#isLost = true
    this.#syncs[0] = 0
    const lost = new ThreadLostError(failure?.message ?? 'it exited', { cause: failure })
    for (const { reject } of this.#waiting.values()) reject(lost)
    this.#waiting.clear()
  }
}

/** Returns the reason why nothing may be changed, or undefined if there is none. */
async function refusalOf(guard: WriteGuard | undefined): Promise<string | undefined> {
  try {
    await guard?.settle()
    guard?.require()
    return undefined
  } catch (error) {
    return (error as Error).message
  }
}
