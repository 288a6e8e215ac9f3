/** `loggerhead restore --topic`: copies the committed records of one topic into a running cluster. */
import { findExpiring, keptLines, settleExpiry } from '../../../backup/expired-records.ts'
import {
  compareTarget,
  copyRecords,
  ForeignRecordsError,
  newProducerId,
  type PartitionSurvey,
  surveyPartitions,
} from '../../../backup/restore/partition-copy.ts'
import type { RestorePlan } from '../../../backup/restore/restore-plan.ts'
import { type BackupPartition, isSkewed, readTopic } from '../../../backup/restore/stored-topic.ts'
import { NodeDisk } from '../../../base/node/node-disk.ts'
import { forEachConcurrently } from '../../../base/semaphore.ts'
import { type AdminConfigChange, alterConfigs, describeConfigs } from '../../../client/admin/configs.ts'
import { findGroup, listGroups } from '../../../client/groups.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { type OffsetBounds, readBounds } from '../../../client/offsets.ts'
import { createOwnTopics } from '../../../client/own-topics.ts'
import { scheduleTopicOf } from '../../../client/queue/schedules/schedule-topic.ts'
import {
  type AdminNewTopic,
  type CreatedTopic,
  createTopics,
  inheritedFactorOf,
  probeDefaults,
  waitForMetadata,
} from '../../../client/topics.ts'
import {
  ConfigResourceCode,
  type TopicImage,
  targetNodesOf,
} from '../../../cluster/metadata/metadata-image.ts'
import { ErrorCode, KafkaError } from '../../../protocol/errors.ts'
import { isSystemTopic } from '../../../protocol/internal/topic-names.ts'
import { isImplicitConfig } from '../../../protocol/queue-topics.ts'
import { isSchemaSetting } from '../../../settings/schema-settings.ts'
import { topicSettings } from '../../../settings/topic-settings.ts'
import type { ClusterRun } from '../../connect/cluster-flags.ts'
import type { ExpiredOption } from '../../expired-option.ts'
import { InputError } from '../../failure.ts'
import type { RootOptions } from '../../leave-root.ts'
import { printResult } from '../../output/results.ts'
import { namesText, pairLines, partitionsText, recordsText, timeText } from '../../output/table.ts'
import { parseSettingPair } from '../../repeated.ts'
import { readPlan, requireWhole, withProgress } from './shared-steps.ts'

export interface TopicRestoreOptions extends RootOptions, ExpiredOption {
  topic: string
  as?: string
  topicConfig: string[]
  dryRun?: boolean
  partial?: boolean
}

type Run = ClusterRun<TopicRestoreOptions>

const PARTITIONS_AT_ONCE = 4
const LONG_MAX = '9223372036854775807'
/** These name brokers or objects of the original topic. */
const NOT_COPIED = /\.throttled\.replicas$|^loggerhead\.remote\.(?:source|restore\.)/
/** These decide which records a topic keeps, so the copy must have the defaults of the original. */
const RETAINING = [
  'cleanup.policy',
  'retention.ms',
  'retention.bytes',
  'delete.retention.ms',
  'min.compaction.lag.ms',
  'max.compaction.lag.ms',
] as const

/** The settings with which a topic may refuse or change old records, and their values during the copy. */
const PERMISSIVE: readonly {
  name: string
  value: string
  isNeeded(present: string, survey: PartitionSurvey, nowMs: number): boolean
}[] = [
  { name: 'message.timestamp.type', value: 'CreateTime', isNeeded: present => present !== 'CreateTime' },
  { name: 'message.timestamp.before.max.ms', value: LONG_MAX, isNeeded: present => present !== LONG_MAX },
  {
    name: 'message.timestamp.after.max.ms',
    value: LONG_MAX,
    isNeeded: (present, { newestTimestamp }, nowMs) => newestTimestamp - nowMs > Number(present),
  },
  {
    name: 'max.message.bytes',
    value: '2147483647',
    isNeeded: (present, { batchBytesMax }) => batchBytesMax > Number(present),
  },
]

export async function restoreTopic(run: Run, paths: readonly string[]): Promise<void> {
  const { client, options } = run
  const place = { disk: new NodeDisk(), clock: client.clock }
  const plan = await readPlan(run, place, paths)
  const topic = findTopic(plan, options.topic)
  try {
    await readTopic(place, plan, topic, sources => copyTopic(run, plan, topic, sources))
  } catch (error) {
    if (!(error instanceof ForeignRecordsError)) throw error
    const name = options.as ?? topic.name
    const isOriginal = client.view.topicIdOf(name) === topic.topicId
    throw new InputError(
      isOriginal
        ? `${name} still exists, and a restore never writes to the original topic: restore it under ` +
            'another name with --as NAME'
        : `${error.message}, and a restore never mixes records: choose a new topic with --as NAME`,
    )
  }
}

function findTopic({ primary }: RestorePlan, name: string): TopicImage {
  if (isSystemTopic(name)) throw new InputError(`${name} is an internal topic: restore the whole cluster`)
  const topic = primary.metadata.findTopic(name)
  if (topic) return topic
  const names = Array.from(primary.metadata.topics, one => one.name).filter(one => !isSystemTopic(one))
  throw new InputError(
    `${primary.path} contains no topic ${name}: if it was deleted earlier, specify an older backup. It ` +
      `contains ${namesText(names.sort()) || 'no topics'}`,
  )
}

async function copyTopic(
  run: Run,
  plan: RestorePlan,
  topic: TopicImage,
  sources: readonly BackupPartition[],
) {
  const { client, terminal, options } = run
  const name = options.as ?? topic.name
  const gaps = sources.flatMap(({ gap }) => gap ?? [])
  if (isSkewed(plan, topic)) gaps.push(plan.skew!.text)
  requireWhole(run, gaps)
  const existing = await findTargets(run, name, sources)
  await requireNoWorkers(run, name)
  const defaults = existing ? new Map() : await readDefaults(run, name)
  const wanted = await newTopicOf(run, plan, topic, name, defaults)
  const progress = (step: string, total?: number) => ({ terminal, clock: client.clock, step, total })
  const survey = await withProgress(progress('checking'), onBytes => surveyPartitions(sources, onBytes))
  const present = existing?.reduce((sum, { end }) => sum + end, 0) ?? 0
  if (present > survey.records) throw new ForeignRecordsError(`${name} has more records than the backup`)
  const settings = existing ? await readSettings(run, name) : new Map([...defaults, ...wanted.configs])
  const kept = settleRetention(run, name, settings, sources, survey)
  const unlimited = Object.entries(kept.get(name) ?? {})
  for (const [key, value] of unlimited) wanted.configs.set(key, value)
  const { path, timeMs } = plan.primary
  const result = { backup: path, time: timeText(timeMs), topic: topic.name, target: name, gaps }
  const counts = { partitions: sources.length, records: survey.records, present }
  if (!options.json)
    await printResult(run, undefined, () => [
      ...pairLines([
        ['BACKUP', `${path} (${result.time})`],
        ['TOPIC', `${topic.name}: ${recordsText(survey.records)} in ${partitionsText(sources.length)}`],
        [
          'TARGET',
          existing
            ? `${name}, which already contains ${present} of them and keeps its settings`
            : describeNew(wanted),
        ],
      ]),
      '',
    ])
  if (!existing) await create(run, wanted)
  for (const line of keptLines(kept)) terminal.note(line)
  if (options.dryRun)
    return printResult(run, { ...result, ...counts, restored: false }, () => [
      'The topic can be restored. Nothing was changed.',
    ])
  await client.requireTopic(name)
  const resetSettings = await relaxSettings(run, wanted, survey, existing ? unlimited : [])
  const newId = await newProducerId(client)
  await withProgress(progress('copying', survey.bytes), onBytes =>
    forEachConcurrently(PARTITIONS_AT_ONCE, sources, source => {
      const empty = { topic: name, partition: source.index, start: 0, end: 0, producerId: undefined }
      const target = existing?.[source.index] ?? empty
      return copyRecords(client, source, { ...target, producerId: target.producerId ?? newId }, onBytes)
    }),
  )
  await resetSettings()
  await printResult(run, { ...result, ...counts, restored: true }, () => [
    `${name} contains ${recordsText(survey.records)} from the backup. Its offsets start at 0, and no group ` +
      'has committed offsets for it.',
  ])
}

/** Returns how far an earlier run has come in each partition, or undefined if the topic does not exist. */
async function findTargets({ client }: Run, topic: string, sources: readonly BackupPartition[]) {
  const [known] = await client.refresh([topic])
  if (!known || known.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) return undefined
  const { partitions } = await client.requireTopic(topic)
  if (partitions.length !== sources.length)
    throw new InputError(
      `${topic} has ${partitionsText(partitions.length)}, but the backup has ${sources.length}: choose a new topic with --as NAME`,
    )
  const bounds = await readBounds(
    client,
    sources.map(({ index }) => ({ topic, partition: index })),
  )
  const targets: (OffsetBounds & { producerId: number | undefined })[] = []
  for (const one of bounds)
    targets[one.partition] = { ...one, producerId: await compareTarget(client, sources[one.partition]!, one) }
  // Retention may have emptied some partitions of an interrupted copy. Then the others vouch for them.
  if (targets.some(({ end }) => end > 0) && targets.every(({ producerId }) => producerId === undefined))
    throw new ForeignRecordsError(`${topic} contained records that have since been deleted`)
  return targets
}

/**
 * A share group reads a topic that it waits for from its start, so it would repeat finished jobs. And a
 * worker would deliver each scheduled job whose cancellation or mark is not copied yet.
 */
async function requireNoWorkers({ client }: Run, name: string): Promise<void> {
  const isAffected = (topic: string) => topic === name || scheduleTopicOf(topic) === name
  for (const { group, type, state } of await listGroups(client)) {
    if (type !== 'share' || state === 'Empty') continue
    const described = await findGroup(client, group).catch(error => {
      if (!(error instanceof KafkaError && error.error.endsWith('AUTHORIZATION_FAILED'))) throw error
    })
    if (described?.members.some(({ subscription }) => subscription?.topics.some(isAffected)))
      throw new InputError(
        `nothing was changed, because the workers of ${group} would run old jobs of ${name} again: stop ` +
          'them until the restore has finished. Workers that were killed or that use HTTP remain members ' +
          'for up to 45 more seconds',
      )
  }
}

/** Returns the settings that a new topic would get. This needs no right to describe the brokers. */
async function readDefaults({ client }: Run, name: string): Promise<CreatedTopic['configs']> {
  const probe = { name, partitions: 1, replicationFactor: 1, configs: new Map() }
  return (await createTopics(client, [probe], { validateOnly: true }))[0]!.configs
}

async function readSettings({ client }: Run, name: string): Promise<CreatedTopic['configs']> {
  const described = await client.retry(() => describeConfigs(client, { type: 'topic', name }))
  return new Map(described.map(one => [one.name, one.value]))
}

async function newTopicOf(
  { client, options }: Run,
  { primary }: RestorePlan,
  topic: TopicImage,
  name: string,
  defaults: CreatedTopic['configs'],
) {
  const replicationFactor = await inheritedFactorOf(client, name, targetNodesOf(topic.partitions[0]!).length)
  const replicas =
    replicationFactor === -1 ? (await probeDefaults(client, name)).replicationFactor : replicationFactor
  const stored = [...primary.metadata.configsOf(ConfigResourceCode.TOPIC, topic.name)].filter(
    ([key, value]) =>
      !NOT_COPIED.test(key) &&
      !isImplicitConfig(key, value) &&
      !(key === 'min.insync.replicas' && Number(value) > replicas),
  )
  const oldDefaults = primary.metadata.configsOf(ConfigResourceCode.BROKER, '')
  const inherited = RETAINING.flatMap(key => {
    const value = oldDefaults.get(topicSettings[key].broker!)
    return value === undefined || value === defaults.get(key) ? [] : [[key, value] as const]
  })
  return {
    name,
    partitions: topic.partitions.length,
    replicationFactor,
    replicas,
    configs: new Map([...inherited, ...stored, ...givenConfigs(options)]),
  }
}

function describeNew({ name, replicas, configs }: AdminNewTopic & { replicas: number }): string {
  const settings = Array.from(configs, ([key, value]) => `, ${key}=${value}`).join('')
  return `${name}, a new topic with replication factor ${replicas}${settings}`
}

async function create({ client, terminal, options }: Run, wanted: AdminNewTopic) {
  const [created] = await createOwnTopics(client, [wanted], { validateOnly: options.dryRun === true })
  if (created!.error?.error === 'INVALID_CONFIG')
    terminal.note('--topic-config NAME=VALUE overrides a setting')
  if (created!.error) throw created!.error
  if (!options.dryRun) await waitForMetadata(client, [wanted.name], ({ errorCode }) => errorCode === 0)
}

/** Returns the settings that the target needs to keep the records, if the user wants that. */
function settleRetention(
  { client, options }: Run,
  name: string,
  settings: CreatedTopic['configs'],
  sources: readonly BackupPartition[],
  { oldestTimestamp }: PartitionSurvey,
) {
  const configs = Object.fromEntries(Array.from(settings, ([key, value]) => [key, value ?? '']))
  // The copy gets other segments than the original, so its first one may be of any size.
  const parts = sources.map(({ bytes }) => ({ retainedFromMs: oldestTimestamp, remainingBytes: bytes - 1 }))
  const expiring = findExpiring(name, configs, parts, client.clock.wall())
  return settleExpiry(expiring ? [expiring] : [], options.expired, givenConfigs(options))
}

function givenConfigs({ topicConfig }: TopicRestoreOptions): Map<string, string> {
  return new Map(topicConfig.map(pair => parseSettingPair(pair, '--topic-config')))
}

/**
 * Returns the value that suspends a rule of the original topic, if the rule may refuse its records. They
 * can be older than the rule, and a copy with another name has no subjects.
 */
function suspensionOf(name: string, value: string, { hasNullKeys }: PartitionSurvey): string | undefined {
  if (isSchemaSetting(name) && value === 'true') return 'false'
  // No policy at all, because `delete` would apply a retention that the topic may never have had.
  return name === 'cleanup.policy' && value.includes('compact') && hasNullKeys ? '' : undefined
}

/**
 * Lets the topic accept the records as they are. Returns the function that undoes this, except for the
 * `lasting` settings.
 */
async function relaxSettings(
  { client }: Run,
  wanted: AdminNewTopic,
  survey: PartitionSurvey,
  lasting: readonly [string, string][],
) {
  const resource = { type: 'topic', name: wanted.name } as const
  const described = await client.retry(() => describeConfigs(client, resource))
  const present = new Map(described.map(one => [one.name, one]))
  const nowMs = client.clock.wall()
  const [relaxing, resetting]: [AdminConfigChange[], AdminConfigChange[]] = [[], []]
  const changeOf = (name: string, value: string | null = null) =>
    ({ operation: value === null ? 'delete' : 'set', name, value }) as const
  for (const [name, value] of lasting) relaxing.push(changeOf(name, value))
  for (const { name, value, isNeeded } of PERMISSIVE) {
    const { value: now = null, source } = present.get(name) ?? {}
    if (now !== null && isNeeded(now, survey, nowMs)) {
      // After an interruption, only the backup and the command line still know the value.
      if (source === 'topic' && wanted.configs.get(name) !== now)
        throw new InputError(
          `${name} of ${wanted.name} must be suspended during the copy: add --topic-config ${name}=${now}, ` +
            'so that it is also restored after an interruption',
        )
      relaxing.push(changeOf(name, value))
      resetting.push(changeOf(name, source === 'topic' ? now : null))
    } else if (now === value && source === 'topic' && wanted.configs.get(name) !== value)
      resetting.push(changeOf(name, wanted.configs.get(name))) // an interrupted run has left this value
  }
  for (const [name, value] of wanted.configs) {
    const [suspended, now] = [suspensionOf(name, value, survey), present.get(name)?.value]
    // An existing topic with a third value keeps it.
    if (suspended === undefined || (now !== value && now !== suspended)) continue
    relaxing.push(changeOf(name, suspended))
    resetting.push(changeOf(name, value))
  }
  const alter = async (changes: readonly AdminConfigChange[]) => {
    const error = changes.length > 0 && (await alterConfigs(client, resource, changes))
    if (error) throw error
  }
  await alter(relaxing)
  await waitForSettings(client, wanted.name, relaxing)
  return () => alter(resetting)
}

/** Waits until the leaders use these values. One that lags could otherwise replace the first timestamps. */
async function waitForSettings(client: KafkaClient, name: string, changes: readonly AdminConfigChange[]) {
  if (changes.length === 0) return
  await client.retry(async () => {
    await client.refresh([name])
    const { partitions } = await client.requireTopic(name)
    for (const nodeId of new Set(partitions.map(({ leader }) => leader))) {
      const known = await describeConfigs(client, { type: 'topic', name }, null, nodeId)
      if (!changes.every(change => known.some(one => one.name === change.name && one.value === change.value)))
        throw new KafkaError(
          'REQUEST_TIMED_OUT',
          `broker ${nodeId} has not applied the new settings of ${name}`,
        )
    }
  })
}
