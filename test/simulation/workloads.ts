/**
 * The list of all workloads of a simulated cluster.
 *
 * Tests pin seeds. So the name of a workload, which is that of its random numbers, must not change, and
 * neither may the order of the list or the numbers that decide whether a run has a workload.
 */

import type { Random } from '../../src/base/random.ts'
import { RECORD_TOPICS } from '../workloads/records/workload.ts'
import { BlobRun, EXPORT_SETTINGS } from './blob-run.ts'
import type { Settings } from './cluster-nodes.ts'
import {
  classicGroupOn,
  eventsOn,
  heartbeatGroupOn,
  recordsOn,
  schemasOn,
  workersOn,
} from './portable-workloads.ts'
import { SettingsClient } from './settings-client.ts'
import { StoreClients } from './store-clients.ts'
import { TIER_SETTINGS, TieredTopics } from './tiers/tiered-topics.ts'
import { TransactionClients } from './transaction-clients.ts'
import type { Scene, Workload } from './workload.ts'

interface Kind {
  /** Returns whether a run has this workload although nobody has asked for it. By default, none has. */
  readonly isDrawn?: (random: Random, isLarge: boolean) => boolean
  /** The settings that only the brokers of a run with this workload have. */
  readonly settings?: Settings
  readonly create: (fixture: Scene) => Workload
}

const oneIn = (runs: number) => (random: Random) => random.below(runs) === 0

export const WORKLOADS: Readonly<Record<string, Kind>> = {
  records: { isDrawn: () => true, create: recordsOn },
  store: {
    isDrawn: (random, isLarge) => oneIn(3)(random) || isLarge,
    create: fixture => new StoreClients(fixture),
  },
  transactions: { isDrawn: oneIn(3), create: fixture => new TransactionClients(fixture) },
  group: {
    isDrawn: random => oneIn(2)(random) || !oneIn(3)(random),
    create: fixture => (isClassic(fixture) ? classicGroupOn : heartbeatGroupOn)(fixture),
  },
  settings: {
    isDrawn: () => true,
    create: fixture => new SettingsClient(fixture, RECORD_TOPICS.keys()),
  },
  workers: { isDrawn: oneIn(3), create: workersOn },
  schemas: { isDrawn: oneIn(3), create: schemasOn },
  events: { isDrawn: oneIn(5), create: eventsOn },
  objects: { create: fixture => new BlobRun('objects', fixture) },
  volumes: { settings: EXPORT_SETTINGS, create: fixture => new BlobRun('volumes', fixture) },
  files: { settings: EXPORT_SETTINGS, create: fixture => new BlobRun('files', fixture) },
  tiers: { settings: TIER_SETTINGS, create: fixture => new TieredTopics(fixture) },
}

/** A new fork repeats the first number that `isDrawn` has got. */
function isClassic({ simulation }: Scene): boolean {
  return oneIn(2)(simulation.random.fork('group'))
}
