import * as v from 'valibot'
import { expect, test, vi } from 'vitest'
import { SAME_THREAD, type Thread } from '../../../base/thread.ts'
import type { FilterCondition } from '../contract.ts'
import { EventFilter, filtersSchema } from './event-filter.ts'

const eventOf = (type: string, data: string) => ({
  attributes: new Map([['type', type]]),
  data: Buffer.from(data),
})
const paid = eventOf('order.paid', '{"total":9223372036854775807}')
const FAILS = { cel: 'data.missing > 1' }

test.each<[FilterCondition[], boolean | undefined]>([
  [[], true],
  [[{ exact: { type: 'order.paid' } }], true],
  [[{ exact: { type: 'order' } }], false],
  [[{ exact: { type: 'order.paid', subject: '' } }], false],
  [[{ prefix: { type: 'order.' } }, { suffix: { type: '.paid' } }], true],
  [[{ prefix: { type: 'order.' } }, { suffix: { type: 'order' } }], false],
  [[{ any: [{ prefix: { type: 'paid' } }, { not: { exact: { subject: 'a' } } }] }], true],
  [[{ cel: 'data.total == 9223372036854775807 && attributes.type == "order.paid"' }], true],
  [[{ cel: 'data.total == 9223372036854775806' }], false],
  [[FAILS], undefined],
  [[{ not: FAILS }], undefined],
  [[{ any: [FAILS, { cel: 'true' }] }], true],
  [[{ all: [FAILS, { cel: 'false' }] }], false],
])('the filter %j has the verdict %s', async (filters, verdict) => {
  expect(await new EventFilter(v.parse(filtersSchema, filters), SAME_THREAD).test([paid])).toEqual([verdict])
})

test('the thread gets only undecided events, and costly ones in several tasks', async () => {
  const run = vi.fn(SAME_THREAD.run)
  const filter = new EventFilter([{ exact: { type: 'a' } }, { cel: 'data.n == 1' }], {
    ...SAME_THREAD,
    run,
  } as Thread)
  expect(await filter.test([paid])).toEqual([false])
  expect(run).not.toHaveBeenCalled()
  const large = (n: number) => eventOf('a', JSON.stringify({ n, text: 'x'.repeat(900_000) }))
  expect(await filter.test([large(1), paid, large(2), large(1)])).toEqual([true, false, false, true])
  expect(run).toHaveBeenCalledTimes(3)
})

test('an invalid expression is found before the first event', async () => {
  const faultOf = (cel: string) => new EventFilter([{ not: { cel } }], SAME_THREAD).validate()
  expect(await faultOf('data.a >')).toMatch('not valid CEL')
  expect(await faultOf('total > 1')).toMatch('only data, attributes')
  expect(await faultOf('data.total > 1')).toBeUndefined()
})

test.each([
  ['[{}]', 'exactly one'],
  ['[{"cel":"true","exact":{"a":"b"}}]', 'exactly one'],
  ['[{"exact":{}}]', 'at least one attribute'],
  ['[{"exact":{"Type":"a"}}]', 'only a-z'],
  ['[{"exact":{"type":"a","constructor":"b"}}]', 'cannot refer to constructor'],
  [`[${'{"not":'.repeat(5_000)}1${'}'.repeat(5_000)}]`, 'limited to 128 values'],
  [`[{"cel":"${'1'.repeat(5_000)}"}]`, 'limited to 4096 characters'],
  ['[{"type":"a"}]', 'exactly one of exact, prefix'],
  ['{"exact":{"type":"a"}}', 'use a list of conditions'],
])('the schema refuses a malformed filter (%#)', (json, message) => {
  expect(() => v.parse(filtersSchema, JSON.parse(json))).toThrow(message)
})
