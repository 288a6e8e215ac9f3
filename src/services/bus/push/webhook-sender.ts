/**
 * Sends the requests of a subscription to its sink.
 *
 * Invariants:
 * - The address of each connection is checked after the look-up, and the connection goes to that address. So
 *   it does not help an attacker to change a name after the subscription has been created.
 * - No sink is a port of the cluster, whatever ranges are open. A broker refuses the ports that it knows of,
 *   and asks the others for theirs when a subscription is created. It cannot know every way to a port, such
 *   as a load balancer. So each request also has `WEBHOOK_HEADER`, which every HTTP port of a broker refuses.
 */
import { waitAtMost } from '../../../base/clock.ts'
import { HttpClient } from '../../../base/http/http-client.ts'
import type { OutgoingRequest } from '../../../base/http/http-round-trip.ts'
import { canonicalIp, isLoopbackIp } from '../../../base/ip-address.ts'
import { type Address, addressOfUrl } from '../../../base/network.ts'
import { WEBHOOK_HEADER } from '../../port.ts'
import type { Bus, BusHost } from '../core/context.ts'
import { brokerMethod } from '../core/remote.ts'
import { ALLOWED_NETWORKS, validateSinkAddress, validateSinkUrl } from './sink-address.ts'

const RESPONSE_BYTES_MAX = 4 << 10
/** Time for which the creation of a subscription waits for another broker, and for a name server. */
const CHECK_MS = 1_000

export type SinkRequest = Pick<OutgoingRequest, 'url' | 'headers' | 'body'>

export interface SinkResponse {
  /** 0 if there is no response. */
  readonly status: number
  /** The start of the body, or why there is no response. */
  readonly text: string
  /** The wait that `Retry-After` asks for. It has no upper bound. */
  readonly retryAfterMs: number | undefined
  /** Whether there was no connection, so that the event cannot be the cause. */
  readonly isUnreachable?: boolean
}

class RefusedSink extends Error {}

export class WebhookSender {
  readonly #host: BusHost
  readonly #client: HttpClient

  constructor({ host }: Bus) {
    this.#host = host
    this.#client = new HttpClient({
      network: host.unchecked.network,
      clock: host.clock,
      bodyBytesMax: RESPONSE_BYTES_MAX,
      resolve: sink => allowedIpsOf(sink, host.membership.addresses(), host),
    })
  }

  get connections(): number {
    return this.#client.connections
  }

  /** Never rejects. */
  async send({ url, headers: given, body: sent }: SinkRequest, timeoutMs: number): Promise<SinkResponse> {
    let isWritten = false
    const onWrite = () => {
      isWritten = true
    }
    try {
      // A server may ignore the last of many headers, so the mark comes first.
      const request = { method: 'POST', url, headers: [[WEBHOOK_HEADER, '1'] as const, ...given], body: sent }
      const { status, headers, body } = await this.#client.send({ ...request, onWrite }, timeoutMs)
      return { status, text: String(body), retryAfterMs: this.#waitOf(headers.get('retry-after')) }
    } catch (error) {
      const { message: text, code } = error as NodeJS.ErrnoException
      // With EINVAL, the request itself cannot be sent.
      return { status: 0, text, retryAfterMs: undefined, isUnreachable: !isWritten && code !== 'EINVAL' }
    }
  }

  /** Closes the connections. The requests in flight end with status 0. */
  close(): void {
    this.#client.close()
  }

  /** Reads a number of seconds or a date (RFC 9110 §10.2.3). */
  #waitOf(text: string | undefined): number | undefined {
    if (text === undefined) return undefined
    if (/^\d{1,12}$/.test(text)) return Number(text) * 1_000
    const time = text.endsWith(' GMT') ? Date.parse(text) : Number.NaN
    return Number.isNaN(time) ? undefined : Math.max(0, time - this.#host.clock.wall())
  }
}

export const clusterAddresses = brokerMethod('push.addresses', async (_: object, { host }) => ({
  addresses: host.membership.addresses(),
}))

/**
 * Returns why a URL cannot be a sink, or undefined. This is only for an early message: the protection is
 * the check of each connection. So a name that has no address yet is accepted.
 */
export async function checkSink(bus: Bus, sink: string): Promise<string | undefined> {
  const problem = validateSinkUrl(sink)
  if (problem) return problem
  const { host } = bus
  const asked = await Promise.allSettled(
    host.membership.members().map(({ nodeId }) => clusterAddresses.call(bus, nodeId, {}, CHECK_MS)),
  )
  const cluster = asked.flatMap(one => (one.status === 'fulfilled' ? one.value.addresses : []))
  const checking = allowedIpsOf(addressOfUrl(sink), cluster, host)
  return waitAtMost(host.clock, CHECK_MS, checking, 'sink').then(
    () => undefined,
    error => (error instanceof RefusedSink ? error.message : undefined),
  )
}

/** Returns the IP addresses of a sink to which this broker may connect. Throws if there is none. */
async function allowedIpsOf(sink: Address, cluster: readonly Address[], host: BusHost): Promise<string[]> {
  const { unchecked, settings, testing } = host
  const rules = { allowedNetworks: settings.value(ALLOWED_NETWORKS), isDevelopment: testing.allowsFaults }
  const names = new Set(cluster.filter(({ port }) => port === sink.port).map(({ host }) => host))
  const [ips, ...brokerIps] = await Promise.all([
    unchecked.network.lookUp(sink.host),
    ...Array.from(names, name => unchecked.network.lookUp(name).catch(() => [])),
  ])
  const brokers = new Set(brokerIps.flat().map(machineOf))
  const problems = ips.map(ip =>
    brokers.has(machineOf(ip))
      ? `a broker of this cluster on port ${sink.port}, which is never allowed for a sink`
      : validateSinkAddress(ip, rules),
  )
  const allowed = ips.filter((_, index) => problems[index] === undefined)
  // The message leaves the address out, or it would tell anybody what the names of the network stand for.
  if (allowed.length === 0) throw new RefusedSink(`the sink's host ${sink.host} has ${problems[0]}`)
  return allowed
}

/** Returns the same text for all spellings of an address, and for all loopback addresses. */
function machineOf(ip: string): string {
  const canonical = canonicalIp(ip) ?? ip
  return isLoopbackIp(canonical) ? 'localhost' : canonical
}
