/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { forEachSeed } from '../../../test/support/harness/seeds.ts'
import { BufferPool } from '../../base/buffer-pool.ts'
import { Fragmenter, Reassembly } from './fragments.ts'
import { Outbox, SMALL_FRAME_BYTES, WAITING_BYTES_MAX } from './outbox.ts'
import { encodeFrame, FrameKind, openFrame, type PeerFrame, SIZE_BYTES } from './peer-frame.ts'
import { WINDOW_BYTES_MAX, WINDOW_BYTES_MIN } from './send-window.ts'

const frameOf = (name: string, records: Buffer[] = [], kind: FrameKind = FrameKind.GROUPS) =>
  encodeFrame(kind, writer => writer.string(name), records)

const open = (parts: readonly Uint8Array[]) => openFrame(Buffer.concat(parts).subarray(SIZE_BYTES))

/** An outbox whose other end reads only when the test says so. */
class Link {
  readonly clock = new ManualClock()
  readonly outbox: Outbox
  /** The whole frames that have arrived, by their names. */
  readonly arrived = new Map<string, Buffer>()
  /** The bytes that were written and have not arrived. */
  readonly inFlight: Uint8Array[] = []
  readonly kinds = new Set<FrameKind>()
  readonly #reassembly = new Reassembly(new BufferPool(), Infinity)

  constructor() {
    const send = (parts: readonly Uint8Array[], onSent?: () => void) => {
      this.inFlight.push(Buffer.concat(parts))
      onSent?.()
    }
    const connection = { send, pendingBytes: 0 }
    this.outbox = new Outbox({ connection, clock: this.clock, timeoutMs: 1_000, roundTripMs: 0 })
  }

  send(name: string, bytes: number, stream?: string, kind?: FrameKind): boolean {
    return this.outbox.send(frameOf(name, [Buffer.alloc(bytes)], kind), undefined, stream)
  }

  /** Lets everything arrive that is in flight, and answers its PINGs. */
  roundTrip(ms: number): void {
    const bytes = Buffer.concat(this.inFlight.splice(0))
    this.clock.freeze(ms)
    const note = ({ reader, records }: PeerFrame) =>
      this.arrived.set(reader.string('name'), Buffer.from(records))
    for (let at = 0; at < bytes.length; at += SIZE_BYTES + bytes.readUInt32BE(at)) {
      const frame = openFrame(bytes.subarray(at + SIZE_BYTES, at + SIZE_BYTES + bytes.readUInt32BE(at)))
      this.kinds.add(frame.kind)
      if (frame.kind === FrameKind.PING) this.outbox.ponged()
      else if (frame.kind === FrameKind.FRAGMENT) this.#reassembly.add(frame, note)
      else note(frame)
    }
  }

  drain(roundTripMs: number): void {
    while (this.inFlight.length > 0) this.roundTrip(roundTripMs)
  }
}

function pacedLink(): Link {
  const link = new Link()
  link.outbox.ping()
  return link
}

test('votes, small appends and requests overtake bulk data, but nothing overtakes its own stream', () => {
  const link = pacedLink()
  for (const stream of ['a', 'b', 'c']) link.send(`large ${stream}`, 300_000, stream)
  link.send('after a', 10, 'a')
  link.send('request', 300_000, 'requests', FrameKind.REQUEST)
  link.send('small', 10, 'd')
  link.send('vote', 10)
  expect(Buffer.concat(link.inFlight).length).toBeLessThan(2 * WINDOW_BYTES_MIN)
  link.drain(400)
  const order = [...link.arrived.keys()]
  expect(order.slice(0, 3)).toEqual(['vote', 'small', 'request'])
  expect(order.indexOf('after a')).toBeGreaterThan(order.indexOf('large a'))
})

test('records get their share while requests fill the link', () => {
  const link = pacedLink()
  link.send('request', 2_000_000, 'requests', FrameKind.REQUEST)
  link.send('records', 100_000, 'a')
  link.drain(400)
  expect([...link.arrived.keys()]).toEqual(['records', 'request'])
})

test('on a fast link, large frames soon leave whole, also after a pause; on a slow one, the window shrinks', () => {
  const link = pacedLink()
  link.send('first', 10_000_000, 'a')
  link.drain(1)
  expect(link.outbox.windowBytes).toBe(WINDOW_BYTES_MAX)
  const beat = (roundTripMs: number) => {
    link.outbox.ping()
    link.roundTrip(roundTripMs)
  }
  link.clock.freeze(1_000)
  beat(1)
  link.kinds.clear()
  link.send('second', 1_000_000, 'a')
  link.roundTrip(1)
  expect(link.kinds).not.toContain(FrameKind.FRAGMENT)
  for (let i = 0; i < 2; i++) beat(900)
  expect([link.outbox.windowBytes, link.outbox.roundTripMs]).toEqual([WINDOW_BYTES_MIN, 900])
})

test('a full outbox refuses bulk data, takes small frames, and releases everything when it closes', () => {
  const link = pacedLink()
  const megabyte = Buffer.alloc(1 << 20)
  let [offered, released] = [0, 0]
  do offered++
  while (link.outbox.send(frameOf('bulk', [megabyte]), () => released++, 'a'))
  expect(link.outbox.waitingBytes).toBeLessThan(WAITING_BYTES_MAX + 2 * megabyte.length)
  expect([link.send('vote', 10), link.send('small', 10, 'b')]).toEqual([true, true])
  expect([link.send('small', 10, 'a'), link.send('large', SMALL_FRAME_BYTES, 'c')]).toEqual([false, false])
  link.outbox.close()
  expect(released).toBe(offered)
})

test('each frame arrives unchanged, and never before an earlier one of its stream or of none', () =>
  forEachSeed(10, seed => {
    const random = new SeededRandom(seed)
    const link = pacedLink()
    const sent = Array.from({ length: 30 }, (_, index) => {
      const part = () => Buffer.alloc(random.below([10, 5_000, 100_000][random.below(3)]!), random.bytes(7))
      const records = Array.from({ length: random.below(4) }, part)
      const stream = [undefined, 'a', 'b', 'c'][random.below(4)]
      link.outbox.send(frameOf(`${index}`, records), undefined, stream)
      if (random.below(4) === 0) link.roundTrip(random.below(1_000))
      return { stream, records }
    })
    link.drain(300)
    const order = [...link.arrived.keys()].map(Number)
    for (const [index, { stream, records }] of sent.entries()) {
      expect(link.arrived.get(`${index}`)?.equals(Buffer.concat(records))).toBe(true)
      const overtakers = order.slice(0, order.indexOf(index)).filter(other => other > index)
      expect(overtakers.filter(other => stream === undefined || sent[other]!.stream === stream)).toEqual([])
    }
  }))

test('fragments are refused if they go beyond their frame, or need too much memory', () => {
  const fragmentOf = (id: number, size: number, bytes: number) =>
    open(new Fragmenter(id, frameOf('x', [Buffer.alloc(size)])).take(bytes))
  const reassembly = new Reassembly(new BufferPool(), 1_000)
  const add = (fragment: PeerFrame) => reassembly.add(fragment, () => expect.unreachable())
  add(fragmentOf(1, 600, 500))
  expect(() => add(fragmentOf(1, 600, 500))).toThrow('a fragment extends past the end of its frame')
  expect(() => add(fragmentOf(2, 600, 500))).toThrow('incomplete frames exceed 1000 bytes')
})
