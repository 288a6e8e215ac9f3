/**
 * The transactions that clients have begun over HTTP.
 *
 * A client may go without a word, so a transaction ends when nobody has used it for a while. Their number and
 * their memory are limited. If clients log in, each of them gets at most half of both.
 *
 * The answer to a commit is kept for the same time, because the client may not have received it. With a
 * session, the store itself keeps the answer, and every broker can repeat it.
 *
 * Once a commit may have reached the log, its transaction can be neither changed nor rolled back.
 */
import type { Clock, Timer } from '../../../base/clock.ts'
import type { HttpRequest, HttpResponse } from '../../../base/http/http.ts'
import type { Random } from '../../../base/random.ts'
import { rpcCallerOf } from '../../../base/rpc.ts'
import type { ClientRights, KvAuthorizer } from '../../../kv/access/kv-authorizer.ts'
import { KvError, KvStatus } from '../../../kv/errors.ts'
import type { WriteSession } from '../../../kv/machine/sessions.ts'
import { Compare, CompareResult, CompareTarget } from '../../../kv/messages.ts'
import {
  InteractiveTransaction,
  KV_ISOLATION_LEVELS,
  type KvIsolationLevel,
} from '../../../kv/server/interactive-transaction.ts'
import type { KvStore } from '../../../kv/server/kv-store.ts'
import { completeMessage } from '../../../protocol/protobuf/protobuf-message.ts'
import { checkTransaction } from '../grpc/authorize.ts'
import { sessionOf } from '../grpc/call-options.ts'
import { kvJsonResponse, RequestError } from './responses.ts'

const TRANSACTIONS_PATH = '/kv/v1/transactions'

export interface HttpTransactionsOptions {
  readonly clock: Clock
  readonly random: Random
  /** Time in milliseconds until a transaction ends that nobody uses. */
  readonly idleMs: number
}

/** Maximum size of the writes of all transactions, and of the keys that they have read. */
const ALL_BYTES_MAX = 64 << 20
/** Maximum number of commits whose answers are kept. */
const ANSWERS_MAX = 10_000

interface Open {
  readonly transaction: InteractiveTransaction
  /** The user who has begun the transaction, if clients log in. */
  readonly user: string | undefined
  timer: Timer
}

interface SentCommit {
  readonly answer: Promise<HttpResponse>
  readonly session: WriteSession | undefined
  /** `unknown` if the store has not answered. The commit may take effect all the same. */
  outcome: 'pending' | 'known' | 'unknown'
  readonly timer: Timer
}

export interface TransactionRequest {
  readonly request: HttpRequest<Buffer>
  readonly query: URLSearchParams
  readonly store: KvStore
  readonly authorizer: KvAuthorizer
  readonly rights: ClientRights
}

export class HttpTransactions {
  readonly #options: HttpTransactionsOptions
  readonly #open = new Map<string, Open>()
  /** The answers to commits, also to those that are under way. */
  readonly #answered = new Map<string, SentCommit>()

  constructor(options: HttpTransactionsOptions) {
    this.#options = options
  }

  /** Returns the transaction of a request. */
  use(id: string, store: KvStore): InteractiveTransaction {
    return this.#require(id, store).transaction
  }

  close(): void {
    for (const { timer } of [...this.#open.values(), ...this.#answered.values()]) timer.cancel()
    this.#open.clear()
    this.#answered.clear()
  }

  /** Returns a transaction, which then has its full time again. */
  #require(id: string, store: KvStore): Open {
    if (this.#open.get(id)?.transaction.continueIn(store) === false) this.#end(id)
    const open = this.#open.get(id)
    if (!open) {
      const text = 'there is no such transaction: it has ended, or it belongs to another broker'
      throw new RequestError(text, KvStatus.NOT_FOUND)
    }
    open.timer.cancel()
    open.timer = this.#endLater(id)
    return open
  }

  /** Throws if the transactions of a user, or those of all, have no room for more bytes. */
  #requireRoom(user: string | undefined, bytes: number): void {
    const bytesOf = (open: readonly Open[]) => open.reduce((sum, one) => sum + one.transaction.bytes, bytes)
    const isGreedy = user !== undefined && bytesOf(this.#ofUser(user)) > ALL_BYTES_MAX / 2
    if (isGreedy || bytesOf([...this.#open.values()]) > ALL_BYTES_MAX) throw new KvError('TOO_MANY_REQUESTS')
  }

  /** Returns the transactions of a user. If clients do not log in, nobody has any. */
  #ofUser(user: string | undefined): Open[] {
    return user === undefined ? [] : [...this.#open.values()].filter(one => one.user === user)
  }

  async begin({ query, store, rights: { user } }: TransactionRequest): Promise<HttpResponse> {
    const isolation = isolationOf(query)
    await store.whenCurrent()
    const { limits } = store
    const { transactions: max } = limits.max
    if (this.#open.size >= max || this.#ofUser(user).length >= Math.ceil(max / 2))
      limits.refuse('transactions', 'TOO_MANY_REQUESTS')
    const id = this.#options.random.bytes(16).toString('hex')
    const transaction = new InteractiveTransaction(store, isolation, bytes => this.#requireRoom(user, bytes))
    this.#open.set(id, { transaction, user, timer: this.#endLater(id) })
    return kvJsonResponse(
      201,
      { id, revision: transaction.revision },
      { location: `${TRANSACTIONS_PATH}/${id}` },
    )
  }

  rollBack(id: string, store: KvStore): HttpResponse {
    const { outcome = 'known' } = this.#answered.get(id) ?? {}
    if (outcome !== 'known')
      return kvJsonResponse(409, {
        message: 'the commit may have taken effect, so it is too late for a rollback',
      })
    this.#require(id, store)
    this.#end(id)
    return { status: 204 }
  }

  async commit(id: string, call: TransactionRequest): Promise<HttpResponse> {
    const { request, store, authorizer } = call
    const session = await sessionOf(request.header, authorizer)
    const answered = this.#answered.get(id)
    if (answered) return session && canRecall(answered, session) ? recall(store, session) : answered.answer
    if (session && !this.#open.has(id)) return recall(store, session)
    const open = this.#require(id, store)
    const answer = commit(open.transaction, call, session)
    this.#end(id)
    const kept = this.#keep(id, answer, session)
    try {
      await answer
      kept.outcome = 'known'
    } catch (error) {
      if (isRefusal(error)) this.#reopen(id, open)
      else kept.outcome = 'unknown'
    }
    return answer
  }

  /** Keeps the answer to a commit for a while. */
  #keep(id: string, answer: Promise<HttpResponse>, session: WriteSession | undefined): SentCommit {
    const [oldest] = this.#answered.keys()
    if (this.#answered.size >= ANSWERS_MAX) this.#forget(oldest!)
    const { clock, idleMs } = this.#options
    const timer = clock.after(idleMs, () => this.#answered.delete(id), 'kv-transaction')
    const answered: SentCommit = { answer, session, outcome: 'pending', timer }
    this.#answered.set(id, answered)
    return answered
  }

  #forget(id: string): void {
    this.#answered.get(id)?.timer.cancel()
    this.#answered.delete(id)
  }

  /** Lets the client try again to commit. */
  #reopen(id: string, open: Open): void {
    this.#forget(id)
    this.#open.set(id, { ...open, timer: this.#endLater(id) })
  }

  #endLater(id: string): Timer {
    return this.#options.clock.after(this.#options.idleMs, () => this.#open.delete(id), 'kv-transaction')
  }

  #end(id: string): void {
    this.#open.get(id)?.timer.cancel()
    this.#open.delete(id)
  }
}

function isolationOf(query: URLSearchParams): KvIsolationLevel {
  const wanted = query.get('isolation') ?? 'serializable'
  const level = KV_ISOLATION_LEVELS.find(one => one === wanted)
  if (level) return level
  throw new RequestError(`isolation is ${JSON.stringify(wanted)}: use ${KV_ISOLATION_LEVELS.join(' or ')}`)
}

/** Writes everything, if the client still has the rights, and if no other write is in conflict. */
async function commit(
  transaction: InteractiveTransaction,
  { request, store, rights }: TransactionRequest,
  session: WriteSession | undefined,
): Promise<HttpResponse> {
  const txn = await transaction.toRequest()
  await checkTransaction(rights, txn, store)
  const { succeeded, header } = await store.transact(txn, session, {
    caller: rpcCallerOf(request),
    owner: rights.keyOwner,
  })
  if (succeeded) return kvJsonResponse(200, { revision: header?.revision })
  const use = transaction.isolation === 'snapshot' ? 'written' : 'read'
  return kvJsonResponse(409, {
    message: `something that the transaction has ${use} was changed concurrently: retry the transaction`,
  })
}

/** Returns whether the store knows more about a commit than this broker, if it is asked in a session. */
function canRecall(
  { outcome, session: first }: SentCommit,
  { lease, sequence, user }: WriteSession,
): boolean {
  return outcome === 'unknown' && first?.lease === lease && first.sequence === sequence && first.user === user
}

/**
 * Returns the answer to a commit that a session has sent before: in vain, to another broker, or long ago. If
 * it was not carried out, it never will be, because the session has used its number now.
 */
async function recall(store: KvStore, session: WriteSession): Promise<HttpResponse> {
  const never = { key: Buffer.of(0), target: CompareTarget.VERSION, result: CompareResult.LESS, version: 0 }
  const { succeeded, header } = await store.transact({ compare: [completeMessage(Compare, never)] }, session)
  if (succeeded) return kvJsonResponse(200, { revision: header?.revision })
  return kvJsonResponse(409, {
    message: 'nothing was written, and the transaction has ended: retry the transaction',
  })
}

/** Returns whether the store has certainly written nothing. */
function isRefusal(error: unknown): boolean {
  return error instanceof KvError && error.code !== KvStatus.UNAVAILABLE
}
