/**
 * The program of a broker whose work is counted. Its argument has the settings, as JSON.
 *
 * The broker has the real disk and the real network, but its time can be stopped. From then on no timer
 * fires, and no operation seems slow. So the broker does the same work for a request on every machine.
 */
import { setTimeout } from 'node:timers/promises'
import { GCProfiler, getHeapStatistics } from 'node:v8'
import { silentLogger } from '../../src/base/logger.ts'
import { NodeClock } from '../../src/base/node/node-clock.ts'
import { nodeWorld } from '../../src/base/node/node-world.ts'
import { realTime, type TimeSource } from '../../src/base/node/time/real-time.ts'
import { startBroker } from '../../src/broker/broker.ts'
import { loadConfig } from '../../src/settings/load.ts'

/**
 * The totals that only the process itself can count. It sends them when it is ready, and after each message.
 */
export interface OwnCounts {
  readonly frames: number
  readonly allocatedBytes: number
  readonly pageFaults: number
}

let stoppedAt: { mono: number; wall: number } | undefined
const source: TimeSource = {
  ...realTime,
  mono: () => stoppedAt?.mono ?? realTime.mono(),
  wall: () => stoppedAt?.wall ?? realTime.wall(),
  start: (delayMs, run, keepsAlive) => realTime.start(delayMs, () => stoppedAt || run(), keepsAlive),
}

const collections = new GCProfiler()
let freedBytes = 0

/**
 * Returns all bytes that were allocated: on V8's heap, and for buffers, which live outside of it. V8's own
 * total leaves out the buffers, and grows in large steps.
 */
function allocatedBytes(): number {
  for (const { beforeGC, afterGC } of collections.stop()?.statistics ?? []) {
    const [before, after] = [beforeGC.heapStatistics, afterGC.heapStatistics]
    freedBytes += before.usedHeapSize + before.externalMemory - after.usedHeapSize - after.externalMemory
  }
  collections.start()
  const { used_heap_size, external_memory } = getHeapStatistics()
  return used_heap_size + external_memory + freedBytes
}

const broker = await startBroker({
  ...nodeWorld(),
  clock: new NodeClock({ source }),
  config: loadConfig({ overrides: JSON.parse(process.argv[2]!) }),
  logger: silentLogger,
})

/** Reports when the disk has nothing more to do. So a slow disk cannot spread one job over several rounds. */
async function report(): Promise<void> {
  while (process.getActiveResourcesInfo().some(kind => /^(?:FSReq|Immediate)/.test(kind))) await setTimeout(5)
  const peers = broker.context.cluster.quorum?.traffic ?? []
  const frames = peers.reduce((sum, peer) => sum + peer.sentFrames, 0)
  const pageFaults = process.resourceUsage().minorPageFault
  process.send!({ frames, allocatedBytes: allocatedBytes(), pageFaults } satisfies OwnCounts)
}

process.on('disconnect', () => process.exit())
process.on('message', () => {
  stoppedAt ??= { mono: realTime.mono(), wall: realTime.wall() }
  void report()
})
await broker.readiness.whenReady
await report()
