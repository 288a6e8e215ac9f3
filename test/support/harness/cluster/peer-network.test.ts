/** Sends bytes between two servers through the proxies, and cuts the connection in each direction. */
import { once } from 'node:events'
import { connect, createServer, type Server, type Socket } from 'node:net'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { sleep } from '../process.ts'
import { PeerNetwork } from './peer-network.ts'

const host = '127.0.0.1'
/** Longer than bytes need between two processes of one machine. */
const longMs = 50

/** A node that collects what it receives. */
class Listener {
  readonly server: Server
  received = ''
  peer: Socket | undefined
  isClosed = false

  constructor() {
    this.server = createServer(socket => {
      this.peer = socket
      socket.on('data', chunk => (this.received += chunk))
      socket.on('error', () => {})
      socket.on('close', () => (this.isClosed = true))
    })
  }

  async listen(): Promise<number> {
    this.server.listen(0, host)
    await once(this.server, 'listening')
    return (this.server.address() as { port: number }).port
  }
}

let nodes: [Listener, Listener]
let network: PeerNetwork
let caller: Socket
let answers = ''

beforeEach(async () => {
  nodes = [new Listener(), new Listener()]
  const ports = new Map([
    [1, await nodes[0].listen()],
    [2, await nodes[1].listen()],
  ])
  network = await PeerNetwork.create(host, ports)
  answers = ''
  caller = connect(network.portFor(1, 2), host)
  caller.on('data', chunk => (answers += chunk))
  caller.write('hello ')
  await expect.poll(() => nodes[1].received).toBe('hello ')
})

afterEach(() => {
  network.close()
  caller.destroy()
  for (const { server, peer } of nodes) {
    peer?.destroy()
    server.close()
  }
})

test('bytes pass both ways', async () => {
  nodes[1].peer!.write('yes')
  await expect.poll(() => answers).toBe('yes')
})

test('a cut one way holds the bytes of one direction, and delivers them in order when it is healed', async () => {
  network.cut(1, 2)
  caller.write('a')
  await sleep(longMs)
  caller.write('b')
  nodes[1].peer!.write('yes')
  await expect.poll(() => answers).toBe('yes')
  await sleep(longMs)
  expect(nodes[1].received).toBe('hello ')
  network.heal()
  await expect.poll(() => nodes[1].received).toBe('hello ab')
})

test('a cut also holds responses, which pass the proxy of the other node', async () => {
  network.cut(2, 1)
  nodes[1].peer!.write('yes')
  caller.write('a')
  await expect.poll(() => nodes[1].received).toBe('hello a')
  await sleep(longMs)
  expect(answers).toBe('')
  network.heal()
  await expect.poll(() => answers).toBe('yes')
})

test('the other node notices only after a cut that a connection was closed', async () => {
  network.cut(1, 2)
  caller.write('last')
  caller.destroy()
  await sleep(longMs)
  expect(nodes[1].isClosed).toBe(false)
  network.heal()
  await expect.poll(() => nodes[1].isClosed).toBe(true)
})

test('a connection to a node that is down is closed', async () => {
  nodes[0].server.close()
  const refused = connect(network.portFor(2, 1), host)
  refused.on('error', () => {})
  await once(refused, 'close')
})
