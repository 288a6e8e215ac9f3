/**
 * Serves the header `hasleader: true`, by which a client asks to be sent away from a member without a leader.
 * Such a member may be cut off from the others. Its watches would be silent, although keys change.
 *
 * As in etcd, new calls are refused at once. Open streams end only after some seconds without a leader,
 * because they survive an election, and opening all of them again is costly.
 *
 * A new stream waits a second for a leader. The clients of a dead leader come at once, and Go's client ends
 * its watches if it is refused. etcd's followers still believe in the old leader then, and ours do not.
 */
import { type Clock, pause, type Timer } from '../../../base/clock.ts'
import { onAbort } from '../../../base/connection-fault.ts'
import type { RpcHeaders } from '../../../base/rpc.ts'
import { KvError } from '../../../kv/errors.ts'
import type { KvServingNode } from './kv-serving-node.ts'
import { type EtcdMethod, type EtcdServices, type MessageStream, mapMethods } from './method.ts'

const CHECK_MS = 1_000
const ELECTION_POLL_MS = 50
/** Number of checks in a row without a leader after which streams end. */
const MISSES_MAX = 3

/** Returns procedures that do the same, and obey the header. */
export function requireLeader(services: EtcdServices, node: KvServingNode, clock: Clock): EtcdServices {
  const streams = new LeaderStreams(node, clock)
  const isRefused = (headers: RpcHeaders) => needsLeader(headers) && !hasLeader(node)
  const refuse = () => Promise.reject(new KvError('NO_LEADER'))
  return mapMethods(services, (method): EtcdMethod => {
    if ('unary' in method) {
      const unary: typeof method.unary = (request, headers, caller) =>
        isRefused(headers) ? refuse() : method.unary(request, headers, caller)
      return { ...method, unary }
    }
    if ('wait' in method) {
      const wait: typeof method.wait = (request, signal, headers) =>
        isRefused(headers) ? refuse() : method.wait(request, signal, headers)
      return { ...method, wait }
    }
    const stream = (one: MessageStream) => {
      if (!needsLeader(one.headers)) return method.stream(one)
      return streams.serve(one, method.stream)
    }
    return { ...method, stream }
  })
}

/** The second name is the one that etcd's JSON gateway passes on. */
function needsLeader(headers: RpcHeaders): boolean {
  return (headers('hasleader') ?? headers('grpc-metadata-hasleader')) === 'true'
}

function hasLeader({ leaderId }: KvServingNode): boolean {
  return leaderId !== 0
}

/** The open streams that need a leader. */
class LeaderStreams {
  readonly #node: KvServingNode
  readonly #clock: Clock
  readonly #ends = new Set<(error: KvError) => void>()
  #timer: Timer | undefined

  constructor(node: KvServingNode, clock: Clock) {
    this.#node = node
    this.#clock = clock
  }

  async serve(stream: MessageStream, serve: (stream: MessageStream) => Promise<void>): Promise<void> {
    for (let ms = 0; !hasLeader(this.#node); ms += ELECTION_POLL_MS) {
      if (ms >= CHECK_MS) throw new KvError('NO_LEADER')
      await pause(this.#clock, ELECTION_POLL_MS, 'kv-has-leader')
      stream.signal.throwIfAborted()
    }
    const lost = Promise.withResolvers<never>()
    const ended = new AbortController()
    const end = () => ended.abort(stream.signal.reason)
    onAbort(stream.signal, end)
    if (this.#ends.size === 0) this.#checkLater(0)
    this.#ends.add(lost.reject)
    try {
      await Promise.race([lost.promise, serve({ ...stream, signal: ended.signal })])
    } finally {
      end()
      this.#ends.delete(lost.reject)
      if (this.#ends.size === 0) this.#timer?.cancel()
    }
  }

  #checkLater(missesBefore: number): void {
    const check = () => {
      const misses = hasLeader(this.#node) ? 0 : missesBefore + 1
      this.#checkLater(misses)
      if (misses < MISSES_MAX) return
      const error = new KvError('NO_LEADER')
      for (const end of this.#ends) end(error)
    }
    this.#timer = this.#clock.after(CHECK_MS, check, 'kv-has-leader')
  }
}
