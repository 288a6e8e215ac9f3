/**
 * Renames and deletes the partition folders of a log directory.
 *
 * Before a folder is deleted, it is renamed, so that a new topic can immediately use the old name. The new
 * name is durable before any file is deleted. A crash therefore never leaves half a folder under a topic's
 * name.
 */
import { coalesced } from '../../base/coalesced.ts'
import type { Disk } from '../../base/disk.ts'
import type { Logger } from '../../base/logger.ts'
import type { LogIdentity } from '../journal/journal-entry.ts'
import { readPartitionMetadata } from '../log/partition-metadata.ts'
import type { ReplicaCheckpoint } from '../log/replica-checkpoint.ts'
import {
  brokenFolderName,
  deletedFolderName,
  folderName,
  parseFolderName,
  parseSegmentName,
  strayFolderName,
} from '../log/segment-names.ts'

/** How long a damaged folder is kept: until its replica is whole again (`broken`), or for good (`stray`). */
export type KeptStage = 'broken' | 'stray'

/** The partition folders of one log directory. */
export class PartitionFolders {
  readonly #disk: Disk
  readonly #root: string
  readonly #logger: Logger
  /** True if the disk treats names that differ only in case as the same name. */
  ignoresCase = false
  /** The folders that the last call of `removeBroken` has left. */
  brokenPaths: readonly string[] = []
  /**
   * Names of all files in the directory, kept only during startup. Listing the directory again for each log
   * would take too long.
   */
  #listed: Set<string> | undefined
  /** Names of the folders that `keepStray` had renamed before this start. */
  #strays: ReadonlySet<string> = new Set()
  // A deleted topic needs these for each of its partitions at once.
  readonly #listRoot = coalesced(async () => new Set(await this.#disk.list(this.#root)))
  readonly #syncRoot = coalesced(() => this.#disk.syncDirectory(this.#root))

  constructor(disk: Disk, root: string, logger: Logger) {
    this.#disk = disk
    this.#root = root
    this.#logger = logger
  }

  /**
   * Finds out whether the disk ignores case, by looking for an existing folder under its name in upper case.
   */
  async detectCaseFolding(present: string): Promise<void> {
    const other = present.toUpperCase()
    if (!(await this.#disk.exists(`${this.#root}/${other}`))) return
    this.#listed = new Set(await this.#disk.list(this.#root))
    this.ignoresCase = !this.#listed.has(other)
  }

  /** Finds the folders that were renamed and kept. */
  async findStrays(): Promise<void> {
    const names = await this.#disk.list(this.#root)
    this.#strays = new Set(names.filter(name => parseFolderName(name)?.stage === 'stray'))
  }

  /** Logs that the metadata does not list a replica which is here. */
  warnOfUnknown({ topic, partition }: ReplicaCheckpoint): void {
    const folder = folderName(topic, partition)
    const text = `the metadata does not list ${this.#root}/${folder}: the partition is kept, but not served`
    this.#logger.warn({ event: 'replica-unknown', partition: folder }, text)
  }

  /** Notes a folder that recovery has created after the names were read. */
  recordName(folder: string): void {
    this.#listed?.add(folder)
  }

  /**
   * Discards the list of folder names that was read at startup. Later, the names are read from the disk when
   * they are needed.
   */
  forgetNames(): void {
    this.#listed = undefined
  }

  /**
   * Returns whether the name already belongs to the folder of another topic. This is possible if the disk
   * ignores case, and the two names differ only in case.
   */
  async isTaken(folder: string): Promise<boolean> {
    return (await this.#disk.exists(`${this.#root}/${folder}`)) && !(await this.#isSpelled(folder))
  }

  async #isSpelled(name: string): Promise<boolean> {
    if (!this.ignoresCase) return true
    return (this.#listed ?? (await this.#listRoot())).has(name)
  }

  /**
   * Renames a folder that is to be deleted, so that a new topic can use the old name. `removeDeleted` deletes
   * the folder later.
   */
  async renameForDeletion(folder: string, { topic, topicId, partition }: ReplicaCheckpoint): Promise<void> {
    const name = deletedFolderName(topic, partition, topicId.toString('hex'))
    const path = `${this.#root}/${name}`
    // If a crash interrupted an earlier removal of this replica, a folder with the name `name` may already
    // exist. It is deleted first.
    if (await this.#disk.exists(path)) {
      await this.#syncRoot()
      await this.#disk.removeDirectory(path)
    }
    await this.#rename(folder, name)
  }

  /**
   * Makes a folder name available for a new replica. An existing folder with this name may belong to an
   * earlier topic with the same name. If that topic was deleted, its folder is deleted too. Any other folder
   * is renamed and kept, and the broker never touches it again.
   */
  async free(
    folder: string,
    identity: LogIdentity,
    options: {
      /**
       * True if an existing folder must be moved away even if it belongs to the same replica. This is the
       * case if a copy of the replica will take the folder's place.
       */
      mustGo?: boolean
      /** True if a folder without a topic id counts as the replica's own folder. */
      mayAdopt?: boolean
      findLeftover: (topicId: Buffer) => ReplicaCheckpoint | undefined
    },
  ): Promise<void> {
    const path = `${this.#root}/${folder}`
    if (!(await this.#disk.exists(path))) return
    const owner = await readPartitionMetadata(this.#disk, path).catch(() => undefined)
    if (owner?.equals(identity.topicId) && !options.mustGo) return
    if (!owner && (options.mayAdopt || !(await this.hasSegments(folder)))) return
    const leftover = owner && options.findLeftover(owner)
    if (leftover) return this.renameForDeletion(folder, leftover)
    const { topic } = parseFolderName(folder)!
    const reason = 'belongs to another topic'
    return this.#keep(
      folder,
      { topic, partition: identity.partition, topicId: owner ?? identity.topicId },
      reason,
    )
  }

  /** Returns whether a folder exists and has a segment. A crash can leave a new folder without one. */
  async hasSegments(folder: string): Promise<boolean> {
    const path = `${this.#root}/${folder}`
    const names = (await this.#disk.exists(path)) ? await this.#disk.list(path) : []
    return names.some(name => parseSegmentName(name)?.suffix === '.log')
  }

  /** Renames and keeps the folder of a topic that is missing in the metadata, but was not deleted. */
  async keepStray(folder: string, replica: ReplicaCheckpoint): Promise<void> {
    if (await this.#disk.exists(`${this.#root}/${folder}`))
      await this.#keep(folder, replica, "is not in this node's current metadata")
  }

  /** Renames and keeps the folder of a damaged replica, so that a new replica can take its place. */
  async keepDamaged(folder: string, replica: ReplicaCheckpoint, stage: KeptStage): Promise<void> {
    if (!(await this.#disk.exists(`${this.#root}/${folder}`))) return
    const { topic, partition, topicId } = replica
    const name = brokenFolderName(topic, partition, topicId.toString('hex'))
    if (stage === 'stray' || (await this.#disk.exists(`${this.#root}/${name}`)))
      await this.#keep(folder, replica, 'contains records that its new replica may lack', false)
    else await this.#rename(folder, name)
  }

  hasBroken({ topicId, partition }: LogIdentity, topic: string): Promise<boolean> {
    return this.#disk.exists(`${this.#root}/${brokenFolderName(topic, partition, topicId.toString('hex'))}`)
  }

  /** Deletes the `broken` folders that pass the test. Returns whether any is left. */
  async removeBroken(mayGo: (topicId: Buffer, partition: number) => boolean): Promise<boolean> {
    const left = []
    for (const name of await this.#disk.list(this.#root)) {
      const parsed = parseFolderName(name)
      if (parsed?.stage !== 'broken') continue
      const topicId = Buffer.from(name.slice(name.lastIndexOf('.') + 1, name.lastIndexOf('-')), 'hex')
      if (mayGo(topicId, parsed.partition)) await this.#disk.removeDirectory(`${this.#root}/${name}`)
      else left.push(`${this.#root}/${name}`)
    }
    this.brokenPaths = left
    return left.length > 0
  }

  /**
   * Gives the folder of a replica its old name, if `keepStray` has renamed it. Called when the metadata lists
   * the replica again.
   */
  async takeBack(folder: string, { topicId, partition }: LogIdentity, topic: string): Promise<void> {
    const name = strayFolderName(topic, partition, topicId.toString('hex'))
    if (!this.#strays.has(name) || (await this.#disk.exists(`${this.#root}/${folder}`))) return
    await this.#rename(name, folder)
  }

  /** Renames a folder so that the broker never touches it again. */
  async #keep(
    folder: string,
    { topic, partition, topicId }: Pick<ReplicaCheckpoint, 'topic' | 'partition' | 'topicId'>,
    reason: string,
    mayComeBack = true,
  ): Promise<void> {
    const path = `${this.#root}/${folder}`
    this.#logger.warn({ event: 'stray-folder', folder: path }, `${path} ${reason}: renaming and keeping it`)
    const id = topicId.toString('hex')
    let name = strayFolderName(topic, partition, id)
    // If an older folder of the replica already has this name, a number replaces the end of the topic id.
    // `takeBack` does not find such a name.
    const isFree = async (number: number) =>
      (mayComeBack || number > 1) && !(await this.#disk.exists(`${this.#root}/${name}`))
    for (let number = 1; !(await isFree(number)); number++)
      name = strayFolderName(topic, partition, id.slice(0, -8) + number.toString(16).padStart(8, '0'))
    await this.#rename(folder, name)
  }

  /** Renames the folder of a complete copy to the name under which the partition is served. */
  async place(copy: string, folder: string): Promise<void> {
    await this.#rename(copy, folder)
  }

  /** Deletes unfinished copies of replicas. They remain if the broker stops while it copies a replica. */
  async removeFutures(): Promise<void> {
    for (const name of await this.#disk.list(this.#root)) {
      if (parseFolderName(name)?.stage === 'future') await this.#disk.removeDirectory(`${this.#root}/${name}`)
    }
  }

  /** Deletes all folders that `renameForDeletion` has renamed. */
  readonly removeDeleted = coalesced(async () => {
    const names = (await this.#disk.list(this.#root)).filter(
      name => parseFolderName(name)?.stage === 'delete',
    )
    if (names.length === 0) return
    await this.#syncRoot()
    for (const name of names) await this.#disk.removeDirectory(`${this.#root}/${name}`)
  })

  async #rename(from: string, to: string): Promise<void> {
    if (!(await this.#disk.exists(`${this.#root}/${from}`)) || !(await this.#isSpelled(from))) return
    await this.#disk.rename(`${this.#root}/${from}`, `${this.#root}/${to}`)
    await this.#syncRoot()
  }
}
