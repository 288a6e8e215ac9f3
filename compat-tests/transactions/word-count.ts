/**
 * Runs an application of Kafka Streams that counts words exactly once (WordCount.java), while a test starts,
 * closes and kills its instances. Checks every count that a read_committed consumer finds.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect } from 'vitest'
import { ensureKafkaJars, javaArguments, kafkaVersion } from '../../test/support/harness/kafka-jars.ts'
import { ensureJars, type JarSet, jarPath } from '../../test/support/harness/maven-jars.ts'
import { type Launched, lastLines, launchLines, sleep, until } from '../../test/support/harness/process.ts'
import { type Client, connectClient, createTopic, withProducer } from '../kafkajs/client.ts'

const program = fileURLToPath(new URL('WordCount.java', import.meta.url))
const streams: JarSet = {
  name: `kafka-streams-${kafkaVersion}`,
  artifacts: [`org.apache.kafka:kafka-streams:${kafkaVersion}`],
}

const PARTITIONS = 3
const WORDS = 40
/** Number of counted words that make progress. */
const COUNTED = 200
const START_MS = 240_000
/** The key of a record that the test itself writes after the last count. */
const END = 'end'

/** The answers of an instance to its interactive queries. */
export interface View {
  /** The partitions of the store in all instances, by the host of their `application.server`. */
  instances: Record<string, { active: number[]; standby: number[] }>
  /** The instance that has the count of the first word, and whether this one can read that count. */
  owner: string
  hasCount: boolean
}

export interface Instance {
  /** Returns what the instance knows, or undefined while it has no tasks or rebalances. */
  view(): Promise<View | undefined>
  close(): Promise<void>
  kill(): Promise<void>
}

export interface Application {
  /** Starts an instance with more settings. Instances of the same name share the folder of their state. */
  start(instance: string, settings: Record<string, string>): Instance
  /** Waits until more words have been counted. */
  progress(): Promise<void>
}

/** Counts words while the application is killed `kills` times. */
export function countWhileKilled(
  bootstrap: string,
  name: string,
  kills: number,
  // A static member of a classic group gets its partitions back at once when it starts again.
  settings: Record<string, string> = { 'group.instance.id': 'one' },
): Promise<void> {
  return countWords(bootstrap, name, async ({ start, progress }) => {
    for (let kill = 0; kill < kills; kill++) {
      const instance = start('one', settings)
      await progress()
      await instance.kill()
    }
    start('one', settings)
  })
}

/**
 * Writes words while `play` runs, which must leave an instance running. Then checks that each word was
 * counted once, and returns the result of `play`.
 */
export async function countWords<T>(
  bootstrap: string,
  name: string,
  play: (application: Application) => Promise<T>,
): Promise<T> {
  await Promise.all([ensureKafkaJars(), ensureJars(streams)])
  const client = connectClient(bootstrap)
  await createTopic(client, name, PARTITIONS)
  await createTopic(client, `${name}-counts`, PARTITIONS)
  const instances = new Instances(
    bootstrap,
    name,
    await mkdtemp(join(tmpdir(), 'loggerhead-compat-streams-')),
  )
  const reader = await Reader.open(client, `${name}-counts`)
  const whenCounted = (words: number) => instances.until(() => reader.counted >= words)
  let isFed = false
  const feeding = feed(client, name, () => isFed)
  feeding.catch(() => {}) // it is awaited below
  try {
    const result = await play({
      start: instances.start,
      progress: () => whenCounted(reader.counted + COUNTED),
    })
    isFed = true
    const sent = await feeding
    await whenCounted(sent)
    await instances.end('SIGTERM')
    await reader.finish()
    expect(reader.counted).toBe(sent)
    for (const [word, counts] of reader.counts)
      expect(counts, word).toEqual(Array.from(counts, (_, index) => index + 1))
    return result
  } finally {
    isFed = true
    await Promise.allSettled([instances.end('SIGKILL'), feeding, reader.close()])
    await rm(instances.folder, { recursive: true, force: true })
  }
}

/** The processes of an application. */
class Instances {
  readonly folder: string
  readonly #args: string[]
  readonly #log: string
  /** The processes that have not been told to end. */
  readonly #running = new Set<Launched>()

  constructor(bootstrap: string, name: string, folder: string) {
    this.folder = folder
    this.#args = [bootstrap, name]
    this.#log = join(folder, 'streams.log')
  }

  start: Application['start'] = (instance, settings) => {
    const more = Object.entries(settings).map(setting => setting.join('='))
    const args = javaArguments(
      program,
      [...this.#args, join(this.folder, instance), ...more],
      jarPath(streams),
    )
    const lines: string[] = []
    const launched = launchLines('java', args, this.#log, line => lines.push(line))
    this.#running.add(launched)
    const end = async (how: () => void) => {
      this.#running.delete(launched)
      how()
      await launched.ended
    }
    return {
      view: async () => {
        launched.write('\n')
        await this.until(() => lines.length > 0)
        return JSON.parse(lines.shift()!) ?? undefined
      },
      close: () => end(launched.end),
      kill: () => end(() => launched.kill('SIGKILL')),
    }
  }

  async end(signal: NodeJS.Signals): Promise<void> {
    for (const launched of this.#running) launched.kill(signal)
    await Promise.all([...this.#running].map(({ ended }) => ended))
  }

  /** Waits for a condition, during which no instance may end by itself. */
  async until(condition: () => boolean): Promise<void> {
    const isMet = () => {
      if ([...this.#running].some(({ isRunning }) => !isRunning)) throw new Error('the application ended')
      return condition()
    }
    await until('the application', isMet, START_MS).catch(error => {
      throw new Error(`${error instanceof Error ? error.message : error}\n${lastLines(this.#log, 40)}`)
    })
  }
}

/** Writes lines of two words until `isEnough` returns true. Returns the number of words. */
function feed(client: Client, topic: string, isEnough: () => boolean): Promise<number> {
  const write = async (producer: ReturnType<Client['producer']>) => {
    let words = 0
    while (!isEnough()) {
      const partition = (words / 10) % PARTITIONS
      const messages = Array.from({ length: 5 }, () => {
        const line = `word-${words % WORDS} word-${(words * 7 + 3) % WORDS}`
        words += 2
        return { value: line, partition }
      })
      await producer.send({ topic, messages })
      await sleep(20)
    }
    return words
  }
  // No line may be written twice if a broker dies.
  return withProducer(client, write, { idempotent: true, retry: { retries: 60, maxRetryTime: 500 } })
}

/** Reads all counts that are committed. */
class Reader {
  /** All counts of each word, in their order. */
  readonly counts = new Map<string, number[]>()
  readonly #client: Client
  readonly #topic: string
  readonly #consumer: ReturnType<Client['consumer']>
  #ends = 0
  counted = 0

  private constructor(client: Client, topic: string) {
    this.#client = client
    this.#topic = topic
    this.#consumer = client.consumer({ groupId: `${topic}-reader`, maxWaitTimeInMs: 100 })
  }

  static async open(client: Client, topic: string): Promise<Reader> {
    const reader = new Reader(client, topic)
    await reader.#consumer.connect()
    await reader.#consumer.subscribe({ topic, fromBeginning: true })
    await reader.#consumer.run({
      eachMessage: async ({ message }) => reader.#note(String(message.key), Number(message.value)),
    })
    return reader
  }

  #note(word: string, count: number): void {
    if (word === END) {
      this.#ends++
      return
    }
    this.counted++
    const counts = this.counts.get(word)
    if (counts) counts.push(count)
    else this.counts.set(word, [count])
  }

  /** Reads to the end of all partitions. Nobody may write to them any more. */
  async finish(): Promise<void> {
    const messages = Array.from({ length: PARTITIONS }, (_, partition) => ({
      partition,
      key: END,
      value: '0',
    }))
    await withProducer(this.#client, producer => producer.send({ topic: this.#topic, messages }))
    await until('the end of the counts', () => this.#ends === PARTITIONS)
  }

  close(): Promise<void> {
    return this.#consumer.disconnect()
  }
}
