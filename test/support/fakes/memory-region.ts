/** A replica of the key-value store in memory, whose commands are committed at once. */

import { silentLogger } from '../../../src/base/logger.ts'
import { KvError } from '../../../src/kv/errors.ts'
import type { KvLimitValues } from '../../../src/kv/limits.ts'
import { Regions } from '../../../src/kv/regions/regions.ts'
import { RegionReplica, type RegionReplicaOptions } from '../../../src/kv/replica/region-replica.ts'
import { KvSpaceMonitor } from '../../../src/kv/server/kv-space-monitor.ts'
import { KvStore } from '../../../src/kv/server/kv-store.ts'
import { openMemoryEngine } from '../../../src/storage/engine/memory-engine.ts'
import { ManualClock } from './manual-clock.ts'
import { MemoryRegionLog } from './memory-region-log.ts'
import { SeededRandom } from './seeded-random.ts'
import { storeLimits } from './store-limits.ts'
import { strictTasks } from './strict-tasks.ts'

export async function openMemoryRegion(
  options: Partial<RegionReplicaOptions> = {},
): Promise<{ readonly region: RegionReplica; readonly clock: ManualClock }> {
  const clock = new ManualClock()
  const region = await RegionReplica.open({
    log: new MemoryRegionLog(),
    engine: openMemoryEngine(),
    clock,
    random: new SeededRandom(1),
    logger: silentLogger,
    timeoutMs: 1_000,
    logBytesMin: 1 << 20,
    ...options,
  })
  return { region, clock }
}

/** Returns a store that limits the size and the operations of a transaction, and what else is given. */
export function storeOf(
  region: RegionReplica,
  clock: ManualClock,
  values: Partial<KvLimitValues> = {},
  regions = neverSplit(region, clock),
): KvStore {
  const limits = storeLimits({ requestBytes: 1_572_864, operations: 128, ...values })
  const disk = { isDiskFull: () => false, onDiskFull: () => {} }
  return new KvStore({
    region,
    regions,
    limits,
    clock,
    space: new KvSpaceMonitor({ region, limits, clock, tasks: strictTasks(clock), memberId: 1n, ...disk }),
  })
}

/** Returns the parts for regions of a store that has none. `memory-regions` has a store that is split. */
function neverSplit(region: RegionReplica, clock: ManualClock): Regions {
  const refuse = () => Promise.reject(new KvError('NO_LEADER'))
  const place = { leaderOf: () => 1, replicasOf: () => [1] }
  return new Regions({
    root: region,
    rootLog: new MemoryRegionLog(),
    rootHasRoom: () => true,
    network: { nodeId: 1, call: refuse, create: refuse, move: refuse, isAlive: () => true, ...place },
    clock,
    tasks: strictTasks(clock),
    random: new SeededRandom(1),
    logger: silentLogger,
    isAutomatic: false,
  })
}
