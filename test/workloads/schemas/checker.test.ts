import { expect, test } from 'vitest'
import { checkSchemas } from './checker.ts'
import { type Call, emptyHistory, type Request, type SchemaHistory, type Version } from './history.ts'

type Step = Pick<Call, 'request' | 'answer'> & Partial<Call>

const found = (...versions: Partial<Version>[]) => ({ status: 200, versions })
const refusal = (status: number) => ({ status, versions: [] })
const version = (number: number, schema: string, id = number) => ({
  version: number,
  schema,
  id,
  isDeleted: false,
})
const [A, B] = [version(1, 'number_1'), version(2, 'number_2')]

const register = (one: Version): Step => ({
  request: { kind: 'register', schema: one.schema },
  answer: found(one),
})
const list = (...versions: Version[]): Step => ({ request: { kind: 'list' }, answer: found(...versions) })
const miss = (id: number): Step => ({ request: { kind: 'read id', id }, answer: refusal(404) })
const unanswered = (request: Request): Step => ({ request, answeredAt: Infinity })
const [soft, hard] = [false, true].map(
  (isPermanent): Step => ({
    request: { kind: 'delete', version: 1, isPermanent },
    answer: found({ version: 1 }),
  }),
) as [Step, Step]

/** Returns the promises that some calls break. They follow each other, unless they name their times. */
function broken(steps: readonly Step[], more: Partial<SchemaHistory> = {}): string[] {
  const calls = steps.map((step, at) => ({ subject: 's', calledAt: at, answeredAt: at + 0.5, ...step }))
  const verdict = checkSchemas({ ...emptyHistory(), calls, ...more })
  return Object.entries(verdict).flatMap(([promise, violations]) => (violations.length > 0 ? promise : []))
}

test.each<[string, Step[]]>([
  ['an id that is missed after it was deleted for good', [register(A), soft, hard, miss(1), list()]],
  ['an id that is still found after that', [register(A), soft, hard, { ...miss(1), answer: found(A) }]],
  [
    'a version number that is used again after that',
    [register(A), soft, hard, register(version(1, 'text_2', 2))],
  ],
  ['a write without an answer that happens late', [unanswered(register(A).request), list(), list(A)]],
  ['a write without an answer that never happens', [unanswered(register(B).request), register(A), list(A)]],
  [
    'a registration that the broker has repeated',
    [{ ...register(version(2, A.schema, 1)), answeredAt: 3 }, list(A), soft],
  ],
])('the checker allows %s', (_, steps) => expect(broken(steps)).toEqual([]))

test.each<[string, Step[]]>([
  ['a lost schema', [register(A), list()]],
  ['a 404 for an id that exists', [register(A), miss(1)]],
  ['a 404 for an id that is only soft-deleted', [register(A), soft, miss(1)]],
  ['a deleted schema that comes back', [register(A), soft, hard, list(A)]],
  ['a gap in the versions', [register(A), register(version(3, B.schema))]],
  ['a version whose id changes', [register(A), list({ ...A, id: 7 })]],
  ['a read that goes back', [register(A), unanswered(register(B).request), list(A, B), list(A)]],
  ['two rivals that both win', [{ ...register(A), answeredAt: 2 }, register(version(2, 'text_2'))]],
  ['a refusal without a reason', [{ ...register(A), answer: refusal(409) }]],
])('the checker finds %s', (_, steps) => expect(broken(steps)).toEqual(['subjects']))

test('the checker finds an id that is given out again in another subject', () => {
  const again = { ...register(version(1, B.schema)), subject: 'other' }
  expect(broken([register(A), soft, hard, again])).toEqual(['ids'])
})

test('the checker finds records that are refused, stored, lost or overtaken wrongly', () => {
  const [a, b] = [
    { value: 'a', isValid: true, burst: 1 },
    { value: 'b', isValid: true, burst: 1 },
  ]
  expect(broken([], { sends: [{ ...a, outcome: 0 }, b], stored: ['a', 'b'] })).toEqual([])
  expect(broken([], { sends: [{ ...a, outcome: 'INVALID_RECORD' }] })).toEqual(['accepted'])
  expect(broken([], { sends: [{ ...a, isValid: false }], stored: ['a'] })).toEqual(['refused'])
  expect(broken([], { sends: [{ ...a, outcome: 0 }] })).toEqual(['records'])
  expect(broken([], { sends: [a, b], stored: ['b', 'a'] })).toEqual(['records'])
})
