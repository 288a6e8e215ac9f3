/**
 * The two files through which `loggerhead backup` asks a running broker for a consistent cut: the ends of all
 * its logs at one moment. A user who may write to the data folder may ask, so this needs no port and no
 * login.
 *
 *     the command writes `backup-request` ─► the broker pins its logs, and writes `backup-cut`
 *     the command removes `backup-request` ─► the broker removes `backup-cut`, and unpins its logs
 *
 * The regions of a key-value store may be on other brokers. Then the command also asks for a snapshot of the
 * store in the same way. The broker writes it to `backup-snapshot`, and removes it with its answer.
 *
 * Invariant: as long as `backup-cut` exists, retention and compaction have begun nothing since the cut. The
 * broker removes both files after `PIN_MS`, so a command that was killed cannot fill the disk.
 */

import { type Clock, pause } from '../base/clock.ts'
import { type Disk, hasCode, readIfExists, removeIfExists, replaceFile } from '../base/disk.ts'
import { processUserId } from '../base/runtime.ts'
import type { ReplicaCheckpoint } from '../storage/log/replica-checkpoint.ts'
import { openSealedFile, sealFile } from '../storage/sealed-file.ts'
import type { ClusterCut } from './backup-manifest.ts'

export const CUT_REQUEST_FILE = 'backup-request'
export const CUT_FILE = 'backup-cut'
export const SNAPSHOT_FILE = 'backup-snapshot'
/** The id of a request for a snapshot begins with this. */
export const SNAPSHOT_PREFIX = 'snapshot '
/** Longest time for which a cut keeps retention and compaction waiting. */
export const PIN_MS = 60_000
const MAGIC = 'LHBC'
const VERSION = 1
const ANSWER_MS = 30_000
const POLL_MS = 50

export interface ConsistentCut {
  /** Time of the `RetentionClock` at the cut. */
  timeMs: number
  directories: CutDirectory[]
  /**
   * Reasons why some logs do not end at the moment of the cut. They end at what this broker has committed.
   */
  flaws: string[]
  /** Whether the key-value store has regions, and the cluster other brokers. */
  hasRegions?: boolean
  /** Number of partitions of the cluster that have no replica on this broker. */
  elsewhere?: number
  /** Missing if the broker has no others. */
  ofCluster?: ClusterCut | undefined
}

export interface CutDirectory {
  root: string
  directoryId: string
  followedTo: number
  logs: CutLog[]
}

export interface CutLog {
  /** The entry in the catalogue, with the `startOffset` and `endOffset` of the cut. */
  replica: ReplicaCheckpoint
  /** Stays the same as long as only appends, retention and compaction change the files of the log. */
  lineage: string
  /** If true, the end is unknown, and all files are copied as they are. */
  isDamaged: boolean
}

/** A cut whose logs are pinned. */
export interface PinnedCut extends ConsistentCut {
  /** Lets the broker unpin its logs. Resolves with false if it has done so before. */
  release(): Promise<boolean>
}

/** Thrown if a running broker provides no cut. The message says why. */
export class NoCutError extends Error {
  override name = 'NoCutError'
}

interface CutResponse {
  requestId: string
  cut?: ConsistentCut
  error?: string
}

/** Writes the broker's answer to a request. */
export async function writeCutResponse(disk: Disk, root: string, answer: CutResponse): Promise<void> {
  const json = JSON.stringify(answer, (key, value) =>
    key === 'replica' ? { ...value, topicId: value.topicId.toString('base64url') } : value,
  )
  await replaceFile(disk, `${root}/${CUT_FILE}`, sealFile(MAGIC, VERSION, Buffer.from(json)))
}

async function readAnswer(disk: Disk, root: string, requestId: string): Promise<CutResponse | undefined> {
  const path = `${root}/${CUT_FILE}`
  const bytes = await readIfExists(disk, path)
  if (!bytes) return undefined
  const answer: CutResponse = JSON.parse(
    openSealedFile(MAGIC, VERSION, bytes, path).body.toString(),
    (key, value) => (key === 'topicId' ? Buffer.from(value, 'base64url') : value),
  )
  return answer.requestId === requestId ? answer : undefined
}

/** Removes one of these files, if it exists. */
export async function removeCutFile(disk: Disk, root: string, name: string): Promise<void> {
  await removeIfExists(disk, `${root}/${name}`)
}

/**
 * Asks the broker of a log directory for a cut. `requestId` must differ from that of every other request.
 * `onWait` is called until the broker answers, and withdraws the request if it throws.
 */
export async function requestCut(
  disk: Disk,
  clock: Clock,
  root: string,
  requestId: string,
  onWait = () => {},
): Promise<PinnedCut> {
  const { answer, release } = await request(disk, clock, root, requestId, async () => {
    onWait()
    return false
  })
  return { ...answer.cut!, release }
}

/**
 * Asks the broker to write `SNAPSHOT_FILE`, and waits for as long as `isWorking` says. Returns the function
 * that lets the broker remove the file.
 */
export async function requestSnapshot(
  disk: Disk,
  clock: Clock,
  root: string,
  isWorking: () => Promise<boolean>,
): Promise<() => Promise<unknown>> {
  return (await request(disk, clock, root, `${SNAPSHOT_PREFIX}${clock.wall()}`, isWorking)).release
}

async function request(
  disk: Disk,
  clock: Clock,
  root: string,
  requestId: string,
  isWorking: () => Promise<boolean>,
) {
  const path = `${root}/${CUT_REQUEST_FILE}`
  // Another backup may be in progress.
  await poll(clock, PIN_MS + ANSWER_MS, async () => !(await disk.exists(path)) || undefined)
  const ask = () =>
    // The broker must be able to read the request of root.
    replaceFile(disk, path, Buffer.from(requestId), { isPublic: true }).catch(error => {
      const notThis = processUserId() === undefined ? '' : `, not as user id ${processUserId()}`
      const remedy = hasCode(error, 'ENOSPC')
        ? 'free some disk space'
        : `run the command as the broker's user${notThis}`
      throw new NoCutError(`${path} cannot be written (${error.code}); ${remedy}`)
    })
  await ask()
  const withdraw = async () => {
    if (String(await readIfExists(disk, path)) === requestId)
      await removeCutFile(disk, root, CUT_REQUEST_FILE)
  }
  let askedAt = clock.mono()
  const answer = await poll(clock, Infinity, async () => {
    if (!(await disk.exists(path))) await ask() // the broker has started again
    if (await isWorking()) askedAt = clock.mono()
    return (
      (await readAnswer(disk, root, requestId)) ?? (clock.mono() - askedAt < ANSWER_MS ? undefined : null)
    )
  }).catch(error => withdraw().then(() => Promise.reject(error)))
  if (!answer || answer.error) {
    await withdraw()
    const silence =
      `the broker did not respond within ${ANSWER_MS / 1_000} s; it is still starting, is hung, or runs an ` +
      'older version'
    throw new NoCutError(answer?.error ?? silence)
  }
  const release = async () => {
    const isPinned = (await readAnswer(disk, root, requestId)) !== undefined
    await withdraw()
    return isPinned
  }
  return { answer, release }
}

/** Calls `find` until it returns something. Returns undefined after `msMax`. */
async function poll<T>(
  clock: Clock,
  msMax: number,
  find: () => Promise<T | undefined>,
): Promise<T | undefined> {
  const end = clock.mono() + msMax
  for (;;) {
    const found = await find()
    if (found !== undefined || clock.mono() >= end) return found
    await pause(clock, POLL_MS, 'backup-cut')
  }
}
