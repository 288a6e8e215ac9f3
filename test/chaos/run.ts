/**
 * Makes the nodes of a cluster fail under load, and checks that no client has seen anything wrong:
 *
 *     node test/chaos/run.ts [--kills N | --long | --minutes N] [--seed N] [--from N] [--to N] [--peer kafka]
 *         [--only WORDS] [--nodes N] [--regions] [--stretch N] [--keep] [--command PATH]
 *
 * Three real processes serve idempotent producers, consumers, consumer groups, the workers of a share group,
 * and clients of the key-value store, the schema registry and the event bus. Meanwhile nodes are killed,
 * paused and cut off, and their power fails.
 * They lose their folders or get old ones, bits flip, partitions move, and they restart one after the other,
 * also with empty folders. At the end, all records are read back and compared with everything that the
 * clients have sent, read and committed. What the clients of the key-value store have seen must be
 * linearizable. After each 20 faults, a topic is copied in transactions, while nodes and the copying process
 * are killed; `--only copy` does nothing else. Last, a cluster is restored from a backup, which `--only
 * backup` selects.
 *
 * The short form has 20 faults, of kinds that the seed picks, and takes about four minutes. The long form has
 * 500 kills, 500 power cuts and 250 other faults in 63 rounds, and takes two to three hours on two cores. It
 * can be divided: with the same seed, `--to 30` plays the first 30 rounds, and `--from 31` the others. With
 * `--peer kafka`, the cluster consists of Apache Kafka. `--command` names the `bin/loggerhead.js` of an
 * installed package. By default, the nodes run the build of this checkout.
 *
 * With `--regions`, the regions of the key-value store split, merge and move all the time, so that many
 * transactions cross regions. A move changes the brokers of a region only with more than three nodes.
 * `--long` does this in every second round.
 *
 * `--minutes` is a soak: it adds a tiered topic, clients of S3, NBD and NFS, and somebody at the console. It
 * goes on after a round that has failed, and checks that memory, descriptors and disk do not grow. One node
 * after the other keeps its process for `--stretch` minutes.
 *
 * If something is wrong, or with `--keep`, the folders of the nodes remain, and the faults are listed with
 * their times. The last line of the output is `N passed, N failed`.
 */

import { cp, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { currentBuild } from '../../scripts/current-build.ts'
import {
  type Cluster,
  type ClusterKind,
  clusterKinds,
  killAll,
  startAll,
} from '../support/harness/cluster/cluster.ts'
import { accessRules, createKafka } from '../support/harness/cluster/kafka-cluster.ts'
import { createLoggerhead } from '../support/harness/cluster/loggerhead-cluster.ts'
import { collectingEnvironment } from '../support/harness/collecting.ts'
import { drawFrom } from '../support/harness/draw.ts'
import { startSuite } from '../support/harness/suite.ts'
import { Volume } from '../support/harness/volume.ts'
import { SCHEMA_SETTINGS } from '../workloads/schemas/workload.ts'
import { WORKER_SETTINGS } from '../workloads/workers/workload.ts'
import { backUpAndRestore } from './backup-restore.ts'
import { ExactCopy } from './copy/exact-copy.ts'
import { faults, planFaults, planLong } from './faults.ts'
import { scrubbing } from './flipped-bits.ts'
import { powerControl } from './power-control.ts'
import { Round } from './round.ts'
import { Soak, soakSettings } from './soak.ts'

const suite = startSuite({
  kills: { type: 'string', default: '20' },
  long: { type: 'boolean', default: false },
  minutes: { type: 'string' },
  stretch: { type: 'string', default: '40' },
  from: { type: 'string', default: '1' },
  to: { type: 'string', default: 'Infinity' },
  peer: { type: 'string', default: 'loggerhead' },
  nodes: { type: 'string', default: '3' },
  regions: { type: 'boolean', default: false },
  keep: { type: 'boolean', default: false },
  command: { type: 'string' },
})
const { values, seed, report } = suite

/**
 * With a small journal, checkpoints happen during faults. A node also starts sooner, because it has less to
 * read.
 */
const smallJournal = { 'loggerhead.journal.bytes': '8388608' }
/** A round has few faults, so that its history fits into memory, and an error is found soon. */
const roundCount = 20

const kind = values.peer as ClusterKind
if (!clusterKinds.includes(kind)) throw new Error(`--peer must be one of ${clusterKinds.join(', ')}`)
currentBuild()
const draw = drawFrom(seed)
const folder = await mkdtemp(join(tmpdir(), 'loggerhead-chaos-'))
console.log(`a cluster of ${values.nodes} nodes of ${kind}, seed ${seed}`)

const [COPY, RESTORE] = ['copy in transactions', 'backup and restore']
const chosen = suite.select([...Object.keys(faults), COPY, RESTORE])
const wanted = chosen.filter(name => name in faults)
const copies = chosen.includes(COPY)
const restores = kind === 'loggerhead' && !values.minutes && chosen.includes(RESTORE)
if (wanted.length === 0 && !copies && !restores) throw new Error(`no fault has ${values.only} in its name`)

const hasDisk =
  kind === 'loggerhead' && wanted.some(name => /disk|power/.test(name)) && !(await Volume.obstacle())

if (hasDisk && wanted.some(name => name.includes('power')))
  await powerControl(await mkdtemp(join(folder, 'control-')), Number(values.nodes), report).catch(failed)

const cluster = await createCluster()
const isGood = (await playRounds(cluster).catch(failed)) && (await playRestores().catch(failed))
const isKept = !isGood || values.keep
await killAll(cluster.nodes)
// The small disks vanish when the cluster ends, so their files are copied to the folders of the nodes.
if (isKept)
  for (const { id, disk, logFolder } of cluster.nodes)
    if (disk) await cp(logFolder, join(folder, `node-${id}`, 'data'), { recursive: true }).catch(failed)
await cluster.end()
if (!isKept) await rm(folder, { recursive: true, force: true })
else console.log(`        seed ${seed}; logs, data folders and history are in ${folder}`)
process.exit(suite.finish())

function failed(error: unknown): false {
  const what = error instanceof Error ? (error.stack ?? error.message) : String(error)
  report.fail('the run ended early', [what])
  return false
}

async function createCluster(): Promise<Cluster> {
  const nodes = Number(values.nodes)
  if (kind === 'kafka') return createKafka(folder, nodes)
  const settings = { ...smallJournal, ...scrubbing, ...SCHEMA_SETTINGS, ...WORKER_SETTINGS }
  const options = { folder, count: nodes, hasDisk, command: values.command }
  if (!values.minutes) return createLoggerhead({ ...options, settings: { ...accessRules, ...settings } })
  const all = { ...settings, ...soakSettings(folder) }
  const env = { ...collectingEnvironment, HEAP_REPORTS: folder }
  return createLoggerhead({ ...options, settings: all, hasBlobs: true, env })
}

async function playRounds(cluster: Cluster): Promise<boolean> {
  const possible = wanted.filter(name => {
    const obstacle = faults[name]!.obstacle?.(cluster)
    if (obstacle) report.skip(name, obstacle)
    return !obstacle
  })
  if (values.minutes) {
    await new Soak(cluster, {
      minutes: Number(values.minutes),
      stretchMinutes: Number(values.stretch),
      names: possible,
      copies,
      draw,
      report,
      folder,
    }).play()
    return !report.hasFailed
  }
  const plan = values.long ? planLong(possible, draw) : planFaults(possible, Number(values.kills), draw)
  console.log(`        ${plan.length} faults`)
  const first = (Number(values.from) - 1) * roundCount
  for (let at = first; at === first || at < plan.length; at += roundCount) {
    const number = at / roundCount + 1
    if (number > Number(values.to)) break
    if (plan.length > 0 && !(await playRound(cluster, number, plan.slice(at, at + roundCount)))) return false
    if (copies && !(await new ExactCopy(cluster, number, { draw, report, folder }).play())) return false
  }
  return true
}

async function playRestores(): Promise<boolean> {
  const [backups, each] = values.long ? [10, 2] : [1, 1]
  for (let number = 1; restores && number <= backups; number++) {
    const options = { draw, report, restores: each, command: values.command }
    if (!(await backUpAndRestore({ ...options, folder: join(folder, `restore-${number}`) }))) return false
  }
  return true
}

async function playRound(cluster: Cluster, number: number, plan: readonly string[]): Promise<boolean> {
  const began = performance.now()
  await startAll(cluster.nodes)
  console.log(`        the cluster serves clients after ${Math.round(performance.now() - began)} ms`)
  const hasRegions = values.regions || (values.long && kind === 'loggerhead' && number % 2 === 0)
  const round = new Round(cluster, number, { draw, report, hasRegions })
  const isGood = await round.play(plan, folder)
  if (!isGood || values.keep) for (const line of round.faultLines) console.log(`        ${line}`)
  return isGood
}
