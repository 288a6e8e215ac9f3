/**
 * A volume or a snapshot as one connection sees it: an array of bytes. This turns ranges of any size into
 * bounded commands and queries, and knows nothing of the wire.
 *
 * Invariants:
 * - A block is never split between two commands, so it is never torn.
 * - A query uses a view that was opened after its request had arrived.
 * - A method settles only after all of its commands have.
 */
import { nextTurn } from '../../../base/clock.ts'
import { forEachConcurrently, Semaphore } from '../../../base/semaphore.ts'
import type { BlobReader } from '../../../blob-log/blob-log.ts'
import { VOLUME_READ_BYTES_MAX, VOLUME_WRITE_BYTES_MAX } from '../state/blocks.ts'
import { VOLUME_BLOCK_BYTES } from '../state/header.ts'
import type { Volume, VolumeMachine } from '../state/machine.ts'
import type { NbdAttachment } from './attachment.ts'
import type { NbdSession } from './session.ts'
import type { NbdStandby } from './standby.ts'

/**
 * The bytes that a connection writes at a time. The writes share a sync, for which
 * Kafka's producers wait too. Four times as much made a copy no faster, and doubled their latency.
 */
const WINDOW_BYTES = 1 << 20
/** The disk reads for one query, while others are prepared and sent. */
const READ_WINDOW_BYTES = 3 * VOLUME_READ_BYTES_MAX
const EXTENT_PAGES_MAX = 16

/** The thing that an export's name means. */
export interface NbdExport {
  readonly volume: Volume
  readonly size: number
  /** The generation of a snapshot. */
  readonly snapshot?: number | undefined
  /** Undefined if the export is read-only. */
  readonly attachment?: NbdAttachment | undefined
  /** Set if it is read-only because of another holder. */
  readonly standby?: NbdStandby | undefined
}

type Reader = BlobReader<VolumeMachine>

export class VolumeDisk {
  readonly #session: NbdSession
  readonly #export: NbdExport
  readonly #reads = new Semaphore(READ_WINDOW_BYTES)
  readonly #writes = new Semaphore(WINDOW_BYTES)
  /** The view for the queries of this turn of the event loop. It is opened in the next one. */
  #nextView: { readonly opened: Promise<Reader>; users: number } | undefined

  constructor(session: NbdSession, exported: NbdExport) {
    this.#session = session
    this.#export = exported
  }

  /** `memory` begins with `target`, and may be longer. */
  read(offset: number, target: Buffer, memory = target): Promise<void> {
    return inPieces(offset, target, VOLUME_READ_BYTES_MAX, this.#reads, async (at, piece) => {
      const range = this.#range(at, piece.length, piece.length === target.length ? memory : piece)
      const { data } = await this.#query(view => view.read('read', range))
      if (data.buffer !== piece.buffer) piece.set(data)
    })
  }

  /** Returns where the range has data. The answer may cover only its beginning. */
  extents(offset: number, length: number) {
    return this.#query(async view => {
      const found = await view.read('extents', this.#range(offset, length))
      const first = found[0]!
      // A client that copies reads nothing while it asks, so a long extent is followed over some pages.
      for (let pages = 1; pages < EXTENT_PAGES_MAX && found.length === 1 && first.length < length; pages++) {
        const more = await view.read('extents', this.#range(offset + first.length, length - first.length))
        if (more[0]!.hasData === first.hasData) first.length += more.shift()!.length
        found.push(...more)
      }
      return found
    })
  }

  write(offset: number, bytes: Buffer): Promise<void> {
    const { volume, attachment } = this.#export
    const { address } = this.#session
    return inPieces(offset, bytes, VOLUME_WRITE_BYTES_MAX, this.#writes, (at, data) =>
      attachment!.run(epoch => volume.write('write', { address, epoch, offset: at, data })),
    )
  }

  /** Turns the whole blocks of a range into zeros. */
  async trim(offset: number, length: number): Promise<void> {
    const { volume, attachment } = this.#export
    const { address } = this.#session
    const end = Math.floor((offset + length) / VOLUME_BLOCK_BYTES)
    for (let first = Math.ceil(offset / VOLUME_BLOCK_BYTES); first < end;) {
      const step = () => attachment!.run(epoch => volume.write('trim', { address, epoch, first, end }))
      // A step deletes hundreds of records, so it counts as a large write.
      first = (await this.#writes.run(step, VOLUME_WRITE_BYTES_MAX)).next
    }
  }

  async writeZeros(offset: number, length: number): Promise<void> {
    const head = Math.min(length, (VOLUME_BLOCK_BYTES - (offset % VOLUME_BLOCK_BYTES)) % VOLUME_BLOCK_BYTES)
    const tail = (length - head) % VOLUME_BLOCK_BYTES
    await this.trim(offset, length)
    await this.write(offset, Buffer.alloc(head))
    await this.write(offset + length - tail, Buffer.alloc(tail))
  }

  #range(offset: number, length: number, into?: Buffer) {
    return { offset, length, into, address: this.#session.address, snapshot: this.#export.snapshot }
  }

  #query<Output>(query: (view: Reader) => Promise<Output>): Promise<Output> {
    const open = () => {
      this.#nextView = undefined
      return this.#export.volume.open()
    }
    return this.#session.hold(async () => {
      if (this.#export.standby) await this.#export.standby.prepareRead()
      this.#nextView ??= { opened: nextTurn(this.#session.host.clock).then(open), users: 0 }
      const shared = this.#nextView
      shared.users++
      const view = await shared.opened
      try {
        return await query(view)
      } finally {
        if (--shared.users === 0) view.close()
      }
    })
  }
}

/** Calls `run` for pieces of at most `bytesMax`, which meet at the boundaries of blocks. */
function inPieces(
  offset: number,
  bytes: Buffer,
  bytesMax: number,
  window: Semaphore,
  run: (offset: number, piece: Buffer) => Promise<void>,
): Promise<void> {
  if (bytes.length > 0 && bytes.length <= bytesMax - (offset % VOLUME_BLOCK_BYTES))
    return window.run(() => run(offset, bytes), bytes.length)
  const pieces: (() => Promise<void>)[] = []
  for (let done = 0; done < bytes.length;) {
    const at = offset + done
    const piece = bytes.subarray(done, done + bytesMax - (at % VOLUME_BLOCK_BYTES))
    pieces.push(() => window.run(() => run(at, piece), piece.length))
    done += piece.length
  }
  return forEachConcurrently(Math.min(pieces.length, Math.max(2, WINDOW_BYTES / bytesMax)), pieces, start =>
    start(),
  )
}
