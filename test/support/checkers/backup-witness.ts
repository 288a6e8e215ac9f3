/**
 * Clients that write while a backup is made, live through its restore, and then say what is wrong.
 *
 * - A chain of writes shows whether the backup is of one moment. Each write waits for the one before it, and
 *   they go round several partitions and the offsets of a group. So a backup must have no hole in the chain.
 * - Transactions write the same value to two topics, with both versions of the protocol.
 * - Numbers that are drawn after a restore must be above all that were drawn before.
 */
import { pause } from '../../../src/base/clock.ts'
import { errorOf, requireSuccess } from '../../../src/client/error-response.ts'
import { commitOffsets, fetchCommitted } from '../../../src/client/group-offsets.ts'
import type { KafkaClient } from '../../../src/client/kafka-client.ts'
import { OffsetSpec, requireOffsets } from '../../../src/client/offsets.ts'
import { PartitionFetcher } from '../../../src/client/partition-fetcher.ts'
import { Producer } from '../../../src/client/producer.ts'
import { createTopics } from '../../../src/client/topics.ts'
import { KafkaError } from '../../../src/protocol/errors.ts'
import { InitProducerId } from '../../../src/protocol/messages/init-producer-id.ts'
import { JoinGroup } from '../../../src/protocol/messages/join-group.ts'
import { LeaveGroup } from '../../../src/protocol/messages/leave-group.ts'
import { Metadata } from '../../../src/protocol/messages/metadata.ts'
import { TransactionalClient } from '../clients/transactional-client.ts'

const CHAIN = 'witness-chain'
const PAIR = ['witness-a', 'witness-c'] as const
const PROBE = 'witness-probe'
const CHAIN_PARTITIONS = 3
/** One round of the chain writes to each partition, and then commits an offset. */
const ROUND = CHAIN_PARTITIONS + 1
const PROTOCOLS = ['old', 'new'] as const
const SETTLE_MS = 30_000

/** The writes that were acknowledged when a backup began. */
export interface Promised {
  readonly links: number
  readonly transactions: readonly string[]
}

export type Numbers = Readonly<Record<string, number>>

export class BackupWitness {
  readonly #client: KafkaClient
  /** Time between two writes of a client. */
  readonly #restMs: number
  #links = 0
  readonly #committed: string[] = []
  #isStopped = false
  #running: Promise<unknown> | undefined
  /** The greatest numbers that were drawn so far. */
  #drawn: Numbers = {}
  /** Producers that have written the first half of a transaction. */
  #halfway: TransactionalClient[] = []

  constructor(client: KafkaClient, restMs = 0) {
    this.#client = client
    this.#restMs = restMs
  }

  /** Creates the topics, and begins to write. */
  async start(): Promise<void> {
    const topics = [CHAIN, ...PAIR, PROBE].map(name => {
      const partitions = name === CHAIN ? CHAIN_PARTITIONS : 1
      return { name, partitions, replicationFactor: -1, configs: new Map<string, string>() }
    })
    await this.#insist(async () => {
      for (const { error } of await createTopics(this.#client, topics))
        if (error && error.error !== 'TOPIC_ALREADY_EXISTS') throw error
      for (const { name } of topics) await this.#client.requireTopic(name)
    })
    await this.drawNumbers() // so that the backup has the group and the transactional ids
    this.#running = Promise.all([this.#writeChain(), ...PROTOCOLS.map(one => this.#writeTransactions(one))])
    this.#running.catch(() => {}) // `stop` reports it
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await this.#running
  }

  get promised(): Promised {
    return { links: this.#links, transactions: [...this.#committed] }
  }

  /**
   * Draws a number of each kind, and returns those that are not above the earlier ones. `more` are numbers
   * that the caller has drawn. A leader epoch need not grow, unless `isAfterLoss`.
   */
  async drawNumbers(more: Numbers = {}, isAfterLoss = false): Promise<string[]> {
    const numbers: Numbers = {
      'producer id': await this.#insist(() => this.#drawProducerId()),
      generation: await this.#insist(() => this.#drawGeneration()),
      offset: await this.#insist(() => this.#write(PROBE, 0, 'probe')),
      'leader epoch': await this.#insist(() => this.#drawLeaderEpoch()),
      ...more,
    }
    const before = this.#drawn
    this.#drawn = numbers
    for (const protocol of PROTOCOLS)
      await this.#insist(() => this.#transactional('halfway', protocol).start())
    return Object.entries(numbers)
      .filter(([name, value]) => isAfterLoss && value <= (before[name] ?? -1))
      .map(([name, value]) => `the ${name} is ${value}, and was ${before[name]} in the lost time`)
  }

  /** Begins transactions that their producers try to complete after the restore. */
  async beginTransactions(): Promise<void> {
    this.#halfway = []
    for (const protocol of PROTOCOLS) {
      await this.#insist(async () => {
        const producer = this.#transactional('halfway', protocol)
        await producer.start()
        await producer.send({ topic: PAIR[0], partition: 0 }, [Buffer.from(`halfway ${protocol}`)])
        this.#halfway.push(producer)
      })
    }
  }

  /** Returns what is wrong after a restore. `more` is as in `drawNumbers`. */
  async findFaults(promised: Promised, more: Numbers = {}): Promise<string[]> {
    const faults = await this.#findChainFaults(promised)
    const position = this.#drawn.offset! + 1
    faults.push(...(await this.#completeTransactions()), ...(await this.drawNumbers(more, true)))
    const next = await this.#insist(() => this.#read(PROBE, 0, position))
    if (next.length !== 1)
      faults.push(`a consumer that goes on at offset ${position} gets ${next.length} records`)
    const [a, c] = await Promise.all(PAIR.map(topic => this.#insist(() => this.#read(topic, 0))))
    const halves = new Set(a).symmetricDifference(new Set(c))
    if (halves.size > 0) faults.push(`only one topic has the transactions ${[...halves].join(', ')}`)
    const lost = new Set(promised.transactions).difference(new Set(a))
    if (lost.size > 0) faults.push(`${lost.size} transactions from before the backup are lost`)
    return faults
  }

  async #findChainFaults({ links }: Promised): Promise<string[]> {
    const found = new Set<number>()
    for (let partition = 0; partition < CHAIN_PARTITIONS; partition++)
      for (const value of await this.#insist(() => this.#read(CHAIN, partition))) found.add(Number(value))
    const [committed] = await this.#insist(() => fetchCommitted(this.#client, CHAIN))
    for (let link = ROUND - 1; link <= Number(committed?.metadata ?? -1); link += ROUND) found.add(link)
    let hole = 0
    while (found.has(hole)) hole++
    if (hole < found.size) return [`write ${hole} is missing, but write ${Math.max(...found)} is there`]
    return hole < links ? [`write ${hole} is missing, although ${links} were made before the backup`] : []
  }

  /**
   * Lets the producers go on whose first half is lost. Before that, as many others register as make the epoch
   * that of the lost time, unless it has jumped.
   */
  async #completeTransactions(): Promise<string[]> {
    const faults: string[] = []
    for (const producer of this.#halfway.splice(0)) {
      const { protocol } = producer
      const complete = async () => {
        await producer.send({ topic: PAIR[1], partition: 0 }, [Buffer.from(`halfway ${protocol}`)])
        await producer.end(true)
        faults.push(`a producer with the ${protocol} protocol has committed half of a transaction`)
      }
      for (let registered = 0; registered < 3; registered++) {
        await this.#insist(() => this.#transactional('halfway', protocol).start())
        await complete().catch(error => {
          if (!(error instanceof KafkaError)) throw error
        })
      }
    }
    return faults
  }

  async #writeChain(): Promise<void> {
    let producer = new Producer(this.#client)
    const writeLink = async (link: number) => {
      const partition = link % ROUND
      if (partition === CHAIN_PARTITIONS)
        return commitOffsets(this.#client, CHAIN, [
          { topic: CHAIN, partition: 0, offset: 0, metadata: String(link) },
        ])
      await this.#send(producer, CHAIN, partition, String(link)).catch(error => {
        producer = new Producer(this.#client)
        throw error
      })
    }
    for (; !this.#isStopped; await pause(this.#client.clock, this.#restMs)) {
      await this.#insist(() => writeLink(this.#links))
      this.#links++
    }
  }

  async #writeTransactions(protocol: (typeof PROTOCOLS)[number]): Promise<void> {
    let producer: TransactionalClient | undefined
    for (let number = 0; !this.#isStopped; number++) {
      const value = `${protocol} ${number}`
      try {
        if (!producer) {
          producer = this.#transactional('steady', protocol)
          await producer.start()
        }
        for (const topic of PAIR) await producer.send({ topic, partition: 0 }, [Buffer.from(value)])
        await producer.end(true)
        this.#committed.push(value)
      } catch {
        producer = undefined
      }
      await pause(this.#client.clock, producer ? this.#restMs : 100)
    }
    await this.#insist(() => this.#transactional('steady', protocol).start()) // aborts what is open
  }

  #transactional(name: string, protocol: (typeof PROTOCOLS)[number]): TransactionalClient {
    const transactionalId = `witness-${name}-${protocol}`
    const times = { transactionTimeoutMs: 600_000, requestTimeoutMs: 5_000 }
    return new TransactionalClient(this.#client, { transactionalId, protocol, ...times })
  }

  /** Writes a record with a new producer, and returns its offset. */
  async #write(topic: string, partition: number, value: string): Promise<number> {
    let offset = -1
    const delivered = ({ baseOffset }: { baseOffset: number }) => {
      offset = baseOffset
    }
    await this.#send(new Producer(this.#client, { delivered }), topic, partition, value)
    return offset
  }

  async #send(producer: Producer, topic: string, partition: number, value: string): Promise<void> {
    const timestamp = this.#client.clock.wall()
    await producer.send(topic, { key: null, value: Buffer.from(value), headers: [], timestamp, partition })
    await producer.flush()
  }

  /**
   * Returns the values that a consumer with isolation level read_committed gets. Throws while some are open.
   */
  async #read(topic: string, partition: number, offset = 0): Promise<string[]> {
    const places = [{ topic, partition }]
    const [endOffset] = await requireOffsets(this.#client, places, OffsetSpec.END)
    const [stable] = await requireOffsets(this.#client, places, OffsetSpec.END, 'read-committed')
    if (stable! < endOffset!) throw new Error(`${topic} has an open transaction at offset ${stable}`)
    const positions = [{ topic, partition, offset, endOffset: endOffset! }]
    const values: string[] = []
    for await (const { records } of new PartitionFetcher(this.#client, positions, {
      isolation: 'read-committed',
    }).batches())
      values.push(...records.map(({ value }) => String(value)))
    return values
  }

  async #drawProducerId(): Promise<number> {
    const request = { transactionalId: null, transactionTimeoutMs: 0 }
    const { errorCode, producerId } = await (await this.#client.toAny()).request(InitProducerId, request)
    requireSuccess(errorCode)
    return producerId
  }

  async #drawGeneration(): Promise<number> {
    const protocols = [{ name: 'none', metadata: Buffer.alloc(0) }]
    const times = { sessionTimeoutMs: 6_000, rebalanceTimeoutMs: 1_000 }
    const join = { groupId: PROBE, memberId: '', protocolType: 'witness', protocols, ...times }
    const errorIn = ({ errorCode }: { errorCode: number }) => errorOf(errorCode)
    const client = this.#client
    const { memberId, generationId } = await client.askCoordinator(PROBE, JoinGroup, join, errorIn, {
      version: 3,
    })
    await client.askCoordinator(PROBE, LeaveGroup, { groupId: PROBE, memberId }, errorIn, { version: 2 })
    return generationId
  }

  async #drawLeaderEpoch(): Promise<number> {
    const { topics } = await (await this.#client.toAny()).request(Metadata, { topics: [{ name: PROBE }] })
    const { errorCode, leaderEpoch } = topics[0]!.partitions[0]!
    requireSuccess(errorCode)
    return leaderEpoch
  }

  /** Repeats an attempt whatever its error, because brokers come and go. */
  async #insist<T>(attempt: () => Promise<T>): Promise<T> {
    const { clock } = this.#client
    const end = clock.mono() + SETTLE_MS
    for (;;) {
      try {
        return await attempt()
      } catch (error) {
        if (clock.mono() > end) throw error
        await pause(clock, 100)
      }
    }
  }
}
