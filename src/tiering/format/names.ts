/**
 * The names of a partition's objects in the store. Pure.
 *
 *     topics/<name>-<topic id>/<partition>/
 *       <first offset>.<id>.log        a piece: whole batches, as in a segment
 *       <first offset>.<id>.index      its index
 *       page-<first offset>.<id>       older pieces of the manifest
 *       manifest-<id>
 *       marks/<inverted id>            empty; says that the controller has accepted this manifest
 *       marks/<inverted id>.purge      empty; a notice that the history up to this manifest will be purged
 *       marks/0-hold                   empty; a cluster that has met another one asks it to delete nothing
 *
 * An id is `<version>-<random>`. All objects that one attempt at a version writes have the same id, and no
 * other attempt has it. So no object is ever overwritten. `docs/formats/remote.md` describes the objects.
 */
import type { Random } from '../../base/random.ts'

/** An object that covers offsets: a piece or a page. */
interface Placed {
  readonly id: string
  readonly startOffset: number
}

export const TOPICS_PREFIX = 'topics/'
export const MARKS_PREFIX = 'marks/'
/** A listing of the marks begins with it. */
export const HOLD_NAME = `${MARKS_PREFIX}0-hold`
const NOTICE = '.purge'

/** A mark has this number minus its version, so that a listing begins with the newest one. */
const VERSION_MAX = 999_999_999_999_999
/** With the topic's id, a longer name would not fit the name of a folder. The manifest has all of it. */
const NAME_LENGTH_MAX = 200
const OWN_NAME = /^(?:manifest-|(?:page-)?\d{20}\.)(\d+)-[0-9a-f]{16}(?:\.log|\.index)?$/
const MARK_NAME = /^marks\/(\d{15})-([0-9a-f]{16})$/

export function topicPrefix(name: string, topicId: string): string {
  return `${TOPICS_PREFIX}${name.slice(0, NAME_LENGTH_MAX)}-${topicId}/`
}

export function newObjectId(version: number, random: Random): string {
  return `${version}-${random.bytes(8).toString('hex')}`
}

/** Returns the version of an id. That of the empty id, which names no manifest, is 0. */
export function versionOfId(id: string): number {
  return Number(id.split('-')[0])
}

export function pieceName(piece: Placed): string {
  return `${placeOf(piece)}.log`
}

export function indexName(piece: Placed): string {
  return `${placeOf(piece)}.index`
}

export function pageName(page: Placed): string {
  return `page-${placeOf(page)}`
}

export function manifestName(id: string): string {
  return `manifest-${id}`
}

export function idOfManifest(name: string): string | undefined {
  return /^manifest-(.+)$/.exec(name)?.[1]
}

export function markName(id: string): string {
  return `${MARKS_PREFIX}${VERSION_MAX - versionOfId(id)}-${id.split('-')[1]}`
}

/** Returns the id of the manifest that a mark stands for, or undefined if the name is not that of a mark. */
export function idOfMark(name: string): string | undefined {
  const match = MARK_NAME.exec(name)
  return match ? `${VERSION_MAX - Number(match[1])}-${match[2]}` : undefined
}

export function purgeNoticeName(id: string): string {
  return markName(id) + NOTICE
}

export function idOfPurgeNotice(name: string): string | undefined {
  return name.endsWith(NOTICE) ? idOfMark(name.slice(0, -NOTICE.length)) : undefined
}

/** Returns the version that wrote an object. Undefined if the name is not one of ours. */
export function versionOfName(name: string): number | undefined {
  const id = idOfMark(name) ?? idOfPurgeNotice(name) ?? OWN_NAME.exec(name)?.[1]
  return id === undefined ? undefined : versionOfId(id)
}

/** Kafka's dump tool takes everything before the first dot for the offset. */
function placeOf({ startOffset, id }: Placed): string {
  return `${String(startOffset).padStart(20, '0')}.${id}`
}
