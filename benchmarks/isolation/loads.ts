/** Runs a client of a service for a fixed time, at full speed or at a given rate. */
import { spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import { sleep } from '../../test/support/harness/process.ts'
import { generator } from '../load.ts'

/** Runs for at least `seconds`. Resolves with its units of work per second in that time. */
export type Load = (seconds: number, rate?: number) => Promise<number>

/** Repeats a step of `megabytes`, and rests between two steps to keep a rate in MB/s. */
export function repeated(megabytes: number, step: () => Promise<unknown>): Load {
  return async (seconds, rate = Infinity) => {
    const began = performance.now()
    const elapsed = () => (performance.now() - began) / 1_000
    let reached: number | undefined
    for (let done = megabytes; ; done += megabytes) {
      await step()
      await sleep(Math.max(0, done / rate - elapsed()) * 1_000)
      if (elapsed() >= seconds) return reached ?? done / elapsed()
      reached = done / elapsed()
    }
  }
}

/** Repeats an upload through a relay (load/relay.go), which limits and counts its MB/s. */
export function relayed(serverPort: number, upload: (port: number) => Promise<unknown>): Load {
  return async (seconds, rate = 0) => {
    using relay = spawn(generator, ['relay', `-broker=127.0.0.1:${serverPort}`])
    const lines = createInterface(relay.stdout)[Symbol.asyncIterator]()
    const nextNumber = async () => Number((await lines.next()).value)
    const limitTo = (megabytes: number) => {
      relay.stdin.write(`${megabytes * 1e6}\n`)
      return nextNumber()
    }
    const port = await nextNumber()
    await limitTo(rate)
    let bytes: number | undefined
    const counting = sleep(seconds * 1_000).then(async () => (bytes = await limitTo(0)))
    while (bytes === undefined) await upload(port)
    return (await counting) / 1e6 / seconds
  }
}
