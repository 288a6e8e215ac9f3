/**
 * Injects exceptions into the ports of a running broker. One that escaped would fail the whole run.
 *
 * @module-tag system
 */
import { connect } from 'node:net'
import { afterAll, afterEach, beforeAll, expect, type MockInstance, test, vi } from 'vitest'
import { AssertionError } from '../../src/base/assert.ts'
import { ConnectionStream } from '../../src/base/connection-stream.ts'
import { GrpcServer } from '../../src/base/grpc/grpc-server.ts'
import { HttpCall } from '../../src/base/grpc/http-call.ts'
import { Http2Connection } from '../../src/base/grpc/http2-connection.ts'
import { Http2Stream } from '../../src/base/grpc/http2-stream.ts'
import { PacedStream } from '../../src/base/grpc/paced-stream.ts'
import { silentLogger } from '../../src/base/logger.ts'
import { MemoryDisk } from '../../src/base/memory/memory-disk.ts'
import { ChunkFloodLimiter } from '../../src/base/node/http/chunk-flood-limiter.ts'
import { Http1Body } from '../../src/base/node/http/http1-body.ts'
import { nodeWorld } from '../../src/base/node/node-world.ts'
import { ClientConnection } from '../../src/broker/connections/client-connection.ts'
import { Dispatcher } from '../../src/broker/dispatch/dispatch.ts'
import { AcmeCertificate } from '../../src/certificates/acme-certificate.ts'
import { Reassembly } from '../../src/cluster/links/fragments.ts'
import { PeerHandshake } from '../../src/cluster/links/peer-handshake.ts'
import { createBroker } from '../../src/index.ts'
import { Watches } from '../../src/kv/server/watches.ts'
import { encodeRequest } from '../../src/protocol/header.ts'
import { ApiVersions } from '../../src/protocol/messages/api-versions.ts'
import { type ServedBroker, startServedBroker } from '../../src/server/served-broker.ts'
import { TcpConnection } from '../../src/server/tcp-connection.ts'
import { allSettings } from '../../src/services/catalogue.ts'
import { loadConfig } from '../../src/settings/load.ts'
import { PREFACE } from '../support/clients/frame-client.ts'
import { FrameType, frameOf } from '../support/clients/http2/http2-frames.ts'
import { RawClient } from '../support/clients/raw-client.ts'
import { freePort } from '../support/harness/process.ts'

let broker: Awaited<ReturnType<typeof createBroker>>
/** The only voter of a cluster, which waits for a certificate by ACME. */
let voter: ServedBroker
beforeAll(async () => {
  voter = await startVoter()
  broker = await createBroker({ host: '127.0.0.1', kv: true, volumes: true, files: true })
})
afterAll(() => Promise.all([broker.close(), voter.close()]))
afterEach(() => void vi.restoreAllMocks())

async function startVoter(): Promise<ServedBroker> {
  const world = nodeWorld()
  const [port, challengePort] = [await freePort(), await freePort()]
  const overrides = {
    listeners: `SSL://127.0.0.1:0,CONTROLLER://127.0.0.1:${port}`,
    'listener.security.protocol.map': 'SSL:SSL,CONTROLLER:PLAINTEXT',
    'controller.listener.names': 'CONTROLLER',
    'controller.quorum.voters': `1@127.0.0.1:${port}`,
    'log.dirs': '/data',
    'node.id': 1,
    'loggerhead.cluster.secret': 'another long random text of more than 32 characters',
    'loggerhead.http.enable': false,
    'loggerhead.kv.listeners': '',
    'loggerhead.schemas.listeners': '',
    'loggerhead.certificates.source': 'acme',
    'loggerhead.certificates.passphrase': 'a long random text',
    'loggerhead.acme.terms.accepted': true,
    'loggerhead.acme.directory.url': 'https://127.0.0.1:1/directory',
    'loggerhead.acme.names': 'kafka.example.test',
    'loggerhead.acme.http.port': challengePort!,
  }
  const config = loadConfig({ table: allSettings(), overrides })
  return startServedBroker({
    ...world,
    config,
    disk: new MemoryDisk({ folders: ['/data'] }),
    logger: silentLogger,
  })
}

const portOf = (url: string) => Number(new URL(url).port)
const END_OF_STREAM_AND_HEADERS = 5
const GET_ROOT = Buffer.from('828684010161', 'hex')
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
    Buffer.concat([PREFACE, frameOf(FrameType.HEADERS, END_OF_STREAM_AND_HEADERS, 1, GET_ROOT)]),
  ],
  NBD: () => [portOf(broker.volumesUrl), Buffer.alloc(64, 0xff)],
  NFS: () => [portOf(broker.filesUrl), Buffer.alloc(64, 0xff)],
  peer: () => [
    voter.broker.context.config.quorum!.listener.port,
    Buffer.from('00000020'.padEnd(72, 'f'), 'hex'),
  ],
  ACME: () => [
    voter.broker.context.config.value('loggerhead.acme.http.port'),
    'GET / HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n',
  ],
} satisfies Record<string, () => [number, string | Buffer]>

test.each<[keyof typeof CLIENTS, string, () => MockInstance]>([
  ['Kafka', 'bytes arrive', () => vi.spyOn(ClientConnection.prototype, 'receive')],
  ['Kafka', 'a request is served', () => vi.spyOn(Dispatcher.prototype, 'dispatch')],
  ['Kafka', 'responses are flushed', () => vi.spyOn(Dispatcher.prototype, 'record')],
  ['HTTP/1', 'a request begins', () => vi.spyOn(ChunkFloodLimiter.prototype, 'watch')],
  ['HTTP/1', 'a request ends', () => vi.spyOn(Http1Body.prototype, 'release')],
  ['HTTP/2', 'a client is accepted', () => vi.spyOn(GrpcServer.prototype, 'accept')],
  ['HTTP/2', 'bytes arrive', () => vi.spyOn(Http2Connection.prototype, 'data')],
  ['HTTP/2', 'frames are flushed', () => vi.spyOn(ConnectionStream.prototype, '_writev')],
  ['HTTP/2', 'bytes are parsed', () => vi.spyOn(PacedStream.prototype, 'push')],
  ['HTTP/2', 'a request ends', () => vi.spyOn(HttpCall.prototype, 'end')],
  ['HTTP/2', 'a stream ends', () => vi.spyOn(Http2Stream.prototype, 'release')],
  ['NBD', 'the handler reads', () => vi.spyOn(TcpConnection.prototype, 'read')],
  ['NBD', 'the handler ends', () => vi.spyOn(TcpConnection.prototype, 'end')],
  ['NFS', 'the handler ends', () => vi.spyOn(TcpConnection.prototype, 'end')],
  ['peer', 'a greeting arrives', () => vi.spyOn(PeerHandshake.prototype, 'take')],
  ['peer', 'a connection ends', () => vi.spyOn(Reassembly.prototype, 'clear')],
  ['ACME', 'a challenge is answered', () => vi.spyOn(AcmeCertificate.prototype, 'answerHttp')],
  ['ACME', 'a request ends', () => vi.spyOn(Http1Body.prototype, 'release')],
])('%s: an assertion that fails when %s closes only that connection', async (protocol, _, spy) => {
  const bystander = await RawClient.connect(broker.port, '127.0.0.1')
  const injected = spy().mockImplementationOnce(() => {
    throw new AssertionError('injected')
  })
  const [port, request] = CLIENTS[protocol]()
  const socket = connect(port, '127.0.0.1').on('error', () => {})
  await new Promise(closed => socket.on('close', closed).resume().write(request))
  await vi.waitFor(() => expect(injected).toHaveBeenCalled(), 20_000)
  expect(await bystander.request(ApiVersions, 0, {})).toMatchObject({ errorCode: 0 })
  bystander.close()
})

test('an assertion that fails when a waiting client leaves is only reported', async () => {
  const opened = vi.spyOn(Watches.prototype, 'open')
  const warned = vi.spyOn(process, 'emitWarning').mockReturnValue()
  const socket = connect(portOf(broker.kvUrl), '127.0.0.1')
  socket.write('GET /kv/v1/keys/a?wait HTTP/1.1\r\nhost: localhost\r\n\r\n')
  await vi.waitFor(() => expect(opened).toHaveBeenCalled(), 20_000)
  vi.spyOn(opened.mock.results[0]!.value, 'close').mockThrowOnce(new AssertionError('injected'))
  socket.destroy()
  await vi.waitFor(() => expect(warned.mock.calls.join()).toContain('injected'), 20_000)
  expect((await fetch(`${broker.kvUrl}/kv/v1/keys/a`)).status).toBe(404)
})
