/**
 * Lets clients call the store of any simulated broker. A call runs in the broker's process, so it waits while
 * that is paused, and gets no answer if that ends. Only errors that etcd has too may come back.
 */
import type { Random } from '../../../src/base/random.ts'
import { KvError } from '../../../src/kv/errors.ts'
import type { KvStore } from '../../../src/kv/server/kv-store.ts'
import type { ClusterNode, ClusterNodes } from '../cluster-nodes.ts'

/** After these errors, nobody knows whether a write was carried out. */
const UNCERTAIN = [
  'TIMED_OUT',
  'NO_LEADER',
  'LEADER_CHANGED',
  'STOPPED',
  'NOT_CAPABLE',
  'TOO_MANY_REQUESTS',
  'RESULT_COMPACTED',
]
const SWEEP_MS = 50

/** Has neither field if the outcome is unknown. */
export interface Ending<T> {
  readonly result?: T
  readonly error?: string
}

export class StoreAccess {
  readonly #nodes: ClusterNodes
  readonly #random: Random
  readonly #fail: (text: string) => void
  /** Each of these ends its call if the process has ended. */
  readonly #pending = new Set<() => void>()

  constructor(nodes: ClusterNodes, random: Random, fail: (text: string) => void) {
    this.#nodes = nodes
    this.#random = random
    this.#fail = fail
    this.#sweep()
  }

  /** Returns a node that runs, if there is one. */
  anyNode(): ClusterNode {
    const up = this.#nodes.all.filter(({ broker }) => broker)
    return up[this.#random.below(Math.max(1, up.length))] ?? this.#nodes.all[0]!
  }

  /** `refusals` are the errors that the caller expects. Any other certain one fails the run. */
  call<T>(
    work: (store: KvStore) => Promise<T>,
    refusals: readonly string[],
    node = this.anyNode(),
  ): Promise<Ending<T>> {
    const { broker } = node
    const { promise, resolve } = Promise.withResolvers<Ending<T>>()
    const end = (ending: Ending<T>) => {
      this.#pending.delete(sweep)
      resolve(node.broker === broker ? ending : {})
    }
    const sweep = () => (!broker || node.broker !== broker) && end({})
    const refuse = (error: Error) => {
      const name = error instanceof KvError ? error.error : ''
      if (refusals.includes(name)) return end({ error: name })
      if (node.broker === broker && !UNCERTAIN.includes(name))
        this.#fail(`a client of node ${node.id} has got ${name} ${error.stack}`)
      end({})
    }
    this.#pending.add(sweep)
    if (broker)
      node.host.clock.soon(
        () =>
          void broker.context.store
            .open()
            .then(work)
            .then(result => end({ result }), refuse),
      )
    return promise
  }

  #sweep(): void {
    for (const sweep of this.#pending) sweep()
    this.#nodes.clock.after(SWEEP_MS, () => this.#sweep(), 'sweep')
  }
}
