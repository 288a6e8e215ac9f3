/**
 * Implements `Thread` with a worker thread. Where none can start, as in a bundle of an application or under
 * Node's permission model, the tasks run on the event loop.
 *
 * Invariant: a task that may have ended a thread, by using up its memory, never runs on the event loop.
 */
import type { Thread, ThreadTask } from '../../thread.ts'
import { TaskThread, ThreadLostError } from '../task-thread.ts'
import { programOf } from './programs.ts'

/** A new thread must load its libraries and fill its caches again, so it waits longer than that of a disk. */
const IDLE_MS = 60_000

export class NodeThread implements Thread {
  readonly #program: URL | undefined
  #thread: TaskThread
  #isClosed = false

  constructor(program = programOf('schema-worker', import.meta.url)) {
    this.#program = program
    this.#thread = this.#create()
  }

  async run<Input, Output>(task: ThreadTask<Input, Output>, input: Input): Promise<Output> {
    if (this.#isClosed) throw new ThreadLostError('it is closed')
    if (this.#thread.isLost && this.#thread.hasServed) this.#thread = this.#create()
    const thread = this.#thread
    try {
      return await thread.run(task, input)
    } catch (error) {
      if (!(error instanceof ThreadLostError) || this.#isClosed) throw error
      if (!thread.hasServed) return task.run(input)
      throw error
    }
  }

  close(): void {
    this.#isClosed = true
    this.#thread.close()
  }

  #create(): TaskThread {
    return new TaskThread({ program: this.#program, name: 'loggerhead-schemas', idleMs: IDLE_MS })
  }
}
