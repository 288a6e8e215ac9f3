import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { expect, onTestFinished, test, vi } from 'vitest'
import { ChunkFloodLimiter } from './chunk-flood-limiter.ts'
import { Http1Server } from './http1-server.ts'

const HEAD = 'POST / HTTP/1.1\r\nhost: a\r\nconnection: close\r\n'
const chunked = (chunks: string) => `${HEAD}transfer-encoding: chunked\r\n\r\n${chunks}0\r\n\r\n`

async function isServed(request: string, isPutBack = false): Promise<boolean> {
  const http = new Http1Server(async ({ body }) => {
    await body.read(1e6)
    return { status: 204 }
  }, {})
  const accept = (socket: Socket) => {
    if (!isPutBack) return http.accept(socket)
    socket.once('data', bytes => {
      socket.pause().unshift(bytes)
      http.accept(socket)
    })
  }
  const server = createServer(accept).listen(0, '127.0.0.1')
  onTestFinished(() => {
    http.close()
    server.close()
  })
  await once(server, 'listening')
  const client = connect((server.address() as AddressInfo).port, '127.0.0.1').on('error', () => {})
  client.write(request)
  const response = await new Promise(resolve => client.on('data', resolve).on('close', resolve))
  return String(response).startsWith('HTTP/1.1 204')
}

test.each([
  ['empty lines', `${'\r\n'.repeat(2e5)}${HEAD}\r\n`],
  ['zeros before a size', chunked('0'.repeat(4e5))],
  ['chunk extensions', chunked(`1;${'a'.repeat(1e4)}\r\nx\r\n`.repeat(40))],
])('a flood of %s ends the connection', async (_, request) => {
  expect(await isServed(request)).toBe(false)
})

test.each([
  ['a length', `\r\n${HEAD}content-length: 900000\r\n\r\n${'x'.repeat(9e5)}`],
  ['one chunk', chunked(`80000\r\n${'x'.repeat(0x80000)}\r\n`)],
  ['short lines as chunks', chunked(`a\r\n${'x'.repeat(10)}\r\n`.repeat(90_000))],
  ['tiny signed chunks', chunked(`1;chunk-signature=${'a'.repeat(144)}\r\nx\r\n`.repeat(3_000))],
])('a large body with %s is served', async (_, request) => {
  expect(await isServed(request)).toBe(true)
})

test.each([
  ['chunks that were read and put back', chunked('1\r\nx\r\n'.repeat(5_000)), true],
  ['trailers that end with an error', chunked(`0\r\n${'a:\r\n'.repeat(900)}\0`), false],
])('%s count towards the work of the turn', async (_, request, isPutBack) => {
  const record = vi.spyOn(ChunkFloodLimiter.prototype, 'record')
  onTestFinished(() => record.mockRestore())
  await isServed(request, isPutBack)
  expect(record.mock.calls.reduce((sum, [count = 1]) => sum + count, 0)).toBeGreaterThan(90)
})
