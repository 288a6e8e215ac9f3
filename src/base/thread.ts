/**
 * The interface to a thread for long computations, which would otherwise block the event loop.
 * `base/node/threads/node-thread` implements it. Tasks that change files go to `Disk.offload` instead.
 */
import type { Disk } from './disk.ts'

/** A computation without side effects. Its input and output are plain data and buffers. */
export interface ThreadTask<Input, Output> {
  /** Name by which the thread finds the task. `src/schema-worker.ts` lists all tasks. */
  readonly name: string
  /** `disk` is for reading, and undefined if the thread has none. */
  run(input: Input, disk?: Disk): Promise<Output>
}

/** A thread starts with its first task, ends when it is idle, and never keeps the process alive by itself. */
export interface Thread {
  run<Input, Output>(task: ThreadTask<Input, Output>, input: Input): Promise<Output>
  close(): void
}

/** Runs tasks on the event loop. A simulation does that, so that its seed determines when they end. */
export const SAME_THREAD: Thread = { run: (task, input) => task.run(input), close() {} }
