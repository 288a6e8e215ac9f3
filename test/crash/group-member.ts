/**
 * Runs the only member of a consumer group. The member joins the group, reads its partitions and commits
 * offsets. After a crash of the broker, it joins again.
 *
 * The member records which commits the broker has acknowledged. After a crash, the committed offset of each
 * partition must be the last acknowledged one. A later offset is also allowed if its commit was in progress.
 */

import {
  apiKey,
  committedOffset,
  fetch,
  findCoordinator,
  joinGroup,
  type Membership,
  syncGroup,
} from '../support/clients/requests.ts'
import { Connection, readBatches, Writer } from '../support/clients/wire.ts'
import type { Endpoint } from '../support/harness/broker.ts'
import { sleep } from '../support/harness/process.ts'
import type { Ledger } from './ledger.ts'
import { numberIn } from './numbered-producer.ts'

const unknownMember = 25

interface Progress {
  ledger: Ledger
  /** The next offset to read. It is undefined until the committed offset has been fetched. */
  position: number | undefined
  tried: number
  acknowledged: number
}

export class GroupMember {
  readonly problems: string[] = []
  readonly group: string
  readonly #endpoint: Endpoint
  readonly #topic: string
  readonly #progress: Progress[]
  #membership: Membership | undefined
  #isStopping = false
  #connection: Connection | undefined
  #running: Promise<void> | undefined
  #commits = 0

  constructor(endpoint: Endpoint, group: string, topic: string, ledgers: readonly Ledger[]) {
    this.group = group
    this.#endpoint = endpoint
    this.#topic = topic
    this.#progress = ledgers.map(ledger => ({ ledger, position: undefined, tried: 0, acknowledged: 0 }))
  }

  get commits(): number {
    return this.#commits
  }

  start(): void {
    this.#running = this.#run()
  }

  async stop(): Promise<void> {
    this.#isStopping = true
    await this.#running
  }

  /** Stops the member and closes its connection, without waiting for responses. */
  abandon(): void {
    this.#isStopping = true
    this.#connection?.close()
  }

  async #run(): Promise<void> {
    while (!this.#isStopping && this.problems.length === 0) {
      await this.#runConnection().catch(() => sleep(20))
    }
  }

  async #runConnection(): Promise<void> {
    const connection = await Connection.open(this.#endpoint.host, this.#endpoint.port)
    this.#connection = connection
    try {
      if ((await findCoordinator(connection, this.group)) !== 0) throw new Error('no coordinator')
      this.#membership = await this.#join(connection)
      for (const progress of this.#progress) await this.#resume(connection, progress)
      while (!this.#isStopping) {
        for (const progress of this.#progress) await this.#readAndCommit(connection, progress)
        await sleep(5)
      }
    } finally {
      connection.close()
    }
  }

  /**
   * Continues to read from the committed offset. Before that, checks that the broker has not lost an
   * acknowledged commit.
   */
  async #resume(connection: Connection, progress: Progress): Promise<void> {
    const { partition } = progress.ledger
    const { errorCode, offset } = await committedOffset(connection, this.group, {
      topic: this.#topic,
      partition,
    })
    if (errorCode !== 0) throw new Error(`OffsetFetch answered ${errorCode}`)
    const committed = Math.max(0, offset)
    if (committed < progress.acknowledged || committed > progress.tried)
      this.problems.push(
        `${this.group}: the offset of partition ${partition} is ${committed}, ` +
          `acknowledged was ${progress.acknowledged}, last tried ${progress.tried}`,
      )
    progress.position = committed
    progress.acknowledged = committed
  }

  async #readAndCommit(connection: Connection, progress: Progress): Promise<void> {
    const target = { topic: this.#topic, partition: progress.ledger.partition }
    const { errorCode, bytes } = await fetch(connection, target, progress.position!)
    if (errorCode !== 0) throw new Error(`Fetch answered ${errorCode}`)
    const fresh = readBatches(bytes).filter(({ offset }) => offset >= progress.position!)
    const last = fresh.at(-1)
    if (!last) return
    progress.ledger.show(numberIn(last.value))
    progress.position = last.offset + 1
    progress.tried = Math.max(progress.tried, progress.position)
    const refusal = await this.#commit(connection, target.partition, progress.position)
    if (refusal !== 0) throw new Error(`OffsetCommit answered ${refusal}`)
    progress.acknowledged = progress.position
    this.#commits++
  }

  async #commit(connection: Connection, partition: number, offset: number): Promise<number> {
    const { generation, memberId } = this.#membership!
    const body = new Writer().string(this.group).int32(generation).string(memberId).int64(-1)
    body.int32(1).string(this.#topic).int32(1).int32(partition).int64(offset).string('')
    const answer = await connection.request(apiKey.offsetCommit, 2, body.done())
    answer.int32()
    answer.string()
    answer.int32()
    answer.int32()
    return answer.int16()
  }

  /**
   * Joins the group with the previous member id, as clients do. If the broker no longer knows this id, joins
   * again without an id and gets a new one.
   */
  async #join(connection: Connection): Promise<Membership> {
    for (let memberId = this.#membership?.memberId ?? ''; ; ) {
      const { errorCode, ...membership } = await joinGroup(connection, this.group, memberId)
      if (errorCode === unknownMember) {
        memberId = ''
        continue
      }
      if (errorCode !== 0) throw new Error(`JoinGroup answered ${errorCode}`)
      const synced = await syncGroup(connection, this.group, membership)
      if (synced !== 0) throw new Error(`SyncGroup answered ${synced}`)
      return membership
    }
  }
}
