/**
 * Injects exceptions into the ports of a running broker. One that escaped would fail the whole run.
 *
 * @module-tag system
 */
import { connect } from 'node:net'
import { afterAll, afterEach, beforeAll, expect, type MockInstance, test, vi } from 'vitest'
import { AssertionError } from '../src/base/assert.ts'
import { GrpcServer } from '../src/base/grpc/grpc-server.ts'
import { Http2Connection } from '../src/base/grpc/http2-connection.ts'
import { FrameType, frameOf, settingsFrame } from '../src/base/grpc/http2-frames.ts'
import { Http2Output } from '../src/base/grpc/http2-output.ts'
import { Http2Stream } from '../src/base/grpc/http2-stream.ts'
import { Http1Body } from '../src/base/node/http/http1-body.ts'
import { TinyPieces } from '../src/base/node/http/tiny-pieces.ts'
import { ClientConnection } from '../src/broker/connections/client-connection.ts'
import { Dispatcher } from '../src/broker/requests/dispatch.ts'
import { createBroker } from '../src/index.ts'
import { encodeRequest } from '../src/protocol/header.ts'
import { ApiVersions } from '../src/protocol/messages/api-versions.ts'
import { TcpConnection } from '../src/server/tcp-connection.ts'
import { PREFACE } from './support/frame-client.ts'
import { RawClient } from './support/raw-client.ts'

let broker: Awaited<ReturnType<typeof createBroker>>
beforeAll(async () => {
  broker = await createBroker({ host: '127.0.0.1', kv: true, volumes: true, files: true })
})
afterAll(() => broker.close())
afterEach(() => void vi.restoreAllMocks())

const portOf = (url: string) => Number(new URL(url).port)
const END_OF_STREAM_AND_HEADERS = 5
const GET_ROOT = Buffer.from('828684', 'hex')
const CLIENTS = {
  Kafka: () => [
    broker.port,
    Buffer.concat(encodeRequest(ApiVersions, 0, { correlationId: 1, clientId: 'c' }, {})),
  ],
  'HTTP/1': () => [
    portOf(broker.kvUrl),
    'POST / HTTP/1.1\r\nhost: localhost\r\ntransfer-encoding: chunked\r\n\r\n0\r\n\r\n',
  ],
  'HTTP/2': () => [
    portOf(broker.kvUrl),
    Buffer.concat([
      PREFACE,
      settingsFrame([]),
      frameOf(FrameType.HEADERS, END_OF_STREAM_AND_HEADERS, 1, GET_ROOT),
    ]),
  ],
  NBD: () => [portOf(broker.volumesUrl), Buffer.alloc(64, 0xff)],
  NFS: () => [portOf(broker.filesUrl), Buffer.alloc(64, 0xff)],
} satisfies Record<string, () => [number, string | Buffer]>

test.each<[keyof typeof CLIENTS, string, () => MockInstance]>([
  ['Kafka', 'bytes arrive', () => vi.spyOn(ClientConnection.prototype, 'receive')],
  ['Kafka', 'a request is served', () => vi.spyOn(Dispatcher.prototype, 'dispatch')],
  ['Kafka', 'responses are flushed', () => vi.spyOn(Dispatcher.prototype, 'note')],
  ['HTTP/1', 'a request begins', () => vi.spyOn(TinyPieces.prototype, 'watch')],
  ['HTTP/1', 'a request ends', () => vi.spyOn(Http1Body.prototype, 'release')],
  ['HTTP/2', 'a client is accepted', () => vi.spyOn(GrpcServer.prototype, 'accept')],
  ['HTTP/2', 'bytes arrive', () => vi.spyOn(Http2Connection.prototype, 'data')],
  ['HTTP/2', 'frames are flushed', () => vi.spyOn(Http2Output.prototype, 'flush')],
  ['HTTP/2', 'a stream ends', () => vi.spyOn(Http2Stream.prototype, 'release')],
  ['NBD', 'the handler reads', () => vi.spyOn(TcpConnection.prototype, 'read')],
  ['NBD', 'the handler ends', () => vi.spyOn(TcpConnection.prototype, 'end')],
  ['NFS', 'the handler ends', () => vi.spyOn(TcpConnection.prototype, 'end')],
])('%s: an assertion that fails when %s closes only that connection', async (protocol, _, spy) => {
  const bystander = await RawClient.connect(broker.port, '127.0.0.1')
  const injected = spy().mockImplementationOnce(() => {
    throw new AssertionError('injected')
  })
  const [port, request] = CLIENTS[protocol]()
  const socket = connect(port, '127.0.0.1').on('error', () => {})
  await new Promise(closed => socket.on('close', closed).resume().write(request))
  expect(injected).toHaveBeenCalled()
  expect(await bystander.request(ApiVersions, 0, {})).toMatchObject({ errorCode: 0 })
  bystander.close()
})
