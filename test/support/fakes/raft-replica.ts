/**
 * Simulates a replica of a group, for random walks (`raft-walk.ts`) and transcripts (`raft-script.ts`). Its
 * log is a list in memory. Its disk syncs only when the test says so.
 */
import type { RaftLog } from '../../../src/cluster/raft/log-matching.ts'
import type { RaftMessage, TermStart } from '../../../src/cluster/raft/raft-message.ts'
import { RaftNode } from '../../../src/cluster/raft/raft-node.ts'
import type { HardState, RaftOutput } from '../../../src/cluster/raft/raft-output.ts'
import type { ReplicaId, Voters } from '../../../src/cluster/raft/voters.ts'
import { LeaderEpochs } from '../../../src/storage/log/leader-epochs.ts'

export interface RaftRecord {
  readonly term: number
  readonly value: string
  /** The group's own next voters, when it is the group of the metadata. */
  readonly voters?: Voters
}

/** A message, and the records that travel beside an append. */
export interface Packet {
  readonly message: RaftMessage
  readonly records: readonly (RaftRecord | null)[]
}

/** Everything that one sync makes durable. */
interface DiskState {
  readonly hardState: HardState
  readonly log: RecordList
  readonly change: number
  readonly truncations: number
  /** False when records at the end are still on their way to the disk. */
  readonly isWhole: boolean
}

export class Replica {
  readonly id: ReplicaId
  log = new RecordList()
  group: RaftNode
  /** Messages that the group wants to send. */
  outbox: Packet[] = []
  /** Followers that wait for older records. */
  lagging: ReplicaId[] = []
  /** The state that a crash leaves; null until the first sync has ended. */
  disk: DiskState | null = null
  #writing: DiskState | null = null
  #change = 0
  /** Number of the newest change that adds a line to the epoch list. */
  #lineChange = 0
  #resets = 0

  constructor(id: ReplicaId, voters: Voters) {
    this.id = id
    this.group = new RaftNode(id, this.log, { term: 0, vote: null, voters })
  }

  /** Carries out what the group asks for, in the order that `RaftOutput` prescribes. */
  carryOut(output: RaftOutput | null, received?: Packet): void {
    if (!output) return
    const { log } = this
    if (output.truncateTo !== null) log.truncate(output.truncateTo)
    if (output.resetTo) {
      log.reset(output.resetTo)
      this.#resets++
    }
    if (output.appendFrom !== null) log.appendReceived(received!, output.appendFrom)
    if (output.termStart) log.epochs.assign(output.termStart.term, output.termStart.offset)
    if (output.change !== null) this.#change = output.change
    if (output.termStart) this.#lineChange = this.#change
    for (const message of output.messages) {
      const isAppend = message.type === 'append request'
      const records = isAppend ? log.records.slice(message.previousOffset, message.endOffset) : []
      this.outbox.push({ message, records })
    }
    if (output.deleteBelow !== null) log.deleteBelow(output.deleteBelow)
    this.lagging.push(...output.lagging)
  }

  receive(packet: Packet): void {
    this.carryOut(this.group.receive(packet.message), packet)
  }

  /** Returns how often the log has begun again from a Base since the last call. */
  takeResets(): number {
    const resets = this.#resets
    this.#resets = 0
    return resets
  }

  get isSyncing(): boolean {
    return this.#writing !== null
  }

  /**
   * Begins a sync of everything, or of no more than a part of the log, as when a large batch is still being
   * written.
   */
  beginSync(isPart = false): void {
    const { log, group, disk } = this
    const durableEnd = disk && disk.truncations === group.truncations ? disk.log.endOffset : log.endOffset
    const isWhole = !isPart || durableEnd >= log.endOffset
    const end = isWhole ? log.endOffset : Math.max(durableEnd, log.startOffset)
    const { truncations, hardState } = group
    // A line is durable only when everything below it is. A vote does not wait for that.
    const isHeldBack = !isWhole && (disk?.change ?? 0) < this.#lineChange
    const change = isHeldBack ? this.#lineChange - 1 : this.#change
    this.#writing = { hardState, log: log.copy(end), change, truncations, isWhole }
  }

  endSync(): void {
    const written = this.#writing!
    this.#writing = null
    this.disk = written
    if (written.truncations === this.group.truncations) this.log.durableStart = written.log.startOffset
    this.carryOut(this.group.landed(written.log.endOffset, written.truncations))
    this.carryOut(this.group.persisted(written.change))
  }

  /**
   * Lets the write of the records that are not durable fail, as on a full disk; see `PartitionLog.rollBack`.
   * Returns false if there are none.
   */
  failWrite(): boolean {
    const { log, group, disk } = this
    if (disk?.truncations !== group.truncations || disk.log.endOffset >= log.endOffset) return false
    const end = disk.log.endOffset
    this.#writing = null
    this.carryOut(group.resign())
    const begunHere = log.epochs.entries.find(({ startOffset }) => startOffset === end)
    log.truncate(end)
    if (begunHere) log.epochs.assign(begunHere.epoch, end)
    return true
  }

  /** Starts again with what the disk holds. */
  restart(disk: DiskState): void {
    this.log = disk.log.copy()
    this.group = new RaftNode(this.id, this.log, disk.hardState)
    this.disk = { ...disk, truncations: 0 }
    this.#writing = null
    this.#change = 0
    this.#lineChange = 0
    this.outbox = []
    this.lagging = []
  }
}

/** The log of a replica in memory: a list of records, and the epoch list that the broker uses. */
export class RecordList implements RaftLog {
  records: (RaftRecord | null)[] = []
  epochs = new LeaderEpochs()
  startOffset = 0
  durableStart = 0
  /** Term of the last deleted record. */
  termBelow = -1

  get endOffset(): number {
    return this.records.length
  }

  get baseOffset(): number {
    return this.startOffset
  }

  get newestTerm(): number {
    return this.epochs.latestEpoch
  }

  termAt(offset: number): number {
    if (offset < this.startOffset) return offset === this.startOffset - 1 ? this.termBelow : -1
    return this.epochs.epochAt(offset)
  }

  termsBetween(from: number, to: number): TermStart[] {
    const terms: TermStart[] = []
    for (let offset = from; offset < to; offset++) {
      const term = this.termAt(offset)
      if (terms.at(-1)?.term !== term) terms.push({ term, offset })
    }
    return terms
  }

  append(record: RaftRecord): void {
    this.epochs.assign(record.term, this.records.length)
    this.records.push(record)
  }

  /** Appends what a packet has from an offset on. */
  appendReceived({ message, records }: Packet, from: number): void {
    if (message.type !== 'append request') return
    for (const record of records.slice(from - message.previousOffset)) this.append(record!)
  }

  truncate(to: number): void {
    this.records.length = to
    this.epochs.truncateFromEnd(to)
  }

  deleteBelow(offset: number): void {
    this.termBelow = this.termAt(offset - 1)
    this.records.fill(null, 0, offset)
    this.startOffset = offset
    this.epochs.truncateFromStart(offset)
  }

  reset({ term, offset }: TermStart): void {
    this.records = new Array(offset).fill(null)
    this.epochs = new LeaderEpochs()
    if (term >= 0) this.epochs.assign(term, offset)
    this.startOffset = offset
    this.termBelow = term
  }

  /** Copies the log up to an end, with the lines of the epoch list up to there. */
  copy(end = this.records.length): RecordList {
    const copy = new RecordList()
    copy.records = this.records.slice(0, end)
    for (const { epoch, startOffset } of this.epochs.entries) {
      if (startOffset <= end) copy.epochs.assign(epoch, startOffset)
    }
    copy.startOffset = this.startOffset
    copy.durableStart = this.startOffset
    copy.termBelow = this.termBelow
    return copy
  }
}
