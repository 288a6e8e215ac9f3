/**
 * Starts share consumers of the real clients. Their programs read the commands of
 * `group-protocols/clients.ts`. The note of a record is its delivery count when it arrives, and `confirmed`
 * when the broker has confirmed an acknowledgement of it. franz-go does not tell the latter for a record.
 *
 * With explicit acknowledgements, the value of a record says what the consumer does: `accept`, `release`,
 * `reject`, `retry` (release it once, then accept it), or `slow` (renew its lock for 3 s, then accept it).
 * The setting `commit` is `sync` or `async`. Without it, the acknowledgements go with the next fetch.
 */
import { join } from 'node:path'
import { goProgram } from '../../test/support/harness/go.ts'
import { ensureKafkaJars, javaArguments } from '../../test/support/harness/kafka-jars.ts'
import { until } from '../../test/support/harness/process.ts'
import { type Client, program } from '../group-protocols/clients.ts'
import { ensurePython } from '../support/python.ts'

const here = (name: string) => join(import.meta.dirname, name)

export const java = program(async () => {
  await ensureKafkaJars()
  return ['java', javaArguments(here('ShareConsumers.java'), [])]
})

export const python = program(async () => [await ensurePython(), [here('confluent_share_consumers.py')]])

export const franzGo = program(async () => [await goProgram('franz-go', here('go')), []])

/** The consumers of one group, and what they have reported. A record is named `PARTITION:OFFSET`. */
export class Crew {
  /** The delivery counts with which each record has arrived. */
  readonly deliveries = new Map<string, number[]>()
  readonly confirmed = new Set<string>()
  readonly #usual: Record<'bootstrap.servers' | 'group.id', string>
  readonly #topic: string
  readonly #stops: (() => Promise<void>)[] = []
  #failure: Error | undefined

  constructor(bootstrap: string, group: string, topic: string) {
    this.#usual = { 'bootstrap.servers': bootstrap, 'group.id': group }
    this.#topic = topic
  }

  async start(client: Client, settings: Record<string, string> = {}): Promise<void> {
    const onRecord = (partition: number, offset: number, note?: string) => {
      const record = `${partition}:${offset}`
      if (note === 'confirmed') this.confirmed.add(record)
      else this.deliveries.set(record, [...(this.deliveries.get(record) ?? []), Number(note)].sort())
    }
    const onFailure = (error: Error) => {
      this.#failure ??= error
    }
    const all = { ...this.#usual, 'client.id': `consumer-${this.#stops.length}`, ...settings }
    this.#stops.push(await client(this.#topic, all, { onRecord, onFailure }))
  }

  /** Waits for a condition. Rejects if a consumer fails meanwhile. */
  async until(what: string, condition: () => boolean | Promise<boolean>): Promise<void> {
    await until(what, () => this.#failure !== undefined || condition(), 90_000)
    if (this.#failure) throw this.#failure
  }

  /** Lets the consumers send their last acknowledgements and leave. */
  async close(): Promise<void> {
    await Promise.all(this.#stops.splice(0).map(stop => stop()))
    if (this.#failure) throw this.#failure
  }
}
