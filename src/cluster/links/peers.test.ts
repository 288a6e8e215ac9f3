import { describe, expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { openOneNode } from '../../../test/support/fixtures/one-node.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { AssertionError } from '../../base/assert.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { SeededRandom } from '../../base/random.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { openFrame } from './peer-frame.ts'
import { findMethod, PeerMethod } from './peer-methods.ts'
import { Peers } from './peers.ts'

const ALICE = { user: 'alice', clientHost: '::1', clientPort: 2, listenerName: 'A' }
const BODY = Buffer.from('hi')
const METHODS: [string, PeerMethod][] = Object.entries(PeerMethod)

/** Returns the brokers 1 and 2 on a direct link, and the frames that they send. */
function connect() {
  const clock = new ManualClock()
  const frames: Buffer[] = []
  const replayed: number[] = []
  const [one, two] = [1, 2].map(nodeId => {
    const metadata = {
      controllerId: () => 2,
      replayedEnd: () => 7,
      whenReplayed: async (end: number) => void replayed.push(end),
    }
    const send = (_: number, parts: readonly Buffer[]) => {
      const frame = Buffer.concat(parts)
      frames.push(frame)
      return (nodeId === 1 ? two : one).receive(nodeId, openFrame(frame.subarray(4)))
    }
    return new Peers(nodeId, metadata, { send, clock, random: new SeededRandom(1), loadOf: () => undefined })
  }) as [Peers, Peers]
  return { one, two, frames, replayed }
}

describe('the table', () => {
  test.each(METHODS)('tells %s from all other methods', (_, method) => {
    const frame = Buffer.concat([method.prefix ?? Buffer.alloc(0), BODY])
    expect(findMethod(method.channel, method.number, frame)).toBe(method)
  })
})

test.each([
  ['another broker', 2],
  ['the same broker', 1],
])('a handler on %s learns the caller, and the client if its method carries one', async (_, nodeId) => {
  const { one, two } = connect()
  const requests: unknown[] = []
  const note = (request: { body: Buffer }) => Buffer.of(requests.push(request))
  const receiver = nodeId === 1 ? one : two
  receiver.handle(PeerMethod.SERVE_CLIENT, note)
  receiver.handle(PeerMethod.CALL_LEADER, note)
  const session = { ...ALICE, isClosed: false }
  expect(await one.call(nodeId, PeerMethod.SERVE_CLIENT, BODY, 1_000, session)).toEqual(Buffer.of(1))
  expect(await one.call(nodeId, PeerMethod.CALL_LEADER, BODY, 1_000)).toEqual(Buffer.of(2))
  expect(requests).toEqual([
    { nodeId: 1, body: BODY, client: ALICE },
    { nodeId: 1, body: BODY, client: undefined },
  ])
})

test('a caller gets a retriable error until there is a handler, and then the error of the handler', async () => {
  const { one, two } = connect()
  const call = () => one.call(2, PeerMethod.CALL_LEADER, BODY, 1_000)
  await expect(call()).rejects.toMatchObject({ error: 'NOT_CONTROLLER' })
  two.handle(PeerMethod.CALL_LEADER, () => {
    throw new KafkaError('NOT_COORDINATOR')
  })
  await expect(call()).rejects.toMatchObject({ error: 'NOT_COORDINATOR' })
})

test('a second handler for a method is a defect', () => {
  const { one } = connect()
  const register = () => one.handle(PeerMethod.CALL_LEADER, ({ body }) => body)
  register()
  expect(register).toThrow(new AssertionError('CALL_LEADER has a handler already'))
})

test('a call to the controller waits for the metadata that the controller had after its handler', async () => {
  const { one, two, replayed } = connect()
  two.handle(PeerMethod.CALL_LEADER, ({ body }) => body)
  expect(await one.callController(PeerMethod.CALL_LEADER, BODY, 1_000)).toEqual(BODY)
  expect(replayed).toEqual([7])
})

test('a broker alone calls itself, and reaches no other', async () => {
  const disk = new MemoryDisk({ folders: ['/a', '/b'] })
  const { peers, nodeId } = (await openOneNode(disk)).cluster
  peers.handle(PeerMethod.FETCH_PATCH, ({ body }) => body)
  expect(await peers.call(nodeId, PeerMethod.FETCH_PATCH, BODY, 1_000)).toBe(BODY)
  await expect(peers.call(nodeId + 1, PeerMethod.FETCH_PATCH, BODY, 1_000)).rejects.toThrow(
    'cannot be reached',
  )
})

describe('in a cluster', () => {
  const peersOf = (cluster: SimulatedCluster, nodeId: number) =>
    cluster.brokers.get(nodeId)!.context.cluster.peers

  test('an unknown method gets an error, and the link stays', () =>
    SimulatedCluster.play(async cluster => {
      const { quorum } = cluster.brokers.get(1)!.context.cluster
      const call = peersOf(cluster, 1).call(2, { ...PeerMethod.CALL_LEADER, number: 30_000 }, BODY, 1_000)
      await expect(call).rejects.toMatchObject({ error: 'UNSUPPORTED_VERSION' })
      expect(quorum!.isAlive(2)).toBe(true)
    }))
})
