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
} from '../protocol/protobuf/protobuf-message.ts'
import type { Entry } from '../storage/engine.ts'
import { type CheckpointPart, encodeCommand } from './command.ts'
import { STATE_KEY } from './keys.ts'
import { decodeState, type Machine } from './machine.ts'
import type { EngineReader } from './view.ts'

const Entries = { entries: repeated(message(1, { key: bytes(1), value: bytes(2) })) }

/** Size from which on a part is complete, even after a single entry. Small parts let other commands pass. */
const PART_BYTES = 256 << 10
/** Number of entries that are read at once. Each can have more than a megabyte. */
const CHUNK = 16

/** Yields the commands of a checkpoint. `state` is the state at the moment that `engine` shows. */
export async function* checkpointCommands(
  id: Buffer,
  engine: EngineReader,
  state: Buffer,
): AsyncIterable<Buffer> {
  let number = 0
  let totalBytes = 0
  for await (const entries of partsOf(engine)) {
    const encoded = encodeMessage(Entries, { entries })
    totalBytes += encoded.length
    yield encodeCommand({ checkpoint: { id, number: number++, entries: encoded } })
  }
  yield encodeCommand({ checkpoint: { id, number, state, totalBytes } })
}

async function* partsOf(engine: EngineReader): AsyncIterable<readonly Entry[]> {
  const scan = engine.scan({})
  try {
    let part: Entry[] = []
    let partBytes = 0
    for (;;) {
      const entries = await scan.take(CHUNK)
      for (const { key, value } of entries) {
        if (key.equals(STATE_KEY)) continue
        part.push({ key, value })
        partBytes += key.length + value.length
        if (partBytes < PART_BYTES) continue
        yield part
        part = []
        partBytes = 0
      }
      if (entries.length > 0) continue
      if (part.length > 0) yield part
      return
    }
  } finally {
    scan.close()
  }
}

/** Loads the state of a machine from the first complete checkpoint that it finds in the log. */
export class Restoration {
  readonly #machine: Machine
  /** The log begins here. */
  readonly #start: number
  #id: Buffer | undefined
  #nextPart = 0

  private constructor(machine: Machine, start: number) {
    this.#machine = machine
    this.#start = start
  }

  static async begin(machine: Machine, start: number): Promise<Restoration> {
    await machine.clear()
    return new Restoration(machine, start)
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
