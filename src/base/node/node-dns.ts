/**
 * Implements `DnsRecords`: the user's program changes the zone, and its name servers confirm the change.
 *
 * The machine's resolver only finds the zones. It never gets a question about a record's name while that name
 * may be missing, because it would remember the answer (RFC 2308).
 */
import { Resolver } from 'node:dns/promises'
import type { DnsOptions, DnsRecord, DnsRecords } from '../certificates/dns-records.ts'
import { type Clock, waitAtMost } from '../clock.ts'
import { hasCode } from '../disk.ts'
import { formatAddress } from '../network.ts'
import { runQuietly } from './foreground-process.ts'
import { lookUpHost } from './host-lookup.ts'

const COMMAND_MS_MAX = 120_000
const VISIBLE_MS_MAX = 300_000
const POLL_MS = 2_000
const HOPS_MAX = 8
/** The variables that can hold the broker's secrets. */
const OWN_VARIABLE = /^(?:LOGGERHEAD|KAFKA|MINIO_ROOT)_/i

/** The resolvers, and the addresses of a name server. Tests replace them, because they cannot use port 53. */
const machine = {
  resolvers: undefined as string[] | undefined,
  async addressesOf(server: string): Promise<string[]> {
    const { hostname, port } = new URL(`dns://${server}`)
    const found = hostname.startsWith('[') ? [{ address: hostname.slice(1, -1) }] : await lookUpHost(hostname)
    return found.map(({ address }) => formatAddress({ host: address, port: port || 53 }))
  },
}

export class NodeDns implements DnsRecords {
  readonly #options: DnsOptions & typeof machine
  readonly #clock: Clock
  readonly #calls = new Set<AbortController>()
  #isClosed = false

  constructor(options: DnsOptions & Partial<typeof machine>, clock: Clock) {
    this.#options = { ...machine, ...options }
    this.#clock = clock
  }

  present = (record: DnsRecord) => this.#run('present', record)
  cleanUp = (record: DnsRecord) => this.#run('cleanup', record)

  async whenVisible(record: DnsRecord): Promise<void> {
    let problem = 'no name server responded'
    await this.#within(VISIBLE_MS_MAX, async signal => {
      const aborted = new Promise<never>((_, reject) => (signal.onabort = () => reject(signal.reason)))
      for (;;) {
        const checked = this.#validatePropagation(record, signal).catch((error: Error) => error.message)
        const found = await Promise.race([aborted, checked])
        if (found === undefined) return
        problem = found
        await waitAtMost(this.#clock, POLL_MS, aborted, 'dns poll')
      }
    }).catch((error: Error) => {
      throw new Error(
        `the TXT record for ${record.name} is not visible, ${error.message}: ${problem}. Check that loggerhead.acme.dns.command updates this zone, or list its name servers in loggerhead.acme.dns.servers`,
      )
    })
  }

  close(): void {
    this.#isClosed = true
    for (const call of this.#calls) call.abort(new Error('cancelled'))
  }

  async #run(action: string, { name, value }: DnsRecord): Promise<void> {
    // The name comes from the authority, and scripts put it into commands without quotes.
    if (!/^[\w.-]{1,253}$/.test(name)) throw new Error(`${JSON.stringify(name)} is not a valid DNS name`)
    const { command } = this.#options
    const env = Object.fromEntries(Object.entries(process.env).filter(([one]) => !OWN_VARIABLE.test(one)))
    const run = (signal: AbortSignal) => runQuietly([command, action, name, value], env, signal)
    await this.#within(COMMAND_MS_MAX, run).catch((error: Error) => {
      throw new Error(
        `loggerhead.acme.dns.command failed: ${error.message}. It must be a single executable file, without arguments. Try running it as the broker's user: ${command} ${action} ${name} ${value}`,
      )
    })
  }

  /** Runs `work` with a signal that is aborted after `limitMs`, by `close`, and when the work has ended. */
  async #within(limitMs: number, work: (signal: AbortSignal) => Promise<void>): Promise<void> {
    if (this.#isClosed) throw new Error('cancelled')
    const call = new AbortController()
    const late = () => call.abort(new Error(`timed out after ${limitMs / 60_000} minutes`))
    const timer = this.#clock.after(limitMs, late, 'dns limit')
    this.#calls.add(call)
    await work(call.signal).finally(() => {
      timer.cancel()
      this.#calls.delete(call)
      call.abort()
    })
  }

  /** Says which server lacks a record. Each round finds the zone again, because a wildcard may mislead. */
  async #validatePropagation({ name, value }: DnsRecord, signal: AbortSignal): Promise<string | undefined> {
    const { servers: given, resolvers, addressesOf } = this.#options
    const ask = async (type: Type, about: string, server?: string) =>
      query(type, about, server ? await addressesOf(server) : resolvers, signal)
    const askZone = (type: Type, server: string) =>
      ask(type, name, server).catch(({ code }) => Promise.reject(new Error(`${server} failed with ${code}`)))
    const serversAbove = async (child: string): Promise<readonly string[]> => {
      const zone = /\.(.+)/.exec(child)?.[1]
      if (zone === undefined) throw new Error(`the resolver found no zone for ${name}`)
      // For an alias, the resolver would return the name servers of its target.
      const found = (await ask('CNAME', zone))?.length ? [] : await ask('NS', zone)
      return found?.length ? found : serversAbove(zone)
    }
    let delegated: readonly string[] | undefined
    for (let hop = 0; hop < HOPS_MAX; hop++) {
      const servers = given.length > 0 ? given : (delegated ?? (await serversAbove(name)))
      const answers = await Promise.all(servers.map(server => askZone('TXT', server)))
      const lagging = answers.findIndex(texts => !texts?.includes(value))
      if (lagging < 0) return undefined
      const alias = (await askZone('CNAME', servers[lagging]!))?.[0]
      // A name that exists without texts may be a zone of its own.
      const mayBeZone = !alias && !delegated && given.length === 0 && answers[lagging]?.length === 0
      delegated = mayBeZone ? await ask('NS', name) : undefined
      if (!alias && !delegated?.length)
        return `${servers[lagging]} does not return the expected value for ${name}`
      name = alias ?? name
    }
    return `the CNAME records of ${name} form a loop`
  }
}

type Type = 'TXT' | 'CNAME' | 'NS'

/** Returns the records, or undefined if the name does not exist. The first address that answers counts. */
async function query(type: Type, name: string, addresses: string[] | undefined, signal: AbortSignal) {
  signal.throwIfAborted()
  // A new resolver has no cached answers.
  const resolver = new Resolver({ timeout: 2_000, tries: 2 })
  if (addresses) resolver.setServers(addresses)
  const cancel = () => resolver.cancel()
  signal.addEventListener('abort', cancel)
  try {
    const records = (await resolver.resolve(name, type)) as (string | string[])[]
    return records.map(chunks => [chunks].flat().join(''))
  } catch (error) {
    if (hasCode(error, 'ENOTFOUND')) return undefined
    if (hasCode(error, 'ENODATA')) return []
    throw error
  } finally {
    signal.removeEventListener('abort', cancel)
  }
}
