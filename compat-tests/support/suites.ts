/**
 * Lists the suites, and says in which runs each of them takes part. A suite is a file such as
 * `kcat/kcat.test.ts`.
 */
import { matchesGlob } from 'node:path'
import { listFiles } from '../../test/support/harness/source-files.ts'
import { sourcesOf } from './suite-identity.ts'

export const suites = listFiles('compat-tests')
  .filter(path => path.endsWith('.test.ts'))
  .map(path => path.slice('compat-tests/'.length))
  .sort()

const oneOf =
  (...patterns: string[]) =>
  (suite: string) =>
    patterns.some(pattern => matchesGlob(suite, pattern))

const imports = (name: string) => (suite: string) =>
  sourcesOf(suite).some(({ path }) => path === `compat-tests/support/${name}`)

/**
 * Suites that every run of `.ci/run` has: kafkajs, raw frames, gaps, the programs of the README and the
 * guides, and a smoke test of each service and the image.
 */
export const isAlwaysRun = oneOf(
  'kafkajs/**',
  'gaps/**',
  'embedded/{cluster,guides,*-recipe,orders,outage,registry,started-once,store-example}.test.ts',
  'raw-frames/**',
  'etcd/etcd3.test.ts',
  'registry/rest.test.ts',
  'rest-proxy/rest.test.ts',
  's3/smoke.test.ts',
  'docker/run.test.ts',
)

/** Suites that need a Docker engine. They run only with --docker. */
export const isOfImage = oneOf('docker/**')

/** Suites that run only with --long. */
export const isLong = oneOf(
  'certificates/{challenges,commands,crashes,orders,renewals}.test.ts',
  'cluster/{securing,upgrade,upgrade-from-commit}.test.ts',
  'etcd/{h2spec,kube-apiserver,kubernetes,regions}.test.ts',
  'exports/guest.test.ts',
  'group-protocols/cluster.test.ts',
  'helm/{chart,production}.test.ts',
  'mirror-maker/**',
  'registry/buf.test.ts',
  's3/{heavy-clients,three-nodes}.test.ts',
  'security/{rights,rules,tools}.test.ts',
  'share-groups/cluster.test.ts',
  'transactions/{epochs,streams-cluster}.test.ts',
)

/** Suites that talk to one broker, which would have to lead everything. They do not run with --cluster. */
export const needsOneBroker = oneOf(
  'certificates/**',
  'cli/**',
  'exchange/**',
  'exports/**',
  'gaps/**',
  'group-protocols/**',
  'kafka-tools/admin.test.ts',
  'queue/**',
  'raw-frames/**',
  'share-groups/**',
  'tiered-storage/**',
  'transactions/{epochs,raw-*,tools}.test.ts',
)

/** Suites in which the peer reads our files or answers our client. No recording can replace it there. */
export const needsLivePeer = oneOf('import/**', 'etcd/{kv-command,snapshots}.test.ts')

/**
 * Suites that may run a second time if they fail, because they measure times and compare no records. All
 * other suites get one try: a lost record often shows only as a test that waits in vain.
 */
export const measuresTimes = oneOf('*/quotas.test.ts', 'dashboards/**', 'telemetry/**')

export const comparesWithPeer = imports('peer-answers.ts')

export const hasRecording = (suite: string) =>
  comparesWithPeer(suite) && !isLong(suite) && !needsLivePeer(suite)

/** Suites that use the Apache Kafka that `global-setup.ts` starts, if they run live. */
export const usesSharedKafka = (suite: string) => imports('scenario.ts')(suite) && !needsLivePeer(suite)
