/** `loggerhead group seek`: moves the offsets of a group without members. */
import { readInputFile } from '../../../base/node/input-file.ts'
import { commitOffsets, type PartitionOffset } from '../../../client/group-offsets.ts'
import { offsetsOfGroup, wholeTopics } from '../../../client/groups.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { offsetsAt, readBounds, type SeekTarget } from '../../../client/offsets.ts'
import { setUpShareGroup } from '../../../client/share/group-defaults.ts'
import { alterShareOffsets } from '../../../client/share/share-offsets.ts'
import { sortPartitions, type TopicPartition, topicPartitionKey } from '../../../client/topic-partition.ts'
import type { ClusterFlags, ClusterRun } from '../../connect/cluster-flags.ts'
import { InputError, UsageError } from '../../failure.ts'
import { findGroup, requireGroup, unknownGroup } from '../../group-names.ts'
import { printResult } from '../../output/results.ts'
import { namesText, partitionName, tableLines } from '../../output/table.ts'
import { parseOffsetRange } from '../../records/offset-range.ts'
import { requirePartitions, requireTopics } from '../../topic-names.ts'

interface SeekOptions extends ClusterFlags {
  to?: string
  toGroup?: string
  toFile?: string
  topics?: string
  share?: boolean
  dry?: boolean
}

export async function seekGroup(run: ClusterRun<SeekOptions>, name: string): Promise<void> {
  const { client, options } = run
  const place = placeFrom(options, client.clock.wall())
  const group = await findGroup(client, name)
  const count = group?.members.length ?? 0
  if (count > 0)
    throw new InputError(
      `group ${name} has ${count} ${count === 1 ? 'member' : 'members'}: stop them first, or they will overwrite the new offsets`,
    )
  if (options.share && group && group.type !== 'share')
    throw new InputError(`--share: ${name} is a ${group.type} group, and cannot become a share group`)
  const before = group ? await offsetsOfGroup(client, group) : []
  if (!group && options.topics === undefined && place) return unknownGroup(client, name)
  const wanted = place
    ? await offsetsOf(client, await partitionsFrom(client, name, options, before), place)
    : await offsetsFrom(client, options)
  const offsets = sortPartitions(await withinBounds(run, onlyTopics(wanted, options)))
  if (options.toGroup !== undefined) await warnSkipped(run, options.toGroup, offsets)
  const store = options.share || group?.type === 'share' ? alterShareOffsets : commitOffsets
  if (options.share && !group && !options.dry)
    await setUpShareGroup(client, { group: name, topics: [...new Set(offsets.map(({ topic }) => topic))] })
  if (!options.dry) await store(client, name, offsets)
  await printMoves(run, before, offsets)
}

/**
 * Returns the position that `--to` names, or undefined if the offsets come from a file or from another group.
 */
function placeFrom({ to, toGroup, toFile }: SeekOptions, nowMs: number): SeekTarget | undefined {
  if ([to, toGroup, toFile].filter(one => one !== undefined).length !== 1)
    throw new UsageError('group seek requires one of --to, --to-group and --to-file')
  if (to === undefined) return undefined
  const { from, until } = parseOffsetRange(to, nowMs)
  if (until) throw new UsageError(`--to ${to}: must be one offset`)
  return from
}

async function partitionsFrom(
  client: KafkaClient,
  name: string,
  { topics }: SeekOptions,
  committed: readonly PartitionOffset[],
): Promise<readonly TopicPartition[]> {
  if (topics === undefined) {
    if (committed.length > 0) return wholeTopics(client, committed)
    throw new InputError(`group ${name} has no offsets: specify the topics with --topics`)
  }
  return requirePartitions(client, topics.split(','))
}

async function offsetsOf(
  client: KafkaClient,
  partitions: readonly TopicPartition[],
  place: SeekTarget,
): Promise<PartitionOffset[]> {
  const bounds = await readBounds(client, partitions)
  const offsets = await offsetsAt(client, bounds, place)
  return bounds.map(({ topic, partition }, at) => ({ topic, partition, offset: offsets[at]! }))
}

async function offsetsFrom(
  client: KafkaClient,
  { toGroup, toFile }: SeekOptions,
): Promise<PartitionOffset[]> {
  if (toFile !== undefined) {
    const text = (await readInputFile(toFile)).toString('utf8')
    const offsets = parseSeekList(text, toFile)
    await requireTopics(
      client,
      offsets.map(({ topic }) => topic),
    )
    return offsets
  }
  const offsets = await offsetsOfGroup(client, await requireGroup(client, toGroup!))
  return offsets.length > 0 ? offsets : unknownGroup(client, toGroup!)
}

/**
 * Parses a file of offsets. Each line has the form `topic:partition:offset`. Spaces are accepted in place of
 * the colons, as in the files of Redpanda's `rpk`. `#` begins a comment.
 */
export function parseSeekList(text: string, path: string): PartitionOffset[] {
  const offsets = text.split('\n').flatMap((line, at) => {
    const content = line.replace(/#.*/, '').trim()
    if (content === '') return []
    const match = /^([^\s:]+)(?:\s*:\s*|\s+)(\d{1,9})(?:\s*:\s*|\s+)(\d{1,15})$/.exec(content)
    if (!match)
      throw new InputError(`${path}:${at + 1}: must be topic:partition:offset, such as greetings:0:47`)
    return [{ topic: match[1]!, partition: Number(match[2]), offset: Number(match[3]) }]
  })
  if (offsets.length === 0) throw new InputError(`${path}: the file contains no offsets`)
  return offsets
}

function onlyTopics(offsets: readonly PartitionOffset[], options: SeekOptions): PartitionOffset[] {
  const names = options.topics?.split(',')
  const missing = names?.find(name => !offsets.some(({ topic }) => topic === name))
  if (missing !== undefined)
    throw new InputError(`${options.toGroup ?? options.toFile} has no offsets for the topic ${missing}`)
  return offsets.filter(({ topic }) => names === undefined || names.includes(topic))
}

/**
 * Replaces each offset that is outside its partition by the partition's start or end, whichever is nearer.
 * Otherwise consumers would ignore the offset, and begin where their own `auto.offset.reset` says.
 */
async function withinBounds(
  { client, terminal }: ClusterRun,
  offsets: readonly PartitionOffset[],
): Promise<PartitionOffset[]> {
  const bounds = await readBounds(client, offsets)
  return offsets.map(({ topic, partition, offset }, at) => {
    const { start, end } = bounds[at]!
    const inside = Math.min(Math.max(offset, start), end)
    if (inside !== offset)
      terminal.note(
        `${topic}-${partition} has offsets ${start} to ${end}: using ${inside} instead of ${offset}`,
      )
    return { topic, partition, offset: inside }
  })
}

/** Names the partitions that cannot be moved, because the other group has no offset to copy. */
async function warnSkipped(
  { client, terminal }: ClusterRun,
  other: string,
  offsets: readonly PartitionOffset[],
): Promise<void> {
  const copied = new Set(offsets.map(topicPartitionKey))
  const skipped = (await wholeTopics(client, offsets)).filter(one => !copied.has(topicPartitionKey(one)))
  if (skipped.length > 0)
    terminal.note(`not moved, because ${other} has no offset there: ${namesText(skipped.map(partitionName))}`)
}

async function printMoves(
  run: ClusterRun<SeekOptions>,
  before: readonly PartitionOffset[],
  offsets: readonly PartitionOffset[],
): Promise<void> {
  const prior = new Map(before.map(one => [topicPartitionKey(one), one.offset]))
  const moves = offsets.map(({ topic, partition, offset }) => ({
    topic,
    partition,
    priorOffset: prior.get(topicPartitionKey({ topic, partition })) ?? null,
    offset,
  }))
  await printResult(run, moves, () =>
    tableLines(
      ['TOPIC', 'PARTITION', 'BEFORE', run.options.dry ? 'WOULD BE' : 'NOW'],
      moves.map(({ topic, partition, priorOffset, offset }) => [topic, partition, priorOffset, offset]),
    ),
  )
}
