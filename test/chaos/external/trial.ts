/**
 * Runs one trial: a new cluster, one workload, some faults, and the verdict.
 *
 * A trial cannot pass by doing nothing: the clients must make progress after every fault, and the faults must
 * have caused an election.
 */
import { cp, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { withClient } from '../../support/clients/rotating-client.ts'
import {
  type Cluster,
  type ClusterKind,
  host,
  killAll,
  startAll,
} from '../../support/harness/cluster/cluster.ts'
import { createKafka, kafkaFaultSettings } from '../../support/harness/cluster/kafka-cluster.ts'
import { createLoggerhead } from '../../support/harness/cluster/loggerhead-cluster.ts'
import { type Draw, drawFrom } from '../../support/harness/draw.ts'
import { sleep, until } from '../../support/harness/process.ts'
import type { Report } from '../../support/harness/report.ts'
import { Volume } from '../../support/harness/volume.ts'
import { anyNode, faults, type Scene } from '../faults.ts'
import { planTrial } from './fault-plan.ts'
import { rollBack } from './rollback.ts'
import { progressMs, type Stage, type Verdict, type Workload } from './workload.ts'

export interface TrialOptions {
  readonly kind: ClusterKind
  readonly faultCount: number
  /** Whether the cluster loses acknowledged writes on purpose, instead of suffering the usual faults. */
  readonly isControl: boolean
  /** Whether the files remain even if the trial passes. */
  readonly isKept: boolean
  readonly command: string | undefined
  readonly draw: Draw
  readonly report: Report
}

const nodeCount = 3
/** With the consumer protocol, a killed member is replaced after 6 seconds instead of 45. */
const shortSessions = {
  'group.consumer.min.session.timeout.ms': '6000',
  'group.consumer.session.timeout.ms': '6000',
  'group.consumer.min.heartbeat.interval.ms': '1000',
  'group.consumer.heartbeat.interval.ms': '1000',
}
const loggerheadSettings = {
  ...shortSessions,
  'loggerhead.journal.bytes': '8388608',
  // etcd's validation replays the store's log from its first command, so the log must not be trimmed.
  'loggerhead.kv.log.bytes': '1073741824',
}
/** The longest time between the start of a fault and the bounce of a client. */
const bounceMsMax = 2_000

export async function runTrial(create: (stage: Stage) => Workload, options: TrialOptions): Promise<void> {
  const { isControl, faultCount, draw, report } = options
  const plan = isControl ? [] : planTrial(faultCount, draw)
  const folder = await mkdtemp(join(tmpdir(), 'loggerhead-external-'))
  const cluster = await createCluster(folder, plan, options)
  const stage = { cluster, folder, addresses: cluster.nodes.map(({ port }) => ({ host, port })) }
  const workload = create(stage)
  let isGood = false
  try {
    await startAll(cluster.nodes)
    await workload.start()
    await workload.progress()
    if (isControl) isGood = await playControl(cluster, workload, report)
    else {
      const hasHit = await playFaults(plan, stage, workload, options)
      isGood = judge(await workload.finish(), report) && hasHit
    }
  } finally {
    await workload.close()
    await cleanUp(stage, options.isKept || !isGood)
  }
}

async function createCluster(folder: string, plan: readonly string[], { kind, command }: TrialOptions) {
  if (kind === 'kafka')
    return createKafka(folder, nodeCount, { settings: { ...kafkaFaultSettings, ...shortSessions } })
  const hasDisk = plan.some(name => name.includes('power')) && !(await Volume.obstacle())
  return createLoggerhead({ folder, count: nodeCount, hasDisk, command, settings: loggerheadSettings })
}

/** Returns whether the faults have caused an election. Throws if the clients get stuck or a node crashes. */
async function playFaults(
  plan: readonly string[],
  stage: Stage,
  workload: Workload,
  { draw, report }: TrialOptions,
): Promise<boolean> {
  const { cluster } = stage
  const sumEpochs = async () =>
    (await findPartitions(stage, workload.topics)).reduce((sum, { leaderEpoch }) => sum + leaderEpoch, 0)
  // Bounces run concurrently with the faults, so sharing a generator would make both depend on timing.
  const clientDraw = drawFrom(draw(2 ** 31))
  const before = await sumEpochs()
  for (const name of plan) {
    const fault = faults[name]!
    const obstacle = fault.obstacle?.(cluster)
    if (obstacle) {
      report.skip(name, obstacle)
      continue
    }
    const effects = await Promise.all([
      fault.play(sceneOf(stage, workload.topics, draw)),
      sleep(clientDraw(bounceMsMax)).then(() => workload.bounceClient?.(clientDraw)),
    ])
    await workload.progress()
    for (const node of cluster.nodes) {
      const problem = await node.unwantedEnd()
      if (problem) throw new Error(problem)
    }
    report.pass(`progress after ${name}: ${effects.filter(Boolean).join('; ')}`)
  }
  const elections = (await sumEpochs()) - before
  report.judge(
    `the faults have hit: leader epochs rose by ${elections}`,
    elections > 0 ? [] : ['no election'],
  )
  return elections > 0
}

async function playControl(cluster: Cluster, workload: Workload, report: Report): Promise<boolean> {
  await rollBack(cluster, () => workload.progress())
  // Clients may never recover from this. Kubernetes' traffic keeps expecting the revisions that were lost.
  await workload.progress().catch(error => console.log(`        after the rollback: ${error}`))
  const { violations, hasFoundLoss } = await workload.finish()
  report.judge('the checks detect that all nodes were rolled back', hasFoundLoss ? [] : ['no loss was found'])
  for (const [guarantee, [first]] of Object.entries(violations))
    if (first) console.log(`        violated: ${guarantee}: ${first}`)
  return hasFoundLoss
}

function judge({ violations, counts }: Verdict, report: Report): boolean {
  for (const [guarantee, problems] of Object.entries(violations)) report.judge(guarantee, problems)
  const texts = Object.entries(counts).map(([what, count]) => `${count} ${what}`)
  console.log(`        ${texts.join(', ')}`)
  return Object.values(violations).every(problems => problems.length === 0)
}

function sceneOf(stage: Stage, topics: readonly string[], draw: Draw): Scene {
  const fixture = { cluster: stage.cluster, draw, spared: undefined }
  const findLeader = async () => {
    const partitions = await findPartitions(stage, topics)
    const { leader } = partitions[draw(partitions.length)]!
    return stage.cluster.nodes.find(({ id }) => id === leader) ?? anyNode(fixture)
  }
  return { ...fixture, topics, findLeader }
}

/** Returns the partitions of the topics as soon as all of them have a leader. */
function findPartitions({ addresses }: Stage, topics: readonly string[]) {
  return withClient(addresses, client => {
    const findLed = async () => {
      const partitions = (await client.refresh(topics).catch(() => [])).flatMap(topic => topic.partitions)
      return partitions.length > 0 && partitions.every(({ leader }) => leader >= 0) && partitions
    }
    return until('every partition to have a leader', findLed, progressMs, 200)
  })
}

async function cleanUp({ cluster, folder }: Stage, isKept: boolean): Promise<void> {
  await killAll(cluster.nodes)
  // The small disks vanish when the cluster ends.
  for (const { id, disk, logFolder } of cluster.nodes)
    if (isKept && disk) await cp(logFolder, join(folder, `node-${id}`, 'data'), { recursive: true })
  await cluster.end()
  if (isKept) console.log(`        logs, data directories and history are in ${folder}`)
  else await rm(folder, { recursive: true, force: true })
}
