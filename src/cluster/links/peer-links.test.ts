import { expect, test } from 'vitest'
import { SimulatedHost, Simulation } from '../../../test/support/harness/simulation/simulation.ts'
import { slowDown } from '../../../test/support/harness/simulation/slow-links.ts'
import { BufferPool } from '../../base/buffer-pool.ts'
import { pause } from '../../base/clock.ts'
import { silentLogger } from '../../base/logger.ts'
import type { Network } from '../../base/network.ts'
import { newUuid } from '../../protocol/uuid.ts'
import { ClusterId } from './cluster-id.ts'
import { PeerAdmission } from './peer-admission.ts'
import { encodeFrame, FrameKind, frameKindOf } from './peer-frame.ts'
import { PeerLinks } from './peer-links.ts'

const frameOf = (text: string, bytes = 0) =>
  encodeFrame(FrameKind.LEADERS, writer => writer.string(text), [Buffer.alloc(bytes)])

interface NodeOptions {
  watches?: boolean
  /** Changes how the node connects. */
  connect?: (connect: Network['connect']) => Network['connect']
}

/** Opens the links of one of two nodes. It greets the other one whenever they are connected. */
async function openNode(simulation: Simulation, nodeId: number, options: NodeOptions = {}) {
  const { connect = same => same } = options
  const { network, clock, random } = new SimulatedHost(simulation, `node-${nodeId}`).boot()
  const levels = () => ({ oldestLevel: 1, newestLevel: 1, clusterLevel: 1 })
  const clusterId = new ClusterId('c', { clusterUuid: 'u' })
  const admission = new PeerAdmission({
    clusterId,
    roots: ['/data'],
    brokers: () => 2,
    onOutvoted() {},
  })
  const events: string[] = []
  const links: PeerLinks = new PeerLinks(
    {
      own: {
        clusterId,
        admission,
        nodeId,
        processId: newUuid(random),
        address: { host: `node-${nodeId}`, port: 9093 },
        secret: 's',
        tls: null,
        levels,
      },
      servers: [1, 2].map(id => ({ nodeId: id, host: `node-${id}`, port: 9093 })),
      listener: { bindHosts: [''], port: 9093 },
      network: {
        lookUp: network.lookUp.bind(network),
        listen: network.listen.bind(network),
        connect: connect(network.connect.bind(network)),
      },
      clock,
      random,
      logger: silentLogger,
      pool: new BufferPool(),
      timeoutMs: 1_000,
      hasController: () => true,
      isRegistered: () => true,
      isWatched: () => options.watches ?? true,
      onBroken: error => expect.unreachable(String(error)),
      onMisfit: reason => expect.unreachable(reason),
    },
    {
      connected: other => links.send(other, frameOf('introduction')),
      seedAsked() {},
      lost: () => events.push('lost'),
      received: (_, { kind, reader }) =>
        events.push(kind === FrameKind.LEADERS ? reader.string('') : `${kind}`),
    },
  )
  await links.open()
  return { links, events, clock, pause: (ms: number) => pause(clock, ms) }
}

function play(story: (simulation: Simulation) => Promise<void>): Promise<void> {
  const simulation = new Simulation(1)
  return simulation.schedule.finish(story(simulation), 120_000)
}

test('a broker stays alive while one frame takes many timeouts', () =>
  play(async simulation => {
    const [one, two] = [await openNode(simulation, 1), await openNode(simulation, 2)]
    slowDown(simulation, 'node-1', ['node-2'])
    await one.pause(2_000)
    one.links.send(2, frameOf('large', 3_000_000), undefined, 'stream')
    await one.pause(10_000)
    expect([one.events, two.events]).toEqual([['introduction'], ['introduction', 'large']])
  }))

test('a link that nobody watches is silent, and only a check finds that it is cut', () =>
  play(async simulation => {
    const one = await openNode(simulation, 1, { watches: false })
    await openNode(simulation, 2, { watches: false })
    await one.pause(1_000)
    one.links.check(2)
    await one.pause(2_000)
    const { sentFrames } = one.links.traffic[0]!
    simulation.network.cut('node-1', 'node-2')
    await one.pause(10_000)
    expect(one.links.traffic).toMatchObject([{ isAlive: true, timesLost: 0, sentFrames }])
    one.links.check(2)
    await one.pause(1_500)
    expect(one.links.alive).toEqual([])
  }))

test.each([0, 50, 100, 150])(
  'a broker is lost as soon as it has been silent for the timeout (%i ms)',
  offsetMs =>
    play(async simulation => {
      const one = await openNode(simulation, 1)
      await one.pause(offsetMs)
      const two = await openNode(simulation, 2)
      await one.pause(2_000)
      simulation.network.cut('node-1', 'node-2')
      await one.pause(100)
      const heardAt = one.links.heardAt(2)!
      await one.pause(heardAt + 995 - one.clock.mono())
      expect(one.links.alive).toEqual([2])
      await one.pause(10)
      expect(one.links.alive).toEqual([])
      await two.links.close()
    }),
)

test.each([0.1, 0.3, 0.7, 0.9])('the end of the timeout is found however it is rounded (%f ms)', offsetMs =>
  play(async simulation => {
    await pause(new SimulatedHost(simulation, 'other').clock, offsetMs)
    const one = await openNode(simulation, 1, { watches: false })
    await openNode(simulation, 2, { watches: false })
    await one.pause(1_500) // times lose a bit of their fraction at 2,048 ms
    simulation.network.cut('node-1', 'node-2')
    one.links.check(2)
    await one.pause(1_500)
    expect(one.links.alive).toEqual([])
  }),
)

test('a broker answers the heartbeats of one that it does not watch', () =>
  play(async simulation => {
    const one = await openNode(simulation, 1)
    await openNode(simulation, 2, { watches: false })
    await one.pause(10_000)
    expect(one.events).toEqual(['introduction'])
  }))

test('brokers connect although a connection needs several timeouts to open', () =>
  play(async simulation => {
    slowDown(simulation, 'node-1', ['node-2'], { bytesPerSecond: 625_000, delayMs: 600 })
    const [one] = [await openNode(simulation, 1), await openNode(simulation, 2)]
    await one.pause(10_000)
    expect([one.links.alive, one.events]).toEqual([[2], ['introduction']])
  }))

test('nothing is sent before the introduction, even if the other broker connects much later', () =>
  play(async simulation => {
    const one = await openNode(simulation, 1)
    const two = await openNode(simulation, 2, {
      connect:
        connect =>
        async (...args) => {
          await one.pause(500)
          return connect(...args)
        },
    })
    await one.pause(300)
    expect(one.links.send(2, frameOf('early'))).toBe(false)
    await one.pause(1_000)
    expect(two.events).toEqual(['introduction'])
  }))

test.each([
  [1_500, 1_600],
  [300, 1_100],
])(
  'a broker that dials an old address hears of the other one after %i ms, and reaches it by %i ms',
  (back, by) =>
    play(async simulation => {
      let host = 'old address'
      simulation.network.cut('node-1', host)
      const one = await openNode(simulation, 1, {
        connect: connect => (address, begin, signal) => connect({ ...address, host }, begin, signal),
      })
      await one.pause(back)
      host = 'node-2'
      await openNode(simulation, 2)
      await one.pause(by - back)
      expect(one.links.alive).toEqual([2])
    }),
)

test('a connection whose handshake ends late does not replace a newer one', () =>
  play(async simulation => {
    const two = await openNode(simulation, 2)
    let isFirst = true
    const one = await openNode(simulation, 1, {
      // The first PROOF is a second late, and the node believes that this connection is closed.
      connect: connect => (address, begin, signal) =>
        connect(
          address,
          connection => {
            const events = begin(connection)
            if (!isFirst) return events
            isFirst = false
            const send = connection.send.bind(connection)
            connection.send = parts => {
              if (frameKindOf(parts as Buffer[]) !== FrameKind.PROOF) return
              one.clock.after(10, () => events.close(), 'close')
              one.clock.after(1_000, () => send([...parts, ...frameOf('old')]), 'late')
            }
            return events
          },
          signal,
        ),
    })
    await one.pause(500)
    one.links.send(2, frameOf('new'))
    await one.pause(2_000)
    expect(two.events).toEqual(['introduction', 'new'])
  }))

test('strangers hold at most 200 connections, and their flood closes none of another machine', () =>
  play(async simulation => {
    const [one] = [await openNode(simulation, 1), await openNode(simulation, 2)]
    await one.pause(1_000)
    const closed: string[] = []
    for (const [name, count] of [
      ['patient', 1],
      ['flood', 250],
    ] as const) {
      const { network } = new SimulatedHost(simulation, name).boot()
      const begin = () => ({ data() {}, drain() {}, close: () => void closed.push(name) })
      await Promise.all(
        Array.from({ length: count }, () => network.connect({ host: 'node-1', port: 9093 }, begin)),
      )
    }
    await one.pause(500)
    expect(closed).toEqual(Array(51).fill('flood'))
    expect(one.events).toEqual(['introduction'])
  }))
