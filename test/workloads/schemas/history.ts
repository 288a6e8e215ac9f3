/**
 * The history of a registry: all that its clients have sent and seen, and nothing from inside a broker.
 *
 * A schema is known by its name, such as `number_7`, and belongs to one subject. Two schemas are compatible
 * if their names begin with the same word. All times are milliseconds of one monotonic clock.
 */

export interface Version {
  readonly version: number
  readonly schema: string
  /** Undefined while no client has seen it. */
  readonly id: number | undefined
  readonly isDeleted: boolean
}

export type Request =
  | { readonly kind: 'register' | 'look up'; readonly schema: string }
  | { readonly kind: 'read id'; readonly id: number }
  | { readonly kind: 'list' }
  /** Without a version, it deletes the subject. */
  | { readonly kind: 'delete'; readonly version?: number; readonly isPermanent: boolean }
  /** The second writer puts a record into `_schemas`. */
  | ({ readonly kind: 'put' } & Version)

/** A refusal has its HTTP status, and no versions. A deletion tells only the numbers of its versions. */
export interface Answer {
  readonly status: number
  readonly versions: readonly Partial<Version>[]
}

export interface Call {
  readonly subject: string
  readonly request: Request
  /** The broker that was asked. The second writer names none. */
  readonly broker?: number
  readonly calledAt: number
  /** Infinity without an answer. A write may then happen at any time after its call, or never. */
  answeredAt: number
  answer?: Answer
}

/** A record for the topic that demands schemas. */
export interface Send {
  readonly value: string
  /** Whether its id was registered under the topic's subject before. If not, it never will be. */
  readonly isValid: boolean
  /** The records of a burst were sent on one connection, in the order of the history. */
  readonly burst: number
  /** Its offset, or the name of its error. Undefined without an answer. */
  outcome?: number | string
}

export interface SchemaHistory {
  readonly calls: Call[]
  readonly sends: Send[]
  /** The values in the topic at the end, by their offsets. */
  stored: Record<number, string>
  /** The errors that a client may never get. */
  readonly errors: string[]
}

export function emptyHistory(): SchemaHistory {
  return { calls: [], sends: [], stored: {}, errors: [] }
}

/** Counts what has happened. A run in which one of these numbers is 0 has left a rule untested. */
export function countsOf({ calls, sends, stored }: SchemaHistory) {
  const count = (kind: Request['kind'], status: number) =>
    calls.filter(({ request, answer }) => request.kind === kind && answer?.status === status).length
  return {
    registrations: count('register', 200),
    incompatible: count('register', 409),
    deletions: count('delete', 200),
    'ids found': count('read id', 200),
    'ids missed': count('read id', 404),
    'other reads': count('list', 200) + count('look up', 200),
    'of the second writer': count('put', 200),
    'without an answer': calls.filter(({ answer }) => !answer).length,
    'records stored': Object.keys(stored).length,
    'records refused': sends.filter(({ outcome }) => outcome === 'INVALID_RECORD').length,
  }
}
