import { expect, test } from 'vitest'
import { SeededRandom } from '../../../../test/support/fakes/seeded-random.ts'
import { cursorOf, type DeliveryTask, positionOf } from './cursor.ts'
import { DeliveryMachine, type DeliveryPolicy } from './delivery-machine.ts'

const HOUR_MS = 3_600_000

/** A state machine whose effects wait in lists until the test carries them out. */
function machineOf(policy: Partial<DeliveryPolicy> = {}) {
  const effects = {
    sent: [] as DeliveryTask[],
    saving: [] as DeliveryTask[],
    burying: [] as DeliveryTask[],
    forgotten: [] as DeliveryTask[],
  }
  const delivery = new DeliveryMachine(
    { scheduleMs: [5_000, 60_000], concurrency: 4, rate: null, isOrdered: false, retriesMax: 100, ...policy },
    {
      send: task => effects.sent.push(task),
      save: task => effects.saving.push(task),
      bury: task => effects.burying.push(task),
      forget: task => effects.forgotten.push(task),
      blockingChanged() {},
    },
    new SeededRandom(1),
  )
  const cursors = [0, 1].map(partition => cursorOf('live', { topic: 't', topicId: 'id', partition }, 0, 0))
  for (const cursor of cursors) delivery.cursors.set(cursor.id, cursor)
  const machine = {
    ...effects,
    delivery,
    cursor: cursors[0]!,
    now: 0,
    add(count: number, partition = 0) {
      const place = cursors[partition]!
      for (const end = place.next + count; place.next < end; place.next++) {
        const record = { offset: place.next, timestamp: 0, key: null, value: null, headers: [] }
        delivery.add(place, place.next, { place, record })
      }
    },
    /** Waits for the next requests, answers them, and saves their retries. Returns their offsets. */
    round(statusOf: number | ((task: DeliveryTask) => number), retryAfterMs?: number): number[] {
      const dueAt = delivery.poll(machine.now)
      if (effects.sent.length === 0 && Number.isFinite(dueAt)) {
        machine.now = dueAt
        delivery.poll(dueAt)
      }
      const tasks = effects.sent.splice(0)
      for (const task of tasks) {
        const status = typeof statusOf === 'number' ? statusOf : statusOf(task)
        delivery.responded(task, { status, text: '', retryAfterMs }, machine.now)
      }
      for (const task of effects.saving.splice(0)) delivery.saved(task, true)
      return tasks.map(({ offset }) => offset)
    },
  }
  return machine
}

const failed = { status: 500, text: '', retryAfterMs: undefined }

test('the position passes a failed event only when its retry is durable, which then has no body', () => {
  const { delivery, add, sent, saving, cursor } = machineOf()
  add(2)
  delivery.poll(0)
  delivery.responded(sent[1]!, { ...failed, status: 204 }, 0)
  delivery.responded(sent[0]!, failed, 0)
  expect(positionOf(cursor)).toBe(0)
  delivery.saved(saving[0]!, false)
  expect([positionOf(cursor), delivery.retries.size]).toEqual([0, 0])
  delivery.poll(6_000)
  delivery.responded(sent[2]!, failed, 6_000)
  delivery.saved(saving[1]!, true)
  expect([positionOf(cursor), delivery.retries.size, delivery.windowBytes]).toEqual([2, 1, 0])
  expect(saving[1]).toMatchObject({ offset: 0, attempts: 2, record: undefined })
})

test('retries follow the schedule with jitter, and are deleted only after their dead letter is written', () => {
  const machine = machineOf()
  const { delivery, burying, forgotten } = machine
  machine.add(1)
  const times = [401, 404, 302].map(status => machine.round(status) && machine.now)
  expect(times[1]).toSatisfy(ms => ms > 5_000 && ms < 6_000)
  expect(times[2]! - times[1]!).toSatisfy(ms => ms > 60_000 && ms < 72_000)
  expect(burying).toMatchObject([{ attempts: 3, verdict: { status: 302 } }])
  delivery.buried(burying[0]!, false, machine.now)
  expect([machine.round(200), burying.length, forgotten.length]).toEqual([[], 2, 0])
  delivery.buried(burying[1]!, true, machine.now)
  expect([forgotten.length, delivery.retries.size]).toEqual([1, 0])
})

test.each([400, 413, 415, 422])(
  'status %i goes to the dead letters at once, and holds the position',
  status => {
    const { delivery, add, round, burying, cursor } = machineOf()
    add(1)
    round(status)
    expect(positionOf(cursor)).toBe(0)
    delivery.buried(burying[0]!, true, 0)
    expect(positionOf(cursor)).toBe(1)
  },
)

test.each([
  [429, 20_000, 20_000],
  [503, 99 * HOUR_MS, HOUR_MS],
  [500, 20_000, 0],
])('after status %i with a Retry-After of %i ms, all events wait for %i ms', (status, askedMs, waitMs) => {
  const machine = machineOf({ concurrency: 1 })
  machine.add(2)
  machine.round(status, askedMs)
  machine.round(200)
  expect(machine.now).toBe(waitMs)
})

test('a sink that is down gets one probe a minute, costs no attempts, and then gets more step by step', () => {
  const machine = machineOf({ concurrency: 5 })
  machine.add(200)
  machine.round(0)
  machine.round(0)
  const probes = Array.from({ length: 1_000 }, () => [machine.round(503).length, machine.now / 1_000])
  expect(probes.slice(0, 8)).toEqual([1, 3, 7, 15, 31, 63, 123, 183].map(seconds => [1, seconds]))
  expect([machine.delivery.retries.size, machine.burying.length]).toEqual([10, 0])
  expect([1, 2, 3, 4].map(() => machine.round(200).length)).toEqual([1, 2, 4, 5])
})

test('a run of bad events neither stops the good ones after it, nor waits forever', () => {
  const machine = machineOf()
  const unfinished = () => machine.cursor.open.size + machine.delivery.retries.size
  machine.add(100)
  const play = () => {
    machine.round(({ offset }) => (offset < 30 ? 500 : 200))
    for (const task of machine.burying.splice(0)) machine.delivery.buried(task, true, machine.now)
  }
  while (machine.now < 120_000 && unfinished() > 0) play()
  expect([...machine.cursor.open]).toEqual([])
  for (let rounds = 0; rounds < 200; rounds++) play()
  expect(unfinished()).toBe(0)
})

test('an event that looks like an outage reaches the dead letters if the operator asks for retries', () => {
  const machine = machineOf({ isOrdered: true, scheduleMs: Array(11).fill(1_000) })
  machine.add(2)
  for (let rounds = 0; rounds < 100; rounds++) machine.round(502)
  expect(machine.burying).toEqual([])
  for (let calls = 0; calls < 12 && machine.burying.length === 0; calls++) {
    machine.delivery.hurry(machine.now)
    machine.round(502)
    expect(machine.delivery.breaker.isOpen).toBe(true)
  }
  expect(machine.burying).toMatchObject([{ offset: 0, verdict: { status: 502 } }])
})

test('a retry on request also covers the attempt in flight, but no later one', () => {
  const machine = machineOf()
  const { delivery, sent } = machine
  machine.add(1)
  delivery.poll(0)
  delivery.hurry(0)
  machine.round(500)
  expect([machine.round(500), machine.now]).toEqual([[0], 0])
  expect([delivery.poll(0) >= 60_000, sent]).toEqual([true, []])
})

test('retries that hang leave half of the requests to new events', () => {
  const { delivery, add, round, sent } = machineOf()
  add(8)
  round(500)
  round(500)
  delivery.poll(10_000)
  add(8)
  delivery.poll(10_000)
  expect(sent.map(({ attempts }) => attempts)).toEqual([1, 1, 0, 0])
})

test('a rate spaces the requests', () => {
  const machine = machineOf({ rate: 2 })
  machine.add(21)
  while (machine.cursor.open.size > 0) machine.round(200)
  expect(machine.now).toSatisfy(ms => ms > 9_500 && ms <= 10_000)
})

test('with ordering, a retry holds up its own partition only, and frees the window', () => {
  const { delivery, add, round, cursor } = machineOf({ isOrdered: true })
  add(3, 0)
  add(2, 1)
  expect(round(({ place }) => (place.partition === 0 ? 500 : 200))).toEqual([0, 0])
  expect([delivery.isBlocked(cursor), cursor.next]).toEqual([true, 1])
  expect([round(200), delivery.windowBytes, round(200), delivery.isBlocked(cursor)]).toEqual([
    [1],
    0,
    [0],
    false,
  ])
})
