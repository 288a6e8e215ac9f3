/**
 * Gives a caller of the console the rights that the store's own port would give. The store has its own roles,
 * and may demand a login while the Kafka listeners demand none:
 *
 *     can the caller reach loggerhead.kv.listeners?    no ─► refused
 *     is the store open to the caller?                yes ─► all rights
 *     is there a token of the store in `token`?       yes ─► the rights of its user
 *     has the caller shown a stored password?         yes ─► the rights of that user
 *     otherwise                                           ─► STORE_LOGIN_REQUIRED
 *
 * Invariants: the rights are looked up at each use, and only a write creates the store.
 */
import { withTimeout } from '../../../base/clock.ts'
import { ALL_RIGHTS, type ClientRights } from '../../../kv/access/kv-authorizer.ts'
import { KvError } from '../../../kv/errors.ts'
import type { KvSpan } from '../../../kv/mvcc/keys.ts'
import { intersect } from '../../../kv/mvcc/spans.ts'
import type { KvNode, KvReplica } from '../../../kv/node/kv-node.ts'
import { apiError } from '../../api/failure.ts'
import type { ConsoleCall } from '../route.ts'

/** Without a leader, the store would let a reader wait much longer. */
const READ_MS = 3_000

export class KvCaller {
  readonly node: KvNode
  readonly #call: ConsoleCall

  static async of(call: ConsoleCall): Promise<KvCaller> {
    call.host.auth.requireReach('kv', call.principal)
    return new KvCaller(await call.host.unchecked.kv(), call)
  }

  private constructor(node: KvNode, call: ConsoleCall) {
    this.node = node
    this.#call = call
  }

  get rights(): ClientRights {
    const { authorizer } = this.node
    const { host, request, principal } = this.#call
    if (authorizer.isOpenTo(principal.host)) return ALL_RIGHTS
    const token = request.header('token')
    const ofConsole =
      principal.proof === 'password' && host.auth.canLogIn(principal) ? principal.user : undefined
    const user = (token === undefined ? undefined : authorizer.accounts.tokens.userOf(token)) ?? ofConsole
    if (user !== undefined) return authorizer.rightsOfUser(user, principal.host)
    throw apiError(403, 'STORE_LOGIN_REQUIRED', 'the key-value store requires a username and password')
  }

  /** Throws unless the user may read or write a key. */
  require(access: 'read' | 'write', key: Buffer): void {
    this.#explain(`a role that can ${access} this key`, rights =>
      access === 'read' ? rights.requireRead(key) : rights.requireWrite(key),
    )
  }

  requireRoot(): void {
    this.#explain('the root role', rights => rights.requireRoot())
  }

  /** Returns the parts of a span that the user may read, in their order. Throws if there are none. */
  readable(wanted: KvSpan): KvSpan[] {
    const spans = this.rights.readable.flatMap(span => intersect(span, wanted) ?? [])
    if (spans.length === 0)
      this.#explain('a role that can read keys in this range', rights => rights.requireRoot())
    return spans
  }

  /** Lets `look` read this broker's replica. Resolves with undefined if the cluster has no store yet. */
  async read<Result>(look: (replica: KvReplica) => Promise<Result>): Promise<Result | undefined> {
    if (!this.node.isUsed) return undefined
    const late = () => new KvError('TIMED_OUT', 'a key-value store leader is not responding')
    const { changes } = this.node.authorizer
    const result = await withTimeout(
      this.#call.host.clock,
      READ_MS,
      this.node.open().then(look),
      late,
      'console',
    )
    // The user may have lost a right that the caller has checked before.
    if (changes === this.node.authorizer.changes) return result
    throw apiError(503, 'RIGHTS_CHANGED', 'users or roles changed during the read: try again')
  }

  #explain(needed: string, check: (rights: ClientRights) => void): void {
    const { rights } = this
    try {
      check(rights)
    } catch (error) {
      if (!(error instanceof KvError)) throw error
      throw apiError(403, 'PERMISSION_DENIED', `in the key-value store, ${rights.user} needs ${needed}`)
    }
  }
}
