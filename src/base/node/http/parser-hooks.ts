/** Reaches into Node's parser of HTTP/1.1. Does nothing in a runtime with another parser. */
import type { IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'

interface Parser {
  readonly constructor: { readonly kOnExecute?: number }
  [callback: number]: ((parsed: unknown) => unknown) | undefined
  readonly socket: Socket | null
  execute(bytes: Buffer): unknown
  /** Returns a copy of the read that has just been parsed. */
  getCurrentBuffer?(): Buffer
  resume(): void
}

type ParsedSocket = Socket & { parser?: Parser | null }

const READ_BYTES_MAX = 64 << 10
/** The connections that have sent a request with `Upgrade`. */
const upgrading = new WeakSet<Socket>()

/**
 * Reports the size of each read that was parsed. One that fails, perhaps after thousands of trailers, counts
 * as full. The socket must have its parser.
 */
export function afterParsing({ parser }: ParsedSocket, listener: (bytes: number) => void): void {
  const slot = parser?.constructor.kOnExecute ?? -1
  const afterRead = parser?.[slot]
  if (!afterRead) return
  parser[slot] = parsed => {
    afterRead(parsed)
    listener(typeof parsed === 'number' ? parsed : READ_BYTES_MAX)
  }
}

/**
 * If a request arrives before the socket has drained, Node pauses both the socket and its parser. TLS still
 * delivers what it has read, at which a paused parser fails. So only the socket stays paused.
 */
export function keepParsing(socket: ParsedSocket): void {
  afterParsing(socket, () => socket.parser?.resume())
}

/**
 * Node starts to read from a socket one tick after `resume`, even if it was paused in between. The parser
 * would then get new bytes before those that were put back, and take a body for a request. Nothing would
 * limit its reading either. The socket must have its parser, which stops reading at the event `pause`.
 */
export function keepPaused(socket: Socket): void {
  socket.on('resume', () => socket.isPaused() && socket.emit('pause'))
}

/** The server's `shouldUpgradeCallback`. Clients such as Java's offer `h2c` with ordinary requests. */
export function declineUpgrade({ socket, headers }: IncomingMessage): false {
  // Without an upgrade, the parser refuses such a request. With one, it takes the body for the next request.
  const coding = headers['transfer-encoding']
  if (coding !== undefined && !/(?:^|,)[ \t]*chunked$/i.test(coding)) socket.destroy()
  upgrading.add(socket)
  return false
}

/**
 * Even if an upgrade is declined, Node drops the rest of that read, and hides errors up to the next request.
 * The body of a dropped request would then run as one. So a read that is not parsed whole ends the
 * connection. The socket must have its parser, and its server must call `declineUpgrade`.
 */
export function requireWholeReads(socket: ParsedSocket): void {
  const { parser } = socket
  if (!parser?.getCurrentBuffer) return
  const isAffected = () => upgrading.has(socket) && parser.socket === socket
  afterParsing(socket, parsed => {
    if (isAffected() && parsed < parser.getCurrentBuffer!().length) socket.destroy()
  })
  // The bytes that were put back take this way.
  const { execute } = Object.getPrototypeOf(parser) as Parser
  const executeWhole = (bytes: Buffer) => {
    const parsed = execute.call(parser, bytes)
    if (isAffected() && typeof parsed === 'number' && parsed < bytes.length) socket.destroy()
    return parsed
  }
  parser.execute = executeWhole
  // Node reuses its parsers, and may have given this one to another socket already.
  socket.once('close', () => {
    if (parser.execute === executeWhole) parser.execute = execute
  })
}
