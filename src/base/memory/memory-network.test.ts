import { expect, test } from 'vitest'
import { describeNetwork } from '../network.contract.ts'
import type { Address, Connection, ConnectionEvents, Network } from '../network.ts'
import { NodeClock } from '../node/node-clock.ts'
import type { MemoryConnection } from './memory-connection.ts'
import { MemoryNetwork, type MemoryNetworkOptions } from './memory-network.ts'

const clock = new NodeClock({ keepsAlive: true })
const serverAddress: Address = { host: 'server', port: 1 }
const until = (condition: () => boolean) => expect.poll(condition, { timeout: 5_000, interval: 1 }).toBe(true)
const turns = async () => {
  for (let i = 0; i < 10; i++) await new Promise(resolve => setImmediate(resolve))
}

describeNetwork('MemoryNetwork between two hosts', () => {
  const network = new MemoryNetwork({ clock })
  return {
    server: network.host('server'),
    client: network.host('client'),
    address: { host: 'server', port: 0 },
  }
})

describeNetwork('MemoryNetwork inside one host', () => {
  const host = new MemoryNetwork({ clock }).host('server')
  return { server: host, client: host, address: { host: 'localhost', port: 0 } }
})

/** Returns callbacks that add what they notice to a list. */
function noting(log: string[]) {
  return (): ConnectionEvents => ({
    data: bytes => void log.push(bytes.toString()),
    drain() {},
    close: () => void log.push('close'),
  })
}

async function connected(options: Partial<MemoryNetworkOptions> = {}) {
  const network = new MemoryNetwork({ clock, ...options })
  const atServer: string[] = []
  const atClient: string[] = []
  const served: Connection[] = []
  const accept = (connection: Connection) => {
    served.push(connection)
    return noting(atServer)()
  }
  await network.host('server').listen(serverAddress, accept)
  const client = await network.host('client').connect(serverAddress, noting(atClient))
  return { network, client, server: served[0]!, atServer, atClient }
}

const dial = (from: Network, log: string[] = []) => from.connect(serverAddress, noting(log))
const send = (from: Connection, text: string) => from.send([Buffer.from(text)])

test('a cut holds back bytes in both directions, and they arrive in order after it heals', async () => {
  const { network, client, server, atServer, atClient } = await connected()
  send(client, 'under way')
  network.cut('client', 'server')
  send(client, 'one')
  send(client, 'two')
  send(server, 'answer')
  await turns()
  expect([atServer, atClient]).toEqual([[], []])
  network.heal()
  send(client, 'three')
  await until(() => atServer.length === 4)
  expect(atServer).toEqual(['under way', 'one', 'two', 'three'])
  expect(atClient).toEqual(['answer'])
})

test('a cut in one direction does not affect the other direction, or other hosts', async () => {
  const { network, client, server, atServer, atClient } = await connected()
  const other = await dial(network.host('other'))
  network.cut('client', 'server', { oneWay: true })
  send(client, 'held back')
  send(other, 'from the other')
  send(server, 'answer')
  await until(() => atServer.length === 1 && atClient.length === 1)
  await turns()
  expect(atServer).toEqual(['from the other'])
  network.heal('server', 'client')
  await until(() => atServer.length === 2)
})

test('connecting waits while the way is cut, and can be aborted', async () => {
  const { network } = await connected()
  network.cut('client', 'server')
  let isOpen = false
  const opening = dial(network.host('client')).then(() => {
    isOpen = true
  })
  const controller = new AbortController()
  const aborted = network.host('client').connect(serverAddress, noting([]), controller.signal)
  await turns()
  expect(isOpen).toBe(false)
  controller.abort(new Error('no answer'))
  await expect(aborted).rejects.toThrow('no answer')
  network.heal()
  await opening
})

test('a killed host closes its connections, loses what has not arrived, and refuses new ones', async () => {
  const { network, server, atServer, atClient } = await connected()
  send(server, 'lost')
  network.kill('server')
  await until(() => atClient.length === 1 && atServer.length === 1)
  expect([atClient, atServer]).toEqual([['close'], ['close']])
  await expect(dial(network.host('client'))).rejects.toMatchObject({ code: 'ECONNREFUSED' })
  await network.host('server').listen(serverAddress, noting([]))
  await dial(network.host('client'))
})

test('killing a host refuses those who are connecting to it', async () => {
  const { network } = await connected()
  const opening = dial(network.host('client'))
  network.kill('server')
  await expect(opening).rejects.toMatchObject({ code: 'ECONNREFUSED' })
})

test('the peer of a killed host notices nothing while the way is cut', async () => {
  const { network, atClient } = await connected()
  network.cut('client', 'server')
  network.kill('server')
  await turns()
  expect(atClient).toEqual([])
  network.heal()
  await until(() => atClient.length === 1)
})

test('a delay changes the order between connections, but never within one', async () => {
  let delays: number[] = []
  const { network, client, atServer } = await connected({ delay: () => delays.shift() ?? 0 })
  const other = await dial(network.host('other'))
  delays = [30, 0, 0]
  send(client, 'first')
  send(client, 'second')
  send(other, 'overtakes')
  await until(() => atServer.length === 3)
  expect(atServer).toEqual(['overtakes', 'first', 'second'])
})

test('pretended TLS needs a certificate and both sides, and each session has its own binding', async () => {
  const network = new MemoryNetwork({ clock })
  let certificate: string | undefined
  const context = () => ({ certificate, versions: { oldest: 'TLSv1.3', newest: 'TLSv1.3' } }) as const
  const served: Connection[] = []
  const accept = (connection: Connection) => {
    served.push(connection)
    return noting([])()
  }
  const tls = { context, clientCertificates: 'none', handshakeMs: 1 } as const
  await network.host('server').listen(serverAddress, accept, undefined, tls)
  await network.host('plain').listen(serverAddress, accept)
  const dial = (host: string) =>
    network.host('client').connect({ host, port: 1 }, noting([]), undefined, { context, checksName: true })
  await expect(dial('server')).rejects.toThrow('no certificate')
  certificate = 'first'
  await expect(dial('plain')).rejects.toMatchObject({ problem: 'no-tls' })
  await expect(network.host('client').connect(serverAddress, noting([]))).rejects.toThrow('ECONNRESET')
  const ends = [await dial('server'), await dial('server')] as MemoryConnection[]
  expect(ends[0]!.session?.certificate).toBe('first')
  expect(ends.map(end => end.channelBinding())).toEqual(served.map(end => end.channelBinding!()))
  expect(ends[0]!.channelBinding()).not.toEqual(ends[1]!.channelBinding())
})
