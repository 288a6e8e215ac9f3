/**
 * Finds out which brokers answer at the addresses of `controller.quorum.bootstrap.servers`.
 *
 * A seed is only asked who it is: the connection ends after its proof of the secret. So each lasting link has
 * the id of its broker from the beginning, and no broker gets two. A name counts with all its IP addresses,
 * and is looked up for each attempt.
 *
 * A seed is asked until it has answered, and again whenever this broker knows no controller.
 */
import type { Timer } from '../../base/clock.ts'
import type { Address } from '../../base/network.ts'
import { PeerLink, type PeerLinkOptions, redialMs } from './peer-link.ts'

export interface SeedsOptions
  extends Omit<PeerLinkOptions, 'address' | 'source' | 'nodeId' | 'onReady' | 'onUnreachable'> {
  addresses: readonly Address[]
  hasController: () => boolean
  isAlive: (nodeId: number) => boolean
  /** Called after each attempt. `problem` is missing if a broker has answered. */
  onAsked: (seed: Seed, problem?: Problem) => void
}

/** A seed, as of the last attempt. */
export interface Seed {
  readonly address: Address
  /** The brokers that have answered, by IP address. This broker may be one of them. */
  found: ReadonlyMap<string, Found>
  /** Whether a broker has answered at each of its IP addresses. */
  isComplete: boolean
}

interface Found {
  readonly nodeId: number
  /** The address that the broker names itself. */
  readonly address: Address
}

interface Problem {
  readonly reason: string
  /** Whether a broker has answered, but one of the two has refused the other. */
  readonly isRefusal: boolean
}

export class Seeds {
  readonly all: readonly Seed[]
  readonly #options: SeedsOptions
  readonly #timers = new Map<Seed, Timer>()
  readonly #probes = new Set<PeerLink>()
  #isClosed = false

  constructor(options: SeedsOptions) {
    this.#options = options
    this.all = options.addresses.map(address => ({ address, found: new Map(), isComplete: false }))
  }

  /** Begins to ask the seeds. Resolves when each one has answered, or has failed to. */
  async open(): Promise<void> {
    await Promise.all(this.all.map(seed => this.#watch(seed, 0)))
  }

  close(): void {
    this.#isClosed = true
    for (const timer of this.#timers.values()) timer.cancel()
    for (const probe of this.#probes) probe.close()
  }

  async #watch(seed: Seed, attempts: number): Promise<void> {
    const { clock, hasController } = this.#options
    if (seed.found.size === 0 || !hasController()) await this.#ask(seed)
    if (this.#isClosed) return
    this.#timers.set(
      seed,
      clock.after(redialMs(attempts), () => void this.#watch(seed, attempts + 1), 'seed'),
    )
  }

  async #ask(seed: Seed): Promise<void> {
    const found = new Map<string, Found>()
    const problems: Problem[] = []
    const ips = await this.#options.network.lookUp(seed.address.host).catch(error => {
      problems.push({ reason: String(error.code ?? error.message), isRefusal: false })
      return []
    })
    if (this.#isClosed) return
    const askAt = async (ip: string) => {
      const known = seed.found.get(ip)
      const answer =
        known && this.#options.isAlive(known.nodeId) ? known : await this.#probe({ ...seed.address, ip })
      if ('reason' in answer) problems.push(answer)
      else found.set(ip, answer)
    }
    await Promise.all(ips.map(askAt))
    seed.found = found
    seed.isComplete = problems.length === 0
    const problem = found.size > 0 ? undefined : (problems.find(({ isRefusal }) => isRefusal) ?? problems[0])
    if (!this.#isClosed) this.#options.onAsked(seed, problem)
  }

  #probe(address: PeerLinkOptions['address']): Promise<Found | Problem> {
    const { promise, resolve } = Promise.withResolvers<Found | Problem>()
    const end = (answer: Found | Problem) => {
      this.#probes.delete(probe)
      probe.close()
      resolve(answer)
    }
    const probe: PeerLink = new PeerLink({
      ...this.#options,
      address,
      source: 'settings',
      nodeId: null,
      onReady: (_, { nodeId, address }) => end({ nodeId, address }),
      // A broker without TLS may have to be asked a second time.
      onUnreachable: (_, reason, isRefusal) => probe.triesPlain || end({ reason, isRefusal }),
    })
    this.#probes.add(probe)
    probe.dial()
    return promise
  }
}

/** Returns the id of the one broker that answers at a seed. Undefined if none or several have answered. */
export function nodeAt({ found }: Seed): number | undefined {
  const ids = new Set(Array.from(found.values(), ({ nodeId }) => nodeId))
  return ids.size === 1 ? [...ids][0] : undefined
}
