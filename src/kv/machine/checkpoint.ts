/**
 * Copies of the whole state in the log, so that older commands can be deleted.
 *
 *     ── commands ── P ── commands ── part 0 ── commands ── part 1 … last part ── commands ──►
 *                    └─ the parts have the state at P                └─ now everything before P can go
 *
 * The leader takes a snapshot of its state at P, and appends it in parts. Other commands go on in between. A
 * replica that lacks commands from before P loads the state from the parts, and then applies the commands
 * from P on. All other replicas skip the parts.
 *
 * Invariant: the log always has every command, or a complete checkpoint and every command since its P. So the
 * engine of a replica can be lost at any time.
 */
import {
  bytes,
  decodeStored,
  encodeMessage,
  message,
  repeated,
} from '../../protocol/protobuf/protobuf-message.ts'
import type { EngineEntry } from '../../storage/engine.ts'
import { STATE_KEY } from '../mvcc/keys.ts'
import type { EngineReader } from '../mvcc/view.ts'
import { type CheckpointPart, encodeCommand } from './command.ts'
import type { KvMachine } from './kv-machine.ts'
import { decodeState } from './machine-state.ts'

const Entries = { entries: repeated(message(1, { key: bytes(1), value: bytes(2) })) }

/** Size from which on a part is complete, even after a single entry. Small parts let other commands pass. */
const PART_BYTES = 256 << 10
/** Number of entries that are read at once. Each can have more than a megabyte. */
const CHUNK = 16

/**
 * Makes the commands of a checkpoint. It is no generator, because that would keep the entries of a part while
 * its command is being committed. They would reach the old generation of the garbage collector.
 */
export class LogCheckpointWriter {
  readonly #id: Buffer
  readonly #state: Buffer
  readonly #scan: ReturnType<EngineReader['scan']>
  /** Entries that are read, and belong to the next part. */
  #rest: EngineEntry[] = []
  #number = 0
  #totalBytes = 0
  /** Whether `next` has returned the last command. */
  isDone = false

  /** `state` is the state at the moment that `engine` shows. The caller must close the writer. */
  constructor(id: Buffer, engine: EngineReader, state: Buffer) {
    this.#id = id
    this.#state = state
    this.#scan = engine.scan({}, { fillsCache: false })
  }

  async next(): Promise<Buffer> {
    const entries = await this.#readPart()
    const [id, number] = [this.#id, this.#number++]
    this.isDone = entries.length === 0
    if (this.isDone)
      return encodeCommand({ checkpoint: { id, number, state: this.#state, totalBytes: this.#totalBytes } })
    const encoded = encodeMessage(Entries, { entries })
    this.#totalBytes += encoded.length
    return encodeCommand({ checkpoint: { id, number, entries: encoded } })
  }

  close(): void {
    this.#scan.close()
  }

  async #readPart(): Promise<EngineEntry[]> {
    const part: EngineEntry[] = []
    for (let bytes = 0; bytes < PART_BYTES;) {
      if (this.#rest.length === 0) this.#rest = [...(await this.#scan.take(CHUNK))]
      const entry = this.#rest.shift()
      if (!entry) break
      const { key, value } = entry
      if (key.equals(STATE_KEY)) continue
      part.push(entry)
      bytes += key.length + value.length
    }
    return part
  }
}

/** Loads the state of a machine from the first complete checkpoint that it finds in the log. */
export class LogCheckpointLoader {
  readonly #machine: KvMachine
  /** The log begins here. */
  readonly #start: number
  #id: Buffer | undefined
  #nextPart = 0

  private constructor(machine: KvMachine, start: number) {
    this.#machine = machine
    this.#start = start
  }

  static async begin(machine: KvMachine, start: number): Promise<LogCheckpointLoader> {
    await machine.clear()
    return new LogCheckpointLoader(machine, start)
  }

  /** Takes in a part. Resolves with true if the machine has its state now. */
  async take({ id, number, entries, state }: CheckpointPart): Promise<boolean> {
    if (number === 0) {
      // The leader of an earlier checkpoint may have died before the last part.
      if (this.#id) await this.#machine.clear()
      this.#id = Buffer.from(id)
      this.#nextPart = 0
    }
    if (!this.#id?.equals(id) || number !== this.#nextPart) return false
    const loaded = decodeStored(Entries, entries).entries
    await this.#machine.engine.write(loaded.map(entry => ({ type: 'put', ...entry })))
    this.#nextPart++ // not earlier: if the disk was full, the part comes again
    // After a crash, a leader may write a checkpoint of a state that is between an earlier checkpoint and
    // its parts. Then the log still has these parts, but not all commands that come after their state.
    if (!state || decodeState(state).appliedEnd < this.#start) return false
    await this.#machine.adopt(state)
    return true
  }
}
