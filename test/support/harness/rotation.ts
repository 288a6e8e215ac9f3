/**
 * Divides a list of tests into the six slices of the rotation. `.ci/run` runs the slice that the hash of
 * the commit picks.
 *
 * Invariant: each test is in exactly one slice, unless it always runs. No list names the slice of a test, so
 * a new test cannot be forgotten.
 */
export const SLICES = 6

/**
 * The slow files of the second and third tier that run in one slice only. Quicker tests of the same code run
 * always. The order makes the slices take about equally long.
 */
const SLOW_FILES = [
  'test/browser/pages.test.ts',
  'test/browser/records.test.ts',
  'test/browser/keys.test.ts',
  'test/browser/access.test.ts',
  'test/browser/faults.test.ts',
  'test/browser/groups.test.ts',
  'test/repository/current-build.test.ts',
  'src/storage/lsm/lsm.test.ts',
  'src/cli/local-cluster/start-cluster.test.ts',
  'src/cluster/membership/cluster-uuid.test.ts',
  'src/cluster/links/slow-link.test.ts',
  'src/kv/server/large-commands.test.ts',
  'test/simulation/certificates.test.ts',
  'src/storage/btree/btree.test.ts',
  'test/integration/seaweed.test.ts',
  'src/cli/lifecycle/lifecycle.test.ts',
  'test/simulation/schemas.test.ts',
  'test/integration/backup-kinds.test.ts',
  'test/simulation/blob-failures.test.ts',
  'src/cli/commands/cluster/recover.test.ts',
  'src/broker/secured-cluster.test.ts',
  'src/cluster/repair/remedies.test.ts',
  'src/kv/regions/regions.test.ts',
  'test/simulation/exports.test.ts',
  'src/cli/commands/schema.test.ts',
  'test/simulation/objects.test.ts',
  'src/cli/commands/cluster/reassign.test.ts',
  'test/simulation/regions/regions.test.ts',
  'src/embedded/remote/remote-brokers.test.ts',
  'test/simulation/workers.test.ts',
  'src/broker/service-clients/service-clients.test.ts',
  'src/cli/main.test.ts',
  'src/kv/node/contention.test.ts',
  'test/wire-errors/wire-errors.test.ts',
  'test/simulation/regions/differential.test.ts',
  'test/simulation/events.test.ts',
  'test/simulation/tiers/tiers.test.ts',
  'src/embedded/kv/key-values.test.ts',
  'test/repository/ci-run.test.ts',
  'src/worker.test.ts',
  'src/cli/commands/run.test.ts',
  'src/cli/demo/demo.test.ts',
  'test/integration/live-copy.test.ts',
  'test/simulation/all.test.ts',
  'test/simulation/queue-failover.test.ts',
  'src/cli/commands/cluster/balance.test.ts',
  'src/protocol/decoder.fuzz.test.ts',
  'src/services/files/state/real-folder.test.ts',
  'src/services/objects/store/relay.test.ts',
  'src/storage/btree/tree.test.ts',
  'src/backup/kafka-import/kafka-import.test.ts',
  'src/services/console/records/records.test.ts',
  'test/integration/replaced-files.test.ts',
  'test/limits/service-reserves.test.ts',
  'src/services/bus/core/delivery-memory.test.ts',
  'src/schemas/protobuf/protobuf.fuzz.test.ts',
  'src/embedded/schemas.test.ts',
  'test/limits/service-heap.test.ts',
  'test/limits/owners.test.ts',
  'test/browser/cluster.test.ts',
  'test/browser/record-way.test.ts',
  'test/browser/raft.test.ts',
  'test/browser/topics.test.ts',
  'test/browser/rebalances.test.ts',
  'test/browser/schemas.test.ts',
  'test/integration/damaged-files.test.ts',
  'test/simulation/full-exports.test.ts',
  'src/apply/startup-apply.test.ts',
  'test/browser/demo.test.ts',
  'test/browser/site.test.ts',
  'test/chaos/external/etcd/validation.test.ts',
  'test/simulation/directory-moves.test.ts',
  'src/client/queue/schedules/job-scheduler.fuzz.test.ts',
]

/**
 * Returns the tests that run in a slice, and those that it leaves out. `slice` is the value of the option
 * `--slice`: "1" to "6", or a part such as "1/2". Without it, all tests run.
 */
export function rotate(
  names: readonly string[],
  slice: string | undefined,
  isAlwaysRun: (name: string) => boolean,
): { chosen: string[]; leftOut: string[] } {
  if (slice === undefined) return { chosen: [...names], leftOut: [] }
  const [number = 0, count = SLICES] = slice.split('/').map(Number)
  if (!(Number.isInteger(number) && Number.isInteger(count) && number >= 1 && number <= count))
    throw new Error(
      `--slice is "${slice}", but it must be a number from 1 to ${SLICES}, or a part such as 1/2`,
    )
  const leftOut = names.filter(name => !isAlwaysRun(name)).filter((_, at) => at % count !== number - 1)
  return { chosen: names.filter(name => !leftOut.includes(name)), leftOut }
}

/** Returns the slow files that this slice of `.ci/run` leaves out. Every other run has them all. */
export function slowFilesLeftOut(slice = process.env.LOGGERHEAD_SLICE): string[] {
  return rotate(SLOW_FILES, slice === 'all' ? undefined : slice, () => false).leftOut
}

/** Prints what a run has left out. `.ci/run` repeats these lines at its end. */
export function printLeftOut(reason: string, names: readonly string[]): void {
  if (names.length > 0) console.log(`LEFT OUT: ${reason}: ${names.join(', ')}`)
}
