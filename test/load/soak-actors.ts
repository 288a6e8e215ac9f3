/**
 * Runs the clients of the soak test. Each client repeats the same work again and again. Each repetition is a
 * turn. If a turn fails, the client reports a problem.
 */

import { NodeClock } from '../../src/base/node/node-clock.ts'
import { NodeNetwork } from '../../src/base/node/node-network.ts'
import { NodeRandom } from '../../src/base/node/node-random.ts'
import { alterConfigs } from '../../src/client/admin/configs.ts'
import { GroupMembership } from '../../src/client/group-membership.ts'
import { deleteGroup } from '../../src/client/groups.ts'
import { KafkaClient } from '../../src/client/kafka-client.ts'
import { Producer } from '../../src/client/producer.ts'
import { createTopics, deleteTopics } from '../../src/client/topics.ts'
import { ApiVersions } from '../../src/protocol/messages/api-versions.ts'
import { Fetch } from '../../src/protocol/messages/fetch.ts'
import { batchOf, fetchOnce, produceOnce } from '../support/clients/partition-requests.ts'
import { RawClient } from '../support/clients/raw-client.ts'
import { sleep } from '../support/harness/process.ts'

const PROBLEMS_MAX = 5
const SESSION_MS = 6_000
/**
 * A group whose second member has disappeared without leaving is deleted this number of turns later. Each
 * turn takes at least half a second, so 41 turns take at least 20 seconds. By then, the member's session has
 * expired, because a session lasts 6 seconds.
 *
 * The number must be one more than a multiple of four. Members disappear in the turns 4, 8, 12 and so on, and
 * old groups are deleted in the turns 45, 49, 53 and so on.
 */
const FORGOTTEN_FOR_TURNS = 41

export class Actor {
  readonly name: string
  readonly problems: string[] = []
  turns = 0
  #isStopping = false
  readonly #running: Promise<void>

  constructor(name: string, everyMs: number, play: (turn: number) => Promise<void>) {
    this.name = name
    this.#running = this.#run(everyMs, play)
  }

  async stop(): Promise<void> {
    this.#isStopping = true
    await this.#running
  }

  async #run(everyMs: number, play: (turn: number) => Promise<void>): Promise<void> {
    while (!this.#isStopping) {
      const nextAt = performance.now() + everyMs
      await play(this.turns++).catch(error => {
        if (this.problems.length < PROBLEMS_MAX) this.problems.push(`${this.name}: ${error}`)
      })
      await sleep(Math.max(1, nextAt - performance.now()))
    }
  }
}

/**
 * Creates a new group in each turn. Two members join the group one after the other, commit an offset and
 * leave. Then the group is deleted.
 *
 * In every fourth group, the second member disappears without leaving. This group is deleted only after the
 * member's session has expired.
 */
export const groups = (port: number, topic: string) =>
  new Actor('groups', 500, turn =>
    // Each member has its own client, and therefore its own connection. The broker answers the second
    // member's JoinGroup request only after the first member has joined again. The first member learns from a
    // heartbeat that it must do so. On a shared connection, the response to this heartbeat would be delayed
    // until the JoinGroup request is answered, because the broker answers the requests of a connection in
    // order.
    withClients(port, [`first-${turn}`, `second-${turn}`], async (client, other) => {
      const group = `group-${turn}`
      const options = { group, topics: [topic], sessionTimeoutMs: SESSION_MS }
      let joining: Promise<unknown> = Promise.resolve()
      const rebalancing = () => {
        joining = first.join()
      }
      const first = new GroupMembership(client, { ...options, rebalancing })
      const second = new GroupMembership(other, options)
      await first.join()
      await second.join()
      await joining
      await first.commit([{ topic, partition: 0, offset: turn }])
      await first.leave()
      if (turn % 4 === 0) return
      await second.leave()
      await remove(client, group)
      if (turn > FORGOTTEN_FOR_TURNS && turn % 4 === 1)
        await remove(client, `group-${turn - FORGOTTEN_FOR_TURNS}`)
    }),
  )

async function remove(client: KafkaClient, group: string): Promise<void> {
  const error = await deleteGroup(client, group)
  if (error) throw new Error(`${group} cannot be deleted: ${error.message}`)
}

/**
 * Creates a topic in each turn, writes records to it with a new producer, changes a setting, and deletes the
 * topic.
 */
export const topics = (port: number) =>
  new Actor('topics', 500, turn =>
    withClients(port, [`maker-${turn}`], async client => {
      const name = `short-lived-${turn}`
      const made = await createTopics(client, [
        { name, partitions: 3, replicationFactor: 1, configs: new Map() },
      ])
      throwFirst(made)
      await client.requireTopic(name)
      const producer = new Producer(client)
      for (let count = 0; count < 30; count++) {
        const record = {
          key: Buffer.from(String(count)),
          value: Buffer.alloc(100),
          headers: [],
          timestamp: Date.now(),
        }
        await producer.send(name, record)
      }
      await producer.flush()
      const change = { operation: 'set', name: 'retention.ms', value: String(60_000 + turn) } as const
      const error = await alterConfigs(client, { type: 'topic', name }, [change])
      if (error) throw error
      throwFirst(await deleteTopics(client, [name]))
    }),
  )

/**
 * Writes a new value to a compacted topic in each turn. There are only 200 keys, so old values are
 * overwritten all the time.
 */
export const keys = (client: RawClient, topic: string) =>
  new Actor('keys', 20, async turn => {
    const { errorCode } = await produceOnce(client, topic, 0, batchOf(5_000, `key ${turn % 200}`))
    if (errorCode !== 0) throw new Error(`Produce answered ${errorCode}`)
  })

/** Starts a new consumer in each turn, which reads the compacted topic from its start. */
export const tableReaders = (port: number, topic: string) =>
  new Actor('table readers', 1_000, async () => {
    const client = await RawClient.connect(port)
    try {
      const { errorCode, records } = await fetchOnce(client, topic, 0, { maxBytes: 8 << 20 })
      const OUT_OF_RANGE = 1
      if (errorCode !== 0 && errorCode !== OUT_OF_RANGE) throw new Error(`Fetch answered ${errorCode}`)
      if (errorCode === 0 && !records) throw new Error('the compacted topic is empty')
    } finally {
      await client.close()
    }
  })

/**
 * Connects about every 20 ms, each time with a new client id, and soon disconnects again. The client
 * disconnects after a response, in the middle of a request, during a waiting fetch, or with an open fetch
 * session.
 */
export const visitors = (port: number, topic: string) =>
  new Actor('visitors', 20, async turn => {
    const client = await RawClient.connect(port)
    const name = `visitor-${turn}`
    const partitions = [{ partition: 0, fetchOffset: 1e12, partitionMaxBytes: 1 << 20 }]
    const session = { sessionEpoch: 0, topics: [{ topic, partitions }], minBytes: 1 }
    await client.request(ApiVersions, 0, {}, name)
    if (turn % 4 === 1) client.send(Buffer.from([0, 0, 1, 0, 0]))
    if (turn % 4 === 2)
      client.tell(Fetch, 11, { ...session, maxWaitMs: 30_000, sessionEpoch: -1, topics: [] })
    if (turn % 4 === 3) await client.request(Fetch, 11, { ...session, maxWaitMs: 0 }, name)
    await client.close()
  })

async function withClients(
  port: number,
  names: readonly string[],
  use: (client: KafkaClient, other: KafkaClient) => Promise<void>,
): Promise<void> {
  const world = {
    clock: new NodeClock({ keepsAlive: true }),
    network: new NodeNetwork(),
    random: new NodeRandom(),
  }
  const bootstrap = [{ host: '127.0.0.1', port }]
  const clients = names.map(clientId => new KafkaClient({ bootstrap, world, clientId, timeoutMs: 30_000 }))
  try {
    await use(clients[0]!, clients.at(-1)!)
  } finally {
    for (const client of clients) await client.close()
  }
}

function throwFirst(outcomes: readonly { error: Error | undefined }[]): void {
  for (const { error } of outcomes) if (error) throw error
}
