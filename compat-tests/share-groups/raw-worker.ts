/**
 * Plays a share consumer towards the leader of the topic `a`, one request at a time, on a connection of its
 * own. It counts the epochs of its session, but a scenario can replace any field, and so break the rules.
 *
 * A response becomes one line. `0-4 5#2` means that the worker has acquired the offsets 0 to 4 for the first
 * time, and 5 for the second time. Neighbours with the same count are joined, because a broker may cut them
 * anywhere. An acknowledgement is a text such as `accept 0-4`, or `accept,release 5-6` with a type for each.
 */
import { ShareAcknowledge, ShareFetch } from '../../src/protocol/messages/index.ts'
import { baseOffsetOf, batchPositions, lastOffsetOf } from '../../src/protocol/record-batch.ts'
import type { DecodedResponseOf, EncodableRequestOf } from '../../src/protocol/schema.ts'
import { RawClient } from '../../test/support/clients/raw-client.ts'
import { sleep, until } from '../../test/support/harness/process.ts'
import { type Admin, nameOf } from '../group-protocols/admin.ts'
import { recordsIn } from './queue.ts'

export interface Fetching extends Partial<EncodableRequestOf<typeof ShareFetch>> {
  acks?: readonly string[]
  partitions?: readonly number[]
  topicId?: string
  version?: number
}

type Fetched = DecodedResponseOf<typeof ShareFetch>
type Acquired = Fetched['responses'][number]['partitions'][number]['acquiredRecords'][number]

const types = ['gap', 'accept', 'release', 'reject', 'renew', 'unknown']

/** The fields of a fetch that acquires exactly `count` records, if there are that many. */
export const exactly = (count: number): Fetching => ({ maxRecords: count, shareAcquireMode: 1 })

function parseAck(text: string) {
  const [names, range] = text.split(' ')
  const [firstOffset, lastOffset = firstOffset] = range!.split('-').map(Number) as [number, number?]
  const acknowledgeTypes = names!.split(',').flatMap(name => (name ? [types.indexOf(name)] : []))
  return { firstOffset, lastOffset, acknowledgeTypes }
}

const span = (first: number, last: number) => (first === last ? `${first}` : `${first}-${last}`)

function rangesText(ranges: readonly Acquired[]): string {
  const joined: Acquired[] = []
  for (const range of ranges) {
    const last = joined.at(-1)
    if (last?.lastOffset === range.firstOffset - 1 && last.deliveryCount === range.deliveryCount)
      joined[joined.length - 1] = { ...last, lastOffset: range.lastOffset }
    else joined.push(range)
  }
  const texts = joined.map(one => `${span(one.firstOffset, one.lastOffset)}#${one.deliveryCount}`)
  return texts.join(' ').replaceAll(/#1\b/g, '') || 'nothing'
}

export class Worker {
  readonly #admin: Admin
  readonly id: string
  #client: Promise<RawClient> | undefined
  epoch = 0
  last!: Fetched

  constructor(admin: Admin, id: string) {
    this.#admin = admin
    this.id = id
    admin.cleanups.push(() => this.disconnect())
  }

  /** The partitions in the last response to a fetch. */
  get partitions() {
    const all = this.last.responses.flatMap(({ partitions }) => partitions)
    return all.sort((a, b) => a.partitionIndex - b.partitionIndex)
  }

  get acquired(): Acquired[] {
    return this.partitions.flatMap(({ acquiredRecords }) => acquiredRecords)
  }

  /** The batches in the last response, such as `0-4 5-9`. */
  get batches(): string {
    const bytes = this.partitions[0]!.records!
    return Array.from(batchPositions(bytes), at =>
      span(baseOffsetOf(bytes, at), lastOffsetOf(bytes, at)),
    ).join(' ')
  }

  /** The offsets of the records that a client would hand to its application. */
  get delivered(): number[] {
    return this.partitions
      .flatMap(({ records }) => recordsIn(records).map(({ offset }) => offset))
      .filter(offset => this.acquired.some(one => one.firstOffset <= offset && offset <= one.lastOffset))
  }

  /** Sends one fetch, which waits only briefly. */
  async fetch({ version = 2, ...fields }: Fetching = {}): Promise<string> {
    const usual = { maxWaitMs: 50, minBytes: 1, maxRecords: 500, batchSize: 500, forgottenTopicsData: [] }
    const request = { ...usual, ...this.#request(fields) }
    this.last = await (await this.#connect()).request(ShareFetch, version, request)
    if (this.last.errorCode !== 0) return `all: ${nameOf(this.last)}`
    this.epoch = request.shareSessionEpoch + 1
    const errors = this.partitions.flatMap(one => [
      ...(one.errorCode === 0 ? [] : [nameOf(one)]),
      ...(one.acknowledgeErrorCode === 0 ? [] : [`acks: ${nameOf({ errorCode: one.acknowledgeErrorCode })}`]),
    ])
    return [...errors, rangesText(this.acquired)].join(', ')
  }

  /** Fetches until the worker has acquired something. */
  take(fields: Fetching = {}): Promise<string> {
    const hasTaken = async () => {
      const line = await this.fetch({ maxWaitMs: 500, ...fields })
      return this.acquired.length > 0 && line
    }
    return until(`records for ${this.id}`, hasTaken, 30_000, 1)
  }

  ack = (...acks: string[]) => this.acknowledge({ acks })

  async acknowledge({ version = 2, ...fields }: Fetching): Promise<string> {
    const request = this.#request(fields)
    const answer = await (await this.#connect()).request(ShareAcknowledge, version, request)
    if (answer.errorCode !== 0) return `all: ${nameOf(answer)}`
    this.epoch = request.shareSessionEpoch + 1
    return answer.responses.flatMap(({ partitions }) => partitions.map(nameOf)).join(' ') || 'no partitions'
  }

  /** Acknowledges all that the last fetch has acquired. Offsets without a record are gaps. */
  finish(type: string): Promise<string> {
    const { delivered } = this
    const acks = this.acquired.map(({ firstOffset, lastOffset }) => {
      const offsets = Array.from({ length: lastOffset - firstOffset + 1 }, (_, at) => firstOffset + at)
      return `${offsets.map(offset => (delivered.includes(offset) ? type : 'gap'))} ${firstOffset}-${lastOffset}`
    })
    return this.acknowledge({ acks })
  }

  /** Closes the session. */
  close = (...acks: string[]) => this.acknowledge({ acks, shareSessionEpoch: -1 })

  /** Closes the connection. The next request opens another one. */
  async disconnect(): Promise<void> {
    await (await this.#client)?.close()
    this.#client = undefined
    this.epoch = 0
  }

  /** Disconnects as the last worker of the group. Apache Kafka unloads the partition a little later. */
  async quit(): Promise<void> {
    await this.disconnect()
    if (this.#admin.broker.kind === 'kafka') await sleep(1_000)
  }

  #connect(): Promise<RawClient> {
    this.#client ??= RawClient.connect(this.#admin.broker.port, this.#admin.broker.host)
    return this.#client
  }

  #request({ acks = [], partitions = [0], topicId = this.#admin.topicId('a'), ...fields }: Fetching) {
    const acknowledgementBatches = acks.map(parseAck)
    const topic = {
      topicId,
      partitions: partitions.map(partitionIndex => ({ partitionIndex, acknowledgementBatches })),
    }
    const session = { groupId: this.#admin.group, memberId: this.id, shareSessionEpoch: this.epoch }
    return { ...session, topics: [topic], ...fields }
  }
}
