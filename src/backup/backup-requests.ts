/**
 * Answers `loggerhead backup`, which asks for a consistent cut through a file in a log directory
 * (`backup/cut-files`).
 *
 * Invariant: logs are pinned before their ends are chosen, and unpinned only after the answer is removed.
 */

import { type Clock, nextTurn, pause } from '../base/clock.ts'
import { type Disk, readIfExists } from '../base/disk.ts'
import type { Logger } from '../base/logger.ts'
import type { Random } from '../base/random.ts'
import type { RetentionClock } from '../base/retention-clock.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { LazyKvNode } from '../kv/node/lazy-kv-node.ts'
import { KV_REGIONS_TOPIC } from '../protocol/internal/topic-names.ts'
import type { LogDirectory } from '../storage/directory/log-directory.ts'
import type { PartitionLog } from '../storage/log/partition-log.ts'
import { AppendPauses } from './append-pauses.ts'
import { type CutOptions, completeCut, findCutPoint } from './consistent-cut.ts'
import {
  type ConsistentCut,
  CUT_FILE,
  CUT_REQUEST_FILE,
  PIN_MS,
  removeCutFile,
  SNAPSHOT_FILE,
  SNAPSHOT_PREFIX,
  writeCutResponse,
} from './cut-files.ts'

export interface BackupRequestsOptions {
  cluster: Cluster
  directories: readonly LogDirectory[]
  disk: Disk
  clock: Clock
  time: RetentionClock
  random: Random
  logger: Logger
}

/** Number of attempts at a moment without flaws. Together they outlast an election. */
const ATTEMPTS = 8
const RETRY_MS = 400
const POLL_MS = 100

export class BackupRequests {
  /** Set once the broker has it. */
  store: Pick<LazyKvNode, 'open' | 'node'> | undefined
  /** Lets this broker take part in the cuts of all brokers of its cluster. */
  readonly #pauses: AppendPauses
  readonly #options: BackupRequestsOptions
  #isServing = false
  #isClosed = false

  private constructor(options: BackupRequestsOptions) {
    this.#options = options
    this.#pauses = new AppendPauses(options.cluster, options.clock)
  }

  /** Removes the files of the last run, whose pins are gone. Call this before compaction starts. */
  static async open(options: BackupRequestsOptions): Promise<BackupRequests> {
    const { disk, directories } = options
    for (const { root } of directories.filter(({ isOffline }) => !isOffline))
      for (const name of [CUT_FILE, SNAPSHOT_FILE, CUT_REQUEST_FILE])
        if (await disk.exists(`${root}/${name}`)) await removeCutFile(disk, root, name)
    return new BackupRequests(options)
  }

  /** Looks for a request in a log directory, and serves it in the background. */
  check(root: string): void {
    this.#check(root).catch(error => {
      const fields = { event: 'backup-cut', error: String(error) }
      if (!this.#isClosed)
        this.#options.logger.limited('backup', fields, `cannot respond to a backup request: ${error}`)
    })
  }

  close(): void {
    this.#isClosed = true
    this.#pauses.close()
  }

  async #check(root: string): Promise<void> {
    const { disk } = this.#options
    if (!(await disk.exists(`${root}/${CUT_REQUEST_FILE}`)) || this.#isServing || this.#isClosed) return
    this.#isServing = true
    const pinned = new Set<PartitionLog>()
    try {
      await this.#serve(root, pinned)
    } finally {
      // The folder of a closed broker may belong to the next one.
      for (const name of [CUT_FILE, SNAPSHOT_FILE])
        if (!this.#isClosed) await removeCutFile(disk, root, name).catch(() => {})
      for (const log of pinned) log.unpin()
      this.#isServing = false
    }
  }

  /** Answers a request. Resolves when the command has withdrawn it, or when its time is up. */
  async #serve(root: string, pinned: Set<PartitionLog>): Promise<void> {
    const { disk, clock } = this.#options
    const readRequest = async () => (await readIfExists(disk, `${root}/${CUT_REQUEST_FILE}`))?.toString()
    const requestId = await readRequest()
    if (requestId === undefined) return
    const isWanted = async () => !this.#isClosed && (await readRequest()) === requestId
    const [what, work] = requestId.startsWith(SNAPSHOT_PREFIX)
      ? ['a snapshot of the key-value store', this.#saveSnapshot(root, isWanted).then(() => ({}))]
      : ['a consistent cut', this.#takeCut(pinned).then(cut => ({ cut }))]
    const answer = await work.catch(error => ({
      error: `the broker cannot provide ${what}: ${error.message}`,
    }))
    await nextTurn(clock) // encoding thousands of replicas takes a turn of its own
    if (this.#isClosed) return
    await writeCutResponse(disk, root, { requestId, ...answer })
    const deadline = clock.mono() + PIN_MS
    while (await isWanted()) {
      if (clock.mono() >= deadline) return removeCutFile(disk, root, CUT_REQUEST_FILE)
      await pause(clock, POLL_MS, 'backup-pin')
    }
  }

  async #saveSnapshot(root: string, isWanted: () => Promise<boolean>): Promise<void> {
    const { disk } = this.#options
    const { sendSnapshot } = await import('../kv/backup/send-snapshot.ts')
    const file = await disk.open(`${root}/${SNAPSHOT_FILE}`, { mode: 'create' })
    let position = 0
    const write = async (blob: Buffer, remainingBytes: number) => {
      if (!(await isWanted())) throw new Error('the request was withdrawn')
      if (position === 0 && 2 * remainingBytes > (await disk.space(root)).availableBytes)
        throw new Error(`it would use more than half of the free space in ${root}`)
      await file.write(position, [blob])
      position += blob.length
    }
    const { accounts } = (await this.store!.node()).authorizer
    await sendSnapshot(await this.store!.open(), { term: 1, accounts, send: write }).finally(() =>
      file.close(),
    )
  }

  async #takeCut(pinned: Set<PartitionLog>): Promise<ConsistentCut> {
    const { cluster, directories, clock, time, random } = this.#options
    const hasRegions = cluster.hasOthers && cluster.metadata.findTopic(KV_REGIONS_TOPIC) !== undefined
    const options: CutOptions = {
      ...this.#options,
      newId: () => random.bytes(12).toString('base64url'),
      isPinned: log => pinned.has(log),
    }
    for (let attempt = 1; ; attempt++) {
      for (const log of directories.flatMap(({ logs }) => [...logs]).filter(one => !pinned.has(one))) {
        log.pin()
        pinned.add(log)
      }
      const moment = await findCutPoint(options)
      // Its newest records are only in its journal, which the command copies if it gets no cut.
      const offline = directories.find(({ isOffline }) => isOffline)
      if (offline) throw new Error(`${offline.root} is offline`)
      if (moment.flaws.length === 0 || attempt === ATTEMPTS || this.#isClosed) {
        const { partitions, byBroker } = cluster.metadata.counts
        const elsewhere = partitions - (byBroker.get(cluster.nodeId) ?? 0)
        const timeMs = Math.floor(time.read())
        return { timeMs, hasRegions, elsewhere, ...(await completeCut(moment, options)) }
      }
      await pause(clock, RETRY_MS, 'backup-cut')
    }
  }
}
