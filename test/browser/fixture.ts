/**
 * The `test` of all browser tests. Its `site` starts embedded brokers from the build, and opens their console
 * in tabs. A test fails if a page throws, breaks its policy, or sends a request to another host.
 *
 * Each process of vitest starts Chromium once. Tabs share no storage, and all of them end with their test.
 */
import type { Browser, Page } from 'playwright-core'
import { test as base, expect } from 'vitest'
import { nodeWorld } from '../../src/base/node/node-world.ts'
import { parseAddress } from '../../src/client/address.ts'
import { KafkaClient } from '../../src/client/kafka-client.ts'
import type { BrokerOptions, ClusterOptions, EmbeddedBroker, EmbeddedCluster } from '../../src/index.ts'
import { AUTHORIZER, grant, passwordOf, passwordsOf, type Users } from '../support/fixtures/console-users.ts'
import { accessibilityProblems, builtPackage, launchChromium, openTab, type TabOptions } from './browser.ts'

/** With `users`, clients must log in, and the brokers check ACLs. There is also the super user `admin`. */
type WithUsers<Options> = Omit<Options, 'users'> & { users?: Users }

/** Texts that a client may put into any field. None of them is valid as the name of a topic. */
export const HOSTILE_TEXTS = [
  '<img src=x onerror=alert(1)>',
  '"><script>alert(1)</script>',
  'javascript:alert(1)',
  '../..?a=b&c#d%zz',
  '=cmd|"/c calc"!A1',
  'left\u202eright\u0007\u001b[31m',
  `${'long'.repeat(200)}!`,
] as const

/** Names that are valid everywhere, but that an object has without being given them. */
export const HOSTILE_NAMES = ['__proto__', 'constructor', 'toString'] as const

export class Site {
  readonly #browser: Browser
  readonly #opened: { close(): Promise<void> }[] = []
  readonly #problems: string[][] = []
  readonly #withLogins = new Set<string>()

  constructor(browser: Browser) {
    this.#browser = browser
  }

  async broker(options: WithUsers<BrokerOptions> = {}): Promise<EmbeddedBroker> {
    const broker = this.own(await (await builtPackage()).createBroker({ console: true, ...secured(options) }))
    if (options.users) await this.#grant([broker], options.users)
    return broker
  }

  /** Starts three brokers. `cluster.node(1)` is what `open` and `client` need. */
  async cluster(options: WithUsers<ClusterOptions> = {}): Promise<EmbeddedCluster> {
    const cluster = this.own(
      await (await builtPackage()).createCluster({ console: true, ...secured(options) }),
    )
    const nodes = cluster.brokers.map((_, index) => cluster.node(index + 1))
    if (options.users) await this.#grant(nodes, options.users)
    return cluster
  }

  /** Returns a Kafka client. It logs in if the broker has users. */
  client({ address }: EmbeddedBroker, user = 'admin'): KafkaClient {
    const login = { mechanism: 'PLAIN', user, password: passwordOf(user) } as const
    const options = { bootstrap: [parseAddress(address)!], world: nodeWorld() }
    return this.own(new KafkaClient({ ...options, login: this.#withLogins.has(address) ? login : undefined }))
  }

  /** Opens a view such as `topic?name=orders` in a new tab. With `user`, the tab has logged in. */
  async open(broker: EmbeddedBroker, view = '', { user }: { user?: string } = {}): Promise<Page> {
    const token = user && (await logIn(broker, user))
    // A tab that has logged out must stay so when it loads the page again.
    const script = token && `if (!window.name) sessionStorage.token = '${token}'; window.name = 'used'`
    return this.visit(`${broker.consoleUrl}/#/${view}`, { script })
  }

  /** Opens any address in a new tab. */
  async visit(url: string, options?: TabOptions): Promise<Page> {
    const { page, problems } = await openTab(this.#browser, url, options)
    this.own(page.context())
    this.#problems.push(problems)
    return page
  }

  /** Returns the problems of all tabs so far, and forgets them. This is for tests that cause one. */
  takeProblems(): string[] {
    return this.#problems.flatMap(problems => problems.splice(0))
  }

  /** Closes something when the test ends, before all that was opened earlier. */
  own<Owned extends { close(): Promise<void> }>(owned: Owned): Owned {
    this.#opened.push(owned)
    return owned
  }

  async close(): Promise<void> {
    for (const owned of this.#opened.toReversed()) await owned.close()
  }

  async #grant(brokers: readonly EmbeddedBroker[], users: Users): Promise<void> {
    for (const { address } of brokers) this.#withLogins.add(address)
    await grant(this.client(brokers[0]!), users)
  }
}

async function logIn({ consoleUrl }: EmbeddedBroker, user: string): Promise<string> {
  const response = await fetch(`${consoleUrl}/api/v1/login`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ user, password: passwordOf(user) }),
  })
  if (!response.ok) throw new Error(`${user} cannot log in: ${await response.text()}`)
  return ((await response.json()) as { token: string }).token
}

function secured<Options extends WithUsers<Pick<BrokerOptions, 'config'>>>({ users, ...options }: Options) {
  if (!users) return options
  const config = { ...AUTHORIZER, 'super.users': 'User:admin', ...options.config }
  return { ...options, users: passwordsOf(users), config }
}

export const test = base
  // biome-ignore lint/correctness/noEmptyPattern: vitest demands a pattern
  .extend('browser', { scope: 'worker' }, async ({}, { onCleanup }) => {
    // Tests of other sites and of DNS rebinding need names with a dot.
    const browser = await launchChromium(['--host-resolver-rules=MAP *.example 127.0.0.1'])
    onCleanup(() => browser.close())
    return browser
  })
  .extend('site', ({ browser }, { onCleanup }) => {
    const site = new Site(browser)
    onCleanup(async () => {
      const problems = site.takeProblems()
      await site.close()
      expect(problems).toEqual([])
    })
    return site
  })

/** Fails if axe finds something serious in the light or in the dark theme. */
export async function expectAccessible(page: Page): Promise<void> {
  expect(await accessibilityProblems(page)).toEqual([])
}

/** Fails if the page must be scrolled sideways on a screen of 400 px. A table may scroll by itself. */
export async function expectFitsPhone(page: Page): Promise<void> {
  const before = page.viewportSize()!
  await page.setViewportSize({ width: 400, height: 800 })
  // Charts follow the new size a frame later.
  await expect.poll(() => page.evaluate('document.documentElement.scrollWidth')).toBeLessThanOrEqual(400)
  await page.setViewportSize(before)
}
