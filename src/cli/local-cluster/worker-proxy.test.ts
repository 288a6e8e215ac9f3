import { expect, test } from 'vitest'
import type { HttpHandler, HttpResponse, WritePart } from '../../base/http/http.ts'
import { NO_BODY } from '../../base/http/http-exchange.ts'
import { type ProxyMessage, WorkerProxy } from './worker-proxy.ts'

/** Sends a request through a channel that carries JSON, as that between two processes does. */
function forward(handler: HttpHandler, sent = Buffer.alloc(0)) {
  const carry = (to: () => WorkerProxy) => (message: ProxyMessage) =>
    void setImmediate(() => to().receive(JSON.parse(JSON.stringify(message))))
  const supervisor: WorkerProxy = new WorkerProxy(carry(() => worker))
  const worker: WorkerProxy = new WorkerProxy(
    carry(() => supervisor),
    handler,
  )
  const client = new AbortController()
  const response = supervisor.forward({
    method: 'POST',
    url: '/api/v1/x',
    clientHost: '10.0.0.7',
    header: name => `the ${name}`,
    body: { ...NO_BODY, read: async bytesMax => sent.subarray(0, bytesMax) },
    signal: client.signal,
  })
  return { response, supervisor, client }
}

const read = ({ body }: HttpResponse, write: WritePart) =>
  (body as (write: WritePart) => Promise<void>)(write)

test("a worker gets the client's address, login and body, and its bytes come back unchanged", async () => {
  const sent = Buffer.alloc(600_000, Buffer.from([0, 0xff, 0x80]))
  const response = await forward(
    async ({ clientHost, header, body }) => ({
      status: 201,
      headers: { seen: `${clientHost} ${header('authorization')}` },
      body: await body.read(1 << 20),
    }),
    sent,
  ).response
  const parts: Buffer[] = []
  await read(response, async part => void parts.push(part as Buffer))
  expect(response).toMatchObject({ status: 201, headers: { seen: '10.0.0.7 the authorization' } })
  expect(Buffer.concat(parts).equals(sent)).toBe(true)
})

test('an endless stream goes as fast as its client reads, and ends when that leaves', async () => {
  const ended = Promise.withResolvers<number>()
  const { response, client } = forward(async ({ signal }) => ({
    status: 200,
    async body(write) {
      let lines = 0
      for (; !signal.aborted; lines++) await write('line\n')
      ended.resolve(lines)
    },
  }))
  let received = 0
  await read(await response, async () => void (++received === 3 && client.abort())).catch(() => {})
  expect(await ended.promise).toBe(3)
})

test('a request gets status 503 if its worker ends', async () => {
  const { response, supervisor } = forward(() => new Promise(() => {}))
  supervisor.close()
  await expect(response).rejects.toMatchObject({ response: { status: 503 } })
})
