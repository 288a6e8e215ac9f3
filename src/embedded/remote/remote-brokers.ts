/**
 * Starts a broker or a cluster in a thread of its own, or connects to one in another process. Both need a
 * thread (`src/broker-thread.ts`): in the second case it holds the socket, so that the caller can block.
 *
 *     caller ── channel ──► thread: CallServer ─► broker
 *                                   control port ◄── socket ── thread ◄── channel ── caller in another process
 */
import type { Clock } from '../../base/clock.ts'
import type { BrokerOptions } from '../broker-options.ts'
import type { ClusterOptions } from '../cluster-options.ts'
import type { EmbeddedBroker } from '../embedded-broker.ts'
import type { EmbeddedCluster } from '../embedded-cluster.ts'
import { CallClient, type ControlChannel, type ControlChannelEvents } from './call-client.ts'
import { type ControlAddress, parseControlAddress } from './control-address.ts'
import { Proxies } from './proxies.ts'
import { encodeValue } from './values.ts'

/** The surroundings of a program that uses a thread. */
export interface ThreadWorld {
  readonly clock: Clock
  /** Starts the thread, which receives `job`. */
  startThread(job: unknown, events: ControlChannelEvents): ControlChannel
}

interface Roots {
  broker: EmbeddedBroker
  cluster: EmbeddedCluster
}

/** The work of a thread. `options` are encoded. */
export type ThreadJob =
  { readonly start: keyof Roots; readonly options: unknown } | { readonly connect: ControlAddress }

export class RemoteBrokers {
  readonly #world: ThreadWorld

  constructor(world: ThreadWorld) {
    this.#world = world
  }

  /** Starts a broker or a cluster in a thread. Without `keepsAlive`, the process may end while it runs. */
  async start<Type extends keyof Roots>(
    type: Type,
    options: BrokerOptions | ClusterOptions,
    { keepsAlive = true } = {},
  ): Promise<Roots[Type]> {
    const job = { start: type, options: encodeValue(options) }
    const client = this.#open(job, `the ${type}'s thread has exited`, keepsAlive)
    const root = await rootOf(client, type, this.#world.clock)
    const { close } = root
    let closing: Promise<void> | undefined
    root.close = () => {
      closing ??= (client.isOpen ? close() : Promise.resolve()).finally(() => client.close())
      return closing
    }
    return root
  }

  /** Connects to a control port. Closing the result ends only the connection. */
  async connect<Type extends keyof Roots>(type: Type, address: string | undefined): Promise<Roots[Type]> {
    const job = { connect: parseControlAddress(address) }
    const client = this.#open(job, `the ${type} in the other process has stopped`, false)
    const root = await rootOf(client, type, this.#world.clock)
    root.close = () => client.close()
    return root
  }

  #open(job: ThreadJob, lostText: string, keepsAlive: boolean): CallClient {
    return new CallClient({ open: events => this.#world.startThread(job, events), lostText, keepsAlive })
  }
}

async function rootOf<Type extends keyof Roots>(client: CallClient, type: Type, clock: Clock) {
  try {
    const outcome = await client.root
    if ('object' in outcome && outcome.object.type !== type) {
      const other = type === 'broker' ? 'connectCluster()' : 'connectBroker()'
      throw new TypeError(`the other process runs a ${outcome.object.type}: use ${other}`)
    }
    return new Proxies(client, clock).resultOf(outcome) as Roots[Type]
  } catch (error) {
    await client.close()
    throw error
  }
}
