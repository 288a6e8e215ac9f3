import { once } from 'node:events'
import { buffer, text } from 'node:stream/consumers'
import { expect, test } from 'vitest'
import { nextTurn } from './clock.ts'
import { ConnectionStream } from './connection-stream.ts'
import { MemoryNetwork } from './memory/memory-network.ts'
import type { Connection } from './network.ts'
import { NodeClock } from './node/node-clock.ts'

const clock = new NodeClock({ keepsAlive: true })

async function connectedStreams() {
  const network = new MemoryNetwork({ clock }).host('host')
  const streams: ConnectionStream[] = []
  const wrap = (connection: Connection) => {
    streams.push(new ConnectionStream(connection))
    return streams.at(-1)!.events
  }
  const { address } = await network.listen({ host: 'localhost', port: 0 }, wrap)
  await network.connect(address, wrap)
  return { server: streams[0]!, client: streams[1]! }
}

async function someTurns() {
  for (let i = 0; i < 50; i++) await nextTurn(clock)
}

test('bytes that arrived before the connection closed can be read later', async () => {
  const { server, client } = await connectedStreams()
  client.write('hello, ')
  client.end('world')
  await once(client.resume(), 'close')
  await someTurns()
  expect(await text(server)).toBe('hello, world')
})

test('a writer waits until the other side reads', async () => {
  const { server, client } = await connectedStreams()
  const sent = Buffer.alloc(1 << 20, 'abc')
  client.end(sent)
  await someTurns()
  expect(client.writableLength).toBe(sent.length)
  expect(server.readableLength).toBeLessThanOrEqual(128 << 10)
  expect((await buffer(server)).equals(sent)).toBe(true)
})

test('destroying a stream closes the other side', async () => {
  const { server, client } = await connectedStreams()
  client.destroy()
  await once(server.resume(), 'close')
  expect(server.errored).toBeNull()
})

test('the reason for which a connection closed becomes the error of the stream', async () => {
  const { client } = await connectedStreams()
  client.events.close(new Error('certificate required'))
  await expect(text(client)).rejects.toThrow('certificate required')
})
