/**
 * Asks a cluster where it serves one of its other ports.
 *
 * Invariants:
 * - An address counts only after it has returned the instance id of one of the cluster's brokers. Until then
 *   it gets no login and no data, because it may belong to another cluster; see `server/broker-instance`.
 * - A loopback address counts only if its broker is on this machine. Otherwise it is another program's.
 * - If the connection to the brokers has TLS, no other address counts without TLS. The same holds with SCRAM,
 *   which never sends the password, whereas the other ports are sent it.
 */
import { errorMessageOf } from '../../base/built-ins.ts'
import { HttpClient } from '../../base/http/http-client.ts'
import { type Address, addressOfUrl, formatAddress } from '../../base/network.ts'
import { NodeNetwork } from '../../base/node/node-network.ts'
import { type TlsClient, TlsError } from '../../base/tls.ts'
import type { BrokerConnection } from '../../client/broker-connection.ts'
import { ConnectionError } from '../../client/connection-error.ts'
import { requireSuccess } from '../../client/error-response.ts'
import { type ClientOptions, KafkaClient } from '../../client/kafka-client.ts'
import { KafkaError } from '../../protocol/errors.ts'
import {
  type BrokerIdentity,
  type BrokerServices,
  DescribeServices,
  IDENTITY_PATH,
} from '../../protocol/messages/describe-services.ts'
import { isLoopback } from '../../settings/listeners.ts'
import { isWildcard } from '../../settings/quorum.ts'
import { InputError, UNKNOWN_AUTHORITY_ADVICE, UsageError } from '../failure.ts'
import type { CliService } from './services.ts'

/** Why a broker's port cannot be used. If brokers differ, the first kind in this order is reported. */
const KINDS = ['plain', 'revealing', 'failing', 'foreign', 'closed', 'local', 'off'] as const
const IDENTITY_BYTES_MAX = 1_024
/** The most addresses of one broker that are tried. */
const CANDIDATES_MAX = 16
/** The part of the timeout after which the other brokers are tried too. */
const FIRST_ATTEMPT_SHARE = 1 / 3

/** The brokers cannot tell where their services are. */
export class NoDiscoveryError extends InputError {}

class PortProblem extends Error {
  readonly kind: (typeof KINDS)[number]

  constructor(kind: PortProblem['kind'], message = '') {
    super(message)
    this.kind = kind
  }
}

export function isOnThisMachine(url: URL): boolean {
  return isLoopback(addressOfUrl(url).host)
}

/** Returns what a broker says of its ports and authorities, or undefined if it is Apache Kafka. */
export async function describeServices(broker: BrokerConnection): Promise<BrokerServices | undefined> {
  if (!broker.supports(DescribeServices)) return undefined
  const response = await broker.request(DescribeServices, {})
  requireSuccess(response.errorCode)
  return response
}

/** Returns the broker that answers at a URL. Sends no login. Rejects if no broker answers there. */
export async function identityAt(
  url: URL,
  { world, timeoutMs = 10_000, tls }: Pick<ClientOptions, 'world' | 'timeoutMs' | 'tls'>,
  signal?: AbortSignal,
): Promise<BrokerIdentity> {
  signal?.throwIfAborted()
  const network = new NodeNetwork()
  const http = new HttpClient({ network, clock: world.clock, tls, bodyBytesMax: IDENTITY_BYTES_MAX })
  signal?.addEventListener('abort', () => http.close())
  const request = { method: 'GET', url, path: IDENTITY_PATH, headers: [], body: Buffer.alloc(0) }
  const { status, body } = await http.send(request, timeoutMs).finally(() => http.close())
  // A port refuses a host name that it does not know, and says what to do.
  if (status === 403) throw new Error(String(body).replaceAll(/[^ -~]/g, ''))
  try {
    const { nodeId, instanceId } = JSON.parse(String(body))
    if (Number.isInteger(nodeId) && typeof instanceId === 'string') return { nodeId, instanceId }
  } catch {}
  throw new PortProblem('foreign', `${url.origin} belongs to another program`)
}

export class ServiceDiscovery {
  readonly #service: CliService
  readonly #serviceTls: () => Promise<TlsClient>
  #options: ClientOptions
  /** The brokers of the last search, so that a long command outlives its bootstrap address. */
  #knownBrokers: readonly Address[] = []

  /** `serviceTls` is called only for an address with `https`. */
  constructor(service: CliService, brokers: ClientOptions, serviceTls: () => Promise<TlsClient>) {
    this.#service = service
    this.#options = brokers
    this.#serviceTls = serviceTls
  }

  /**
   * Returns an address of the service, preferably on the broker that answers first. `guesses` are tried after
   * that broker's own addresses. Rejects with an `InputError` that has the remedy, or with
   * the error of the connection to the brokers.
   */
  find(guesses: readonly URL[] = []): Promise<URL> {
    return this.#withClient(async (client, signal) => {
      const first = await client.toAny()
      const { shortTitle, flag, setting } = this.#service
      if (!first.supports(DescribeServices))
        throw new NoDiscoveryError(
          `the broker at ${formatAddress(first.address)} is Apache Kafka or an older Loggerhead, and ` +
            `cannot report where its ${shortTitle} is: specify it with ${flag}, or with ${setting} in a ` +
            'profile',
        )
      const brokers = [...client.view.brokers.values()]
      const others = brokers.map(({ nodeId }) => async () => {
        return this.#findOn(client, await client.toBroker(nodeId), signal)
      })
      const guessed = guesses.map(url => () => this.#requireOwn(client, url, signal))
      const attempt = this.#findOn(client, first, signal)
      const late = Promise.withResolvers<void>()
      const timer = client.clock.after(client.timeoutMs * FIRST_ATTEMPT_SHARE, late.resolve, 'discovery')
      attempt.catch(() => late.resolve())
      const later = [...others, ...guessed].map(start => late.promise.then(start))
      try {
        return await Promise.any([attempt, ...later])
      } catch (error) {
        throw this.#failureOf((error as AggregateError).errors.slice(0, 1 + others.length))
      } finally {
        timer.cancel()
      }
    })
  }

  /** Resolves if an address is a port of this cluster that may get the login. Otherwise says why not. */
  async verify(url: URL): Promise<void> {
    await this.#withClient(async (client, signal) => {
      if (isOnThisMachine(url) && !this.#isNear(await client.toAny())) throw new PortProblem('local')
      await this.#requireOwn(client, url, signal)
    }).catch(error => {
      throw error instanceof PortProblem ? this.#failureOf([error]) : error
    })
  }

  /** Tells whether a broker is one of this cluster. */
  hasBroker(identity: BrokerIdentity): Promise<boolean> {
    return this.#withClient(client => isMember(client, identity))
  }

  async #withClient<T>(use: (client: KafkaClient, signal: AbortSignal) => Promise<T>): Promise<T> {
    const { bootstrap, login } = this.#options
    const client = new KafkaClient({ ...this.#options, bootstrap: [...bootstrap, ...this.#knownBrokers] })
    const done = new AbortController()
    try {
      await client.refresh([])
      this.#knownBrokers = [...client.view.brokers.values()]
      return await use(client, done.signal)
    } catch (error) {
      // The key-value store may have logins although Kafka's listener has none.
      if (!login || !(error instanceof KafkaError) || error.error !== 'ILLEGAL_SASL_STATE') throw error
      this.#options = { ...this.#options, login: undefined }
      return await this.#withClient(use)
    } finally {
      done.abort()
      await client.close()
    }
  }

  async #findOn(client: KafkaClient, broker: BrokerConnection, signal: AbortSignal): Promise<URL> {
    const described = await describeServices(broker)
    const port = described?.ports.find(({ name }) => name === this.#service.port)
    if (!described || !port?.listeners.length) throw new PortProblem('off')
    const all = candidateUrls(port, broker.address.host)
    if (all.length === 0)
      throw new PortProblem('failing', `broker ${described.nodeId} reports no valid URL for it`)
    const urls = this.#isNear(broker) ? all : all.filter(url => !isOnThisMachine(url))
    if (urls.length === 0) throw new PortProblem('local')
    return Promise.any(urls.map(url => this.#requireOwn(client, url, signal, described))).catch(error => {
      const problem = worstOf((error as AggregateError).errors)
      // If the client shared a machine with the broker, it would have found such a port.
      const isElsewhere = problem instanceof PortProblem && ['foreign', 'closed'].includes(problem.kind)
      throw isElsewhere && port.listeners.every(({ host }) => isLoopback(host))
        ? new PortProblem('local')
        : problem
    })
  }

  /** Behind a NAT, a broker on this machine may advertise an address that leads out of it and back. */
  #isNear(broker: BrokerConnection): boolean {
    return broker.isLocal || this.#options.bootstrap.every(({ host }) => isLoopback(host))
  }

  async #requireOwn(
    client: KafkaClient,
    url: URL,
    signal: AbortSignal,
    likely?: BrokerIdentity,
  ): Promise<URL> {
    const isSecure = url.protocol === 'https:'
    if (!isSecure && !isOnThisMachine(url)) {
      if (this.#options.tls) throw new PortProblem('plain', url.origin)
      if (this.#options.login?.mechanism.startsWith('SCRAM')) throw new PortProblem('revealing', url.origin)
    }
    const tls = isSecure ? await this.#serviceTls() : undefined
    // Each attempt has a signal of its own, because Node warns of a signal with many listeners.
    const identity = await identityAt(url, { ...this.#options, tls }, AbortSignal.any([signal])).catch(
      error => {
        if (error instanceof PortProblem) throw error
        if (error.code === 'ECONNREFUSED')
          throw new PortProblem('closed', `${url.origin} refused the connection`)
        if (error instanceof TlsError && error.problem === 'unknown-authority')
          throw new InputError(`${url.origin}: ${error.message}: ${UNKNOWN_AUTHORITY_ADVICE}`)
        throw new PortProblem('failing', `${url.origin} cannot be used (${errorMessageOf(error)})`)
      },
    )
    if (identity.instanceId === likely?.instanceId || (await isMember(client, identity))) return url
    throw new PortProblem('foreign', `${url.origin} belongs to another cluster`)
  }

  #failureOf(errors: readonly unknown[]): unknown {
    const problem = worstOf(errors)
    if (!(problem instanceof PortProblem)) return problem
    const { shortTitle, flag, opening } = this.#service
    const { bootstrap, tls, login } = this.#options
    const subject = `the ${shortTitle} of ${bootstrap.map(formatAddress).join(',')}`
    const remote = tls || login ? opening.tls : opening.remote
    const isLocal = bootstrap.every(({ host }) => isLoopback(host))
    const mapped =
      `${subject} is not available, because ${problem.message}: make that port reachable from this ` +
      `machine, or specify another address with ${flag}`
    const texts: Record<PortProblem['kind'], string> = {
      off:
        `${subject} is disabled, or its port was in use: start a broker with ` +
        `${opening.on}${isLocal ? '' : ` and ${remote}`}`,
      local:
        `${subject} accepts connections only from the broker's own machine or container: run the ` +
        `command there, specify a tunnel to it with ${flag}, or start a broker with ${remote}`,
      plain:
        `${subject} does not use TLS at ${problem.message}, but the connection to its brokers does: ` +
        `start a broker with ${opening.tls}`,
      revealing:
        `${subject} does not use TLS, so others on the network could read your password: start a broker ` +
        `with ${opening.tls}, or accept the risk with ${flag} ${problem.message}`,
      failing: mapped,
      closed: mapped,
      foreign: mapped,
    }
    return new InputError(texts[problem.kind])
  }
}

/** A port mapping or a load balancer may lead to another broker of the same cluster. */
async function isMember(client: KafkaClient, { nodeId, instanceId }: BrokerIdentity): Promise<boolean> {
  const isSame = async (broker: BrokerConnection) =>
    (await describeServices(broker))?.instanceId === instanceId
  if (await isSame(await client.toAny())) return true
  if (!client.view.brokers.has(nodeId)) return false
  return client.toBroker(nodeId).then(isSame, error => {
    if (error instanceof ConnectionError) return false
    throw error
  })
}

/** Returns the addresses that may lead to a port. `reachedHost` is the one that has led to its broker. */
function candidateUrls(
  { listeners, advertised }: BrokerServices['ports'][number],
  reachedHost: string,
): URL[] {
  const texts = [...advertised, ...listeners].flatMap(({ scheme, host, port }) => {
    // A container or a NAT may know itself by an address that clients cannot use.
    const hosts = isWildcard(host) ? [reachedHost] : isLoopback(host) ? [host] : [reachedHost, host]
    return hosts.map(host => `${scheme}://${formatAddress({ host, port })}`)
  })
  return [...new Set(texts)]
    .flatMap(text => URL.parse(text) ?? [])
    .filter(url => /^https?:$/.test(url.protocol) && url.href === `${url.origin}/`)
    .slice(0, CANDIDATES_MAX)
}

/** Returns the error that says most. */
function worstOf(errors: readonly unknown[]): unknown {
  const advice = errors.find(error => error instanceof InputError || error instanceof UsageError)
  if (advice) return advice
  const problems = errors.filter(error => error instanceof PortProblem)
  return problems.sort((a, b) => KINDS.indexOf(a.kind) - KINDS.indexOf(b.kind))[0] ?? errors[0]
}
