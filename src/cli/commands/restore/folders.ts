/** `loggerhead restore` without `--topic`: checks the backups, shows the plan, and fills the data folders. */
import { SNAPSHOT_COPY } from '../../../backup/backup.ts'
import { replicaKey } from '../../../backup/backup-manifest.ts'
import { EXPIRY_SETTINGS, expiryText, keptLines, settleExpiry } from '../../../backup/expired-records.ts'
import { findExpiringTopics } from '../../../backup/expired-segments.ts'
import {
  inspectTargets,
  listNeeded,
  type RestoreTarget,
  restoreFolders,
} from '../../../backup/restore/restore-folders.ts'
import { findSource, type RestorePlan, ROUND_MS_MAX } from '../../../backup/restore/restore-plan.ts'
import type { Clock } from '../../../base/clock.ts'
import type { Disk } from '../../../base/disk.ts'
import { findLink, mayFill } from '../../../base/node/file-owner.ts'
import { NodeClock } from '../../../base/node/node-clock.ts'
import { NodeDisk } from '../../../base/node/node-disk.ts'
import { NodeRandom } from '../../../base/node/node-random.ts'
import { processUserId } from '../../../base/runtime.ts'
import { ConfigResourceCode, type TopicImage } from '../../../cluster/metadata/metadata-image.ts'
import { isTiered } from '../../../cluster/metadata/tier-table.ts'
import { synonymsOf } from '../../../settings/broker-settings.ts'
import type { Config } from '../../../settings/load.ts'
import { topicSettings } from '../../../settings/topic-settings.ts'
import { checkDirectory } from '../../../storage/directory/check.ts'
import { folderName } from '../../../storage/log/segment-names.ts'
import { type ConfigOptions, folderConfigFrom } from '../../config-options.ts'
import type { ExpiredOption } from '../../expired-option.ts'
import { InputError } from '../../failure.ts'
import { leaveRoot, type RootOptions } from '../../leave-root.ts'
import { parseCount } from '../../numbers.ts'
import { durationText } from '../../output/progress.ts'
import { ReadProgress } from '../../output/read-progress.ts'
import { printResult } from '../../output/results.ts'
import { bytesText, namesText, pairLines, partitionsText, timeText } from '../../output/table.ts'
import type { CommandRun, Terminal } from '../../terminal.ts'
import { readPlan, requireWhole, withProgress } from './shared-steps.ts'

export interface FolderRestoreOptions extends ConfigOptions, RootOptions, ExpiredOption {
  nodes?: string
  workers?: string
  dryRun?: boolean
  partial?: boolean
  json?: boolean
}

type Run = CommandRun<FolderRestoreOptions>

export async function restoreBrokers(run: Run, paths: readonly string[]): Promise<void> {
  const { terminal, options } = run
  const [disk, clock] = [new NodeDisk(), new NodeClock({ keepsAlive: true })]
  const expiryDefaults = EXPIRY_SETTINGS.flatMap(name => synonymsOf(topicSettings[name].broker!))
  const config = await folderConfigFrom(options, expiryDefaults)
  const logDirs = config.logDirs.map(name => disk.absolute(name))
  await leaveRoot(run, logDirs)
  const plan = await readPlan(run, { disk, clock }, paths)
  const targets = findTargets(config, logDirs, options, plan)
  const roots = targets.flatMap(({ roots }) => roots)
  await leaveRoot(run, roots)
  await requireNoLinks(disk, plan)
  const bytes = await inspectTargets(disk, plan, targets)
  const own = plan.backups.filter(backup => targets.some(({ nodeId }) => nodeId === backup.nodeId))
  const steps = await nextSteps(disk, plan, run)
  const summary = summaryOf(plan, targets)
  if (bytes === undefined) {
    const lines = ['This backup has already been restored. Next:', ...steps]
    return printResult(run, { ...summary, restored: true, steps }, () => lines)
  }
  if (!options.dryRun && own.length > 0) await requireAccess(roots)
  const expiring = await findExpiringIn(disk, plan, config, clock.wall())
  // A dry run also verifies backups on a schedule, and most of them have some expired records.
  const isUndecided = options.dryRun && options.expired === undefined && expiring.length > 0
  if (isUndecided) terminal.note(`a restore requires a choice, because ${expiryText(expiring)}`)
  const topicConfigs = settleExpiry(isUndecided || own.length === 0 ? [] : expiring, options.expired)
  const planned = planLines(plan, targets, bytes)
  if (!options.json) await printResult(run, undefined, () => [...planned, ''])
  const checked = (options.dryRun ? plan.backups : own).flatMap(({ folders }) => folders)
  const gaps = [...gapsOf(plan), ...(await findDamage(disk, clock, terminal, checked))]
  requireWhole(run, gaps)
  if (plan.skew?.needsConsent === false) terminal.note(plan.skew.text)
  if (plan.point)
    terminal.note(`all partitions return to the time of ${plan.primary.path}, without any later records`)
  for (const { path, problems } of plan.backups)
    if (problems.length > 0) terminal.note(`${path} had a problem when it was created: ${problems[0]}`)
  for (const line of keptLines(topicConfigs)) terminal.note(line)
  const result = { ...summary, bytes, gaps, restored: !options.dryRun, steps }
  if (options.dryRun)
    return printResult(run, result, () => ['The backup can be restored. Nothing was changed.'])
  await withProgress({ terminal, clock, step: 'copying', total: bytes }, onBytes => {
    const reading = new ReadProgress(disk, terminal, clock)
    const work = {
      disk: reading.disk,
      clock,
      random: new NodeRandom(),
      topicConfigs,
      onBytes,
      onCopied: (copied: readonly string[]) => void reading.begin('preparing', copied),
    }
    return restoreFolders(work, plan, targets).finally(() => reading.end())
  })
  if (own.length > 0 && processUserId() === 0)
    terminal.note(
      `the files are owned by root. If the broker runs as another user: chown -R USER: ${roots.join(' ')}`,
    )
  const outcome = own.length > 0 ? 'The backup was restored.' : 'This broker needs no data from the backup.'
  await printResult(run, result, () => [`${outcome} Next:`, ...steps])
}

/** Returns the brokers that `loggerhead start` would run with the same options. */
function findTargets(
  config: Config,
  roots: readonly string[],
  options: FolderRestoreOptions,
  { primary, backups }: RestorePlan,
): RestoreTarget[] {
  const { nodes, workers } = options
  if (nodes !== undefined || workers !== undefined) {
    const length = nodes === undefined ? parseCount(workers!, '--workers') : parseCount(nodes, '--nodes')
    const firstId = nodes === undefined ? config.nodeId : 1
    const left = nodes === undefined ? undefined : backups.find(({ nodeId }) => nodeId > length)
    if (left) throw new InputError(`${left.path} belongs to broker ${left.nodeId}, but --nodes is ${length}`)
    return Array.from({ length }, (_, index) => ({
      nodeId: firstId + index,
      roots: roots.map(root => `${root}/${index + 1}`),
    }))
  }
  const hasId = config.isGiven('node.id') || config.isGiven('broker.id')
  if (!hasId && backups.length > 1)
    throw new InputError(
      `the backups belong to brokers ${namesText(backups.map(one => one.nodeId))}: specify which broker ` +
        'this is with --config FILE or --set node.id=ID. To restore all brokers on this machine, add ' +
        '--nodes or --workers',
    )
  // Hosts often share one file, and get their ids from a service's environment, which this shell lacks.
  if (!hasId && primary.hasOthers && options.config.length > 0)
    throw new InputError(
      `${options.config.at(-1)} has no node.id, and this backup can only be restored to broker ` +
        `${primary.nodeId}: specify which broker this is with --set node.id=ID`,
    )
  const nodeId = hasId ? config.nodeId : primary.nodeId
  if (nodeId !== primary.nodeId && !primary.hasOthers)
    throw new InputError(
      `${primary.path} is the backup of broker ${primary.nodeId}, which was a single node, but node.id is ` +
        `${nodeId}: set node.id=${primary.nodeId}`,
    )
  return [{ nodeId, roots }]
}

function findExpiringIn(disk: Disk, plan: RestorePlan, config: Config, nowMs: number) {
  const folderOf = (topic: TopicImage, index: number) => {
    const stored = findSource(plan.backups, topic, index)?.backup.replicas.get(
      replicaKey(topic.topicId, index),
    )
    return stored && `${stored.root}/${folderName(topic.name, index)}`
  }
  return findExpiringTopics({ disk, nowMs, config, metadata: plan.primary.metadata, folderOf })
}

/** Fails before the check of the backup, which may take hours. */
async function requireAccess(roots: readonly string[]): Promise<void> {
  const id = processUserId()
  if (id === undefined) return
  for (const root of roots)
    if (!(await mayFill(root)))
      throw new InputError(
        `user id ${id} has no permission to write to ${root}: as root, run install -d -o ${id} -m 700 ` +
          `${root}`,
      )
}

/** A link would bring files into the data folder that are no part of the backup. */
async function requireNoLinks(disk: Disk, { backups }: RestorePlan): Promise<void> {
  for (const { root } of backups.flatMap(({ folders }) => folders))
    for (const name of await listNeeded(disk, root)) {
      const link = await findLink(`${root}/${name}`)
      if (link)
        throw new InputError(
          `${link} is a symbolic link, which loggerhead backup never creates. If you created it, replace ` +
            'it with the files that it points to',
        )
    }
}

/** Describes what the backups lack as a set. */
function gapsOf({ backups, missing, unfilled, skew }: RestorePlan): string[] {
  const gaps = skew?.needsConsent ? [skew.text] : []
  if (missing.length > 0)
    gaps.push(
      `no backup contains ${partitionsText(missing.length)}, which would lose all records: ` +
        `${namesText(missing)}. Specify the backups of the other brokers and log directories too`,
    )
  if (unfilled.length > 0)
    gaps.push(
      `${partitionsText(unfilled.length)} may be missing records, because the broker was still replicating ` +
        `them from the other brokers: ${namesText(unfilled)}`,
    )
  const byTime = backups.toSorted((a, b) => a.timeMs - b.timeMs)
  const [oldest, newest] = [byTime[0]!, byTime.at(-1)!]
  if (newest.timeMs - oldest.timeMs > ROUND_MS_MAX)
    gaps.push(
      `${oldest.path} is ${durationText(newest.timeMs - oldest.timeMs)} older than ${newest.path}. Specify ` +
        'backups that were created together',
    )
  return gaps
}

/** Reads every file of some folders, as `loggerhead check` does. */
async function findDamage(
  disk: Disk,
  clock: Clock,
  terminal: Terminal,
  folders: readonly { root: string }[],
): Promise<string[]> {
  const progress = new ReadProgress(disk, terminal, clock)
  const roots = folders.map(({ root }) => root)
  const found: string[] = []
  try {
    void progress.begin('checking', roots)
    for (const root of roots)
      for await (const { kind, file, position, reason } of checkDirectory(progress.disk, root)) {
        if (kind === 'damage') found.push(`${file} is corrupt at position ${position}: ${reason}`)
        if (kind === 'missing') found.push(`${file} is missing ${reason}`)
      }
  } finally {
    progress.end()
  }
  return found
}

function summaryOf({ primary, backups }: RestorePlan, targets: readonly RestoreTarget[]) {
  const { metadata } = primary
  return {
    cluster: primary.cluster,
    topics: [...metadata.topics].length,
    partitions: metadata.counts.partitions,
    backups: backups.map(({ path, nodeId, timeMs }) => ({ path, broker: nodeId, time: timeText(timeMs) })),
    brokers: targets.map(({ nodeId, roots }) => {
      return { id: nodeId, folders: roots, backup: backups.find(one => one.nodeId === nodeId)?.path ?? null }
    }),
  }
}

function planLines(plan: RestorePlan, targets: readonly RestoreTarget[], bytes: number): string[] {
  const { cluster, topics, partitions, backups, brokers } = summaryOf(plan, targets)
  return pairLines([
    ...backups.map(({ path, broker, time }) => ['BACKUP', `${path} (broker ${broker}, ${time})`] as const),
    [
      'CONTENTS',
      `${topics} ${topics === 1 ? 'topic' : 'topics'}, ${partitionsText(partitions)} of ${cluster}`,
    ],
    ...brokers.map(
      ({ id, folders, backup }) =>
        [
          `BROKER ${id}`,
          `${folders} ${backup ? 'is restored from its backup' : 'starts empty, and is filled by the cluster'}`,
        ] as const,
    ),
    ['TO COPY', bytesText(bytes)],
  ])
}

async function nextSteps(
  disk: Disk,
  { primary, backups, skew }: RestorePlan,
  { terminal: { command }, options: { nodes, workers } }: Run,
): Promise<string[]> {
  const { metadata, hasOthers } = primary
  const restored = backups.map(({ nodeId }) => nodeId)
  const empty = [...metadata.registrations.keys()].filter(id => !restored.includes(id)).sort((a, b) => a - b)
  const brokers = (ids: readonly number[]) => `${ids.length === 1 ? 'broker' : 'brokers'} ${namesText(ids)}`
  const local = nodes ? `--nodes ${nodes}` : workers && `--workers ${workers}`
  const start =
    local && `Start the brokers with the same options as this command: ${command} start ${local} …`
  const steps = hasOthers
    ? [
        `Check that ${brokers(restored)} ${restored.length === 1 ? 'is' : 'are'} restored${empty.length > 0 ? `, and that ${brokers(empty)} will start empty` : ''}. Do not restore any other backup.`,
        start ?? 'Start all brokers with the same settings as before, in any order.',
        `Wait until all replicas have caught up: ${command} cluster health --exit-when-healthy --timeout ` +
          '3600',
      ]
    : [start ?? 'Start the broker with the same settings as before.']
  if (!hasOthers && Number(nodes) > 1)
    steps.push(
      `Replicate the topics to the new brokers: ${command} cluster balance --replicas ` +
        `${Math.min(Number(nodes), 3)}`,
    )
  const topics = [...metadata.topics]
  if (topics.some(({ name }) => isTiered(metadata.configsOf(ConfigResourceCode.TOPIC, name))))
    steps.push(
      `If the original cluster is permanently shut down, take over its tiered storage: ${command} remote ` +
        'adopt',
    )
  const snapshot = `${primary.folders[0]!.root}/${SNAPSHOT_COPY}`
  if (skew && (await disk.exists(snapshot)))
    steps.push(`Restore the regions of the key-value store: ${command} kv restore --replace ${snapshot}`)
  return steps.map((step, index) => `${index + 1}. ${step}`)
}
