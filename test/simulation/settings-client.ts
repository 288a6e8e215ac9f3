/**
 * A client that changes and deletes a setting of the topics in a simulated cluster, while the brokers fail.
 * In the end, all brokers must have the last change that was acknowledged, and act on it.
 */
import { pause } from '../../src/base/clock.ts'
import { alterConfigs } from '../../src/client/admin/configs.ts'
import { ConfigResourceCode } from '../../src/cluster/metadata/metadata-image.ts'
import type { Scene, Workload } from './workload.ts'

const SETTING = 'max.message.bytes'
const DEFAULT = 1_048_588
/** No batch of the other clients is larger. */
const LEAST = 2_000_000
const PAUSE_MS = 1_000

/** The values that something may have if only one client changes it. `Value` is a primitive type. */
export class Changes<Value> {
  #possible: Value[]

  constructor(first: Value) {
    this.#possible = [first]
  }

  /** Notes that a new value is sent. Without an answer, nobody knows whether it counts. */
  send(value: Value): void {
    this.#possible.push(value)
  }

  /** Notes that the last value was acknowledged. */
  acknowledge(): void {
    this.#possible = this.#possible.slice(-1)
  }

  /** Checks the values that were found on all nodes. */
  findFault(found: readonly Value[]): string | undefined {
    if (new Set(found).size > 1) return `has the values ${found.join()} on the nodes`
    if (this.#possible.includes(found[0]!)) return undefined
    return `has the value ${found[0]}, and not ${this.#possible.join(' or ')}`
  }
}

export class SettingsClient implements Workload {
  readonly counts = { changes: 0 }
  readonly #fixture: Scene
  readonly #topics: ReadonlyMap<string, Changes<number>>
  #isStopped = false

  constructor(fixture: Scene, topics: Iterable<string>) {
    this.#fixture = fixture
    this.#topics = new Map(Array.from(topics, topic => [topic, new Changes(DEFAULT)]))
  }

  /** Changes settings until `stop`. */
  async run(): Promise<void> {
    const { random, pace } = this.#fixture
    const client = await this.#fixture.connect('settings')
    const topics = [...this.#topics]
    for (let number = 1; !this.#isStopped; number++) {
      const [name, changes] = topics[random.below(topics.length)]!
      const isDeletion = random.below(4) === 0
      const value = isDeletion ? null : String(LEAST + number)
      changes.send(isDeletion ? DEFAULT : LEAST + number)
      const change = { name: SETTING, operation: isDeletion ? 'delete' : 'set', value } as const
      try {
        const error = await alterConfigs(client, { type: 'topic', name }, [change])
        if (error) throw error
        changes.acknowledge()
        this.counts.changes++
      } catch {
        // The answer was lost, or there is no controller at the moment. Another broker may know the next one.
        await client.refresh([])
      }
      await pause(client.clock, random.below(PAUSE_MS * pace))
    }
  }

  stop(): void {
    this.#isStopped = true
  }

  async check(): Promise<void> {
    const brokers = this.#fixture.nodes.all.map(({ broker }) => broker!)
    for (const [topic, changes] of this.#topics) {
      const stored = brokers.map(({ context: { cluster } }) =>
        Number(cluster.metadata.configsOf(ConfigResourceCode.TOPIC, topic).get(SETTING) ?? DEFAULT),
      )
      const inForce = brokers.flatMap(({ context: { cluster } }) =>
        cluster.partitions.ofTopic(topic).map(({ rules }) => rules.batchBytesMax),
      )
      const fault = changes.findFault([...stored, ...inForce])
      if (fault) this.#fixture.fail(`${SETTING} of ${topic} ${fault}`)
    }
  }
}
