/**
 * Gives all sockets of this process the addresses of names, so that a slow or silent name server does no
 * harm.
 *
 * Each use of a name asks for it again, so a changed address is noticed. If the answer is late or the look-up
 * fails, the last good addresses serve (as in RFC 8767).
 *
 * Invariants:
 * - There is at most one look-up for each name at a time.
 * - A look-up goes on when its caller has given up, and the next caller gets its result.
 */
import type { LookupAddress } from 'node:dns'
import { isIP, type LookupFunction } from 'node:net'
import { type Clock, withTimeout } from '../clock.ts'
import { setNewest } from '../collections/maps.ts'
import { lookUpHost } from './host-lookup.ts'
import { NodeClock } from './node-clock.ts'

/** Time for which callers wait for a look-up although there are older addresses. */
export const STALE_AFTER_MS = 100
/** Number of names whose addresses are kept. Servers can make a client look up any number of them. */
export const NAMES_MAX = 1_000
/** Time to connect to one address before the next is tried. Node's default is too short for a slow link. */
const ATTEMPT_MS = 1_000

interface Lookup {
  readonly addresses: Promise<LookupAddress[]>
  readonly begunAt: number
}

export class DnsCache {
  readonly #lookUp: (name: string) => Promise<LookupAddress[]>
  readonly #clock: Clock
  readonly #running = new Map<string, Lookup>()
  /** The last good addresses, the oldest first. */
  readonly #known = new Map<string, LookupAddress[]>()

  constructor(lookUp: (name: string) => Promise<LookupAddress[]>, clock: Clock) {
    this.#lookUp = lookUp
    this.#clock = clock
  }

  /** Returns at least one address. Rejects with the error of the look-up if none has ever succeeded. */
  async addressesOf(name: string): Promise<LookupAddress[]> {
    const { addresses, begunAt } = this.#running.get(name) ?? this.#begin(name)
    const known = this.#known.get(name)
    if (!known) return addresses
    const leftMs = Math.max(0, begunAt + STALE_AFTER_MS - this.#clock.mono())
    return withTimeout(this.#clock, leftMs, addresses, () => new Error('late'), 'lookup').catch(() => known)
  }

  #begin(name: string): Lookup {
    const addresses = this.#lookUp(name)
      .then(found => this.#keep(name, found))
      .finally(() => this.#running.delete(name))
    const lookup = { addresses, begunAt: this.#clock.mono() }
    this.#running.set(name, lookup)
    return lookup
  }

  #keep(name: string, addresses: LookupAddress[]): LookupAddress[] {
    setNewest(this.#known, name, addresses, NAMES_MAX)
    return addresses
  }
}

const names = new DnsCache(lookUpHost, new NodeClock())

const lookup: LookupFunction = (name, { all }, done) => {
  names.addressesOf(name).then(
    addresses => (all ? done(null, addresses) : done(null, addresses[0]!.address, addresses[0]!.family)),
    error => done(error, ''),
  )
}

/** Options for each call of Node that connects to a host. With them, it tries the addresses in turn. */
export const DIAL_OPTIONS = { lookup, autoSelectFamilyAttemptTimeout: ATTEMPT_MS } as const

/** Returns all IP addresses of a host. */
export async function ipAddressesOf(host: string): Promise<string[]> {
  return isIP(host) ? [host] : (await names.addressesOf(host)).map(({ address }) => address)
}

/** Returns the IP address on which a server for this host listens, or undefined for all addresses. */
export async function bindAddressOf(host: string): Promise<string | undefined> {
  return host === '' ? undefined : (await ipAddressesOf(host))[0]
}
