/** The list of all mutants. */
import { btreeMutants } from './btree-mutants.ts'
import { busMutants } from './bus-mutants.ts'
import { certificateMutants } from './certificate-mutants.ts'
import { clusterMutants } from './cluster-mutants.ts'
import { consoleMutants } from './console-mutants.ts'
import { exportMutants } from './export-mutants.ts'
import { groupMutants } from './group-mutants.ts'
import { kvMutants } from './kv-mutants.ts'
import { logMutants } from './log-mutants.ts'
import { lsmMutants } from './lsm-mutants.ts'
import type { Mutant } from './mutant.ts'
import { objectMutants } from './object-mutants.ts'
import { queueMutants } from './queue-mutants.ts'
import { raftMutants } from './raft-mutants.ts'
import { regionMutants } from './region-mutants.ts'
import { registryMutants } from './registry-mutants.ts'
import { repairMutants } from './repair-mutants.ts'
import { tierMutants } from './tier-mutants.ts'
import { transactionMutants } from './transaction-mutants.ts'
import { walMutants } from './wal-mutants.ts'

export const mutants: readonly Mutant[] = [
  ...walMutants,
  ...lsmMutants,
  ...btreeMutants,
  ...logMutants,
  ...raftMutants,
  ...clusterMutants,
  ...repairMutants,
  ...tierMutants,
  ...objectMutants,
  ...exportMutants,
  ...certificateMutants,
  ...groupMutants,
  ...queueMutants,
  ...registryMutants,
  ...consoleMutants,
  ...busMutants,
  ...kvMutants,
  ...regionMutants,
  ...transactionMutants,
]
