/**
 * @module-tag system
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterEach, describe, expect, test } from 'vitest'
import { NO_EVENTS } from '../admitted-connection.ts'
import { describeNetwork } from '../network.contract.ts'
import type { Connection, ConnectionEvents, Listener } from '../network.ts'
import { NodeNetwork } from './node-network.ts'

describeNetwork('NodeNetwork', () => {
  const network = new NodeNetwork()
  return { server: network, client: network, address: { host: '127.0.0.1', port: 0 } }
})

const listeners: Listener[] = []
const sockets: Socket[] = []

afterEach(async () => {
  for (const socket of sockets.splice(0)) socket.destroy()
  for (const listener of listeners.splice(0)) await listener.close()
})

async function serve(
  host = '127.0.0.1',
  network = new NodeNetwork(),
  onData?: (from: Connection, bytes: Buffer) => void,
) {
  const served: Connection[] = []
  const logs = new Map<Connection, { received: Buffer[]; drains: number; closes: number }>()
  const accept = (connection: Connection): ConnectionEvents => {
    const log = { received: [] as Buffer[], drains: 0, closes: 0 }
    served.push(connection)
    logs.set(connection, log)
    return {
      data(bytes) {
        log.received.push(Buffer.from(bytes))
        onData?.(connection, bytes)
      },
      drain: () => void log.drains++,
      close: () => void log.closes++,
    }
  }
  const listener = await network.listen({ host, port: 0 }, accept)
  listeners.push(listener)
  return { listener, served, logOf: (connection: Connection) => logs.get(connection)! }
}

async function dial(port: number, host = '127.0.0.1'): Promise<Socket> {
  const socket = connect({ port, host })
  sockets.push(socket)
  socket.on('error', () => {})
  await once(socket, 'connect')
  return socket
}

const until = (condition: () => boolean) => expect.poll(condition, { timeout: 5_000, interval: 5 }).toBe(true)

async function firstServed(server: { served: Connection[] }): Promise<Connection> {
  await until(() => server.served.length > 0)
  return server.served[0]!
}

const sizeOf = (chunks: readonly Uint8Array[]) => chunks.reduce((sum, chunk) => sum + chunk.length, 0)

test('small and large parts of one response arrive in order', async () => {
  const server = await serve()
  const socket = await dial(server.listener.address.port)
  const connection = await firstServed(server)
  const parts = [1, 20_000, 3, 0, 5, 100_000, 16_384, 2].map((size, i) => Buffer.alloc(size, i + 65))
  const back: Buffer[] = []
  socket.on('data', (chunk: Buffer) => back.push(chunk))
  connection.send(parts)
  connection.send([Buffer.from('end')])
  await until(() => sizeOf(back) >= sizeOf(parts) + 3)
  expect(Buffer.concat(back).equals(Buffer.concat([...parts, Buffer.from('end')]))).toBe(true)
})

test('small responses arrive in order while the socket fills up and empties', async () => {
  const server = await serve()
  const socket = await dial(server.listener.address.port)
  const connection = await firstServed(server)
  const sent: Buffer[] = []
  const send = () => {
    const parts = [7, 9_001, 5].map((size, i) => Buffer.alloc(size, sent.length + i))
    sent.push(...parts)
    connection.send(parts)
  }
  while (connection.pendingBytes === 0) send()
  const back: Buffer[] = []
  socket.on('data', (chunk: Buffer) => {
    if (back.push(chunk) < 200) send()
  })
  await until(() => sizeOf(back) >= sizeOf(sent))
  expect(Buffer.concat(back).equals(Buffer.concat(sent))).toBe(true)
  expect(connection.sendProgress).toBe(sizeOf(sent))
})

test('the first read is small, and the owner of a connection limits the next ones', async () => {
  const server = await serve(undefined, undefined, from => from.limitNextRead!(5_000))
  const socket = await dial(server.listener.address.port)
  const bytes = Buffer.alloc(20_000, 'abcdefg')
  socket.write(bytes)
  const { received } = server.logOf(await firstServed(server))
  await until(() => sizeOf(received) === bytes.length)
  expect(received[0]!.length).toBeLessThanOrEqual(8 << 10)
  expect(received.slice(1).filter(chunk => chunk.length > 5_000)).toEqual([])
  expect(Buffer.concat(received).equals(bytes)).toBe(true)
})

test('all connections read into one buffer with this version of Node', async () => {
  const memory = new Set<ArrayBufferLike>()
  const server = await serve(undefined, undefined, (_from, bytes) => memory.add(bytes.buffer))
  for (let i = 0; i < 3; i++) {
    const socket = await dial(server.listener.address.port)
    socket.write('hello')
  }
  await until(
    () => server.served.length === 3 && server.served.every(one => server.logOf(one).received.length > 0),
  )
  expect(memory.size).toBe(1)
})

test('a paused connection slows the peer down, and loses nothing when it resumes', async () => {
  const server = await serve()
  const socket = await dial(server.listener.address.port)
  const connection = await firstServed(server)
  connection.pause()
  const total = 64 << 20
  const chunk = Buffer.alloc(1 << 20)
  for (let i = 0; i < total / chunk.length; i++) socket.write(chunk)
  await new Promise(resolve => setTimeout(resolve, 100))
  expect(server.logOf(connection).received).toEqual([])
  expect(socket.writableLength).toBeGreaterThan(total / 4)
  connection.resume()
  await until(() => sizeOf(server.logOf(connection).received) === total)
})

test('a connection that is paused right after its first resume reads nothing', async () => {
  const accepted = Promise.withResolvers<Connection>()
  const received: string[] = []
  const listener = await new NodeNetwork().listen({ host: '127.0.0.1', port: 0 }, connection => {
    connection.pause()
    accepted.resolve(connection)
    return { ...NO_EVENTS, data: bytes => void received.push(`${bytes}`) }
  })
  listeners.push(listener)
  ;(await dial(listener.address.port)).write('early')
  const connection = await accepted.promise
  connection.resume()
  connection.pause()
  await sleep(100)
  expect(received).toEqual([])
  connection.resume()
  await until(() => received.includes('early'))
})

describe('sending', () => {
  test('to a peer that does not read counts the pending bytes, and calls `drain` when they are sent', async () => {
    const server = await serve()
    const socket = await dial(server.listener.address.port)
    socket.pause()
    const connection = await firstServed(server)
    const total = 32 << 20
    connection.send([Buffer.alloc(total)])
    await new Promise(resolve => setTimeout(resolve, 50))
    expect(connection.pendingBytes).toBeGreaterThan(0)
    let read = 0
    socket.on('data', chunk => {
      read += chunk.length
    })
    socket.resume()
    await until(() => read === total && server.logOf(connection).drains === 1)
    expect(connection.pendingBytes).toBe(0)
  })

  test('calls `onSent` once, whether the parts were sent, dropped or refused', async () => {
    const server = await serve()
    const socket = await dial(server.listener.address.port)
    const connection = await firstServed(server)
    const done: string[] = []
    socket.resume()
    connection.send([Buffer.from('a'), Buffer.alloc(50_000)], () => done.push('sent'))
    await until(() => done.length === 1)
    socket.pause()
    connection.send([Buffer.alloc(32 << 20)], () => done.push('dropped'))
    await new Promise(resolve => setTimeout(resolve, 20))
    connection.destroy()
    await until(() => server.logOf(connection).closes === 1)
    connection.send([Buffer.from('x')], () => done.push('late'))
    await until(() => done.length === 3)
    expect(done).toEqual(['sent', 'dropped', 'late'])
  })
})

test('progress changes in the middle of a large response', async ({ skip }) => {
  skip(process.platform === 'win32', 'Windows reports only whole writes')
  const server = await serve()
  const socket = await dial(server.listener.address.port)
  const connection = await firstServed(server)
  let received = 0
  let limit = 1_000_000
  socket.on('data', bytes => {
    received += bytes.length
    if (received >= limit) socket.pause()
  })
  connection.send([Buffer.alloc(64 << 20)])
  await until(() => received >= 1_000_000)
  // The kernel goes on filling its buffers for a while, and longer on a busy machine.
  let sendProgress: number
  do {
    sendProgress = connection.sendProgress
    await sleep(100)
  } while (connection.sendProgress !== sendProgress)
  const { pendingBytes } = connection
  expect(pendingBytes).toBeGreaterThan(0)
  limit = 20_000_000
  socket.resume()
  await until(() => connection.sendProgress !== sendProgress)
  expect(connection.pendingBytes).toBe(pendingBytes)
})

describe('a connection closes', () => {
  test('after queued bytes were sent, when we end it', async () => {
    const server = await serve()
    const socket = await dial(server.listener.address.port)
    const connection = await firstServed(server)
    let read = 0
    socket.on('data', chunk => {
      read += chunk.length
    })
    connection.send([Buffer.alloc(5_000_000)])
    connection.end()
    await once(socket, 'close')
    expect(read).toBe(5_000_000)
    await until(() => server.logOf(connection).closes === 1)
  })

  test('at once when we destroy it, and delivers nothing more', async () => {
    const server = await serve()
    const socket = await dial(server.listener.address.port)
    const connection = await firstServed(server)
    connection.destroy()
    socket.write('late')
    await until(() => server.logOf(connection).closes === 1)
    expect(server.logOf(connection).received).toEqual([])
    connection.end()
    connection.pause()
    connection.resume()
  })

  test('once when the peer ends or resets it', async () => {
    const server = await serve()
    const ending = await dial(server.listener.address.port)
    const resetting = await dial(server.listener.address.port)
    await until(() => server.served.length === 2)
    ending.end('bye')
    resetting.write('bye')
    await until(() => server.served.every(one => server.logOf(one).received.length === 1))
    resetting.resetAndDestroy()
    await until(() => server.served.every(one => server.logOf(one).closes === 1))
  })
})

describe('listening', () => {
  test('reports IPv4 addresses in IPv4 notation, even for an IPv6 socket', async () => {
    const server = await serve('::')
    const socket = await dial(server.listener.address.port)
    const connection = await firstServed(server)
    expect(connection.local).toEqual({ host: '127.0.0.1', port: server.listener.address.port })
    expect(connection.remote).toEqual({ host: '127.0.0.1', port: socket.localPort })
    await dial(server.listener.address.port, '::1')
    await until(() => server.served.length === 2)
    expect(server.served[1]!.local.host).toBe('::1')
  })
})

test.runIf(process.platform === 'linux')(
  'continues after the process has run out of file descriptors',
  { tags: 'system' },
  async () => {
    const script = `
    import { NodeNetwork } from '${new URL('./node-network.ts', import.meta.url).href}'
    const listener = await new NodeNetwork().listen({ host: '127.0.0.1', port: 0 }, connection => ({
      data: bytes => connection.send([Buffer.from(bytes)]),
      drain() {},
      close() {},
    }))
    console.log(listener.address.port)`
    const shell = `ulimit -n 64; exec "$0" --input-type=module -e "$1"`
    const child = spawn('sh', ['-c', shell, process.execPath, script], {
      stdio: ['ignore', 'pipe', 'inherit'],
    })
    try {
      const [line] = await once(child.stdout, 'data')
      const port = Number(String(line))
      const crowd = await Promise.all(Array.from({ length: 100 }, () => dial(port)))
      await until(() => crowd.some(socket => socket.destroyed || socket.readableEnded))
      for (const socket of crowd) socket.destroy()
      await expect
        .poll(
          async () => {
            const socket = await dial(port)
            socket.write('still there')
            const answer = await Promise.race([once(socket, 'data'), once(socket, 'close')])
            return String(answer[0])
          },
          { timeout: 5_000 },
        )
        .toBe('still there')
    } finally {
      child.kill('SIGKILL')
    }
  },
)
