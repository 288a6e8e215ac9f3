/**
 * Runs five whole brokers whose store splits and merges under faults, and shows that the judge of these runs
 * finds a history that was falsified. `npm run simulate:regions` runs many more seeds.
 *
 * @module-tag system
 */

import { beforeAll, describe, expect, test } from 'vitest'
import { byEffort } from '../../support/harness/effort.ts'
import { seedsOf } from '../../support/harness/seeds.ts'
import { findViolation } from '../../workloads/kv/checker.ts'
import type { Call, KvHistory } from '../../workloads/kv/history.ts'
import { playRegions } from './region-run.ts'

/** This run has compactions, and watches with many deliveries. */
const RICH_SEED = 1

test.each(seedsOf(byEffort({ quick: 1, ci: 1, long: 500 })))(
  'clients see one store while its regions change and brokers fail (seed %i)',
  async seed => {
    const { report } = await playRegions(seed)
    if (report !== undefined) throw new Error(report)
  },
)

describe('the judge', () => {
  let genuine: KvHistory
  beforeAll(async () => {
    genuine = (await playRegions(RICH_SEED)).history
  })

  const judgeAfter = (falsify: (history: KvHistory) => unknown) => {
    const history = structuredClone(genuine)
    falsify(history)
    return findViolation(history)
  }
  const lastPut = ({ calls }: KvHistory) => calls.findLast(({ request, reply }) => 'put' in request && reply)!
  /** The last call reads the whole store. */
  const lastRead = ({ calls }: KvHistory): Call => calls.at(-1)!
  const longWatch = ({ watches }: KvHistory) =>
    watches.find(({ deliveries }) => deliveries.filter(({ changes }) => changes.length > 0).length > 3)!

  test('accepts what has happened', () => {
    expect(judgeAfter(() => {})).toBeUndefined()
  })

  test('finds a read that lacks a key', () => {
    expect(judgeAfter(history => (lastRead(history).reply!.answer.entries as unknown[]).pop())).toMatch(
      /is wrong/,
    )
  })

  test('finds a read that was true, but before it was sent', () => {
    const beEarly = (history: KvHistory) => {
      lastRead(history).reply = { revision: 1, answer: { entries: [], count: 0, more: false } }
    }
    expect(judgeAfter(beEarly)).toMatch(/is stale/)
  })

  test('finds a write whose revision was seen before it was sent', () => {
    const beLate = (call: Call) => Object.assign(call, { floor: call.reply!.revision })
    expect(judgeAfter(history => beLate(lastPut(history)))).toMatch(/was sent after/)
  })

  test('finds two writes with one revision', () => {
    expect(judgeAfter(history => history.calls.push({ ...lastPut(history) }))).toMatch(/two writes/)
  })

  test('finds an answered write that is lost', () => {
    expect(judgeAfter(({ changes }) => changes.splice(-2))).toMatch(/is wrong/)
  })

  test('finds a write without an answer that was carried out twice', () => {
    const write = (times: number) => (history: KvHistory) => {
      const floor = lastRead(history).reply!.revision
      history.watches.length = 0
      history.calls.push({ request: { put: { key: 'new', value: 'once' } }, floor, compacted: 0 })
      for (let version = 1; version <= times; version++) {
        const [create, mod] = [floor + 1_000_001, floor + 1_000_000 + version]
        const previous = version > 1 ? history.changes.at(-1)!.entry : undefined
        const entry = { key: 'new', value: 'once', create, mod, version, lease: 0 }
        history.changes.push({ revision: mod, key: 'new', entry, previous })
      }
    }
    expect(judgeAfter(write(1))).toBeUndefined()
    expect(judgeAfter(write(2))).toMatch(/the work of no request/)
  })

  test('finds an error without a reason', () => {
    const fail = (history: KvHistory) =>
      history.calls.push({ request: lastRead(history).request, floor: 0, compacted: 0, error: 'COMPACTED' })
    expect(judgeAfter(fail)).toMatch(/no reason for COMPACTED/)
  })

  test('finds a watch that skips or repeats a delivery', () => {
    const skip = (history: KvHistory) => longWatch(history).deliveries.splice(1, 2)
    const repeat = (history: KvHistory) =>
      longWatch(history).deliveries.push(...longWatch(history).deliveries)
    expect(judgeAfter(skip)).toMatch(/a watch has missed/)
    expect(judgeAfter(repeat)).toMatch(/a watch has missed/)
  })
})
