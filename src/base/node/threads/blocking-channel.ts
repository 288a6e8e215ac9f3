/**
 * A channel for texts between a thread and the program that has started it. The program can block until the
 * next text arrives.
 *
 * Both sides share a counter. The thread raises it after each text, and the program waits for it to change.
 * When the thread ends, the counter becomes negative, because a program that blocks gets no events.
 */
import type { MessagePort } from 'node:worker_threads'
import type { Clock } from '../../clock.ts'
import { BUILD_ID, requireBuild } from '../../version.ts'
import { NodeClock } from '../node-clock.ts'
import { programOf } from './programs.ts'

/** A thread that runs out of memory ends without a word. So a program blocks no longer than this. */
const BLOCK_MS_MAX = 60_000
const ENDED = -1

interface ThreadStart {
  readonly job: unknown
  readonly port: MessagePort
  readonly counter: Int32Array
  readonly buildId: string
}

interface Events {
  message(message: string): void
  end(cause?: Error): void
}

/** Returns what a program needs to use a broker in another thread. */
export function threadWorld(): { clock: Clock; startThread: typeof startThread } {
  return { clock: new NodeClock({ keepsAlive: true }), startThread }
}

/** Starts `src/broker-thread.ts`, and returns the program's end of the channel. */
function startThread(job: unknown, events: Events) {
  const { MessageChannel, Worker, receiveMessageOnPort } = process.getBuiltinModule('node:worker_threads')
  const program = programOf('broker-thread', import.meta.url)
  if (!program)
    throw new Error(
      "the broker thread's script is missing from the bundle: keep loggerhead out of the bundle",
    )
  const { port1: port, port2 } = new MessageChannel()
  const counter = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT))
  const workerData: ThreadStart = { job, port: port2, counter, buildId: BUILD_ID }
  const worker = new Worker(program, { workerData, transferList: [port2], execArgv: [], name: 'loggerhead' })
  let hasEnded = false
  const receiveOne = () => {
    const received = receiveMessageOnPort(port)
    if (received) events.message(received.message)
    return received !== undefined
  }
  const end = (cause?: Error) => {
    if (hasEnded) return
    hasEnded = true
    while (receiveOne());
    port.close()
    events.end(cause)
  }
  port.on('message', events.message).unref()
  worker.on('error', error => end(error as Error)).on('exit', () => end())
  return {
    send: (message: string) => port.postMessage(message),
    block(): void {
      for (;;) {
        const seen = Atomics.load(counter, 0)
        if (receiveOne()) return
        if (seen === ENDED) break
        if (Atomics.wait(counter, 0, seen, BLOCK_MS_MAX) === 'timed-out')
          throw new Error(`the broker has not responded for ${BLOCK_MS_MAX / 1_000} s`)
      }
      end()
    },
    keepAlive(isKept: boolean): void {
      if (hasEnded) return
      if (isKept) worker.ref()
      else worker.unref()
    },
    async close(): Promise<void> {
      hasEnded = true
      port.close()
      worker.ref()
      await worker.terminate()
    },
  }
}

/** Returns the thread's end of the channel, with the job that the program has passed. */
export function parentChannel() {
  const { job, port, counter, buildId } = process.getBuiltinModule('node:worker_threads')
    .workerData as ThreadStart
  const signal = (count: number) => {
    Atomics.store(counter, 0, count)
    Atomics.notify(counter, 0)
  }
  process.on('exit', () => signal(ENDED))
  requireBuild(buildId)
  return {
    job,
    send(message: string): void {
      port.postMessage(message)
      signal((counter[0]! + 1) & 0x7fff_ffff)
    },
    listen: (receive: (message: string) => void) => void port.on('message', receive),
    /** Ends the thread. */
    end: () => process.exit(),
  }
}
