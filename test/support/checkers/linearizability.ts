/**
 * Checks whether the history of some keys, or of another object, is linearizable: whether each operation can
 * have happened at one moment between its call and its answer (Herlihy and Wing 1990).
 *
 * The search tries all orders that the times allow, as Wing and Gong describe it, and remembers the states
 * that it has seen. An operation without an answer may have happened at any time after its call, or never.
 */

/** Values by key. The value is null if the key does not exist. */
export type Values = Readonly<Record<string, string | null>>

export interface Timed {
  readonly calledAt: number
  /** Infinity if nobody knows whether the operation was carried out. */
  readonly answeredAt: number
}

/** An object that takes one operation at a time. Equal states must have the same JSON. */
export interface Model<One, State> {
  readonly first: State
  /** Returns the states that an operation may leave, and none if its answer does not fit. */
  after(state: State, operation: One): readonly State[]
}

/** An operation that finds some values and writes others, all at the same moment. */
export interface Operation extends Timed {
  /** The values that the keys had. A conditional write without an answer needs them to take place. */
  readonly seen: Values
  readonly written: Values
}

/** Returns whether the operations can be ordered. No key has a value at first. */
export function isLinearizable(history: readonly Operation[]): boolean {
  return findMisfit(history) === undefined
}

/**
 * Returns an operation that no order explains, or undefined if the history is linearizable. It is the first
 * one that is missing in the order that gets furthest.
 */
export function findMisfit<One extends Operation>(history: readonly One[]): One | undefined {
  const operations = withoutTrace(history)
  const keys = operations.flatMap(({ seen, written }) => [...Object.keys(seen), ...Object.keys(written)])
  const model: Model<One, Values> = {
    first: Object.fromEntries(keys.map(key => [key, null])),
    after: (values, { seen, written }) => (holds(values, seen) ? [{ ...values, ...written }] : []),
  }
  return findMisfitIn(model, operations)
}

/** Like `findMisfit`, for any object. */
export function findMisfitIn<One extends Timed, State>(
  model: Model<One, State>,
  history: readonly One[],
): One | undefined {
  return new Search(model, history).run()
}

/**
 * Leaves out the operations without an answer whose values nobody has seen. If there is an order with such an
 * operation, there is also one without it. The search would otherwise try all their combinations.
 */
export function withoutTrace<One extends Operation>(history: readonly One[]): One[] {
  const nameOf = ([key, value]: readonly [string, string | null]) => JSON.stringify([key, value])
  const seen = new Set(history.flatMap(operation => Object.entries(operation.seen).map(nameOf)))
  return history.filter(
    ({ answeredAt, written }) =>
      answeredAt < Infinity || Object.entries(written).some(entry => seen.has(nameOf(entry))),
  )
}

class Search<One extends Timed, State> {
  readonly #model: Model<One, State>
  readonly #operations: readonly One[]
  readonly #isDone: boolean[]
  readonly #tried = new Set<string>()
  #misfit: One | undefined

  constructor(model: Model<One, State>, history: readonly One[]) {
    this.#model = model
    this.#operations = history.toSorted((a, b) => a.calledAt - b.calledAt)
    this.#isDone = this.#operations.map(() => false)
  }

  run(): One | undefined {
    return this.#goOn(this.#model.first, 0) ? undefined : this.#misfit
  }

  /** Tries all orders of what is left. Everything before the index `from` is done. */
  #goOn(state: State, from: number): boolean {
    while (this.#isDone[from]) from++
    const { next, end } = this.#nextDeadline(from)
    if (!next) return true // what is left may never have happened
    const done = this.#isDone.slice(from, end).map(Number).join('')
    const place = `${from} ${done} ${JSON.stringify(state)}`
    if (this.#tried.has(place)) return false
    this.#tried.add(place)
    if (!this.#misfit || next.answeredAt > this.#misfit.answeredAt) this.#misfit = next
    for (let index = from; index < end; index++) {
      if (this.#isDone[index]) continue
      this.#isDone[index] = true
      for (const after of this.#model.after(state, this.#operations[index]!))
        if (this.#goOn(after, from)) return true
      this.#isDone[index] = false
    }
    return false
  }

  /**
   * Returns the operation that was answered first. Only operations that were called before its answer may
   * come next. They are before the index `end`.
   */
  #nextDeadline(from: number): { readonly next: One | undefined; readonly end: number } {
    let next: One | undefined
    let end = from
    for (; end < this.#operations.length; end++) {
      const one = this.#operations[end]!
      if (next && one.calledAt > next.answeredAt) break
      if (!this.#isDone[end] && one.answeredAt < (next?.answeredAt ?? Infinity)) next = one
    }
    return { next, end }
  }
}

function holds(values: Values, seen: Values): boolean {
  for (const key in seen) if (values[key] !== seen[key]) return false
  return true
}
