/**
 * The key-value store as one map, as a single etcd has it. It shares no code with the store, so it can judge
 * the store's answers. Requests and answers are plain data with strings, which a report can print.
 */

export interface Entry {
  readonly key: string
  readonly value: string
  readonly create: number
  readonly mod: number
  readonly version: number
  readonly lease: number
}

/** Without `end`, one key. `NO_END` stands for all keys from `key` on. */
export interface Keys {
  readonly key: string
  readonly end?: string
}
export const NO_END = '\0'
export const ALL_KEYS: Keys = { key: '\0', end: NO_END }

export interface Range extends Keys {
  readonly limit?: number
  readonly revision?: number
  readonly sortBy?: 'key' | 'version' | 'create' | 'mod' | 'value'
  readonly isDescending?: boolean
  readonly countOnly?: boolean
  readonly minMod?: number
  readonly serializable?: boolean
}

export interface Put {
  readonly key: string
  readonly value: string
  readonly lease?: number
  readonly keepsValue?: boolean
  readonly keepsLease?: boolean
  readonly prevKv?: boolean
}

export interface Condition extends Keys {
  readonly field: 'version' | 'create' | 'mod' | 'lease' | 'value'
  readonly is: '=' | '>' | '<' | '!='
  readonly operand: number | string
}

export interface Txn {
  readonly compare: readonly Condition[]
  readonly success: readonly Operation[]
  readonly failure: readonly Operation[]
}

export type Operation =
  | { readonly range: Range }
  | { readonly put: Put }
  | { readonly remove: Keys & { readonly prevKv?: boolean } }
  | { readonly txn: Txn }
export type Request = Operation | { readonly revoke: number }

/** A revocation has an answer without fields. */
export interface Answer {
  readonly entries?: readonly Entry[]
  readonly count?: number
  readonly more?: boolean
  readonly previous?: readonly Entry[]
  readonly deleted?: number
  readonly succeeded?: boolean
  readonly answers?: readonly Answer[]
}

/** The change of one key. A deletion has no `entry`. */
export interface Change {
  readonly revision: number
  readonly key: string
  readonly entry: Entry | undefined
  readonly previous: Entry | undefined
}

export type State = ReadonlyMap<string, Entry>

export function includes({ key, end }: Keys, one: string): boolean {
  return end === undefined ? one === key : one >= key && (end === NO_END || one < end)
}

/** Returns the operations of a request in all of its branches. */
export function operationsOf(request: Request): Request[] {
  return 'txn' in request ? [...request.txn.success, ...request.txn.failure].flatMap(operationsOf) : [request]
}

/** The effect of a request on a state, if its changes get a certain revision. */
export class Evaluation {
  readonly changes: Change[] = []
  readonly answer: Answer
  /** Whether a put wants to keep the value or lease of a key that does not exist. The request fails then. */
  lacksKey = false
  /** The state after the request. */
  readonly state: Map<string, Entry>
  readonly #before: State
  readonly #revision: number
  readonly #stateAt: (revision: number) => State

  constructor(request: Request, before: State, revision: number, stateAt: (revision: number) => State) {
    this.#before = before
    this.state = new Map(before)
    this.#revision = revision
    this.#stateAt = stateAt
    this.answer = this.#run(request)
  }

  #run(request: Request): Answer {
    if ('range' in request) return this.#range(request.range)
    if ('put' in request) return this.#put(request.put)
    if ('txn' in request) {
      const { compare, success, failure } = request.txn
      // As in etcd, nested conditions too see the state before the request.
      const succeeded = compare.every(condition => holds(condition, this.#before))
      return { succeeded, answers: (succeeded ? success : failure).map(one => this.#run(one)) }
    }
    if ('revoke' in request) {
      this.#delete(entriesIn(ALL_KEYS, this.state).filter(({ lease }) => lease === request.revoke))
      return {}
    }
    const found = entriesIn(request.remove, this.state)
    this.#delete(found)
    return { deleted: found.length, previous: request.remove.prevKv ? found : [] }
  }

  #range(range: Range): Answer {
    const { revision, sortBy = 'key', minMod = 0 } = range
    const all = entriesIn(range, revision ? this.#stateAt(revision) : this.state)
    const sign = range.isDescending ? -1 : 1
    const wanted = all
      .filter(({ mod }) => mod >= minMod && !range.countOnly)
      .sort((a, b) => sign * order(a[sortBy], b[sortBy]))
    const entries = wanted.slice(0, range.limit || Infinity)
    return { entries, count: all.length, more: entries.length < wanted.length }
  }

  #put({ key, value, lease = 0, keepsValue, keepsLease, prevKv }: Put): Answer {
    const [previous, revision] = [this.state.get(key), this.#revision]
    if ((keepsValue || keepsLease) && !previous) this.lacksKey = true
    const entry = {
      key,
      value: keepsValue ? (previous?.value ?? '') : value,
      create: previous?.create ?? revision,
      mod: revision,
      version: (previous?.version ?? 0) + 1,
      lease: keepsLease ? (previous?.lease ?? 0) : lease,
    }
    this.state.set(key, entry)
    this.changes.push({ revision, key, entry, previous })
    return { previous: prevKv && previous ? [previous] : [] }
  }

  #delete(entries: readonly Entry[]): void {
    for (const previous of entries) {
      this.state.delete(previous.key)
      this.changes.push({ revision: this.#revision, key: previous.key, entry: undefined, previous })
    }
  }
}

function order<T extends number | string>(a: T, b: T): number {
  return Number(a > b) - Number(a < b)
}

function entriesIn(keys: Keys, state: State): Entry[] {
  return [...state.values()].filter(({ key }) => includes(keys, key)).sort((a, b) => order(a.key, b.key))
}

function holds(condition: Condition, state: State): boolean {
  const { field, is, operand } = condition
  const found = entriesIn(condition, state).map(entry => entry[field])
  const isTrue = (actual: number | string) =>
    ({ '=': actual === operand, '>': actual > operand, '<': actual < operand, '!=': actual !== operand })[is]
  // The numbers of a missing key are 0, but it has no value to compare.
  return found.length === 0 ? field !== 'value' && isTrue(0) : found.every(isTrue)
}
