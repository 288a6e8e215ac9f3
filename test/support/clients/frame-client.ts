/** A client of the gRPC server that sends frames as they are, also wrong ones. */
import { frameMessage } from '../../../src/base/grpc/grpc-messages.ts'
import type { GrpcServer } from '../../../src/base/grpc/grpc-server.ts'
import { HeaderEncoder, type HeaderList } from '../../../src/base/grpc/header-encoder.ts'
import { Flag, FrameType, frameOf, numberFrame } from '../../../src/base/grpc/http2-frames.ts'

/** The bytes that every client sends first. */
export const PREFACE = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n')

export interface ReceivedFrame {
  readonly type: number
  readonly flags: number
  readonly stream: number
  readonly payload: Buffer
}

export class FrameClient {
  readonly #events: ReturnType<GrpcServer['accept']>
  readonly #sent: Buffer[] = []
  isClosed = false
  /** Whether the server reads nothing more for now. */
  isPaused = false

  constructor(server: GrpcServer, certificateSubject?: string) {
    const close = () => {
      this.isClosed = true
    }
    const connection = {
      ...{ local: { host: '', port: 0 }, remote: { host: '10.0.0.1', port: 0 }, descriptor: undefined },
      ...{ pendingBytes: 0, sendProgress: 0, certificateSubject },
      pause: () => {
        this.isPaused = true
      },
      resume: () => {
        this.isPaused = false
      },
      send: (parts: readonly Uint8Array[]) => {
        this.#sent.push(Buffer.concat(parts))
        connection.sendProgress += this.#sent.at(-1)!.length
      },
      end: close,
      destroy: close,
    }
    this.#events = server.accept(connection)
  }

  send(...parts: readonly Buffer[]): void {
    this.#events.data(Buffer.concat(parts))
  }

  /** Returns the frames that the server has sent since the last call. */
  receive(): ReceivedFrame[] {
    const bytes = Buffer.concat(this.#sent.splice(0))
    const frames: ReceivedFrame[] = []
    for (let at = 0; at < bytes.length; at += 9 + bytes.readUIntBE(at, 3)) {
      const payload = bytes.subarray(at + 9, at + 9 + bytes.readUIntBE(at, 3))
      frames.push({
        type: bytes[at + 3]!,
        flags: bytes[at + 4]!,
        stream: bytes.readUInt32BE(at + 5),
        payload,
      })
    }
    return frames
  }

  /** Returns the same as `receive`, and allows the server to send as many bytes again. */
  read(): ReceivedFrame[] {
    const frames = this.receive()
    const updates = frames
      .filter(({ type, payload }) => type === FrameType.DATA && payload.length > 0)
      .flatMap(({ stream, payload }) =>
        [0, stream].map(id => numberFrame(FrameType.WINDOW_UPDATE, id, payload.length)),
      )
    this.send(...updates)
    return frames
  }

  close(): void {
    this.#events.close()
  }
}

/** Returns the headers that begin a call. */
export function callHeaders(stream: number, path: string, more: HeaderList = []): Buffer {
  const headers = new HeaderEncoder().encode([
    [':method', 'POST'],
    [':scheme', 'http'],
    [':path', path],
    ['content-type', 'application/grpc'],
    ...more,
  ])
  return frameOf(FrameType.HEADERS, Flag.END_HEADERS, stream, headers)
}

/** Returns the frames of a whole request. */
export function callFrames(stream: number, path: string, request: Buffer): Buffer[] {
  return [callHeaders(stream, path), frameOf(FrameType.DATA, Flag.END_STREAM, stream, frameMessage(request))]
}
