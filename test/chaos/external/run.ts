/**
 * Runs the verification tools of Apache Kafka and etcd against three real nodes under faults:
 *
 *     npm run chaos:external -- [--minutes N] [--faults N] [--seed N] [--only WORDS] [--control] [--keep]
 *         [--peer kafka] [--command PATH]
 *
 * Each trial starts a new cluster, runs one workload, and injects `--faults` faults. The first four are a
 * kill, a network partition, a pause and a rolling restart; `fault-plan.ts` has the others. Every workload
 * gets one trial, and `--minutes` repeats them until that time has passed. The seed determines the faults,
 * but not the requests of the clients or their timing.
 *
 * `--control` proves that the checks can fail: the nodes lose acknowledged writes on purpose, and a trial
 * passes only if this is detected. `--peer kafka` runs Kafka's tools against Apache Kafka. `--command` names
 * another `bin/loggerhead.js` than that of this checkout.
 *
 * The tools are downloaded on first use, which requires Java with Maven, and Go. A failed trial keeps its
 * logs, data directories and history, as every trial does with `--keep`. The last line of the output is
 * `N passed, N failed`.
 */
import { currentBuild } from '../../../scripts/current-build.ts'
import { type ClusterKind, clusterKinds } from '../../support/harness/cluster/cluster.ts'
import { drawFrom } from '../../support/harness/draw.ts'
import { goMissing } from '../../support/harness/go.ts'
import { startSuite } from '../../support/harness/suite.ts'
import { RobustnessTraffic } from './etcd/robustness-traffic.ts'
import { ConsumerGroups } from './kafka/consumer-groups.ts'
import { Copiers } from './kafka/copiers.ts'
import { runTrial } from './trial.ts'
import type { Stage, Workload } from './workload.ts'

const workloads: Readonly<Record<string, (stage: Stage) => Workload>> = {
  'kafka: consumer groups': stage => new ConsumerGroups(stage),
  'kafka: copiers with assigned partitions': stage => new Copiers(stage, 'assigned'),
  'kafka: copiers in a group': stage => new Copiers(stage, 'group'),
  'etcd: puts, deletes and leases': stage => new RobustnessTraffic(stage, 'etcd'),
  'etcd: Kubernetes traffic': stage => new RobustnessTraffic(stage, 'kubernetes'),
}

const suite = startSuite({
  minutes: { type: 'string', default: '0' },
  faults: { type: 'string', default: '4' },
  control: { type: 'boolean', default: false },
  keep: { type: 'boolean', default: false },
  peer: { type: 'string', default: 'loggerhead' },
  command: { type: 'string' },
})
const { values, seed, report } = suite

const kind = values.peer as ClusterKind
if (!clusterKinds.includes(kind)) throw new Error(`--peer must be one of ${clusterKinds.join(', ')}`)
const [minutes, faultCount] = [Number(values.minutes), Number(values.faults)]
if (!(minutes >= 0)) throw new Error(`--minutes is "${values.minutes}", but it must be a number`)
if (!(faultCount >= 1)) throw new Error(`--faults is "${values.faults}", but it must be at least 1`)

const etcdObstacle = kind === 'kafka' ? 'Apache Kafka has no key-value store' : goMissing
const names = suite.select(Object.keys(workloads)).filter(name => {
  const obstacle = name.startsWith('etcd') ? etcdObstacle : undefined
  if (obstacle) report.skip(name, obstacle)
  return !obstacle
})

currentBuild()
const options = { kind, faultCount, isControl: values.control, isKept: values.keep, command: values.command }
const deadline = performance.now() + minutes * 60_000
let trialSeed = seed
do {
  for (const name of names) {
    console.log(`\n${name}, against ${kind}; repeat with --seed ${trialSeed} --only '${name}'`)
    const draw = drawFrom(trialSeed++)
    await suite.run(name, () => runTrial(workloads[name]!, { ...options, draw, report }))
  }
} while (names.length > 0 && performance.now() < deadline)
process.exit(suite.finish())
