/**
 * Lets the console ask any broker for one of its `views`. Of its folder, a start loads only this file
 * and `append-traces`.
 *
 * Invariants:
 * - A question never rejects, and needs neither a controller nor a majority. A broker without a value has
 *   a reason in its answer.
 * - This broker's own answers pass through JSON too, so they look like those of the others.
 * - Only one question waits for a frozen broker. Later ones skip it until it responds again.
 */
import { logBug } from '../../base/logger.ts'
import { CallTimeoutError, isFailoverError } from '../../protocol/call-error.ts'
import { KafkaError } from '../../protocol/errors.ts'
import type { NodeProblems } from '../../protocol/messages/describe-health.ts'
import { bytesCodec, peerMethod } from '../../protocol/peer-method.ts'
import type { IntrospectionView, ViewContext } from './introspection-view.ts'
import type { VIEWS } from './views.ts'

type Views = typeof VIEWS
export type ViewName = keyof Views
export type ViewInput<Name extends ViewName> =
  Parameters<Views[Name]> extends [unknown?, (infer Input)?] ? Input : never
export type ViewOutput<Name extends ViewName> = Awaited<ReturnType<Views[Name]>>

/** A broker that has returned no value. */
export interface Unavailable {
  readonly nodeId: number
  /**
   * - `down`: there is no connection to it, or it is still starting.
   * - `timeout`: it is connected, but does not answer.
   * - `level`: the broker's version lacks the view.
   * - `failed`: the view has thrown an error.
   */
  readonly silence: 'down' | 'timeout' | 'level' | 'failed'
  /** A sentence for people. */
  readonly message: string
}

export type BrokerResult<Value> =
  { readonly nodeId: number; readonly value: Value; readonly silence?: never } | Unavailable

interface Question {
  readonly view: ViewName
  readonly input?: unknown
}

/** Returns `{ value }` as JSON, which the handler encodes itself to check its size. */
const viewMethod = peerMethod<Question, Buffer>('introspection.view', {
  output: bytesCodec,
  idempotency: 'read-only',
  alwaysEncodes: true,
})

const TIMEOUT_MS = 1_000
/** Answers share a link with Raft, and both sides parse or copy one in a single turn of the event loop. */
const ANSWER_BYTES_MAX = 1 << 20

export class Introspection {
  readonly #parts: ViewContext
  /** The brokers that have not answered in time, and whether a question has skipped them lately. */
  readonly #suspects = new Map<number, { isWanted: boolean }>()
  #views: Views | undefined

  constructor(parts: ViewContext) {
    this.#parts = parts
    parts.context.cluster.peers.handle(viewMethod, question => this.#serve(question))
  }

  /** Returns the answers of all registered nodes, this one included, in the order of their ids. */
  askAll<Name extends ViewName>(
    view: Name,
    input: ViewInput<Name>,
    timeoutMs = TIMEOUT_MS,
  ): Promise<BrokerResult<ViewOutput<Name>>[]> {
    const { nodeId, metadata, hasOthers } = this.#parts.context.cluster
    const nodeIds = [...new Set([nodeId, ...(hasOthers ? metadata.registrations.keys() : [])])]
    return Promise.all(nodeIds.sort((a, b) => a - b).map(id => this.ask(id, view, input, timeoutMs)))
  }

  /** Returns the answer of one broker. The timeout does not apply to this broker itself. */
  async ask<Name extends ViewName>(
    nodeId: number,
    view: Name,
    input: ViewInput<Name>,
    timeoutMs = TIMEOUT_MS,
  ): Promise<BrokerResult<ViewOutput<Name>>> {
    const { peers, quorum, nodeId: ownId } = this.#parts.context.cluster
    const down = { nodeId, silence: 'down', message: `Broker ${nodeId} cannot be reached.` } as const
    const late = { nodeId, silence: 'timeout', message: `Broker ${nodeId} is not responding.` } as const
    if (nodeId !== ownId && !quorum?.isAlive(nodeId)) return down
    const suspect = this.#suspects.get(nodeId)
    if (suspect) {
      suspect.isWanted = true
      return late
    }
    try {
      return {
        nodeId,
        ...JSON.parse(String(await peers.call(nodeId, viewMethod, { view, input }, { timeoutMs }))),
      }
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error
      const { error: code, message } = error
      if (!isFailoverError(error))
        return { nodeId, silence: code === 'UNSUPPORTED_VERSION' ? 'level' : 'failed', message }
      // A call fails at once if its link has just closed, which is before the broker counts as lost.
      if (!(error instanceof CallTimeoutError) || !quorum?.isAlive(nodeId)) return down
      if (!this.#suspects.has(nodeId)) void this.#suspect(nodeId)
      return late
    }
  }

  /** Returns what is wrong with a node. If it does not answer, that is its warning. */
  async problemsOf(nodeId: number): Promise<NodeProblems> {
    const answer = await this.ask(nodeId, 'problems', undefined)
    if (!answer.silence) return { nodeId, ...answer.value }
    return { nodeId, warnings: [{ name: 'checks', reason: answer.message }], full: [], twins: [] }
  }

  /** Skips a broker until it answers a ping, or until nobody asks for it any more. */
  async #suspect(nodeId: number): Promise<void> {
    const { peers } = this.#parts.context.cluster
    const ping = () => peers.call(nodeId, viewMethod, { view: 'ping' }, { timeoutMs: TIMEOUT_MS })
    const suspect = { isWanted: true }
    this.#suspects.set(nodeId, suspect)
    while (suspect.isWanted) {
      suspect.isWanted = false
      if (await ping().catch(() => undefined)) break
    }
    this.#suspects.delete(nodeId)
  }

  async #serve({ view, input }: Question): Promise<Buffer> {
    const { cluster, logger } = this.#parts.context
    const broker = `Broker ${cluster.nodeId}`
    this.#views ??= (await import('./views.ts')).VIEWS
    if (!Object.hasOwn(this.#views, view))
      throw new KafkaError('UNSUPPORTED_VERSION', `${broker} runs an older version, which cannot show this.`)
    try {
      const look: IntrospectionView = this.#views[view]
      const answer = Buffer.from(JSON.stringify({ value: await look(this.#parts, input as never) }))
      if (answer.length <= ANSWER_BYTES_MAX) return answer
      throw new Error(
        `the view ${view} is ${answer.length} bytes, which exceeds the limit of ${ANSWER_BYTES_MAX}`,
      )
    } catch (error) {
      // With its own code, a timeout inside a view would make this broker look frozen.
      if (error instanceof KafkaError) throw new KafkaError('UNKNOWN_SERVER_ERROR', error.message)
      logBug(logger, 'a console view', error)
      throw new KafkaError('UNKNOWN_SERVER_ERROR', `${broker} failed because of a bug: see its log.`)
    }
  }
}
