/**
 * Judges the history of a schema registry. Pure.
 *
 * The calls of each subject must have an order in which the model has their answers. This one rule finds a
 * lost schema, a deleted one that comes back, a gap in the versions, two rivals that both win, a stale read,
 * and a 404 for an id that exists. The registry promises less in two places:
 *
 * - A broker finds an id without asking the leader, so it may still find one that was deleted for good.
 * - A broker repeats a registration whose answer it has lost. If somebody deletes the schema in between, it
 *   is registered twice.
 */
import { findMisfitIn, type Model } from '../../support/checkers/linearizability.ts'
import type { Call, SchemaHistory, Send } from './history.ts'
import { apply, type Subject } from './model.ts'

export const schemaPromises = {
  ids: 'schemas: no id ever has two schemas',
  subjects: 'schemas: each subject is linearizable, so nothing is lost or comes back, and one rival wins',
  accepted: 'schemas: no record with a registered id is refused as invalid',
  refused: 'schemas: no record with an unknown id is stored',
  records: 'schemas: checked records are stored as acknowledged, and in their order',
  errors: 'schemas: clients get only errors that they can handle',
} as const

export type SchemaVerdict = Record<keyof typeof schemaPromises, string[]>

/** Returns the violations of each promise. */
export function checkSchemas({ calls, sends, stored, errors }: SchemaHistory): SchemaVerdict {
  const offsets = new Map(Object.entries(stored).map(([offset, value]) => [value, Number(offset)]))
  return {
    ids: findSharedIds(calls),
    subjects: [...Map.groupBy(calls, ({ subject }) => subject).values()].flatMap(findDisorder),
    accepted: sends
      .filter(({ isValid, outcome }) => isValid && outcome === 'INVALID_RECORD')
      .map(({ value }) => `${value} was refused`),
    refused: sends
      .filter(({ isValid, value }) => !isValid && offsets.has(value))
      .map(({ value }) => `${value} is stored`),
    records: [
      ...sends
        .filter(({ value, outcome }) => typeof outcome === 'number' && offsets.get(value) !== outcome)
        .map(({ value, outcome }) => `${value} is not at its offset ${outcome}`),
      ...findOvertaken(sends, offsets),
    ],
    errors,
  }
}

function findSharedIds(calls: readonly Call[]): string[] {
  const seen = calls.flatMap(({ request, answer }) =>
    request.kind === 'put' ? request : (answer?.versions ?? []),
  )
  const known = seen.filter(({ id }) => id !== undefined)
  return [...Map.groupBy(known, ({ id }) => id)].flatMap(([id, versions]) => {
    const schemas = new Set(versions.map(({ schema }) => schema))
    return schemas.size > 1 ? `the id ${id} has the schemas ${[...schemas].join(' and ')}` : []
  })
}

const model: Model<Call, Subject> = {
  first: [],
  after(subject, call) {
    const next = apply(subject, call)
    const changes = JSON.stringify(next) !== JSON.stringify(subject)
    if (call.answer) return next ? [next] : []
    // What has no answer may be left out. The search does that by itself if there is no deadline.
    return [...(call.answeredAt < Infinity ? [subject] : []), ...(changes ? [next!] : [])]
  },
}

function findDisorder(calls: readonly Call[]): string[] {
  const steps = calls.filter(({ request, answer }) => request.kind !== 'read id' || answer?.status === 404)
  const repetitions = steps.flatMap(({ answer, ...call }) => (call.request.kind === 'register' ? call : []))
  // The search with repetitions is far longer, and few histories need them.
  const misfit = findMisfitIn(model, steps) && findMisfitIn(model, [...steps, ...repetitions])
  if (!misfit) return []
  const before = steps.filter(({ calledAt }) => calledAt <= misfit.answeredAt).reverse()
  return [`no order of ${misfit.subject} explains ${[misfit, ...before].map(describe).join('\n  ')}`]
}

function describe({ request, broker, calledAt, answeredAt, answer }: Call): string {
  const times = `${calledAt.toFixed(1)} to ${answeredAt.toFixed(1)}`
  return `${times}, broker ${broker}: ${JSON.stringify(request)} → ${JSON.stringify(answer)}`
}

function findOvertaken(sends: readonly Send[], offsets: ReadonlyMap<string, number>): string[] {
  const stored = sends.filter(({ value }) => offsets.has(value))
  return stored.slice(1).flatMap(({ value, burst }, index) => {
    const earlier = stored[index]!
    const isBefore = burst === earlier.burst && offsets.get(value)! < offsets.get(earlier.value)!
    return isBefore ? `${value} has overtaken ${earlier.value}` : []
  })
}
