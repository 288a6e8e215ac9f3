/**
 * The "fixed newstyle" handshake: the client sends options until it chooses an export.
 *
 * Invariants:
 * - On an endpoint with TLS, nothing is negotiated before STARTTLS. So there is nothing to forget after it.
 * - The time limit counts only the time in which the broker waits for the client.
 */
import { withTimeout } from '../../../base/clock.ts'
import { CommandError } from '../../../blob-log/blob-log.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import { ProtocolViolation } from '../../tcp-client.ts'
import { VOLUME_BLOCK_BYTES } from '../state/header.ts'
import type { NbdExport } from './disk.ts'
import type { ExportResolver } from './export-resolver.ts'
import {
  ALLOCATION,
  ClientFlag,
  ExportFlag,
  GREETING,
  NbdInfoType,
  NbdMagic,
  NbdOption,
  NbdReply,
  PAYLOAD_BYTES_MAX,
  uint,
} from './protocol.ts'
import type { NbdSession } from './session.ts'

const HANDSHAKE_MS = 30_000
const OPTION_BYTES_MAX = 16 << 10
/** `nbdinfo --list` sends a few options for each export. */
const OPTIONS_MAX = 4_096

const { HAS_FLAGS, READ_ONLY, CAN_MULTI_CONN, SEND_FLUSH, SEND_FUA, SEND_TRIM, SEND_WRITE_ZEROES } =
  ExportFlag
const BLOCK_SIZES = [
  uint(2, NbdInfoType.BLOCK_SIZE),
  uint(4, 1),
  uint(4, VOLUME_BLOCK_BYTES),
  uint(4, PAYLOAD_BYTES_MAX),
]
/** The replies for the codes of refusals. All others are ERR_POLICY. */
const ERRORS: Readonly<Record<string, number>> = {
  ...NbdReply,
  NoSuchVolume: NbdReply.ERR_UNKNOWN,
  NoSuchSnapshot: NbdReply.ERR_UNKNOWN,
  UNKNOWN_TOPIC_ID: NbdReply.ERR_UNKNOWN,
}

/** The result of a handshake. */
export interface NegotiatedExport extends NbdExport {
  readonly isStructured: boolean
  readonly hasAllocation: boolean
}

export class NbdHandshake {
  readonly #session: NbdSession
  readonly #resolver: ExportResolver
  #leftMs = HANDSHAKE_MS
  #option = 0
  #needsTls: boolean
  #needsPadding = true
  #isStructured = false
  /** The export for which the client has chosen `base:allocation`. */
  #allocationOf: string | undefined

  constructor(session: NbdSession, resolver: ExportResolver) {
    this.#session = session
    this.#resolver = resolver
    this.#needsTls = session.client.startTls !== undefined
  }

  /** Resolves with undefined if the connection must close without an export. */
  async run(): Promise<NegotiatedExport | undefined> {
    const { client, host } = this.#session
    await this.#inTime(client.send([GREETING]))
    const flags = (await this.#read(4)).readUInt32BE()
    if (flags > ClientFlag.FIXED_NEWSTYLE + ClientFlag.NO_ZEROES)
      throw new ProtocolViolation('the client does not speak NBD, or has unknown flags')
    this.#needsPadding = !(flags & ClientFlag.NO_ZEROES)
    for (let count = 0; count < OPTIONS_MAX; count++) {
      await host.backgroundWork.pause()
      const head = await this.#read(16)
      if (head.readBigUInt64BE() !== NbdMagic.OPTION)
        throw new ProtocolViolation('an option has an invalid magic number')
      if (head.readUInt32BE(12) > OPTION_BYTES_MAX) throw new ProtocolViolation('an option is too long')
      this.#option = head.readUInt32BE(8)
      const data = await this.#read(head.readUInt32BE(12))
      try {
        const agreement = await this.#answer(data)
        if (agreement || this.#option === NbdOption.ABORT) return agreement
      } catch (error) {
        if (!(error instanceof CommandError || error instanceof KafkaError)) throw error
        const code = error instanceof CommandError ? error.code : error.error
        // Few clients show the message, and EXPORT_NAME has no place for one.
        if (this.#option === NbdOption.GO || this.#option === NbdOption.EXPORT_NAME)
          this.#logRefusal(code, `was refused: ${error.message}`)
        if (this.#option === NbdOption.EXPORT_NAME) return undefined
        await this.#reply(ERRORS[code] ?? NbdReply.ERR_POLICY, Buffer.from(error.message))
      }
    }
    throw new ProtocolViolation(`the client sent ${OPTIONS_MAX} options without choosing an export`)
  }

  async #answer(data: Buffer): Promise<NegotiatedExport | undefined> {
    const option = this.#option
    if (this.#needsTls && option !== NbdOption.STARTTLS && option !== NbdOption.ABORT)
      throw new CommandError('ERR_TLS_REQD', 'this port requires TLS: use nbds://')
    switch (option) {
      case NbdOption.EXPORT_NAME: {
        const agreement = await this.#open(data.toString())
        const padding = Buffer.alloc(this.#needsPadding ? 124 : 0)
        await this.#inTime(this.#session.client.send([...describe(agreement), padding]))
        return agreement
      }
      case NbdOption.INFO:
      case NbdOption.GO: {
        // The client's wishes do not matter: it must ignore information that it does not know.
        const name = parse(
          data,
          fields => [fields.text(), fields.take(2 * fields.take(2).readUInt16BE())] as const,
        )[0]
        const agreement = await this.#open(name)
        await this.#reply(NbdReply.INFO, uint(2, NbdInfoType.EXPORT), ...describe(agreement))
        await this.#reply(NbdReply.INFO, ...BLOCK_SIZES)
        await this.#reply(NbdReply.ACK)
        return option === NbdOption.GO ? agreement : undefined
      }
      case NbdOption.STARTTLS:
        await this.#startTls(data)
        return undefined
      case NbdOption.LIST:
        parse(data, () => {})
        for await (const name of this.#resolver.list(this.#session))
          await this.#reply(NbdReply.SERVER, uint(4, name.length), Buffer.from(name))
        break
      case NbdOption.STRUCTURED_REPLY:
        this.#isStructured = parse(data, () => true)
        break
      case NbdOption.LIST_META_CONTEXT:
      case NbdOption.SET_META_CONTEXT:
        await this.#matchContexts(data, option === NbdOption.SET_META_CONTEXT)
        break
      case NbdOption.ABORT:
        break
      default:
        throw new CommandError('ERR_UNSUP', `the option ${option} is not supported`)
    }
    await this.#reply(NbdReply.ACK)
    return undefined
  }

  async #open(name: string): Promise<NegotiatedExport> {
    const command = this.#option === NbdOption.INFO ? 'probe' : 'open'
    const exported = await this.#resolver.open(this.#session, name, command)
    // The client can only say "permission denied", or "read-only".
    if (command === 'open' && name.includes('/') && !exported.attachment)
      this.#logRefusal(
        'read-only',
        `can only read ${name}: another holder has attached it, or the client is not allowed to write`,
      )
    return { ...exported, isStructured: this.#isStructured, hasAllocation: this.#allocationOf === name }
  }

  #logRefusal(cause: string, text: string): void {
    const { client, host } = this.#session
    const fields = { event: 'volume-refused', client: client.host }
    host.logger.limited(`nbd ${cause}`, fields, `the NBD client ${client.host} ${text}`, 'info')
  }

  async #startTls(data: Buffer): Promise<void> {
    const session = this.#session
    if (!session.client.startTls)
      throw new CommandError(
        'ERR_POLICY',
        'TLS is not enabled on this port: use nbds:// in loggerhead.volumes.listeners',
      )
    if (!this.#needsTls) throw new CommandError('ERR_INVALID', 'the connection already uses TLS')
    parse(data, () => {})
    const principal = await this.#inTime(session.client.startTls(this.#encode(NbdReply.ACK, [])))
    if (principal)
      session.principal = { ...principal, userId: session.host.auth.userIdOf(principal.user, 'external') }
    this.#needsTls = false
  }

  async #matchContexts(data: Buffer, isChoice: boolean): Promise<void> {
    if (isChoice) this.#allocationOf = undefined
    if (isChoice && !this.#isStructured)
      throw new CommandError('ERR_INVALID', 'negotiate structured replies first')
    const [name, ...queries] = parse(data, fields => {
      const texts = [fields.text()]
      for (let left = fields.take(4).readUInt32BE(); left > 0; left--) texts.push(fields.text())
      return texts
    })
    const wantsAll = !isChoice && (queries.length === 0 || queries.includes('base:'))
    if (!wantsAll && !queries.includes(ALLOCATION.name)) return
    if (isChoice) this.#allocationOf = name
    await this.#reply(
      NbdReply.META_CONTEXT,
      uint(4, isChoice ? ALLOCATION.id : 0),
      Buffer.from(ALLOCATION.name),
    )
  }

  #encode(type: number, parts: readonly Buffer[]): Buffer {
    const body = Buffer.concat(parts)
    return Buffer.concat([
      uint(8, NbdMagic.OPTION_REPLY),
      uint(4, this.#option),
      uint(4, type),
      uint(4, body.length),
      body,
    ])
  }

  #reply(type: number, ...parts: Buffer[]): Promise<void> {
    return this.#inTime(this.#session.client.send([this.#encode(type, parts)]))
  }

  #read(bytes: number): Promise<Buffer> {
    return this.#inTime(this.#session.client.read(Buffer.alloc(bytes)))
  }

  #inTime<Result>(waiting: Promise<Result>): Promise<Result> {
    const { clock } = this.#session.host
    const beganMs = clock.mono()
    const late = () => new ProtocolViolation(`the handshake took more than ${HANDSHAKE_MS} ms`)
    return withTimeout(clock, Math.max(0, this.#leftMs), waiting, late, 'nbd-handshake').finally(() => {
      this.#leftMs -= clock.mono() - beganMs
    })
  }
}

/** Returns the size and the flags of an export. */
function describe({ size, attachment }: NbdExport): Buffer[] {
  const flags = attachment ? SEND_FUA | SEND_TRIM | SEND_WRITE_ZEROES : READ_ONLY | CAN_MULTI_CONN
  return [uint(8, size), uint(2, HAS_FLAGS | SEND_FLUSH | flags)]
}

/** Lets `read` take the fields of an option. Refuses the option unless they are exactly its data. */
function parse<Result>(
  data: Buffer,
  read: (fields: { take(bytes: number): Buffer; text(): string }) => Result,
) {
  const malformed = () =>
    new CommandError('ERR_INVALID', 'the length of the option does not match its fields')
  let at = 0
  const take = (bytes: number) => {
    at += bytes
    if (at > data.length) throw malformed()
    return data.subarray(at - bytes, at)
  }
  const result = read({ take, text: () => take(take(4).readUInt32BE()).toString() })
  if (at < data.length) throw malformed()
  return result
}
