/**
 * Compares our own checker for linearizability with porcupine. Both judge the same histories: those of
 * clients in a simulated cluster with faults, random ones, and changed copies of both.
 *
 * @module-tag system
 */
import { describe, expect, test } from 'vitest'
import type { Random } from '../../src/base/random.ts'
import {
  isLinearizable,
  type Operation,
  type Values,
  withoutTrace,
} from '../support/checkers/linearizability.ts'
import { judgeByPorcupine } from '../support/checkers/porcupine/porcupine.ts'
import { SeededRandom } from '../support/fakes/seeded-random.ts'
import { goMissing } from '../support/harness/go.ts'
import { seed } from '../support/harness/seeds.ts'
import { ClusterRun } from './cluster-run.ts'
import type { StoreClients } from './store-clients.ts'

if (goMissing) console.error(`SKIPPED the comparison with porcupine: ${goMissing}`)

const KEYS = ['a', 'b']
const HISTORIES = 500
const DURATION_MS = 30

/**
 * Returns a history that is linearizable: each operation happens at a random moment between its call and its
 * answer. Some get no answer, and some of those never happen.
 */
function randomHistory(random: Random): Operation[] {
  const planned = Array.from({ length: 4 + random.below(16) }, () => {
    const calledAt = random.below(100)
    const happensAt = calledAt + random.below(DURATION_MS)
    return { calledAt, happensAt, answeredAt: happensAt + random.below(DURATION_MS) }
  })
  let values: Values = Object.fromEntries(KEYS.map(key => [key, null]))
  return planned
    .sort((a, b) => a.happensAt - b.happensAt)
    .map(({ calledAt, answeredAt }, number) => {
      const keys = random.below(3) === 0 ? KEYS : [KEYS[random.below(KEYS.length)]!]
      const found = Object.fromEntries(keys.map(key => [key, values[key]!]))
      // Few different values, so that a wrong order is sometimes not noticed.
      const change = Object.fromEntries(
        keys.map(key => [key, random.below(5) === 0 ? null : `${number % 4}`]),
      )
      const [seen, written] = [
        [found, {}],
        [{}, change],
        [found, change],
      ][random.below(3)]!
      const isAnswered = random.below(5) > 0
      if (isAnswered || random.below(2) === 0) values = { ...values, ...written }
      return { calledAt, answeredAt: isAnswered ? answeredAt : Infinity, seen: seen!, written: written! }
    })
}

/** Returns a copy in which one operation has seen what another one has seen or written. */
function doctored(history: readonly Operation[], random: Random): Operation[] {
  const all = history.flatMap(({ seen, written }) => [...Object.entries(seen), ...Object.entries(written)])
  const [key, value] = all[random.below(all.length)]!
  const readers = history.filter(({ seen }) => key in seen)
  const changed = readers[random.below(readers.length)]
  return history.map(one => (one === changed ? { ...one, seen: { ...one.seen, [key]: value } } : one))
}

async function compare(histories: readonly (readonly Operation[])[]): Promise<boolean[]> {
  const verdicts = histories.map(isLinearizable)
  expect(await judgeByPorcupine(histories)).toEqual(verdicts)
  return verdicts
}

describe.skipIf(goMissing)('our checker and porcupine agree', () => {
  test(`on random histories (LOGGERHEAD_SEED=${seed})`, async () => {
    const random = new SeededRandom(seed)
    const right = Array.from({ length: HISTORIES }, () => randomHistory(random))
    expect(await compare(right)).not.toContain(false)
    const verdicts = await compare(right.map(history => doctored(history, random)))
    expect(new Set(verdicts).size).toBe(2)
  })

  test('on what clients of a simulated cluster have seen while it had faults', async () => {
    let fixed = 1
    let run = new ClusterRun(fixed)
    while (!run.workloads.has('store')) run = new ClusterRun(++fixed)
    await run.play()
    const histories = [withoutTrace((run.workloads.get('store') as StoreClients).history.operations)]
    expect(await compare(histories)).not.toContain(false)
    const random = new SeededRandom(fixed)
    const changed = Array.from({ length: 100 }, (_, at) =>
      doctored(histories[at % histories.length]!, random),
    )
    expect(await compare(changed)).toContain(false)
  })
})
