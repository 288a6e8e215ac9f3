/** Reaches into Node's parser of HTTP/1.1. Does nothing in a runtime with another parser. */
import type { Socket } from 'node:net'

interface Parser {
  readonly constructor: { readonly kOnExecute?: number }
  [callback: number]: ((parsed: unknown) => unknown) | undefined
  resume(): void
}

type ParsedSocket = Socket & { parser?: Parser | null }

const READ_BYTES_MAX = 64 << 10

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
