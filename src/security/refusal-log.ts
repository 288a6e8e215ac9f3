/**
 * Remembers the latest refusals, with the rule that decided each. The console shows them.
 *
 * Invariants:
 * - A repeated refusal takes no more room.
 * - Each user has room of its own, so a user who is refused very often displaces no refusal of another one.
 */
import type { Clock } from '../base/clock.ts'
import { setNewest } from '../base/collections/bounded-map.ts'
import { clipped } from '../protocol/errors.ts'
import type { Acl } from './acl.ts'

/** An operation that a client wants to carry out. */
export interface Attempt {
  readonly user: string
  readonly host: string
  readonly operation: number
  readonly resourceType: number
  readonly name: string
  /** Whether the client has sent the name, and so knows it. */
  readonly isNamed: boolean
}

/** Why an attempt is allowed or refused. */
export interface Verdict {
  /**
   * - `allow`, `deny`: `rule` has decided.
   * - `no-rule`: no rule allows it.
   * - `unguarded`: no rule applies to the resource, and `allow.everyone.if.no.acl.found` is true.
   * - `administrators`: the topic is the log of a state machine, which needs ALTER on the cluster.
   */
  readonly reason:
    | 'allow'
    | 'deny'
    | 'no-rule'
    | 'super-user'
    | 'unguarded'
    | 'administrators'
    | 'no-authorizer'
  readonly rule?: Acl
}

export interface Refusal extends Attempt {
  /** A number that the user's other refusals do not have. Repetitions keep it. */
  readonly id: number
  /** The reason of the last repetition. */
  readonly verdict: Verdict
  readonly count: number
  readonly at: number
}

const USERS_MAX = 100
const REFUSALS_PER_USER = 50

export class RefusalLog {
  readonly #clock: Clock
  /** The refusals by user. Both maps are in the order of their last change. */
  readonly #byUser = new Map<string, { readonly refusals: Map<string, Refusal>; lastId: number }>()
  readonly since: number

  constructor(clock: Clock) {
    this.#clock = clock
    this.since = clock.wall()
  }

  add(attempt: Attempt, verdict: Verdict): void {
    const { user, host, operation, resourceType, isNamed } = attempt
    const name = clipped(attempt.name)
    const key = `${host} ${operation} ${resourceType} ${isNamed} ${name}`
    const own = this.#byUser.get(user) ?? { refusals: new Map<string, Refusal>(), lastId: 0 }
    const { id = ++own.lastId, count = 0 } = own.refusals.get(key) ?? {}
    setNewest(
      own.refusals,
      key,
      { ...attempt, name, id, verdict, count: count + 1, at: this.#clock.wall() },
      REFUSALS_PER_USER,
    )
    setNewest(this.#byUser, user, own, USERS_MAX)
  }

  /** Returns the refusals of one user, or of all. */
  of(user: string | undefined): Refusal[] {
    const users = user === undefined ? [...this.#byUser.values()] : [this.#byUser.get(user)]
    return users.flatMap(own => [...(own?.refusals.values() ?? [])])
  }
}
