/**
 * Runs Pebble, the ACME server that Let's Encrypt makes for tests, and a name server. Pebble is strict,
 * really validates every name of every order, and refuses a fifth of the good nonces.
 *
 *     broker ──► proxy ──► Pebble ──► name server
 *                            └──────► ADDRESS:validationPort
 *
 * The proxy changes nothing. It lists the requests, and lets a test act before a broker gets its answer.
 */
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { createServer, type RequestOptions, request, type Server } from 'node:https'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { CertificateAuthority } from '../../src/base/certificates/certificate-authority.ts'
import { NodeRandom } from '../../src/base/node/node-random.ts'
import { goMissing, goProgram } from '../../test/support/harness/go.ts'
import { freePort, type Launched, launch, runOrThrow, until } from '../../test/support/harness/process.ts'

export interface PebbleOptions {
  /** The lifetimes of certificates in seconds, by profile. Pebble draws one if an order names none. */
  readonly profiles?: Readonly<Record<string, number>>
  readonly blockedNames?: readonly string[]
  /** The keys of external accounts in Base64, by id. With them, each account needs a binding. */
  readonly externalAccounts?: Readonly<Record<string, string>>
}

/** The steps of ACME, by the beginning of their paths. */
const STEPS = {
  account: '/sign-me-up',
  order: '/order-plz',
  status: '/my-order/',
  authorization: '/authZ/',
  challenge: '/chalZ/',
  finalize: '/finalize-order/',
  download: '/certZ/',
  renewalInfo: '/draft-ietf-acme-ari-03/',
}

export type Step = keyof typeof STEPS

/** A request that Pebble has carried out. */
export interface Exchange {
  readonly step: Step
  readonly payload: Record<string, unknown>
  readonly answer: string
}

type Ports = Readonly<Record<'proxy' | 'acme' | 'management' | 'validation' | 'dns' | 'zone', number>>

if (goMissing) process.stderr.write(`SKIPPED: Pebble, because ${goMissing}\n`)

/** `freePort` holds the UDP ports of 127.0.0.1. */
const DNS_HOST = '127.0.0.2'
export const NINETY_DAYS = 90 * 86_400

export class Pebble {
  readonly exchanges: Exchange[] = []
  /** Called for each exchange. The broker gets its answer when this has ended. */
  onExchange: (exchange: Exchange) => unknown = () => {}
  /** The proxy passes no request on before this has resolved. */
  pause: Promise<unknown> = Promise.resolve()
  /** The certificate that clients must trust. Each start of Pebble creates another one. */
  root = ''
  readonly #folder: string
  readonly #ports: Ports
  readonly #identity = CertificateAuthority.create('Pebble', Date.now(), new NodeRandom()).issue(
    ['127.0.0.1'],
    2,
    Date.now(),
  )
  readonly #proxy: Server
  #server: Launched | undefined
  #nameServer: Launched | undefined

  private constructor(folder: string, ports: Ports) {
    this.#folder = folder
    this.#ports = ports
    const { key, certificate: cert } = this.#identity
    this.#proxy = createServer({ key, cert }, (incoming, response) =>
      this.#forward(incoming, response).catch(() => response.destroy()),
    )
  }

  static async start(options: PebbleOptions = {}): Promise<Pebble> {
    const folder = await mkdtemp(join(tmpdir(), 'loggerhead-compat-pebble-'))
    const names = ['proxy', 'acme', 'management', 'validation', 'dns', 'zone']
    const ports = Object.fromEntries(await Promise.all(names.map(async name => [name, await freePort()])))
    const pebble = new Pebble(folder, ports)
    await pebble.#writeFiles(options)
    await once(pebble.#proxy.listen(ports.proxy, '127.0.0.1'), 'listening')
    await Promise.all([pebble.#startNameServer(), pebble.startEmpty()])
    return pebble
  }

  /** The port on which Pebble looks for the answers to HTTP-01 and TLS-ALPN-01. */
  get validationPort(): number {
    return this.#ports.validation
  }

  get directory(): string {
    return `https://127.0.0.1:${this.#ports.proxy}/dir`
  }

  /** The settings with which a broker gets its certificate here. */
  get settings(): Record<string, string> {
    return {
      'loggerhead.certificates.source': 'acme',
      'loggerhead.acme.terms.accepted': 'true',
      'loggerhead.acme.directory.url': this.directory,
      'loggerhead.acme.ca.file': this.path('authority.pem'),
      'loggerhead.acme.dns.command': this.path('change-zone.mjs'),
      'loggerhead.acme.dns.servers': `${DNS_HOST}:${this.#ports.dns}`,
    }
  }

  /** Numbers of things that Pebble has created in all its starts, according to its own log. */
  get counts(): { accounts: number; orders: number; certificates: number } {
    const log = readFileSync(this.path('pebble.log'), 'utf8')
    const count = (pattern: RegExp) => log.match(pattern)?.length ?? 0
    return {
      accounts: count(/accounts in memory/g),
      orders: count(/Added order/g),
      certificates: count(/Issued certificate/g),
    }
  }

  /** Returns the path of a file that is removed with Pebble. `root.pem` has `root`. */
  path(name: string): string {
    return join(this.#folder, name)
  }

  exchangesOf(step: Step): Exchange[] {
    return this.exchanges.filter(one => one.step === step)
  }

  /** Starts Pebble. It keeps everything in memory, so it knows no account or certificate from before. */
  async startEmpty(): Promise<void> {
    const args = ['-strict', '-config', this.path('pebble.json'), `-dnsserver=${DNS_HOST}:${this.#ports.dns}`]
    const env = { PEBBLE_VA_NOSLEEP: '1', PEBBLE_WFE_NONCEREJECT: '20', PEBBLE_AUTHZREUSE: '0' }
    this.#server = launch(await programOf('pebble'), args, this.path('pebble.log'), { env })
    this.root = await until('Pebble', () => this.#manage('GET', '/roots/0').catch(() => undefined))
    await writeFile(this.path('root.pem'), this.root)
  }

  async stop(): Promise<void> {
    this.#server?.kill('SIGKILL')
    await this.#server?.ended
  }

  /** Lets a name lead to an address. All other names lead to 127.0.0.1. */
  async point(host: string, address: string): Promise<void> {
    await this.#changeZone('clear-a', { host })
    await this.#changeZone('add-a', { host, addresses: [address] })
  }

  /** Lets Pebble suggest that a certificate is renewed between two times (ARI). */
  async suggestRenewal(certificate: string, start: number, end: number): Promise<void> {
    const ariResponse = JSON.stringify({ suggestedWindow: { start: new Date(start), end: new Date(end) } })
    await this.#manage('POST', '/set-renewal-info/', JSON.stringify({ certificate, ariResponse }))
  }

  async remove(): Promise<void> {
    this.#nameServer?.kill('SIGKILL')
    this.#proxy.close().closeAllConnections()
    await this.stop()
    await rm(this.#folder, { recursive: true, force: true })
  }

  async #writeFiles({ profiles = { usual: NINETY_DAYS }, ...options }: PebbleOptions): Promise<void> {
    const { acme, management, validation, zone } = this.#ports
    const pebble = {
      listenAddress: `127.0.0.1:${acme}`,
      managementListenAddress: `127.0.0.1:${management}`,
      certificate: this.path('certificate.pem'),
      privateKey: this.path('key.pem'),
      httpPort: validation,
      tlsPort: validation,
      keyAlgorithm: 'ecdsa',
      domainBlocklist: options.blockedNames,
      externalAccountBindingRequired: options.externalAccounts !== undefined,
      externalAccountMACKeys: options.externalAccounts,
      profiles: Object.fromEntries(
        Object.entries(profiles).map(([name, validityPeriod]) => [name, { validityPeriod }]),
      ),
    }
    await writeFile(this.path('pebble.json'), JSON.stringify({ pebble }))
    for (const part of ['key', 'certificate', 'authority'] as const)
      await writeFile(this.path(`${part}.pem`), this.#identity[part])
    const command = `#!${process.execPath}
      const [action, host, value] = process.argv.slice(2)
      const url = 'http://127.0.0.1:${zone}/' + { present: 'set-txt', cleanup: 'clear-txt' }[action]
      const { ok } = await fetch(url, { method: 'POST', body: JSON.stringify({ host: host + '.', value }) })
      process.exit(ok ? 0 : 1)`
    await writeFile(this.path('change-zone.mjs'), command, { mode: 0o755 })
  }

  async #startNameServer(): Promise<void> {
    const unused = ['http01', 'https01', 'tlsalpn01', 'doh', 'defaultIPv6'].map(name => `-${name}=`)
    const args = [`-dnsserver=${DNS_HOST}:${this.#ports.dns}`, `-management=127.0.0.1:${this.#ports.zone}`]
    const program = await programOf('pebble-challtestsrv')
    this.#nameServer = launch(program, [...unused, ...args], this.path('name-server.log'))
    await until('the name server', () => this.#changeZone('clear-a', { host: 'test' }).catch(() => false))
  }

  async #changeZone(action: string, change: object): Promise<true> {
    const url = `http://127.0.0.1:${this.#ports.zone}/${action}`
    const { ok, status } = await fetch(url, { method: 'POST', body: JSON.stringify(change) })
    if (!ok) throw new Error(`the name server answers ${action} with ${status}`)
    return ok
  }

  async #manage(method: string, path: string, body = ''): Promise<string> {
    const headers = { 'user-agent': 'tests' }
    const { status, answer } = await this.#send({ port: this.#ports.management, method, path, headers }, body)
    if (status !== 200) throw new Error(`Pebble answers ${path} with ${status}: ${answer}`)
    return answer
  }

  /** Pebble builds its URLs from the header Host, so they all lead to the proxy. */
  async #forward(incoming: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method, url: path, headers } = incoming
    const body = await text(incoming)
    await this.pause
    const sent = await this.#send({ port: this.#ports.acme, method, path, headers }, body)
    const step = (Object.keys(STEPS) as Step[]).find(one => path!.startsWith(STEPS[one]))
    if (step && sent.status < 300) {
      const payload = String(Buffer.from(body && JSON.parse(body).payload, 'base64url'))
      this.exchanges.push({ step, payload: JSON.parse(payload || '{}'), answer: sent.answer })
      await this.onExchange(this.exchanges.at(-1)!)
    }
    response.writeHead(sent.status, sent.headers).end(sent.answer)
  }

  async #send(options: RequestOptions, body: string) {
    const sent = request({ ...options, host: '127.0.0.1', ca: this.#identity.authority, agent: false })
    const [response] = (await once(sent.end(body), 'response')) as [IncomingMessage]
    const { connection: _, ...headers } = response.headers
    return { status: response.statusCode!, headers, answer: await text(response) }
  }
}

/** Builds a program of the Pebble that `go/go.mod` pins, and returns its path. */
async function programOf(name: string): Promise<string> {
  const args = ['mod', 'download', '-json', 'github.com/letsencrypt/pebble/v2']
  const answer = await runOrThrow('go', args, { cwd: join(import.meta.dirname, 'go'), timeoutMs: 300_000 })
  return goProgram(`cmd/${name}`, JSON.parse(answer).Dir)
}
