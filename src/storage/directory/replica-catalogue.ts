/**
 * The catalogue of a log directory: its replicas, and what each of them must remember.
 *
 * At startup, the checkpoint contains the catalogue as it was when the checkpoint was written. The journal
 * contains all later changes: replicas that were added, removed or moved to this directory, and new terms and
 * votes. While the broker runs, each change of the catalogue is also written to the journal.
 *
 * Invariants:
 * - The catalogue changes in the same step in which a note is queued for the journal. So a checkpoint never
 *   frees a note whose content it lacks.
 * - `followedTo` covers every replica that was added or removed.
 *
 * If the checkpoint already lists a replica, a journal entry that adds this replica is ignored, because the
 * checkpoint is at least as new as the entry. The only exception is a replica that was removed and then added
 * again.
 */
import { KafkaError } from '../../protocol/errors.ts'
import type { Journal } from '../journal/journal.ts'
import {
  copyIdentity,
  identityKey,
  type JournalEntry,
  JournalEntryKind,
  type LogIdentity,
} from '../journal/journal-entry.ts'
import { applyRestarts } from '../log/recovery/restart-entries.ts'
import {
  NO_HARD_STATE,
  newReplica,
  type OffsetAndEpoch,
  type PendingJump,
  type ReplicaCheckpoint,
  type ReplicaHardState,
  type ReplicaLoss,
} from '../log/replica-checkpoint.ts'
import {
  type DirectoryCheckpoint,
  formatHardState,
  formatReplica,
  parseHardState,
  parseReplica,
} from './checkpoint.ts'

const NO_PLACE = { segment: 0, position: 0, offset: 0, epoch: 0 }
const NOT_FOLLOWED: OffsetAndEpoch = { term: 0, offset: -1 }

export class ReplicaCatalogue {
  readonly #replicas = new Map<string, ReplicaCheckpoint>()
  /** Keys of the replicas that no longer belong here. Some of their files may be left. */
  readonly #removed = new Set<string>()
  #followedTo: number
  #journal: Journal | undefined
  /** `begun`: the first checkpoint may already lack a change. `done`: this checkpoint is durable. */
  #start: 'pending' | 'begun' | 'done' = 'pending'
  readonly #started = Promise.withResolvers<void>()

  /**
   * Applies the journal's entries to the replicas of the checkpoint. If a replica was removed, or its log has
   * begun again, its entries up to there are dropped from `entriesByKey`.
   */
  constructor(checkpoint: DirectoryCheckpoint | undefined, entriesByKey: Map<string, JournalEntry[]>) {
    this.#followedTo = checkpoint?.followedTo ?? -1
    this.#started.promise.catch(() => {}) // perhaps no caller waits for it
    for (const { isRemoved, ...replica } of checkpoint?.replicas ?? []) {
      this.set(replica)
      if (isRemoved) this.markRemoved(replica)
    }
    for (const [key, entries] of entriesByKey) {
      for (const entry of entries) this.#learn(key, entry)
      const removedAt = entries.findLastIndex(({ kind }) => kind === JournalEntryKind.REMOVED)
      if (removedAt >= 0) entriesByKey.set(key, entries.slice(removedAt + 1))
      const replica = this.#replicas.get(key)
      if (!replica) continue
      const restarted = applyRestarts(replica, entriesByKey.get(key)!)
      this.#replicas.set(key, restarted.replica)
      entriesByKey.set(key, restarted.entries)
    }
  }

  #learn(key: string, entry: JournalEntry): void {
    const { kind, epoch, offset, bytes } = entry
    const known = this.#removed.has(key) ? undefined : this.#replicas.get(key)
    const isAddition = kind === JournalEntryKind.ADDED || kind === JournalEntryKind.PLACED
    if (isAddition || kind === JournalEntryKind.REMOVED) this.#follow(offset)
    if (kind === JournalEntryKind.HARD_STATE && known) this.#update({ ...known, ...parseHardState(bytes) })
    if (kind === JournalEntryKind.REMOVED && this.#replicas.has(key)) this.#removed.add(key)
    if (known || !isAddition) return
    this.#removed.delete(key)
    const added = () => ({
      ...newReplica(copyIdentity(entry), bytes.toString()),
      addedAt: { term: epoch, offset },
    })
    this.#replicas.set(key, kind === JournalEntryKind.ADDED ? added() : parseReplica(bytes))
  }

  #follow(offset: number): void {
    this.#followedTo = Math.max(this.#followedTo, offset)
  }

  /** Replaces the entry of a replica. The end of a move counts as an addition to this directory. */
  #update(replica: ReplicaCheckpoint): void {
    if (this.find(replica)!.isMoving && !replica.isMoving)
      this.#follow((replica.addedAt ?? NOT_FOLLOWED).offset)
    this.set(replica)
  }

  /**
   * Offset of the newest metadata record after which a replica was added to this directory, or removed from
   * it; −1 if there is none. A metadata log that ends before it is too old to decide what belongs here.
   */
  get followedTo(): number {
    return this.#followedTo
  }

  get replicas(): Iterable<ReplicaCheckpoint> {
    return this.#replicas.values()
  }

  /**
   * Returns the entries for a checkpoint. That frees the notes of removals, without which a start would take
   * the successor of a removed replica for that replica.
   */
  describe(): ReplicaCheckpoint[] {
    return Array.from(this.replicas, one => (this.isRemoved(one) ? { ...one, isRemoved: true } : one))
  }

  find(identity: LogIdentity): ReplicaCheckpoint | undefined {
    return this.#replicas.get(identityKey(identity))
  }

  /** Returns whether the replica no longer belongs here. Its folder may then be deleted. */
  isRemoved(identity: LogIdentity): boolean {
    return this.#removed.has(identityKey(identity))
  }

  /** Stores what a start has found out about a replica. The next checkpoint makes it durable. */
  set(replica: ReplicaCheckpoint): void {
    this.#replicas.set(identityKey(replica), replica)
  }

  /** Works like `set`, for a replica that is in use, even if its removal had begun. */
  keep(replica: ReplicaCheckpoint): void {
    this.#removed.delete(identityKey(replica))
    this.set(replica)
  }

  /** Ensures that the next term of a replica is higher than `term`. The next checkpoint makes it durable. */
  skipTermsTo(identity: LogIdentity, term: number): void {
    const replica = this.find(identity)
    if (replica && replica.term < term) this.set({ ...replica, term })
  }

  /** Stores whether a replica is lost. The next checkpoint makes it durable. */
  setLoss(identity: LogIdentity, lost: ReplicaLoss | undefined): void {
    const replica = this.find(identity)
    if (replica && replica.lost !== lost) this.set({ ...replica, lost })
  }

  /** Notes that a replica no longer belongs here. The next checkpoint makes it durable. */
  markRemoved(identity: LogIdentity): void {
    this.#removed.add(identityKey(identity))
  }

  delete(identity: LogIdentity): void {
    this.#replicas.delete(identityKey(identity))
    this.#removed.delete(identityKey(identity))
  }

  /** Sets the journal to which changes are written after the start. */
  writeTo(journal: Journal): void {
    this.#journal = journal
  }

  /** Called before the first checkpoint after a start. */
  beginStart(): void {
    this.#start = 'begun'
  }

  /**
   * Called when that checkpoint is durable, or has failed. From now on, changes are written to the journal.
   */
  endStart(error?: unknown): void {
    if (error) {
      this.#started.reject(error)
      return
    }
    this.#start = 'done'
    this.#started.resolve()
  }

  /**
   * Adds a replica, and resolves when this is durable. No record of the replica may be acknowledged before
   * that. If its folder already existed on the disk, the journal gets the complete description, because a
   * start after a crash needs it to read the files.
   *
   * `waitsForRoom` says what happens if the disk is full. If it is true, the write waits for free space. If
   * it is false, the write is rejected immediately, so that appends which wait for this function do not hang.
   */
  async add(
    replica: ReplicaCheckpoint,
    { hasFiles, waitsForRoom }: { hasFiles: boolean; waitsForRoom: boolean },
  ) {
    const { term: epoch, offset } = replica.addedAt ?? NOT_FOLLOWED
    this.keep(replica)
    this.#follow(offset)
    const kind = hasFiles ? JournalEntryKind.PLACED : JournalEntryKind.ADDED
    const bytes = hasFiles ? formatReplica(replica) : Buffer.from(replica.topic)
    try {
      await this.#journal!.write(replica, { ...NO_PLACE, kind, epoch, offset }, bytes, waitsForRoom)
    } catch (error) {
      this.delete(replica)
      throw error
    }
  }

  /**
   * Makes durable that a replica is being removed. The caller calls `delete` when the replica's folder is
   * gone. If the broker crashes in between, the next start completes the removal.
   */
  async beginRemoval(replica: ReplicaCheckpoint, followed = NOT_FOLLOWED): Promise<void> {
    const { term: epoch, offset } = followed
    this.markRemoved(replica)
    this.#follow(offset)
    await this.#journal!.write(replica, { ...NO_PLACE, kind: JournalEntryKind.REMOVED, epoch, offset })
  }

  /** Returns what a replica must remember to take part in elections. */
  hardStateOf(identity: LogIdentity): ReplicaHardState {
    return this.find(identity) ?? NO_HARD_STATE
  }

  /**
   * Changes the hard state of a replica. Resolves when the change is durable. Nobody may hear of a vote or a
   * term before that.
   */
  async changeHardState(
    identity: LogIdentity,
    { term, vote, voters, termStart }: ReplicaHardState,
  ): Promise<void> {
    const replica = this.find(identity)
    if (!replica) throw new KafkaError('NOT_LEADER_OR_FOLLOWER', 'the replica was removed')
    return this.#persist({ ...replica, term, vote, voters, termStart })
  }

  /**
   * Notes that the metadata may soon name another directory for a replica. Resolves when durable. Rejects if
   * the disk is full, because later moves and the shutdown wait for this one.
   */
  async beginMove(identity: LogIdentity): Promise<void> {
    const replica = this.find(identity)
    if (replica) await this.#persist({ ...replica, isMoving: true }, { waitsForRoom: false })
  }

  /**
   * Notes that a move has ended with the replica in this directory, whether it has arrived or stayed.
   * `followed` is the newest record of the metadata log. Resolves when durable.
   */
  async endMove(identity: LogIdentity, followed: OffsetAndEpoch | undefined): Promise<void> {
    const replica = this.find(identity)
    if (replica?.isMoving) await this.#persist({ ...replica, isMoving: false, addedAt: followed })
  }

  /** Notes that the counters of a replica must jump, or with null that they have. Resolves when durable. */
  async changeJump(identity: LogIdentity, jump: PendingJump | null): Promise<void> {
    const replica = this.find(identity)
    if (replica) await this.#persist({ ...replica, jump })
  }

  /** Stores a change of the fields that a HARD_STATE entry contains. Resolves when it is durable. */
  async #persist(replica: ReplicaCheckpoint, { waitsForRoom = true } = {}): Promise<void> {
    this.#update(replica)
    const write = () => {
      const fields = { ...NO_PLACE, kind: JournalEntryKind.HARD_STATE, epoch: replica.term }
      return this.#journal!.write(replica, fields, formatHardState(replica), waitsForRoom)
    }
    if (this.#start === 'done') return write()
    const isInCheckpoint = this.#start === 'pending'
    await this.#started.promise
    if (!isInCheckpoint) await write()
  }
}
