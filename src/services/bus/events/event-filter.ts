/**
 * Selects events by their attributes, as the triggers of Knative do, or by an expression in CEL.
 *
 *     [{ "prefix": { "type": "order." } }, { "not": { "cel": "data.total < 100" } }]
 *
 * Invariants:
 * - An expression that fails is neither true nor false, so `not` does not turn an error into a match.
 * - CEL runs only in a thread, and only for the events that their attributes do not decide.
 */
import * as v from 'valibot'
import type { Thread } from '../../../base/thread.ts'
import { matchTask } from '../../../client/records/tasks.ts'
import type { FilterCondition } from '../contract.ts'
import type { CloudEvent } from './cloud-event.ts'

/** Whether an event matches. Undefined if an expression has failed, which is no match either. */
export type FilterResult = boolean | undefined

const VALUES_MAX = 128
const CHARACTERS_MAX = 4_096
/** The size of the events in one task. The event loop must copy them. */
const TASK_BYTES_MAX = 1 << 20
const TASK_EVENTS_MAX = 500

const texts = v.pipe(
  v.record(
    v.pipe(v.string(), v.regex(/^[a-z0-9]+$/, 'an attribute name may contain only a-z and 0-9')),
    v.string(),
  ),
  v.minEntries(1, 'specify at least one attribute'),
)
const ONE_FIELD = 'a condition must have exactly one of exact, prefix, suffix, all, any, not and cel'
const nested: v.GenericSchema<FilterCondition> = v.lazy(() => condition)
const several = v.pipe(v.array(nested), v.minLength(1))
const condition = v.pipe(
  v.strictObject(
    {
      exact: v.optional(texts),
      prefix: v.optional(texts),
      suffix: v.optional(texts),
      all: v.optional(several),
      any: v.optional(several),
      not: v.optional(nested),
      cel: v.optional(v.string()),
    },
    ONE_FIELD,
  ),
  v.minEntries(1, ONE_FIELD),
  v.maxEntries(1, ONE_FIELD),
)
const conditions = v.array(nested, 'use a list of conditions, such as [{"prefix":{"type":"order."}}]')

/** The conditions that an event must all meet. `EventFilter.validate` checks the expressions in them. */
export const filtersSchema: v.GenericSchema<FilterCondition[]> = v.lazy(input => {
  const fault = validateShape(input)
  return fault ? v.never(fault) : conditions
})

/** Checks what the schema cannot: its recursion has no bound, and it silently drops some names. */
function validateShape(input: unknown): string | undefined {
  const values = [input]
  let characters = 0
  for (const value of values) {
    if (typeof value === 'string') characters += value.length
    if (typeof value !== 'object' || value === null) continue
    for (const [name, member] of Object.entries(value)) {
      if (['__proto__', 'constructor', 'prototype'].includes(name)) return `a filter cannot refer to ${name}`
      if (values.push(member) > VALUES_MAX) return `a filter is limited to ${VALUES_MAX} values`
      characters += name.length
    }
  }
  return characters > CHARACTERS_MAX ? `a filter is limited to ${CHARACTERS_MAX} characters` : undefined
}

export class EventFilter {
  readonly #root: FilterCondition
  readonly #expressions: readonly string[]
  readonly #thread: Thread

  /** `filters` is an output of `filtersSchema`. A filter without CEL never uses the thread. */
  constructor(filters: readonly FilterCondition[], thread: Thread) {
    this.#root = { all: [...filters] }
    this.#expressions = [...new Set(expressionsOf(this.#root))]
    this.#thread = thread
  }

  /** Returns why one of the expressions is invalid, or undefined. */
  async validate(): Promise<string | undefined> {
    if (this.#expressions.length === 0) return undefined
    const outcome = await this.#run([])
    return 'fault' in outcome ? outcome.fault : undefined
  }

  /** Returns the verdict for each event. Rejects if the thread is lost, which says nothing about them. */
  async test(events: readonly CloudEvent[]): Promise<FilterResult[]> {
    const verdicts = events.map(event => evaluate(this.#root, event, () => undefined))
    const open = [...verdicts.keys()].filter(index => verdicts[index] === undefined)
    for (let done = 0; done < open.length;) {
      const some = open.slice(done, done + TASK_EVENTS_MAX).map(index => events[index]!)
      const outcome = await this.#run(withinTaskBytes(some))
      if ('fault' in outcome) break
      for (const results of outcome.output) {
        const index = open[done++]!
        verdicts[index] = evaluate(this.#root, events[index]!, cel => results[this.#expressions.indexOf(cel)])
      }
    }
    return verdicts
  }

  #run(events: readonly CloudEvent[]) {
    return this.#thread.run(matchTask, { expressions: this.#expressions, events, topic: '', schemas: [] })
  }
}

/** Evaluates a condition in Kleene's logic of three values, as CEL does with its own errors. */
function evaluate(
  condition: FilterCondition,
  event: CloudEvent,
  resultOf: (cel: string) => FilterResult,
): FilterResult {
  const { exact, prefix, suffix, all, any, not, cel } = condition
  if (cel !== undefined) return resultOf(cel)
  if (not) {
    const verdict = evaluate(not, event, resultOf)
    return verdict === undefined ? undefined : !verdict
  }
  if (all || any) {
    const verdicts = (all ?? any)!.map(one => evaluate(one, event, resultOf))
    const decisive = any !== undefined
    return verdicts.includes(decisive) ? decisive : verdicts.includes(undefined) ? undefined : !decisive
  }
  return Object.entries((exact ?? prefix ?? suffix)!).every(([name, wanted]) => {
    const value = event.attributes.get(name)
    if (value === undefined) return false
    return exact ? value === wanted : prefix ? value.startsWith(wanted) : value.endsWith(wanted)
  })
}

function expressionsOf({ all, any, not, cel }: FilterCondition): string[] {
  return cel !== undefined ? [cel] : (all ?? any ?? (not ? [not] : [])).flatMap(expressionsOf)
}

/** Returns the first events, at least one, with only the fields that a task needs. */
function withinTaskBytes(events: readonly CloudEvent[]): CloudEvent[] {
  const taken: CloudEvent[] = []
  let bytes = 0
  for (const { attributes, data } of events) {
    taken.push({ attributes, data })
    bytes += (data?.length ?? 0) + 100 * attributes.size
    if (bytes > TASK_BYTES_MAX) break
  }
  return taken
}
