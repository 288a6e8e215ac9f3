import { describe, expect, test } from 'vitest'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { DeliveryScript } from '../../../test/support/harness/delivery-script.ts'
import { byEffort } from '../../../test/support/harness/effort.ts'
import { forEachSeed } from '../../../test/support/harness/seeds.ts'
import { describeTranscripts } from '../../../test/support/harness/transcript.ts'
import { assert } from '../../base/assert.ts'
import type { AcknowledgeType } from './acknowledgements.ts'

describe('a share partition', () => {
  describeTranscripts(new URL('./testdata/', import.meta.url), () => {
    const script = new DeliveryScript()
    return command => script.run(command)
  })
})

const RUNS = byEffort({ quick: 40, ci: 1_000, long: 100_000 })

test('a share partition agrees with a model that has one entry for each offset', () =>
  forEachSeed(RUNS, seed => new Model(seed).play()))

test('a million finished records after an unfinished one are a single range, in memory and stored', () => {
  const script = new DeliveryScript()
  script.run('log 0')
  script.run('fetch slow 1')
  for (let first = 1; first < 1_000_000; first += 1_000) {
    script.log = [{ first, last: first + 999, isVoid: false }]
    for (const command of ['fetch a 1', `reject a ${first}`, `accept a ${first + 1}-${first + 999}`, 'save'])
      script.run(command)
  }
  expect([script.core.ranges.all.length, script.stored.stateBatches.length]).toEqual([2, 1])
  expect(script.stored.deliveryCompleteCount).toBe(1_000_000)
})

test('a batch with millions of offsets is delivered in parts', () => {
  const script = new DeliveryScript()
  script.run('log 0-9999999')
  expect(script.run('fetch a 1')).toEqual(['a gets 0-16383#1'])
})

test('thousands of ranges expire together', () => {
  const script = new DeliveryScript()
  const even = Array.from({ length: 8_000 }, (_, i) => 2 * i + 1).join(' ')
  for (const command of ['log 0-15999', 'fetch a 1', `accept a ${even}`, 'advance 1000']) script.run(command)
  expect(script.core.ranges.sizes).toMatchObject({ released: 8_000, finished: 8_000, acquired: 0 })
})

interface Entry {
  state: 'available' | 'acquired' | 'released' | 'rejected' | 'archiving' | 'finished'
  count: number
  owner?: string
  isSuspect?: boolean
  /** The end of the lock, or of the back-off. */
  until: number
}

const TYPES: readonly AcknowledgeType[] = ['accept', 'accept', 'release', 'release', 'reject', 'renew', 'gap']

class Model {
  readonly #random: SeededRandom
  readonly #script = new DeliveryScript()
  /** Offsets without a record have no entry. */
  #entries = new Map<number, Entry>()
  #stored = new Map<number, Entry>()

  constructor(seed: number) {
    const random = new SeededRandom(seed)
    this.#random = random
    const settings = {
      window: 1 + random.below(20),
      deliveryLimit: 2 + random.below(4),
      backoffMs: 200 * random.below(2),
      hasDeadLetters: random.below(2),
    }
    for (const [name, value] of Object.entries(settings)) this.#script.run(`set ${name}=${value}`)
    for (let first = 0; first < 80;) {
      const batch = { first, last: first + random.below(6), isVoid: random.below(8) === 0 }
      this.#script.log.push(batch)
      for (let offset = first; offset <= batch.last && !batch.isVoid; offset++)
        this.#entries.set(offset, { state: 'available', count: 0, until: 0 })
      first = batch.last + 1 + (random.below(8) === 0 ? 2 : 0)
    }
    this.#stored = structuredClone(this.#entries)
  }

  play(): void {
    for (let step = 0; step < 150; step++) {
      this.#step(`m${this.#random.below(3)}`)
      this.#compare()
    }
    const { core, log } = this.#script
    for (let round = 0; round < 200 && core.ranges.start <= log.at(-1)!.last; round++) {
      this.#advance(60_000)
      this.#save()
      this.#archive()
      for (const offset of this.#fetch('last', 100, false))
        this.#acknowledge('last', offset, offset, 'accept')
    }
    this.#compare()
    assert(core.ranges.start === log.at(-1)!.last + 1, 'every record is finished in the end')
  }

  #step(member: string): void {
    const random = this.#random
    const dice = random.below(100)
    if (dice < 30) this.#fetch(member, 1 + random.below(8), random.below(2) === 0)
    else if (dice < 65) {
      const own = [...this.#entries].filter(([, { state }]) => state === 'acquired')
      const [first, { owner }] = own[random.below(Math.max(1, own.length))] ?? [0, {} as Entry]
      const type = TYPES[random.below(TYPES.length)]!
      if (owner)
        this.#acknowledge(random.below(8) === 0 ? member : owner, first, first + random.below(3), type)
    } else if (dice < 80) this.#save()
    else if (dice < 90) this.#advance(random.below(700))
    else if (dice < 94) this.#archive()
    else if (dice < 98) {
      this.#script.run(`close ${member}`)
      for (const entry of this.#in('acquired')) if (entry.owner === member) this.#abandon(entry)
    } else {
      this.#script.failOver()
      this.#entries = structuredClone(this.#stored)
      for (const entry of this.#in('available'))
        Object.assign(entry, { until: this.#backoffEndOf(entry), isSuspect: this.#hasOneLeft(entry) })
    }
  }

  #fetch(owner: string, records: number, isExact: boolean): number[] {
    const { now, group } = this.#script
    const free = [...this.#entries].filter(([, one]) => one.state === 'available' && one.until <= now)
    const due = free[0]?.[1].isSuspect ? [free[0]] : free.filter(([, one]) => !one.isSuspect)
    const offsets = []
    for (const { firstOffset, lastOffset, deliveryCount } of this.#script.fetch(owner, records, isExact)) {
      for (let offset = firstOffset; offset <= lastOffset; offset++) {
        const [lowest, entry] = due[offsets.push(offset) - 1]!
        assert(
          offset === lowest && deliveryCount === entry.count + 1,
          'a member gets one suspect, or the lowest other available offsets',
        )
        Object.assign(entry, {
          state: 'acquired',
          count: deliveryCount,
          owner,
          isSuspect: false,
          until: now + group.settings.lockMs,
        })
      }
    }
    assert(!isExact || offsets.length <= records, 'an exact demand is not exceeded')
    const open = [...this.#entries.values()].filter(one => one.count > 0 && one.state !== 'finished')
    const isFull = this.#script.core.ranges.unfinished >= group.settings.window
    assert(
      offsets.length > 0 || free.length === 0 || (isFull && free[0]![1].count === 0),
      'no record is held back',
    )
    assert(open.length <= group.settings.window + 5, 'the window is exceeded by one batch at most')
    return offsets
  }

  #acknowledge(member: string, first: number, last: number, type: AcknowledgeType): void {
    const entries = Array.from({ length: last - first + 1 }, (_, i) => this.#entries.get(first + i))
    const isValid = entries.every(entry => entry?.state === 'acquired' && entry.owner === member)
    const errors = this.#script.run(`${type} ${member} ${first}-${last}`)
    assert(isValid === (errors.length === 0), 'only the owner of all offsets can acknowledge them')
    for (const entry of isValid ? entries : []) {
      if (type === 'release') this.#release(entry!)
      else if (type === 'reject') this.#reject(entry!)
      else if (type === 'renew') entry!.until = this.#script.now + this.#script.group.settings.lockMs
      else entry!.state = 'finished'
    }
  }

  #abandon(entry: Entry): void {
    entry.isSuspect = this.#hasOneLeft(entry)
    this.#release(entry)
  }

  #hasOneLeft({ count }: Entry): boolean {
    return count + 1 >= this.#script.group.settings.deliveryLimit
  }

  #release(entry: Entry): void {
    if (entry.count >= this.#script.group.settings.deliveryLimit) this.#reject(entry)
    else Object.assign(entry, { state: 'released', until: this.#backoffEndOf(entry) })
  }

  #reject(entry: Entry): void {
    entry.state = this.#script.group.settings.hasDeadLetters ? 'rejected' : 'finished'
  }

  #backoffEndOf({ count }: Entry): number {
    return this.#script.now + (count === 0 ? 0 : this.#script.group.settings.backoffMs * 2 ** (count - 1))
  }

  #advance(ms: number): void {
    this.#script.advance(ms)
    for (const entry of this.#in('acquired')) if (entry.until <= this.#script.now) this.#abandon(entry)
  }

  #archive(): void {
    this.#script.core.archive(0, 1_000)
    for (const entry of this.#in('archiving')) entry.state = 'finished'
  }

  #save(): void {
    this.#script.save()
    for (const [offset, entry] of this.#entries) {
      const wasReleased = entry.state === 'released'
      if (wasReleased) entry.state = 'available'
      if (entry.state === 'rejected') entry.state = 'archiving'
      if (entry.state !== 'acquired') this.#stored.set(offset, { ...entry })
    }
  }

  #in(state: Entry['state']): Entry[] {
    return [...this.#entries.values()].filter(entry => entry.state === state)
  }

  #compare(): void {
    const { core, now } = this.#script
    const { start, all, unfinished } = core.ranges
    assert(all.length <= 2 * unfinished, 'there are at most twice as many ranges as unfinished offsets')
    for (const [offset, { state, until }] of this.#entries) {
      const [range] = core.ranges.between(offset, offset)
      const actual = range?.status.state ?? (offset < start ? 'finished' : 'available')
      const expected = state === 'available' && until > now ? 'waiting' : state
      assert(actual === expected, `offset ${offset} is ${actual}, and not ${expected}`)
    }
  }
}
