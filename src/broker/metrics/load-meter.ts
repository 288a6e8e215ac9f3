/** Measures how busy this broker is, so that gossip can tell the others. */
import type { Clock } from '../../base/clock.ts'
import type { HostProcess } from '../../base/host-process.ts'
import type { BrokerLoad } from '../../cluster/gossip/swim-message.ts'
import type { DirectorySpace } from '../../storage/directory/disk-space-monitor.ts'

export interface LoadMeterOptions {
  clock: Clock
  host: Pick<HostProcess, 'loopTimes'>
  space: { readonly directories: Iterable<Pick<DirectorySpace, 'availableBytes' | 'totalBytes'>> }
  partitions: { readonly clientBytes: number }
}

/** Rates are averages over at least this time. */
const WINDOW_MS = 5_000

/** Returns a function that returns the load. Its rates are those of the last whole window, and 0 at first. */
export function loadMeter({ clock, host, space, partitions }: LoadMeterOptions): () => BrokerLoad {
  const read = () => ({ at: clock.mono(), bytes: partitions.clientBytes, ...host.loopTimes() })
  let last = read()
  let rates = { bytesPerSecond: 0, busyShare: 0 }
  return () => {
    if (clock.mono() - last.at >= WINDOW_MS) {
      const now = read()
      const activeMs = now.activeMs - last.activeMs
      rates = {
        bytesPerSecond: Math.round((1_000 * (now.bytes - last.bytes)) / (now.at - last.at)),
        busyShare: activeMs > 0 ? activeMs / (activeMs + now.idleMs - last.idleMs) : 0,
      }
      last = now
    }
    // A disk whose size is not known has an infinite one. Some network file systems report exabytes.
    const [fullest] = [...space.directories]
      .filter(({ totalBytes }) => totalBytes > 0 && Number.isSafeInteger(totalBytes))
      .sort((a, b) => a.availableBytes / a.totalBytes - b.availableBytes / b.totalBytes)
    return { freeBytes: fullest?.availableBytes ?? 0, totalBytes: fullest?.totalBytes ?? 0, ...rates }
  }
}
