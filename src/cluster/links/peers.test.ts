import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { openOneNode } from '../../../test/support/fixtures/one-node.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { AssertionError } from '../../base/assert.ts'
import { BufferPool, joinInto } from '../../base/buffer-pool.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { CallError, NotAppliedError } from '../../protocol/call-error.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { peerMethod } from '../../protocol/peer-method.ts'
import { openFrame, peerFrameBytes } from './peer-frame.ts'
import { Peers } from './peers.ts'

const BODY = Buffer.from('hi')
const LARGE_BYTES = 1 << 20
const OPTIONS = { timeoutMs: 1_000 }
const echo = peerMethod<unknown, unknown>('sample.echo', {
  errors: {
    encode: error => (error instanceof RangeError ? error.message : undefined),
    decode: (message: string) => new RangeError(message),
  },
})

/** Returns the brokers 1 and 2 on a direct link, and the small frames that they send. */
function connect() {
  const clock = new ManualClock()
  const pool = new BufferPool()
  const frames: Buffer[] = []
  const replayed: number[] = []
  const [one, two] = [1, 2].map(nodeId => {
    const metadata = {
      controllerId: () => 2,
      replayedEnd: () => 7,
      whenReplayed: async (end: number) => void replayed.push(end),
    }
    const send = (_: number, parts: readonly Buffer[], _stream: string, onSent?: () => void) => {
      const ref = pool.acquire(peerFrameBytes(parts))
      const frame = ref.buffer.subarray(0, joinInto(ref.buffer, parts))
      onSent?.()
      if (frame.length < LARGE_BYTES) frames.push(Buffer.from(frame))
      const isTaken = (nodeId === 1 ? two : one).receive(nodeId, openFrame(frame.subarray(4)), ref)
      ref.release()
      return isTaken
    }
    return new Peers(nodeId, metadata, {
      send,
      clock,
      random: new SeededRandom(1),
      loadOf: () => undefined,
      pool,
    })
  }) as [Peers, Peers]
  return { one, two, frames, replayed }
}

describe.each([
  ['another broker', 2],
  ['the same broker', 1],
])('in a call to %s', (_, nodeId) => {
  function open() {
    const { one, two } = connect()
    return {
      receiver: nodeId === 1 ? one : two,
      call: (input?: unknown) => one.call(nodeId, echo, input, OPTIONS),
    }
  }

  test.each([undefined, null, 0, { a: [1] }, { a: 1, payload: BODY }, { payload: Buffer.of() }])(
    'the handler learns the caller, and %j arrives unchanged',
    async value => {
      const { receiver, call } = open()
      receiver.handle(echo, (input, context) => (context.nodeId === 1 ? input : 'another caller'))
      expect(await call(value)).toStrictEqual(value)
    },
  )

  test.each([
    ['a refusal', new NotAppliedError('NOT_COORDINATOR', 'why'), 'not-applied'],
    ['the same code alone', new KafkaError('NOT_COORDINATOR', 'why'), 'unknown'],
    ['the refusal of a nested call', new CallError('NOT_COORDINATOR', 'why', 'not-applied'), 'unknown'],
  ])('%s keeps its code and message, and tells the outcome', async (_, error, outcome) => {
    const { receiver, call } = open()
    receiver.handle(echo, () => Promise.reject(error))
    await expect(call()).rejects.toMatchObject({ error: 'NOT_COORDINATOR', message: 'why', outcome })
  })

  test("a feature's own error keeps its class", async () => {
    const { receiver, call } = open()
    receiver.handle(echo, () => Promise.reject(new RangeError('too far')))
    await expect(call()).rejects.toStrictEqual(new RangeError('too far'))
  })

  test('nothing is applied without a handler, and only the feature of the method is loaded', async () => {
    const { receiver, call } = open()
    receiver.loadOnCall('other', () => expect.unreachable())
    await expect(call()).rejects.toMatchObject({ error: 'NOT_CONTROLLER', outcome: 'not-applied' })
    receiver.loadOnCall('sample', async () => receiver.handle(echo, () => 'loaded'))
    expect(await call()).toBe('loaded')
  })
})

test('neither the name of a method nor the message of a bug is sent', async () => {
  const { one, two, frames } = connect()
  two.handle(echo, () => Promise.reject(new Error('a secret')))
  await expect(one.call(2, echo, 1, OPTIONS)).rejects.toMatchObject({
    error: 'UNKNOWN_SERVER_ERROR',
    outcome: 'unknown',
  })
  expect(String(Buffer.concat(frames))).not.toMatch(/sample|echo|secret/)
})

test('a second handler for a name is a defect', () => {
  const { one } = connect()
  const register = () => one.handle(peerMethod('sample.twice'), () => {})
  register()
  expect(register).toThrow(new AssertionError('sample.twice has a handler already'))
})

test('a call to the controller waits for the metadata that the controller had after its handler', async () => {
  const { one, two, replayed } = connect()
  two.handle(echo, input => input)
  expect(await one.callController(echo, 'hi', OPTIONS)).toBe('hi')
  expect(replayed).toEqual([7])
})

test('a broker alone calls itself without a copy, and reaches no other', async () => {
  const disk = new MemoryDisk({ folders: ['/a', '/b'] })
  const { peers, nodeId } = (await openOneNode(disk)).cluster
  const input = { payload: BODY }
  peers.handle(echo, input => input)
  expect(await peers.call(nodeId, echo, input, OPTIONS)).toBe(input)
  await expect(peers.call(nodeId + 1, echo, input, OPTIONS)).rejects.toThrow('cannot be reached')
})

describe('in a cluster', () => {
  const peersOf = (cluster: SimulatedCluster, nodeId: number) =>
    cluster.brokers.get(nodeId)!.context.cluster.peers

  test('an unknown method gets an error, and the link stays', () =>
    SimulatedCluster.play(async cluster => {
      const { quorum } = cluster.brokers.get(1)!.context.cluster
      const call = peersOf(cluster, 1).call(2, echo, 1, OPTIONS)
      await expect(call).rejects.toMatchObject({ error: 'NOT_CONTROLLER', outcome: 'not-applied' })
      expect(quorum!.isAlive(2)).toBe(true)
    }))
})

describe('a large payload', () => {
  type Input = { payload: Buffer }
  const borrow = peerMethod<Input, number>('sample.borrow', { borrowsInput: true })
  const inputs = [1, 2, 3].map(byte => ({ payload: Buffer.alloc(LARGE_BYTES, byte) }))

  test('needs no new memory if its handler borrows it, and stays intact until that has settled', async () => {
    const { one, two } = connect()
    two.handle(borrow, async ({ payload }) => (await Promise.resolve(payload))[0]!)
    const callAll = () => Promise.all(inputs.map(input => one.call(2, borrow, input, OPTIONS)))
    await callAll()
    const spies = (['from', 'concat', 'allocUnsafe', 'allocUnsafeSlow'] as const).map(name =>
      vi.spyOn(Buffer, name),
    )
    onTestFinished(() => void vi.restoreAllMocks())
    expect(await callAll()).toEqual([1, 2, 3])
    const made = new Set<Buffer>(spies.flatMap(({ mock }) => mock.results.map(({ value }) => value)))
    expect(made.values().reduce((sum, { length }) => sum + length, 0)).toBeLessThan(LARGE_BYTES / 10)
  })

  test('may be kept by any other handler, and by the caller that gets it', async () => {
    const { one, two } = connect()
    const kept: Input[] = []
    two.handle(echo, input => kept.push(input as Input) && input)
    for (const input of inputs) kept.push((await one.call(2, echo, input, OPTIONS)) as Input)
    expect(kept.map(({ payload }) => payload.at(1_000))).toEqual([1, 1, 2, 2, 3, 3])
  })
})
