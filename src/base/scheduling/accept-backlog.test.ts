import { expect, test } from 'vitest'
import { Scheduler } from './scheduler.ts'

const QUEUES = ['requests', 'foreground', 'background'] as const
const ACCEPT_MS = 0.25

/** An event loop that accepts one connection in each turn, like Node's. */
class AcceptingLoop {
  nowMs = 0
  waiting = 0
  hasRoom = true
  readonly scheduler: Scheduler = new Scheduler(this)
  readonly workMs = { requests: 0, foreground: 0, background: 0 }
  readonly #tasks: (() => void)[] = []
  mono = () => this.nowMs
  soon = (run: () => void) => void this.#tasks.push(run)

  /** Fills all run queues with endless work. */
  flood(stepMs: number): void {
    const work = async (name: (typeof QUEUES)[number]) => {
      for (;;) {
        await this.scheduler[name].nextTurn('flood')
        this.nowMs += stepMs
        this.workMs[name] += stepMs
      }
    }
    for (const name of QUEUES) for (let count = 0; count < 50; count++) void work(name)
  }

  async runUntil(isDone: () => boolean): Promise<void> {
    while (!isDone()) await this.turn()
  }

  async turn(): Promise<void> {
    if (this.waiting > 0) {
      this.waiting--
      this.nowMs += ACCEPT_MS
      this.scheduler.accepts.record(this.hasRoom)
    }
    for (const task of this.#tasks.splice(0)) await task()
  }
}

test.each([
  [500, 0.5],
  [2_000, 0.5],
  [2_000, 10],
])(
  'accepts %i connections in twice their own time, beside a flood with steps of %d ms',
  async (count, stepMs) => {
    const loop = new AcceptingLoop()
    loop.flood(stepMs)
    loop.waiting = count
    await loop.runUntil(() => loop.waiting === 0)
    expect(loop.nowMs).toBeLessThan(2 * count * ACCEPT_MS)
  },
)

test('an endless flood of connections leaves each queue about a third of its time', async () => {
  const [alone, flooded] = [new AcceptingLoop(), new AcceptingLoop()]
  flooded.waiting = Infinity
  for (const loop of [alone, flooded]) {
    loop.flood(0.5)
    await loop.runUntil(() => loop.nowMs > 2_000)
  }
  for (const name of QUEUES) expect(flooded.workMs[name] / alone.workMs[name]).toBeGreaterThan(0.3)
})

test('a single request begins at once during a drain', async () => {
  const loop = new AcceptingLoop()
  loop.flood(0.5)
  loop.waiting = Infinity
  await loop.runUntil(() => loop.scheduler.accepts.isDraining)
  expect(loop.scheduler.requests.hasTime()).toBe(true)
  loop.nowMs += 1
  expect(loop.scheduler.requests.hasTime()).toBe(false)
})

test.each([
  ['a single connection', { waiting: 1 }],
  ['a port that is almost full', { waiting: 100, hasRoom: false }],
])('%s holds no work back', async (_, state) => {
  const loop = new AcceptingLoop()
  loop.flood(0.5)
  await loop.runUntil(() => loop.nowMs > 100)
  Object.assign(loop, state)
  await loop.runUntil(() => loop.scheduler.accepts.isDraining || loop.nowMs > 500)
  expect(loop.scheduler.accepts.isDraining).toBe(false)
})
