/**
 * Runs the only member of a consumer group. The member joins the group, reads its partitions and commits
 * offsets. After a crash of the broker, it joins again.
 *
 * Unlike the members of `ClassicGroup`, it uses the tests' own encoder, and keeps its id after an error.
 */

import {
  apiKey,
  committedOffset,
  fetch,
  findCoordinator,
  joinGroup,
  type Membership,
  syncGroup,
  type TopicPartition,
} from '../support/clients/requests.ts'
import { Connection, readBatches, Writer } from '../support/clients/wire.ts'
import type { Endpoint } from '../support/harness/broker.ts'
import { sleep } from '../support/harness/process.ts'
import type { RecordChecker } from '../workloads/records/checker.ts'
import type { GroupChecker } from '../workloads/records/group-checker.ts'
import { entryOf } from '../workloads/records/values.ts'

const unknownMember = 25

interface Progress extends TopicPartition {
  /** The next offset to read. */
  offset: number
}

export class GroupMember {
  readonly group: string
  readonly #endpoint: Endpoint
  readonly #partitions: readonly TopicPartition[]
  readonly #records: RecordChecker
  readonly #checker: GroupChecker
  #membership: Membership | undefined
  #isStopping = false
  #connection: Connection | undefined
  #running: Promise<void> | undefined

  constructor(
    endpoint: Endpoint,
    group: string,
    partitions: readonly TopicPartition[],
    records: RecordChecker,
  ) {
    this.group = group
    this.#endpoint = endpoint
    this.#partitions = partitions
    this.#records = records
    this.#checker = records.addGroup(group)
  }

  get commits(): number {
    return this.#checker.commits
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
    while (!this.#isStopping) {
      await this.#runConnection().catch(() => sleep(20))
    }
  }

  async #runConnection(): Promise<void> {
    const connection = await Connection.open(this.#endpoint.host, this.#endpoint.port)
    this.#connection = connection
    try {
      if ((await findCoordinator(connection, this.group)) !== 0) throw new Error('no coordinator')
      this.#membership = await this.#join(connection)
      this.#checker.assign(this.#committer, this.#partitions)
      const resumed = await this.#fetchCommitted(connection)
      while (!this.#isStopping) {
        for (const progress of resumed) await this.#readAndCommit(connection, progress)
        await sleep(5)
      }
    } finally {
      connection.close()
    }
  }

  get #committer() {
    return { memberId: this.#membership!.memberId, generationId: this.#membership!.generation }
  }

  async #fetchCommitted(connection: Connection): Promise<Progress[]> {
    const checkAnswer = this.#checker.ask()
    const found: Progress[] = []
    for (const target of this.#partitions) {
      const { errorCode, offset } = await committedOffset(connection, this.group, target)
      if (errorCode !== 0) throw new Error(`OffsetFetch answered ${errorCode}`)
      found.push({ ...target, offset })
    }
    checkAnswer(found)
    return found.map(place => ({ ...place, offset: Math.max(0, place.offset) }))
  }

  async #readAndCommit(connection: Connection, progress: Progress): Promise<void> {
    const { errorCode, bytes } = await fetch(connection, progress, progress.offset)
    if (errorCode !== 0) throw new Error(`Fetch answered ${errorCode}`)
    const fresh = readBatches(bytes).filter(({ offset }) => offset >= progress.offset)
    if (fresh.length === 0) return
    progress.offset = this.#records.partition(progress).read(this.group, progress.offset, fresh.map(entryOf))
    const accept = this.#checker.commit([progress], this.#committer)
    const refusal = await this.#commit(connection, progress)
    if (refusal !== 0) throw new Error(`OffsetCommit answered ${refusal}`)
    accept()
  }

  async #commit(connection: Connection, { topic, partition, offset }: Progress): Promise<number> {
    const { generation, memberId } = this.#membership!
    const body = new Writer().string(this.group).int32(generation).string(memberId).int64(-1)
    body.int32(1).string(topic).int32(1).int32(partition).int64(offset).string('')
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
    for (let memberId = this.#membership?.memberId ?? ''; ;) {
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
