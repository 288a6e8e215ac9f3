import { expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { BufferPool } from '../../base/buffer-pool.ts'
import { pause } from '../../base/clock.ts'
import { openFrame } from './peer-frame.ts'
import { RpcTransport } from './rpc-transport.ts'

const requestOf = (text: string) => ({ featureId: 0, methodId: 0, partition: null, body: Buffer.from(text) })
let processes = 0

/** The process of a broker. Its frames stay in `outbox` until the test delivers them. */
class Peer {
  readonly clock = new ManualClock()
  readonly outbox: (readonly Buffer[])[] = []
  readonly served: string[] = []
  /** The answers to its requests, and their errors. */
  readonly outcomes: string[] = []
  readonly forwarding = new RpcTransport({
    clock: this.clock,
    random: new SeededRandom(++processes),
    loadOf: () => undefined,
    pool: new BufferPool(),
    borrowsInput: () => false,
    send: (_, parts) => this.outbox.push(parts) > 0,
    serve: async (_, { body }) => {
      this.served.push(String(body))
      if (String(body) === 'poll') await pause(this.clock, 2_000)
      return { status: 0, errorCode: 0, metadataEnd: 0, body }
    },
  })

  ask(text: string, timeoutMs = 30_000): void {
    this.forwarding.ask(0, requestOf(text), timeoutMs).then(
      ({ body }) => this.outcomes.push(String(body)),
      ({ error }) => this.outcomes.push(error),
    )
  }

  async receive(frames: readonly (readonly Buffer[])[]): Promise<void> {
    for (const parts of frames) this.forwarding.receive(0, openFrame(Buffer.concat(parts).subarray(4)))
    await this.clock.settle()
  }
}

/** Delivers frames in both directions until there are no more. Each needs `delayMs`. */
async function exchange(sender: Peer, receiver: Peer, delayMs = 0): Promise<void> {
  for (let [from, to] = [sender, receiver]; from.outbox.length > 0; [from, to] = [to, from]) {
    await Promise.all([sender.clock.advance(delayMs), receiver.clock.advance(delayMs)])
    await to.receive(from.outbox.splice(0))
  }
}

/** Returns two brokers with different clocks, after a first request. */
async function connect(): Promise<[sender: Peer, receiver: Peer]> {
  const [sender, receiver] = [new Peer(), new Peer()]
  receiver.clock.freeze(1_000_000)
  sender.ask('first')
  await exchange(sender, receiver)
  expect([receiver.served.splice(0), sender.outcomes.splice(0)]).toEqual([['first'], ['first']])
  return [sender, receiver]
}

test('a request needs one round trip after a recent response, and two after a long silence', async () => {
  const [sender, receiver] = await connect()
  sender.ask('soon')
  await receiver.receive(sender.outbox.splice(0))
  expect(receiver.served).toEqual(['soon'])
  await exchange(receiver, sender)
  for (const { clock } of [sender, receiver]) clock.freeze(60_000)
  sender.ask('later')
  await exchange(sender, receiver)
  expect(receiver.served).toEqual(['soon', 'later'])
  expect(sender.outcomes).toEqual(['soon', 'later'])
})

test('requests pass a link that has become slow', async () => {
  const [sender, receiver] = await connect()
  sender.ask('slow')
  await exchange(sender, receiver, 800)
  expect([receiver.served, sender.outcomes]).toEqual([['slow'], ['slow']])
})

test.each([
  ['its timeout', (sender: Peer) => sender.ask('late', 50)],
  [
    'the loss of its connection',
    (sender: Peer) => {
      sender.ask('late')
      sender.forwarding.lost(0)
    },
  ],
])('a request is refused once it has failed by %s, even by a broker with a slow clock', async (_, ask) => {
  const [sender, receiver] = await connect()
  ask(sender)
  while (sender.outcomes.length === 0) {
    await sender.clock.advance(10)
    receiver.clock.freeze(9)
  }
  expect(sender.clock.mono()).toBeLessThan(250)
  const late = sender.outbox.splice(0)
  sender.ask('next') // on a new connection, which overtakes the old one
  await exchange(sender, receiver)
  await receiver.receive(late)
  await exchange(receiver, sender)
  expect([receiver.served, sender.outcomes]).toEqual([['next'], ['REQUEST_TIMED_OUT', 'next']])
})

test('a long poll does not delay the failure of the next request to a lost broker', async () => {
  const [sender, receiver] = await connect()
  sender.ask('poll')
  await receiver.receive(sender.outbox.splice(0))
  await Promise.all([sender.clock.advance(2_000), receiver.clock.advance(2_000)])
  await exchange(receiver, sender)
  sender.ask('write')
  sender.forwarding.lost(0)
  await sender.clock.advance(250)
  expect(sender.outcomes).toEqual(['poll', 'REQUEST_TIMED_OUT'])
})

test('a deadline does not count on the clock of the next process', async () => {
  const [sender] = await connect()
  sender.ask('late', 50)
  await sender.clock.advance(50)
  const restarted = new Peer()
  await exchange(sender, restarted)
  expect(restarted.served).toEqual([])
})

test('a response to the process before is not taken for the answer to a request', async () => {
  const [before, receiver] = await connect()
  const restarted = new Peer()
  restarted.ask('first')
  await exchange(restarted, receiver)
  before.ask('old')
  await receiver.receive(before.outbox)
  restarted.ask('new')
  await restarted.receive(receiver.outbox.splice(0))
  await exchange(restarted, receiver)
  expect(restarted.outcomes).toEqual(['first', 'new'])
})

test('a client gets an answer soon, although the broker that it asks was paused and lost its connections', () =>
  SimulatedCluster.play(async cluster => {
    const { controllerId } = cluster.brokers.get(1)!.context.cluster
    const paused = [1, 2, 3].find(id => id !== controllerId)!
    const { clock } = cluster.hosts.get(paused)!
    await cluster.client.toBroker(paused)
    for (let number = 0; number < 5; number++) {
      clock.pause()
      const answer = cluster.createTopic(`t${number}`, [[controllerId]], paused).catch(() => {})
      await cluster.pause(2_000 + 50 * number)
      const resumed = cluster.client.clock.mono()
      clock.resume()
      await answer
      expect(cluster.client.clock.mono() - resumed).toBeLessThan(4_000)
      await cluster.until(() => cluster.brokers.get(paused)!.context.cluster.controllerId === controllerId)
    }
  }))

test('a frame that outlasts the timeout of its request does not share memory with the caller', async () => {
  const [sender, receiver] = await connect()
  const request = requestOf('a'.repeat(50_000))
  const failing = sender.forwarding.ask(0, request, 100).catch(() => request.body.fill('b'))
  await sender.clock.advance(100)
  await failing
  sender.ask('c'.repeat(50_000))
  await receiver.receive(sender.outbox)
  expect(receiver.served.map(text => text[0])).toEqual(['a', 'c'])
})
