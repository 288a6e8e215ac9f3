/** Copies the sources to a temporary folder, inserts defects into the copy, and runs the tests there. */

import { rmSync } from 'node:fs'
import { cp, mkdtemp, readFile, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { FIXED_COMMIT } from '../support/harness/commit.ts'
import type { Effort } from '../support/harness/effort.ts'
import { run } from '../support/harness/process.ts'
import { root } from '../support/harness/source-files.ts'
import { type Mutant, mutated } from './mutant.ts'

const copied = [
  'src',
  'ui',
  'scripts',
  'test',
  'docs',
  '.gitignore',
  'package.json',
  'package-lock.json',
  'tsconfig.json',
  'vitest.config.ts',
]
const timeoutMs = 600_000

export interface Finding {
  /** The first test that failed. It is undefined if no test failed. */
  test: string | undefined
  seconds: number
}

export class Laboratory {
  readonly #folder: string

  private constructor(folder: string) {
    this.#folder = folder
  }

  static async create(): Promise<Laboratory> {
    const folder = await mkdtemp(join(tmpdir(), 'loggerhead-mutants-'))
    // Removes the folder even if the run is interrupted.
    process.on('exit', () => rmSync(folder, { recursive: true, force: true }))
    for (const path of copied) await cp(join(root, path), join(folder, path), { recursive: true })
    await symlink(join(root, 'node_modules'), join(folder, 'node_modules'))
    return new Laboratory(folder)
  }

  /**
   * Inserts a defect, runs the tests of its folder with growing effort until one fails, and removes the
   * defect.
   */
  async examine(mutant: Mutant): Promise<Finding> {
    const path = join(this.#folder, mutant.file)
    const whole = await readFile(path, 'utf8')
    await writeFile(path, mutated(this.#folder, mutant))
    const began = performance.now()
    try {
      const tests = testsOf(mutant.file)
      const test = (await this.#firstFailure(tests, 'quick')) ?? (await this.#firstFailure(tests, 'ci'))
      return { test, seconds: Math.round((performance.now() - began) / 100) / 10 }
    } finally {
      await writeFile(path, whole)
    }
  }

  async #firstFailure(tests: readonly string[], effort: Effort): Promise<string | undefined> {
    const report = join(this.#folder, 'report.json')
    await rm(report, { force: true })
    const vitest = join(root, 'node_modules', 'vitest', 'vitest.mjs')
    const options = ['run', '--bail=1']
    const reporter = ['--reporter=json', `--outputFile=${report}`]
    const { code, stderr } = await run(process.execPath, [vitest, ...options, ...reporter, ...tests], {
      cwd: this.#folder,
      env: {
        ...process.env,
        LOGGERHEAD_EFFORT: effort,
        LOGGERHEAD_COMMIT: FIXED_COMMIT,
        LOGGERHEAD_SLICE: 'all',
      },
      timeoutMs,
    })
    if (code === 0) return undefined
    if (code < 0) return `none: the tests did not end (${stderr.trim().split('\n').at(-1)})`
    return failureIn(JSON.parse(await readFile(report, 'utf8')))
  }
}

/**
 * Returns the first test that failed in a run with an error. Throws if the tests of a file did not run at
 * all, because nobody knows then whether they find the defect. After the first failure, vitest reports the
 * files that it has skipped as failed too, but without a message.
 */
export function failureIn({ testResults }: Report): string {
  const unread = testResults.find(
    ({ status, message, assertionResults }) => status === 'failed' && message && !assertionResults.length,
  )
  if (unread) throw new Error(`${unread.name} could not be loaded: ${unread.message}`)
  const failed = testResults
    .flatMap(({ assertionResults }) => assertionResults)
    .filter(({ status }) => status === 'failed')
  const [first] = failed.sort((a, b) => endOf(a) - endOf(b))
  // After a rename, a mutant may use a name that no longer exists. That is not the defect that it describes.
  const stale = first?.failureMessages?.join().match(/\w+ is not defined/)
  if (stale) throw new Error(`the mutant is out of date: ${stale[0]}`)
  return first?.fullName ?? 'none: there was an error outside of the tests'
}

interface TestResult {
  fullName: string
  status: string
  failureMessages?: readonly string[] | null
  startTime?: number
  duration?: number
}

interface Report {
  testResults: readonly {
    /** Path of the test file. */
    name: string
    status: string
    message: string
    assertionResults: readonly TestResult[]
  }[]
}

function endOf({ startTime = 0, duration = 0 }: TestResult): number {
  return startTime + duration
}

const QUEUES = ['test/simulation/workers.test.ts', 'test/simulation/queue-failover.test.ts']
const REGISTRY = [
  'src/services/registry/state/state.fuzz.test.ts',
  'src/services/registry/registry.test.ts',
  'test/simulation/registry-failover.test.ts',
  'test/simulation/schemas.test.ts',
]
const CONSOLE = [
  ...['api', 'page', 'routes', 'sessions'].map(name => `src/services/console/${name}.test.ts`),
  'src/server/health-port.test.ts',
  'src/server/sessions.test.ts',
]
const TIERS = ['src/tiering']
const STREAMS = ['sse-stream', 'stream-entries'].map(name => `src/services/bus/http/${name}.test.ts`)
const WAL = ['src/storage/wal', 'src/storage/engine/logged-engine.test.ts']
const BLOB_FAILURES = ['test/simulation/blob-failures.test.ts']
const EXPORT_FAILURES = ['test/simulation/export-failures.test.ts']
const REGION_RULES = ['src/kv/regions/rules.test.ts']

/**
 * The paths of the tests that may find a defect. The keys are the folders of the source files. Defects of the
 * write-ahead log may also appear in the tests of an engine that uses it.
 */
const testsByFolder = {
  'src/storage/lsm/': ['src/storage/lsm'],
  'src/storage/btree/': ['src/storage/btree'],
  'src/tiering/format/remote-cleaner.ts': ['src/tiering/format/remote-cleaner.test.ts'],
  'src/storage/journal/journal-recovery.ts': ['test/simulation/truncated-files.test.ts'],
  'src/storage/log/producers/': ['src/storage/log/producers'],
  'src/storage/log/recovery/recovery.ts': ['src/cluster/repair/lost-replicas.test.ts'],
  'src/storage/log/retention.ts': TIERS,
  'src/storage/log/log-segment.ts': [
    'src/storage/directory/log-cleaner.test.ts',
    'src/storage/log/retention.test.ts',
  ],
  'src/storage/log/': [
    'src/storage/log/truncation.test.ts',
    'src/storage/log/restart.test.ts',
    'src/cluster/partitions/partition.test.ts',
    'test/integration/storage-crash.test.ts',
  ],
  'src/storage/directory/': [
    'src/storage/directory/hard-state.test.ts',
    'src/storage/log/restart.test.ts',
    'test/integration/storage-crash.test.ts',
  ],
  'src/settings/reconfigurables.ts': ['test/deletions/differing-settings.test.ts'],
  'src/cli/restore/': ['src/cli/restore'],
  'src/tiering/leader/remote-log-reader.ts': [...TIERS, 'src/broker/fetching/tiered-reads.test.ts'],
  'src/tiering/leader/take-over.ts': ['src/tiering/leader/take-over.test.ts'],
  'src/tiering/leader/adoption.ts': ['src/tiering/leader/adoption.test.ts'],
  'src/tiering/running-tiering.ts': ['src/tiering/leader/adoption.test.ts'],
  'src/cluster/partitions/partition-tier.ts': TIERS,
  'src/tiering/': TIERS,
  'src/cluster/raft/': ['src/cluster/raft'],
  'src/cluster/leader-router.ts': ['src/cluster/leader-router.test.ts'],
  'src/cluster/gossip/': ['src/cluster/gossip'],
  'src/state-machines/partition-replicated-log.ts': ['src/kv/node'],
  'src/cluster/replica/read-leases.ts': ['src/kv/node'],
  'src/cluster/replica/replica-id.ts': [
    'src/cluster/membership/joining.test.ts',
    'src/cluster/membership/bootstrap.test.ts',
  ],
  'src/cluster/replica/': ['src/cluster/replica', 'src/cluster/partitions/partition.test.ts'],
  'src/cluster/membership/quorum.ts': [
    'src/cluster/membership/bootstrap.test.ts',
    'src/cluster/membership/joining.test.ts',
  ],
  'src/cluster/membership/metadata-voters.ts': ['src/cluster/membership/joining.test.ts'],
  'src/cluster/controller/reassignment.ts': ['src/cluster/controller/reassignment.test.ts'],
  'src/cluster/leadership/reassignments.ts': ['src/cluster/leadership/reassignments.test.ts'],
  'src/cluster/partitions/transaction-verifier.ts': ['src/cluster/partitions/transaction-verifier.test.ts'],
  'src/cluster/repair/lost-replicas.ts': ['src/cluster/repair/lost-replicas.test.ts'],
  'src/cluster/repair/metadata-repair.ts': ['src/cluster/repair/lost-replicas.test.ts'],
  'src/cluster/membership/rollback-detector.ts': ['src/cluster/repair/lost-replicas.test.ts'],
  'src/base/coalesced.ts': ['src/base/coalesced.test.ts', 'src/kv/replica/read-barrier.test.ts'],
  'src/base/objects/': ['src/base/objects'],
  'src/cluster/readiness.ts': ['src/cluster/readiness.test.ts'],
  'src/cluster/links/peer-admission.ts': ['src/cluster/membership/cluster-uuid.test.ts'],
  'src/backup/consistent-cut.ts': ['src/broker/backup-requests.test.ts'],
  'src/cluster/': ['src/cluster/partitions/partition.test.ts'],
  'src/coordinator/delivery/': QUEUES,
  'src/coordinator/share-state/': ['src/coordinator/share-coordinator.test.ts', ...QUEUES],
  'src/broker/fetching/slice-batches.ts': QUEUES,
  'src/broker/share-groups/': QUEUES,
  'src/client/queue/schedules/': ['src/client/queue/schedules'],
  'src/services/registry/': REGISTRY,
  'src/state-machines/partition-shared-log.ts': REGISTRY,
  'src/services/console/': CONSOLE,
  'src/services/api/': CONSOLE,
  'src/services/port.ts': CONSOLE,
  'src/storage/state/': ['src/coordinator'],
  'src/services/bus/push/': ['src/services/bus/push'],
  'src/services/bus/proxy/': ['src/services/bus/proxy'],
  'src/services/bus/mirror/': ['src/services/bus/mirror'],
  'src/services/bus/http/idempotency.ts': ['src/services/bus/http/publish.test.ts'],
  'src/services/bus/http/publish.ts': ['src/services/bus/http/publish.test.ts'],
  'src/services/bus/http/queue': ['src/services/bus/http/queues.test.ts'],
  'src/services/bus/http/sse-stream': STREAMS,
  'src/services/bus/http/stream': STREAMS,
  'src/blob-log/blob-replica.ts': [...BLOB_FAILURES, ...EXPORT_FAILURES],
  'src/blob-log/': BLOB_FAILURES,
  'src/services/volumes/state/': ['src/services/volumes/state'],
  'src/services/volumes/nbd/': EXPORT_FAILURES,
  'src/services/files/state/': ['src/services/files/state'],
  'src/services/objects/s3/operations/': BLOB_FAILURES,
  'src/services/objects/s3/payload/': ['src/services/objects/s3/payload'],
  'src/services/objects/state/': ['src/services/objects/state/machine.test.ts'],
  'src/certificates/': ['test/simulation/certificates.test.ts'],
  'src/certificates/acme/': ['src/certificates/acme'],
  'src/security/sealed-key.ts': ['src/security/sealed-key.test.ts'],
  'src/server/': CONSOLE,
  'src/security/signed-login.ts': CONSOLE,
  'src/client/records/': ['src/client/records/work.test.ts'],
  'ui/': ['test/browser/frame.test.ts'],
  'src/coordinator/': ['src/coordinator'],
  'src/kv/regions/': REGION_RULES,
  'src/kv/machine/locks.ts': REGION_RULES,
  'src/kv/machine/root-commands.ts': REGION_RULES,
  'src/kv/machine/shard-commands.ts': REGION_RULES,
  'src/kv/server/routed-responder.ts': REGION_RULES,
  'src/kv/': ['src/kv'],
  'src/broker/connections/connection-responses.ts': ['src/broker/fetching/read-partitions.test.ts'],
  'src/kv/node/': ['src/kv/node'],
  'src/broker/transactions/': [
    'src/broker/transactions/transaction-participants.test.ts',
    'src/broker/transactions/hanging-transactions.test.ts',
    'src/broker/late-requests.test.ts',
  ],
  'src/storage/wal/': WAL,
  'src/storage/frame.ts': WAL,
  'src/base/disk.ts': WAL,
}

/** Returns the paths of the tests that may find a defect in a file. The longest matching key wins. */
export function testsOf(file: string): readonly string[] {
  const [found] = Object.entries(testsByFolder)
    .filter(([folder]) => file.startsWith(folder))
    .sort(([a], [b]) => b.length - a.length)
  if (!found) throw new Error(`no tests are known for ${file}`)
  return found[1]
}
