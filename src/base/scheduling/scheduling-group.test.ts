import { expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { nextTurn } from '../clock.ts'
import { Scheduler } from './scheduler.ts'
import { SchedulingGroup } from './scheduling-group.ts'

/** Lets callers work for a millisecond each, after some promises. Returns who has worked in which turn. */
async function turnsOf(callers: number): Promise<number[][]> {
  const clock = new ManualClock()
  const queue = new SchedulingGroup(clock, 'background')
  const turns: number[][] = [[]]
  const work = async (caller: number) => {
    await queue.wait()
    await Promise.resolve().then(() => clock.freeze(1))
    turns.at(-1)!.push(caller)
  }
  for (let caller = 0; caller < callers; caller++) void work(caller)
  while (clock.mono() < callers) await nextTurn(clock).then(() => turns.push([]))
  return turns
}

test.each([50, 1_000])('%i callers work in their order, and take at most 13 ms of a turn', async callers => {
  const turns = await turnsOf(callers)
  expect(turns.flat()).toEqual(Array.from({ length: callers }, (_, caller) => caller))
  expect(Math.max(...turns.map(({ length }) => length))).toBeLessThanOrEqual(13)
})

/**
 * Lets many callers work for an eighth of a millisecond each. `otherMs` returns the time of all other work
 * in a turn. Returns the callers' time and the whole time of the turns 50 to 99.
 */
async function steadyTurns(otherMs: (ownMs: number, turn: number) => number) {
  const clock = new ManualClock()
  const queue = new SchedulingGroup(clock, 'background')
  for (let caller = 0; caller < 5_000; caller++) void queue.run(() => clock.freeze(1 / 8))
  const turns: { ownMs: number; wholeMs: number }[] = []
  while (turns.length < 100) {
    const beganMs = clock.mono()
    await nextTurn(clock)
    const ownMs = clock.mono() - beganMs
    clock.freeze(otherMs(ownMs, turns.length))
    turns.push({ ownMs, wholeMs: clock.mono() - beganMs })
  }
  return turns.slice(50)
}

test('turns stay short if nine tenths of the work of a caller come later', async () => {
  const turns = await steadyTurns(ownMs => 9 * ownMs)
  expect(turns.reduce((sum, { wholeMs }) => sum + wholeMs, 0) / turns.length).toBeLessThan(20)
})

test('callers keep a twentieth of turns that others make long', async () => {
  for (const { ownMs, wholeMs } of await steadyTurns(() => 60))
    expect(ownMs).toBeGreaterThanOrEqual(wholeMs / 20)
})

test('callers get their whole share again when turns are short', async () => {
  for (const { ownMs } of await steadyTurns((_, turn) => (turn < 20 ? 25 : 0))) expect(ownMs).toBe(4)
})

test('a caller does not wait while the turn has time', () => {
  expect(new SchedulingGroup(new ManualClock(), 'background').wait()).toBeUndefined()
})

test.each([50, 500])('%i long loops together take at most 8 ms of a turn', async loops => {
  const clock = new ManualClock()
  const queue = new SchedulingGroup(clock, 'background')
  const loop = async () => {
    await queue.yield()
    for (let step = 0; step < 5; step++) {
      clock.freeze(1)
      await queue.pause()
    }
  }
  for (let count = 0; count < loops; count++) void loop()
  while (clock.mono() < 5 * loops) {
    const beganMs = clock.mono()
    await nextTurn(clock)
    expect(clock.mono() - beganMs).toBeLessThanOrEqual(8)
  }
})

/** An event loop on which only `work` takes time. */
class CountedLoop {
  nowMs = 0
  cpuYields = 0
  readonly scheduler: Scheduler = new Scheduler(this)
  readonly #tasks: (() => void)[] = []
  mono = () => this.nowMs
  soon = (run: () => void) => void this.#tasks.push(run)
  /** The rests that have begun. The next turn waits for their end. */
  readonly rests: { ms: number; resume(): void }[] = []
  readonly core = {
    offer: () => void this.cpuYields++,
    rest: (ms: number, resume: () => void) => void this.rests.push({ ms, resume }),
  }

  /** Starts endless loops in a new group. Returns the time that they have had. */
  work(priority: 'foreground' | 'background', loops = 1): { ms: number } {
    const [group, used] = [new SchedulingGroup(this, priority), { ms: 0 }]
    const loop = async () => {
      for (let turn: Promise<void> | undefined = group.yield(); ; turn = group.pause()) {
        if (turn) await turn
        this.nowMs += 1 / 8
        used.ms += 1 / 8
      }
    }
    for (let count = 0; count < loops; count++) void loop()
    return used
  }

  /** Returns the time of the tasks in each turn. With `requestMs`, a turn begins with Kafka requests. */
  async turns(count: number, requestMs?: number): Promise<number[]> {
    return Array.fromAsync({ length: count }, async () => {
      for (const { ms, resume } of this.rests.splice(0)) {
        this.nowMs += ms
        resume()
      }
      const tasksBeginMs = this.nowMs + (requestMs ?? 0)
      if (requestMs !== undefined) this.scheduler.clients.record(this.nowMs, tasksBeginMs)
      this.nowMs = tasksBeginMs
      for (const task of this.#tasks.splice(0)) await task()
      return this.nowMs - tasksBeginMs
    })
  }
}

test.each([1, 50])(
  'beside a Kafka client, %i groups take at most 2 ms of every second turn',
  async groups => {
    const loop = new CountedLoop()
    for (let count = 0; count < groups; count++) loop.work('background', 10)
    await loop.turns(10, 0)
    const turns = await loop.turns(200, 0)
    expect(Math.max(...turns)).toBeLessThanOrEqual(2)
    expect(turns.filter(ms => ms > 0)).toHaveLength(100)
    expect(loop.cpuYields).toBeGreaterThanOrEqual(100)
  },
)

test('background work gets every turn and its whole share again when the clients are idle', async () => {
  const loop = new CountedLoop()
  loop.work('background')
  await loop.turns(100, 0)
  await loop.turns(1_000)
  loop.cpuYields = 0
  expect(await loop.turns(3)).toEqual([4, 4, 4])
  expect(loop.cpuYields).toBe(0)
})

test('clients that fill the event loop leave background work its whole share', async () => {
  const loop = new CountedLoop()
  loop.work('background')
  await loop.turns(100, 0)
  await loop.turns(100, 2)
  expect((await loop.turns(2, 2)).sort()).toEqual([0, 4])
  await loop.turns(10, 30)
  expect([await loop.turns(2, 30), loop.rests]).toEqual([[4, 4], []])
})

test('beside a flood on a busy machine, background work keeps as much time as the requests cost', async () => {
  const loop = new CountedLoop()
  const used = loop.work('background')
  const flood = async (turns: number) => {
    for (let turn = 0; turn < turns; turn++) {
      loop.nowMs += 5
      await loop.turns(1, 0.5)
    }
  }
  await flood(100)
  const [usedMs, recordedMs] = [used.ms, loop.scheduler.clients.busyMs]
  await flood(100)
  expect(used.ms - usedMs).toBeGreaterThanOrEqual(2 * (loop.scheduler.clients.busyMs - recordedMs))
})

test('long work for a Kafka client keeps its share beside other clients and a flood of a service', async () => {
  const loop = new CountedLoop()
  loop.work('background', 500)
  const used = loop.work('foreground')
  await loop.turns(101, 0)
  expect(used.ms).toBe(400)
})

test('a service with one client is not starved by another with five hundred', async () => {
  const loop = new CountedLoop()
  const [flood, single] = [loop.work('background', 500), loop.work('background')]
  await loop.turns(1_000, 0)
  expect(single.ms / flood.ms).toBeCloseTo(1, 1)
})

test.each([
  [5, 4, 6],
  [500, 10, 10],
])(
  'after a wait of %i ms for a core, background work rests for %i to %i ms',
  async (waitMs, minMs, maxMs) => {
    const loop = new CountedLoop()
    const used = loop.work('background')
    await loop.turns(100, 0)
    expect(loop.rests).toEqual([])
    loop.nowMs += waitMs
    for (let turn = 0; turn < 2 && loop.rests.length === 0; turn++) await loop.turns(1, 0)
    expect(loop.rests[0]!.ms).toSatisfy(ms => ms >= minMs && ms <= maxMs)
    expect(new SchedulingGroup(loop, 'background').hasTime).toBe(false)
    expect(new SchedulingGroup(loop, 'foreground').hasTime).toBe(true)
    const beforeMs = used.ms
    await loop.turns(1, 0)
    expect(used.ms).toBeGreaterThan(beforeMs)
  },
)

test('without Kafka clients, background work never rests', async () => {
  const loop = new CountedLoop()
  loop.work('background')
  for (let turn = 0; turn < 5; turn++) {
    loop.nowMs += 100
    await loop.turns(1)
    expect(loop.rests).toEqual([])
  }
})

test('throttled work rests in proportion to its slices, and only beside Kafka clients', async () => {
  const loop = new CountedLoop()
  const group = new SchedulingGroup(loop, 'background')
  expect(group.throttle(8)).toBeUndefined()
  loop.scheduler.clients.record(0, 0)
  expect(group.throttle(0)).toBeUndefined()
  const rest = group.throttle(8)
  await loop.turns(1)
  await rest
  expect(loop.nowMs).toBe(16)
  loop.nowMs += 1
  expect(group.throttle(8)).toBeUndefined()
  loop.nowMs += 1
  expect(group.throttle(8)).toBeDefined()
})
