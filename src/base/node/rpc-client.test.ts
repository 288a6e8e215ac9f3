/**
 * @module-tag system
 */
import { createServer } from 'node:net'
import { afterEach, expect, test } from 'vitest'
import { admitAll } from '../../../test/support/fakes/admit-all.ts'
import { certificateText } from '../../../test/support/fixtures/certificates.ts'
import type { Listener } from '../network.ts'
import type { RpcMethod } from '../rpc.ts'
import type { TlsServer } from '../tls.ts'
import { NodeHttpServer } from './http/node-http-server.ts'
import { RpcClient } from './rpc-client.ts'

const ended: (() => unknown)[] = []
afterEach(async () => {
  for (const end of ended.splice(0).reverse()) await end()
})

const methods = new Map<string, RpcMethod>([
  ['/test/Large', { unary: async () => Buffer.alloc(5_000_000, 'x') }],
  ['/test/Header', { unary: async (_, headers) => Buffer.from(headers('read-level') ?? 'none') }],
  ['/test/Never', { unary: () => new Promise(() => {}) }],
  [
    '/test/Fail',
    {
      unary: async () => {
        throw Object.assign(new Error('100 % größer'), { code: 5 })
      },
    },
  ],
  [
    '/test/Repeat',
    {
      stream: async ({ requests, send }) => {
        for await (const request of requests) await send(request)
      },
    },
  ],
])

async function serve(messageBytes = 2 << 20, tls?: TlsServer): Promise<Listener> {
  const limits = {
    messageBytes,
    calls: 100,
    memoryBytes: 64 << 20,
    onFullMemory: () => {},
    idleMs: 600_000,
    onIdle: () => {},
  }
  const services = {
    admit: admitAll,
    http2: async () => ({ methods, limits }),
    handler: async () => ({ status: 404 }),
    tls,
  }
  const listener = await new NodeHttpServer().serve({ host: '127.0.0.1', port: 0 }, services)
  ended.push(() => listener.close())
  return listener
}

async function open(messageBytes?: number): Promise<{ client: RpcClient; listener: Listener }> {
  const listener = await serve(messageBytes)
  const client = await RpcClient.connect([`127.0.0.1:${listener.address.port}`], 5_000)
  ended.push(() => client.close())
  return { client, listener }
}

const NOTHING = Buffer.alloc(0)

test('a response can be larger than what is on its way at once', async () => {
  const { client } = await open()
  expect(await client.call('/test/Large', NOTHING)).toHaveLength(5_000_000)
})

test('a request can be as large as the limit for messages', async () => {
  const { client } = await open(8_000_000)
  const { responses, send } = client.converse('/test/Repeat')
  send(Buffer.alloc(8_000_000))
  expect((await responses[Symbol.asyncIterator]().next()).value).toHaveLength(8_000_000)
  await expect(client.call('/test/Header', Buffer.alloc(8_000_001))).rejects.toMatchObject({ code: 8 })
})

test('an error has the status and the text of the server', async () => {
  const { client } = await open()
  await expect(client.call('/test/Fail', NOTHING)).rejects.toMatchObject({ code: 5, message: '100 % größer' })
  await expect(client.call('/test/Unknown', NOTHING)).rejects.toMatchObject({ code: 12 })
})

test('headers are sent along with a call', async () => {
  const { client } = await open()
  expect(String(await client.call('/test/Header', NOTHING, 5_000, { 'read-level': 'log' }))).toBe('log')
  expect(String(await client.call('/test/Header', NOTHING))).toBe('none')
})

test('a call ends at its deadline', async () => {
  const { client } = await open()
  await expect(client.call('/test/Never', NOTHING, 50)).rejects.toMatchObject({ code: 4 })
})

test('a conversation lasts until one side ends it', async () => {
  const { client } = await open()
  const conversation = client.converse('/test/Repeat')
  const responses = conversation.responses[Symbol.asyncIterator]()
  for (const text of ['one', 'two']) {
    conversation.send(Buffer.from(text))
    expect(String((await responses.next()).value)).toBe(text)
  }
  conversation.end()
  expect(await responses.next()).toMatchObject({ done: true })
  const other = client.converse('/test/Repeat')
  const waiting = other.responses[Symbol.asyncIterator]().next()
  other.cancel()
  expect(await waiting).toMatchObject({ done: true })
})

test('a call fails when the server has gone', async () => {
  const { client, listener } = await open()
  const waiting = expect(client.call('/test/Never', NOTHING)).rejects.toMatchObject({ code: 14 })
  await new Promise(resolve => setTimeout(resolve, 50))
  await listener.close()
  await waiting
  await expect(client.call('/test/Never', NOTHING)).rejects.toMatchObject({ code: 14 })
})

test('a server that requires a certificate is named with the reason', async () => {
  const versions = { oldest: 'TLSv1.2', newest: 'TLSv1.3' } as const
  const [certificate, authorities] = [certificateText('server.pem'), certificateText('authority.pem')]
  const listener = await serve(undefined, {
    context: () => ({ key: certificate, certificate, authorities, versions }),
    ...{ clientCertificates: 'required', handshakeMs: 5_000 },
  })
  const tls = { context: () => ({ authorities, versions }), checksName: true }
  await expect(RpcClient.connect([`127.0.0.1:${listener.address.port}`], 20_000, tls)).rejects.toThrow(
    /it requires a client certificate/,
  )
})

test('the client connects to the server that answers, and names all others if none does', async () => {
  const silent = createServer(() => {})
  await new Promise<void>(resolve => silent.listen(0, '127.0.0.1', resolve))
  ended.push(() => silent.close())
  const { port } = silent.address() as { port: number }
  const { listener } = await open()
  const endpoint = `127.0.0.1:${listener.address.port}`
  const client = await RpcClient.connect([`127.0.0.1:${port}`, '127.0.0.1:1', endpoint], 5_000)
  ended.push(() => client.close())
  expect(client.endpoint).toBe(endpoint)
  await expect(RpcClient.connect([`127.0.0.1:${port}`, '127.0.0.1:1'], 100)).rejects.toMatchObject({
    endpoints: [`127.0.0.1:${port}`, '127.0.0.1:1'],
  })
})
