/** A client of the gRPC server that sends frames as they are, also wrong ones. */
import { frameMessage } from '../../../src/base/grpc/grpc-messages.ts'
import type { GrpcServer } from '../../../src/base/grpc/grpc-server.ts'
import { ManualClock } from '../fakes/manual-clock.ts'
import { untilLoopIsIdle } from '../harness/idle-loop.ts'
import type { HeaderList } from './http2/header-encoder.ts'
import { encodeHeaders } from './http2/header-encoder.ts'
import {
  Flag,
  FrameReader,
  FrameType,
  frameHeader,
  frameOf,
  numberFrame,
  settingsFrame,
} from './http2/http2-frames.ts'

/** The bytes that every client sends first. */
export const PREFACE = Buffer.concat([Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'), settingsFrame([])])

export interface ReceivedFrame {
  readonly type: number
  readonly flags: number
  readonly stream: number
  readonly payload: Buffer
}

/** A manual clock that also waits for the turns of the event loop that `node:http2` takes. */
export class Http2Clock extends ManualClock {
  override settle(): Promise<void> {
    return untilLoopIsIdle()
  }
}

export class FrameClient {
  readonly #events: ReturnType<GrpcServer['accept']>
  readonly #received: ReceivedFrame[] = []
  isClosed = false
  /** Whether the server reads nothing more for now. */
  isPaused = false
  /** The most bytes that the server has sent at once. */
  largestWriteBytes = 0
  /** How often the server has sent bytes. */
  writes = 0

  constructor(server: GrpcServer, certificateSubject?: string) {
    const close = () => {
      this.isClosed = true
    }
    const reader = new FrameReader((type, flags, stream, payload) => {
      this.#received.push({ type, flags, stream, payload })
      if (type === FrameType.SETTINGS && flags !== Flag.ACK)
        void Promise.resolve().then(() => this.send(frameHeader(type, Flag.ACK, 0, 0)))
    })
    const connection = {
      ...{ local: { host: '', port: 0 }, remote: { host: '10.0.0.1', port: 0 }, descriptor: undefined },
      ...{ pendingBytes: 0, sendProgress: 0, certificateSubject },
      pause: () => {
        this.isPaused = true
      },
      resume: () => {
        this.isPaused = false
      },
      send: (parts: readonly Uint8Array[], onSent?: () => void) => {
        const bytes = Buffer.concat(parts)
        this.writes++
        reader.read(bytes)
        this.largestWriteBytes = Math.max(this.largestWriteBytes, bytes.length)
        connection.sendProgress += bytes.length
        void Promise.resolve().then(onSent)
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
    return this.#received.splice(0)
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
  const headers = encodeHeaders([
    [':method', 'POST'],
    [':scheme', 'http'],
    [':authority', 'localhost'],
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
