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
import { PeerMethod } from '../../cluster/links/peer-methods.ts'
import { KafkaError } from '../../protocol/errors.ts'
import type { NodeProblems } from '../../protocol/messages/describe-health.ts'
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
  | { readonly nodeId: number; readonly value: Value; readonly silence?: never }
  | Unavailable

type Outcome = { value: unknown } | Omit<Unavailable, 'nodeId'>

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
    parts.context.cluster.peers.handle(PeerMethod.ASK_VIEW, body => this.#serve(body))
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
    const question = Buffer.from(JSON.stringify({ view, input }))
    const isOwn = nodeId === this.#parts.context.cluster.nodeId
    const answer = isOwn ? await this.#serve(question) : await this.#call(nodeId, question, timeoutMs)
    return { nodeId, ...JSON.parse(String(answer)) }
  }

  /** Returns what is wrong with a node. If it does not answer, that is its warning. */
  async problemsOf(nodeId: number): Promise<NodeProblems> {
    const answer = await this.ask(nodeId, 'problems', undefined)
    if (!answer.silence) return { nodeId, ...answer.value }
    return { nodeId, warnings: [{ name: 'checks', reason: answer.message }], full: [], twins: [] }
  }

  async #call(nodeId: number, question: Buffer, timeoutMs: number): Promise<Buffer> {
    const { peers, quorum } = this.#parts.context.cluster
    const down = () => encode({ silence: 'down', message: `Broker ${nodeId} cannot be reached.` })
    const late = () => encode({ silence: 'timeout', message: `Broker ${nodeId} does not answer.` })
    if (!quorum?.isAlive(nodeId)) return down()
    const suspect = this.#suspects.get(nodeId)
    if (suspect) {
      suspect.isWanted = true
      return late()
    }
    try {
      return await peers.call(nodeId, PeerMethod.ASK_VIEW, question, { timeoutMs })
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error
      if (error.error !== 'REQUEST_TIMED_OUT' || !quorum.isAlive(nodeId)) return down()
      if (!this.#suspects.has(nodeId)) void this.#suspect(nodeId)
      return late()
    }
  }

  /** Skips a broker until it answers a ping, or until nobody asks for it any more. */
  async #suspect(nodeId: number): Promise<void> {
    const { peers } = this.#parts.context.cluster
    const ping = Buffer.from(JSON.stringify({ view: 'ping' satisfies ViewName }))
    const suspect = { isWanted: true }
    this.#suspects.set(nodeId, suspect)
    while (suspect.isWanted) {
      suspect.isWanted = false
      if (
        await peers.call(nodeId, PeerMethod.ASK_VIEW, ping, { timeoutMs: TIMEOUT_MS }).catch(() => undefined)
      )
        break
    }
    this.#suspects.delete(nodeId)
  }

  async #serve(question: Buffer): Promise<Buffer> {
    const { cluster, logger } = this.#parts.context
    const broker = `Broker ${cluster.nodeId}`
    try {
      const { view, input } = JSON.parse(String(question)) as { view: ViewName; input: never }
      this.#views ??= (await import('./views.ts')).VIEWS
      if (!Object.hasOwn(this.#views, view))
        return encode({
          silence: 'level',
          message: `${broker} has an older version, which cannot show this.`,
        })
      const look: IntrospectionView = this.#views[view]
      const answer = encode({ value: await look(this.#parts, input) })
      if (answer.length <= ANSWER_BYTES_MAX) return answer
      throw new Error(
        `the view ${view} has ${answer.length} bytes, and at most ${ANSWER_BYTES_MAX} are allowed`,
      )
    } catch (error) {
      if (error instanceof KafkaError) return encode({ silence: 'failed', message: error.message })
      logBug(logger, 'a view of the console', error)
      return encode({ silence: 'failed', message: `${broker} has a bug: see its log.` })
    }
  }
}

function encode(outcome: Outcome): Buffer {
  return Buffer.from(JSON.stringify(outcome))
}
