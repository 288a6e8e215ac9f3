/**
 * Formats and parses the names of folders and files in a log directory. The names are Kafka's. Every name is
 * checked here before it becomes part of a path.
 *
 * A partition's folder is `TOPIC-N`. A folder that will be removed is `TOPIC-N.<32 hex digits>-delete`. If
 * this name would exceed 255 bytes, the topic in it is shortened. A segment's files are named after its base
 * offset, in 20 digits. Files that are being created or removed have a second suffix.
 */
import { invariant } from '../../base/assert.ts'

export const SEGMENT_SUFFIXES = [
  '.log',
  '.index',
  '.timeindex',
  '.txnindex',
  '.snapshot',
  '.guard',
  '.keys',
] as const
export type SegmentSuffix = (typeof SEGMENT_SUFFIXES)[number]

/**
 * The second suffix of a file:
 * - `.cleaned`: compaction is still writing the file
 * - `.swap`: the file is complete, and will replace an older one
 * - `.deleted`: the file will be removed
 */
export type SegmentStage = '.cleaned' | '.swap' | '.deleted'

export interface SegmentName {
  /**
   * The segment's base offset. For a producer snapshot, the first offset that the snapshot does not cover.
   */
  baseOffset: number
  suffix: SegmentSuffix
  /** Second suffix of the file's name. Undefined for a file in use, which has only one suffix. */
  stage?: SegmentStage
}

/**
 * The stage of a folder:
 * - `live`: the folder is in use
 * - `delete`: the folder will be removed
 * - `future`: the folder is an unfinished copy from another log directory
 * - `stray`: the folder belongs to a partition that the cluster does not know
 * - `broken`: the folder is damaged, and is deleted when another copy has taken its place
 */
export type FolderStage = 'live' | 'delete' | 'future' | 'stray' | 'broken'

export interface FolderName {
  /** Name of the topic. It may be shortened, unless `stage` is `live`. */
  topic: string
  partition: number
  stage: FolderStage
}

const TOPIC_LENGTH_MAX = 249

/** Returns whether a name is short enough for a topic. No index of topics needs to keep a longer one. */
export function fitsTopicName(name: string): boolean {
  return name.length <= TOPIC_LENGTH_MAX
}
const NAME_LENGTH_MAX = 255
const PARTITION_MAX = 0x7fff_ffff
const SEGMENT_NAME =
  /^(\d{20})(\.log|\.index|\.timeindex|\.txnindex|\.snapshot|\.guard|\.keys)(\.cleaned|\.swap|\.deleted)?$/
const LIVE_FOLDER = /^([a-zA-Z0-9._-]+)-(0|[1-9]\d{0,9})$/
const OTHER_FOLDER = /^([a-zA-Z0-9._-]*)-(0|[1-9]\d{0,9})\.[0-9a-f]{32}-(delete|future|stray|broken)$/

/** Returns the name of a segment's file. */
export function segmentName(
  baseOffset: number,
  suffix: SegmentSuffix,
  stage: SegmentStage | '' = '',
): string {
  invariant(Number.isSafeInteger(baseOffset) && baseOffset >= 0, `not an offset: ${baseOffset}`)
  return `${String(baseOffset).padStart(20, '0')}${suffix}${stage}`
}

/** Parses the name of a segment's file. Returns undefined for any other name. */
export function parseSegmentName(name: string): SegmentName | undefined {
  const match = SEGMENT_NAME.exec(name)
  if (!match) return undefined
  const baseOffset = Number(match[1])
  if (!Number.isSafeInteger(baseOffset)) return undefined
  const suffix = match[2] as SegmentSuffix
  const stage = match[3] as SegmentStage | undefined
  return stage === undefined ? { baseOffset, suffix } : { baseOffset, suffix, stage }
}

/** Returns the base offsets of the segments in use among the names of a folder, in the order of the names. */
export function segmentBasesIn(names: readonly string[]): number[] {
  return offsetsIn(names, '.log')
}

/** Works like `segmentBasesIn`, for producer snapshots. */
export function snapshotOffsetsIn(names: readonly string[]): number[] {
  return offsetsIn(names, '.snapshot')
}

function offsetsIn(names: readonly string[], suffix: SegmentSuffix): number[] {
  return names
    .map(parseSegmentName)
    .flatMap(file => (file?.suffix === suffix && !file.stage ? file.baseOffset : []))
}

/**
 * Parses the file name at the end of a path. Throws if it is not the name of a segment's file, because the
 * file cannot be read without the base offset in its name.
 */
export function requireSegmentName(path: string): SegmentName {
  const parsed = parseSegmentName(path.slice(path.lastIndexOf('/') + 1))
  if (!parsed) throw new RangeError(`${path} is not a valid segment file name (20 digits and a known suffix)`)
  return parsed
}

/** Returns the name of a partition's folder. */
export function folderName(topic: string, partition: number): string {
  invariant(validateTopicName(topic) === undefined, `not a topic name: ${topic}`)
  invariant(
    Number.isInteger(partition) && partition >= 0 && partition <= PARTITION_MAX,
    `not a partition: ${partition}`,
  )
  return `${topic}-${partition}`
}

/** Returns the new name for a folder that will be removed. `uniqueId` has 32 hexadecimal digits. */
export function deletedFolderName(topic: string, partition: number, uniqueId: string): string {
  invariant(/^[0-9a-f]{32}$/.test(uniqueId), `not a unique id: ${uniqueId}`)
  const rest = `-${partition}.${uniqueId}-delete`
  return folderName(topic, partition).slice(0, Math.min(topic.length, NAME_LENGTH_MAX - rest.length)) + rest
}

/** Returns the folder name for an unfinished copy of a partition from another log directory. */
export function futureFolderName(topic: string, partition: number, uniqueId: string): string {
  return deletedFolderName(topic, partition, uniqueId).replace(/delete$/, 'future')
}

/** Returns the new name for a folder that belongs to no known topic. Such a folder is kept, but not used. */
export function strayFolderName(topic: string, partition: number, uniqueId: string): string {
  return deletedFolderName(topic, partition, uniqueId).replace(/delete$/, 'stray')
}

/** Returns the new name for a damaged folder whose replica is being replaced. */
export function brokenFolderName(topic: string, partition: number, uniqueId: string): string {
  return deletedFolderName(topic, partition, uniqueId).replace(/delete$/, 'broken')
}

/** Parses the name of a partition's folder. Returns undefined for any other name. */
export function parseFolderName(name: string): FolderName | undefined {
  const live = LIVE_FOLDER.exec(name)
  const match = live ?? OTHER_FOLDER.exec(name)
  if (!match) return undefined
  const topic = match[1]!
  const partition = Number(match[2])
  if (partition > PARTITION_MAX || validateTopicName(topic) !== undefined) return undefined
  return { topic, partition, stage: live ? 'live' : (match[3] as FolderStage) }
}

/**
 * Returns a message that explains why a topic name is invalid, for the user who creates the topic. Returns
 * undefined if the name is valid.
 */
export function validateTopicName(topic: string): string | undefined {
  if (topic.length === 0) return 'a topic name must not be empty'
  if (topic === '.' || topic === '..') return `a topic name must not be "${topic}"`
  if (topic.length > TOPIC_LENGTH_MAX)
    return `a topic name can have at most ${TOPIC_LENGTH_MAX} characters, not ${topic.length}`
  if (!/^[a-zA-Z0-9._-]+$/.test(topic))
    return 'a topic name can contain only ASCII letters, digits, ".", "_" and "-"'
  return undefined
}
