/**
 * Remembers the latest refusals, with the rule that decided each. The console shows them.
 *
 * Invariants:
 * - A repeated refusal takes no more room.
 * - Each user has room of its own, so a user who is refused very often displaces no refusal of another one.
 */
import type { Clock } from '../base/clock.ts'
import { setNewest } from '../base/collections/maps.ts'
import { truncateName } from '../protocol/errors.ts'
import type { Acl } from './acl.ts'

/** An operation that a client wants to carry out. */
export interface AccessAttempt {
  readonly user: string
  readonly host: string
  readonly operation: number
  readonly resourceType: number
  readonly name: string
  /** Whether the client has sent the name, and so knows it. */
  readonly isNamed: boolean
}

/** Why an attempt is allowed or refused. */
export interface AccessDecision {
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

export interface AccessDenial extends AccessAttempt {
  /** A number that the user's other refusals do not have. Repetitions keep it. */
  readonly id: number
  /** The reason of the last repetition. */
  readonly verdict: AccessDecision
  readonly count: number
  readonly at: number
}

const USERS_MAX = 100
const REFUSALS_PER_USER = 50

export class DenialLog {
  readonly #clock: Clock
  /** The refusals by user. Both maps are in the order of their last change. */
  readonly #byUser = new Map<string, { readonly refusals: Map<string, AccessDenial>; lastId: number }>()
  readonly since: number

  constructor(clock: Clock) {
    this.#clock = clock
    this.since = clock.wall()
  }

  add(attempt: AccessAttempt, verdict: AccessDecision): void {
    const { user, host, operation, resourceType, isNamed } = attempt
    const name = truncateName(attempt.name)
    const key = `${host} ${operation} ${resourceType} ${isNamed} ${name}`
    const own = this.#byUser.get(user) ?? { refusals: new Map<string, AccessDenial>(), lastId: 0 }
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
  of(user: string | undefined): AccessDenial[] {
    const users = user === undefined ? [...this.#byUser.values()] : [this.#byUser.get(user)]
    return users.flatMap(own => [...(own?.refusals.values() ?? [])])
  }
}
