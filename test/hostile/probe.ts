/**
 * Measures a broker from the inside. The broker loads this file with `--import`, and each connection to the
 * socket in `HOSTILE_PROBE` gets a `Usage` as JSON.
 *
 * A timer runs between two turns of the event loop, so what the main thread has used between two ticks is the
 * cost of one turn. It is CPU time, which other programs on the machine hardly change.
 */
import { rmSync } from 'node:fs'
import { createServer } from 'node:net'
import { getHeapStatistics } from 'node:v8'
import { isMainThread } from 'node:worker_threads'

/** What the broker's main thread has used since the previous reading. */
export interface Usage {
  cpuMs: number
  turnCpuMsMax: number
  /** Bytes allocated on the heap. This is the counted work: it does not depend on the machine. */
  allocatedBytes: number
  turnAllocatedBytesMax: number
  heapBytesMax: number
  /** The peak of buffers, which the limit of the heap does not cover. */
  externalBytesMax: number
}

const TICK_MS = 2

const noUsage = (): Usage => ({
  cpuMs: 0,
  turnCpuMsMax: 0,
  allocatedBytes: 0,
  turnAllocatedBytesMax: 0,
  heapBytesMax: 0,
  externalBytesMax: 0,
})

function readCounters() {
  const { user, system } = process.threadCpuUsage()
  return { cpuMs: (user + system) / 1_000, heap: getHeapStatistics() }
}

let usage = noUsage()
let previous = readCounters()

function tick(): void {
  const current = readCounters()
  const cpuMs = current.cpuMs - previous.cpuMs
  const allocatedBytes = current.heap.total_allocated_bytes - previous.heap.total_allocated_bytes
  previous = current
  usage.cpuMs += cpuMs
  usage.turnCpuMsMax = Math.max(usage.turnCpuMsMax, cpuMs)
  usage.allocatedBytes += allocatedBytes
  usage.turnAllocatedBytesMax = Math.max(usage.turnAllocatedBytesMax, allocatedBytes)
  usage.heapBytesMax = Math.max(usage.heapBytesMax, current.heap.used_heap_size)
  usage.externalBytesMax = Math.max(usage.externalBytesMax, current.heap.external_memory)
}

if (isMainThread) {
  rmSync(process.env.HOSTILE_PROBE!, { force: true }) // a killed broker leaves its socket
  setInterval(tick, TICK_MS).unref()
  const server = createServer(socket => {
    tick()
    socket.on('error', () => {}).end(JSON.stringify(usage))
    usage = noUsage()
  })
  server.listen(process.env.HOSTILE_PROBE).unref()
}
