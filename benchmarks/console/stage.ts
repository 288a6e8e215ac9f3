/** One broker with its console, the data for a row, and a browser. Disposing of it deletes all of them. */
import type { Browser, Page } from 'playwright-core'
import { nodeWorld } from '../../src/base/node/node-world.ts'
import { parseAddress } from '../../src/client/address.ts'
import { commitOffsets } from '../../src/client/group-offsets.ts'
import { KafkaClient } from '../../src/client/kafka-client.ts'
import { Producer } from '../../src/client/producer.ts'
import { createTopics } from '../../src/client/topics.ts'
import { launchChromium, openTab } from '../../test/browser/browser.ts'
import { freePort, runOrThrow } from '../../test/support/harness/process.ts'
import { type Broker, prepareBroker } from '../brokers.ts'
import { load } from '../load.ts'

/** The generator writes only letters, so only the record that `fill` adds has this text. */
const NEEDLE = 'needle-4711'
export const WHOLE_SCAN = { topic: 'haystack', from: 'oldest', text: NEEDLE }

/** Does the work of `WHOLE_SCAN`. Without a short wait, kcat would idle at the end of the partitions. */
export function searchWithKcat({ address }: Broker): Promise<unknown> {
  const kcat = `kcat -C -b ${address} -t ${WHOLE_SCAN.topic} -e -q -X fetch.wait.max.ms=10`
  return runOrThrow('sh', ['-c', `${kcat} | grep -c ${NEEDLE}`], { timeoutMs: 300_000 })
}

const PATIENCE_MS = 120_000
const AT_ONCE = 100

/** Notes when a table first has a row, counted from the beginning of the navigation. */
const rowClock = (table: string) => `window.firstRow = new Promise(resolve =>
  new MutationObserver((_, observer) => {
    if (!document.querySelector('table[aria-label="${table}"] tbody tr')) return
    observer.disconnect()
    requestAnimationFrame(() => resolve(performance.now()))
  }).observe(document, { childList: true, subtree: true }))`

export class Stage implements AsyncDisposable {
  readonly broker: Broker
  readonly url: string
  readonly #client: KafkaClient
  #browser: Browser | undefined

  constructor(broker: Broker, url: string) {
    this.broker = broker
    this.url = url
    const bootstrap = [parseAddress(broker.address)!]
    this.#client = new KafkaClient({ bootstrap, world: nodeWorld(), timeoutMs: PATIENCE_MS })
  }

  /** The package must be installed in `folder`. */
  static async start(folder: string): Promise<Stage> {
    const port = await freePort()
    const settings = { 'loggerhead.http.port': `${port}`, 'loggerhead.topics.max': '6000' }
    const broker = await prepareBroker('broker', { kind: 'loggerhead', settings }, folder)
    await broker.start()
    return new Stage(broker, `http://127.0.0.1:${port}`)
  }

  /** Creates a topic with records of 1 kB, and after them one with `NEEDLE`. */
  async fill(topic: string, partitions: number, bytes: number): Promise<void> {
    await this.broker.createTopic(topic, partitions)
    const shape = { topic, partitions, spread: true, connections: 4, records: 100, bytes: 1_000 } as const
    await load('produce', this.broker, { ...shape, seconds: 600, 'bytes-max': bytes })
    await this.#client.requireTopic(topic)
    const producer = new Producer(this.#client)
    await producer.send(topic, { key: null, value: Buffer.from(NEEDLE), headers: [], timestamp: Date.now() })
    await producer.flush()
  }

  /** Creates topics with one partition, and groups that each have an offset in one of them. */
  async populate(topics: number, groups: number): Promise<void> {
    const shape = { partitions: 1, replicationFactor: 1, configs: new Map() }
    for (const numbers of chunksOf(topics)) {
      const created = await createTopics(
        this.#client,
        numbers.map(number => ({ name: `topic-${number}`, ...shape })),
      )
      for (const { error } of created) if (error) throw error
    }
    await this.#client.refresh(null)
    const commit = (number: number) =>
      commitOffsets(this.#client, `group-${number}`, [
        { topic: `topic-${number % topics}`, partition: 0, offset: 0 },
      ])
    for (const numbers of chunksOf(groups)) await Promise.all(numbers.map(commit))
  }

  /** Returns the response to a request with a body. Throws if the request is refused. */
  async post(path: string, body: string, signal?: AbortSignal): Promise<Response> {
    const headers = { 'content-type': 'application/json' }
    const response = await fetch(`${this.url}/api/v1/${path}`, { method: 'POST', headers, body, signal })
    if (!response.ok) throw new Error(`${path}: ${await response.text()}`)
    return response
  }

  /** Runs a search to its end. Throws unless it finds this number of records. */
  async search(input: object, expected: number): Promise<void> {
    const lines = (await (await this.post('records/search', JSON.stringify(input))).text()).split('\n')
    const found = lines.filter(line => line.startsWith('{"record"')).length
    if (found !== expected)
      throw new Error(`void: ${found} records instead of ${expected}, and then ${lines.at(-2)}`)
  }

  /** Opens a view in a tab with an empty cache. */
  async open(view: string, script?: string): Promise<Page> {
    this.#browser ??= await launchChromium()
    return (await openTab(this.#browser, `${this.url}/#/${view}`, { script })).page
  }

  /** Returns the milliseconds from opening a view until a table shows its first row. */
  async msToFirstRow(view: string, table: string): Promise<number> {
    const page = await this.open(view, rowClock(table))
    await page.locator(`table[aria-label="${table}"]`).waitFor({ timeout: PATIENCE_MS })
    return page.evaluate<number>('firstRow').finally(() => page.context().close())
  }

  async closeBrowser(): Promise<void> {
    await this.#browser?.close()
    this.#browser = undefined
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.closeBrowser(), this.#client.close()])
    await this.broker.remove()
  }
}

function* chunksOf(count: number): Generator<number[]> {
  for (let first = 0; first < count; first += AT_ONCE)
    yield Array.from({ length: Math.min(AT_ONCE, count - first) }, (_, index) => first + index)
}
