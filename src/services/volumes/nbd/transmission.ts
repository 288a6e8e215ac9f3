/**
 * Reads the requests of a connection, runs them at the same time, and answers each when it has ended.
 *
 * Invariants:
 * - A write is answered when it is committed. So FLUSH and FUA have nothing left to do.
 * - A request takes all its memory at once, and frees it without waiting for a later request.
 */
import { Semaphore } from '../../../base/semaphore.ts'
import { CommandError } from '../../../blob-log/blob-log.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import { readMemoryBytesOf } from '../../exports/blocks.ts'
import { type PortLoad, RequestWindow } from '../../exports/request-window.ts'
import { ProtocolViolation } from '../../tcp-client.ts'
import { VOLUME_READ_BYTES_MAX } from '../state/blocks.ts'
import { failVolume } from '../state/header.ts'
import { VolumeDisk } from './disk.ts'
import type { NegotiatedExport } from './handshake.ts'
import type { NbdMetrics } from './metrics.ts'
import {
  ALLOCATION,
  CommandFlag,
  Errno,
  NbdChunkType,
  NbdCommand,
  NbdMagic,
  PAYLOAD_BYTES_MAX,
  uint,
} from './protocol.ts'
import type { NbdSession } from './session.ts'

/** Further requests wait in the socket. Linux sends at most 128. */
const REQUESTS_MAX = 256
/** Reads of this size wait for one of a few slots, and adjacent ones are merged meanwhile. */
const BULK_READ_BYTES_MIN = 128 << 10
const BULK_READS_MAX = 4
const NO_PAYLOAD = { buffer: Buffer.alloc(0), release() {} }
const LAST_CHUNK = 1

const { READ, WRITE, DISC, FLUSH, TRIM, WRITE_ZEROES, BLOCK_STATUS } = NbdCommand
/** The right that each command needs on the volume. No other command is served. */
const COMMAND_RIGHTS: Readonly<Record<number, 'READ' | 'WRITE'>> = {
  [READ]: 'READ',
  [BLOCK_STATUS]: 'READ',
  [FLUSH]: 'READ',
  [WRITE]: 'WRITE',
  [WRITE_ZEROES]: 'WRITE',
  [TRIM]: 'WRITE',
}
/** The flags that a command may have, beside FUA. */
const FLAGS: Readonly<Record<number, number>> = {
  [WRITE_ZEROES]: CommandFlag.NO_HOLE,
  [BLOCK_STATUS]: CommandFlag.REQ_ONE,
}
/** The errors for the codes of refusals. All others are EIO. */
const ERRORS: Readonly<Record<string, keyof typeof Errno>> = {
  Invalid: 'EINVAL',
  NoSpace: 'ENOSPC',
  ReadOnly: 'EPERM',
  Fenced: 'EPERM',
  AccessDenied: 'EPERM',
}

interface Request extends Record<'flags' | 'command' | 'offset' | 'length', number> {
  readonly cookie: bigint
}

/** Requests for adjacent bytes, which one query reads. */
interface MergedRead extends Record<'offset' | 'length', number> {
  readonly requests: Request[]
}

export class NbdTransmission {
  readonly #session: NbdSession
  readonly #agreement: NegotiatedExport
  readonly #metrics: NbdMetrics
  readonly #disk: VolumeDisk
  readonly #window: RequestWindow
  readonly #bulkReads = new Semaphore(BULK_READS_MAX)
  /** The newest bulk read, until it begins. */
  #waitingRead: MergedRead | undefined

  constructor(session: NbdSession, agreement: NegotiatedExport, metrics: NbdMetrics, load: PortLoad) {
    this.#window = new RequestWindow(load, REQUESTS_MAX)
    this.#session = session
    this.#agreement = agreement
    this.#metrics = metrics
    this.#disk = new VolumeDisk(session, agreement)
  }

  /** Resolves when the client has sent DISC. Requests may still be running then. */
  async run(): Promise<void> {
    const { client } = this.#session
    for (const head = Buffer.alloc(28); ;) {
      const request = decode(await client.read(head))
      const { command, length } = request
      if (command === DISC) return
      const hasPayload = (command === READ || command === WRITE) && length > 0
      if (hasPayload && length > PAYLOAD_BYTES_MAX)
        throw new ProtocolViolation(`a request has ${length} bytes, and the limit is ${PAYLOAD_BYTES_MAX}`)
      await this.#window.whenOpen()
      if (command === READ && length >= BULK_READ_BYTES_MIN && length <= VOLUME_READ_BYTES_MAX) {
        this.#queueRead(request)
        continue
      }
      const memory = hasPayload ? await client.allocate(length) : NO_PAYLOAD
      try {
        if (hasPayload && command === WRITE) await client.read(memory.buffer)
      } catch (error) {
        memory.release()
        throw error
      }
      await client.turn()
      this.#window.begin()
      this.#serve(request, memory.buffer)
        .finally(() => {
          memory.release()
          this.#window.end()
        })
        .catch(error => client.fail(error))
    }
  }

  /** Resolves when all requests have ended. */
  async drain(): Promise<void> {
    await this.#window.whenEmpty()
  }

  #queueRead(request: Request): void {
    const { offset, length } = request
    const last = this.#waitingRead
    this.#window.begin()
    if (last && last.offset + last.length === offset && last.length + length <= VOLUME_READ_BYTES_MAX) {
      last.requests.push(request)
      last.length += length
      return
    }
    const { client } = this.#session
    const read = { offset, length, requests: [request] }
    this.#waitingRead = read
    this.#bulkReads
      .run(() => this.#serveMerged(read))
      .finally(() => {
        for (const _ of read.requests) this.#window.end()
      })
      .catch(error => client.signal.aborted || client.fail(error))
  }

  async #serveMerged(read: MergedRead): Promise<void> {
    const { client, host } = this.#session
    if (this.#waitingRead === read) this.#waitingRead = undefined
    const memory = await client.allocate(readMemoryBytesOf(read.length))
    await client.turn()
    let isFilled = true
    try {
      for (const request of read.requests) this.#check(request)
      await this.#disk.read(read.offset, memory.buffer.subarray(0, read.length), memory.buffer)
    } catch {
      isFilled = false // each request tries for itself, so that only those fail which must
    }
    const answers: Promise<void>[] = []
    for (const request of read.requests) {
      const at = request.offset - read.offset
      await host.backgroundWork.pause()
      const payload = memory.buffer.subarray(at, at + request.length)
      answers.push(this.#serve(request, payload, isFilled).catch(error => client.fail(error)))
    }
    await Promise.all(answers)
    memory.release()
  }

  /** If a read `isFilled`, it is checked, and its payload has the bytes. */
  async #serve(request: Request, payload: Buffer, isFilled = false): Promise<void> {
    const { client, host } = this.#session
    const volume = this.#agreement.volume.name
    try {
      const reply = isFilled ? this.#readReply(request, payload) : await this.#execute(request, payload)
      this.#metrics.record(request.command, 'OK', payload.length)
      await client.send(reply)
    } catch (error) {
      if (client.signal.aborted) return
      const code = error instanceof CommandError ? error.code : ''
      const errno = ERRORS[code] ?? 'EIO'
      const { message } = error as Error
      const fields = { event: 'volume-request-failed', volume, client: client.host }
      if (errno === 'EIO')
        host.logger.limited(`nbd ${volume}`, fields, `a request for ${volume} failed: ${message}`)
      // After an error that nobody has foreseen, a write could still be stored. It must get no answer.
      if (!code && !(error instanceof KafkaError)) return client.close()
      this.#metrics.record(request.command, errno, 0)
      await client.send(this.#error(request, Errno[errno], Buffer.from(message))).catch(() => {})
      if (code === 'Fenced' || code === 'AccessDenied') this.#session.expel(volume, error as Error)
    }
  }

  /** Returns the reply. */
  async #execute(request: Request, payload: Buffer): Promise<Buffer[]> {
    const { command, offset, length } = request
    this.#check(request)
    if (command === READ) {
      await this.#disk.read(offset, payload)
      return this.#readReply(request, payload)
    }
    if (command === BLOCK_STATUS) return this.#blockStatus(request)
    if (command === WRITE) await this.#disk.write(offset, payload)
    else if (command === TRIM) await this.#disk.trim(offset, length)
    else if (command === WRITE_ZEROES) await this.#disk.writeZeros(offset, length)
    return [simpleReply(request, 0)]
  }

  #readReply(request: Request, payload: Buffer): Buffer[] {
    if (!this.#agreement.isStructured) return [simpleReply(request, 0), payload]
    return request.length
      ? chunk(request, NbdChunkType.OFFSET_DATA, uint(8, request.offset), payload)
      : chunk(request, NbdChunkType.NONE)
  }

  #check({ command, flags, offset, length }: Request): void {
    const { volume, size, attachment } = this.#agreement
    const isWrite = command === WRITE || command === WRITE_ZEROES
    const right = COMMAND_RIGHTS[command] ?? failVolume('Invalid', `the command ${command} is not supported`)
    if (right === 'WRITE' && !attachment)
      throw new CommandError(
        'ReadOnly',
        `the export is read-only: only the holder of ${volume.name} can write`,
      )
    this.#session.require(right, volume.name)
    if (flags & ~(CommandFlag.FUA | (FLAGS[command] ?? 0)))
      failVolume('Invalid', 'a flag is not valid for the command')
    if (offset + length > size)
      failVolume(isWrite ? 'NoSpace' : 'Invalid', `the export has only ${size} bytes`)
  }

  async #blockStatus(request: Request): Promise<Buffer[]> {
    if (!this.#agreement.hasAllocation || request.length === 0)
      failVolume('Invalid', `BLOCK_STATUS requires a length and the context ${ALLOCATION.name}`)
    const extents = await this.#disk.extents(request.offset, request.length)
    const descriptors = extents
      .slice(0, request.flags & CommandFlag.REQ_ONE ? 1 : undefined)
      .flatMap(({ length, hasData }) => [uint(4, length), uint(4, hasData ? 0 : ALLOCATION.HOLE_OF_ZEROS)])
    return chunk(request, NbdChunkType.BLOCK_STATUS, uint(4, ALLOCATION.id), Buffer.concat(descriptors))
  }

  #error(request: Request, errno: number, message: Buffer): Buffer[] {
    if (!this.#agreement.isStructured) return [simpleReply(request, errno)]
    return chunk(request, NbdChunkType.ERROR, uint(4, errno), uint(2, message.length), message)
  }
}

function decode(head: Buffer): Request {
  if (head.readUInt32BE() !== NbdMagic.REQUEST)
    throw new ProtocolViolation('a request has an invalid magic number')
  return {
    flags: head.readUInt16BE(4),
    command: head.readUInt16BE(6),
    cookie: head.readBigUInt64BE(8),
    // An offset that this rounds is far beyond the end of every volume.
    offset: head.readUInt32BE(16) * 2 ** 32 + head.readUInt32BE(20),
    length: head.readUInt32BE(24),
  }
}

function simpleReply({ cookie }: Request, errno: number): Buffer {
  const head = Buffer.allocUnsafe(16)
  head.writeUInt32BE(NbdMagic.SIMPLE_REPLY)
  head.writeUInt32BE(errno, 4)
  head.writeBigUInt64BE(cookie, 8)
  return head
}

/** Returns a structured reply that has one chunk. */
function chunk({ cookie }: Request, type: number, ...parts: Buffer[]): Buffer[] {
  const head = Buffer.allocUnsafe(20)
  const bytes = parts.reduce((sum, part) => sum + part.length, 0)
  head.writeUInt32BE(NbdMagic.STRUCTURED_REPLY)
  head.writeUInt16BE(LAST_CHUNK, 4)
  head.writeUInt16BE(type, 6)
  head.writeBigUInt64BE(cookie, 8)
  head.writeUInt32BE(bytes, 16)
  return [head, ...parts]
}
