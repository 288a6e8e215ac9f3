/**
 * `loggerhead consume --group`: reads the partitions that the group assigns to this member. The command
 * commits the offsets of printed records once a second and whenever the assignment changes. Before it exits,
 * it leaves the group.
 *
 * If the group has no committed offset for a partition, the partition is read from the offset that `--offset`
 * names.
 */
import type { Timer } from '../../base/clock.ts'
import type { AssignorName } from '../../client/assignors.ts'
import { GroupMembership } from '../../client/group-membership.ts'
import { fetchCommitted, type PartitionOffset } from '../../client/group-offsets.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { PartitionFetcher, type ReadPosition } from '../../client/partition-fetcher.ts'
import { type TopicPartition, topicPartitionKey } from '../../client/topic-partition.ts'
import { KafkaError } from '../../protocol/errors.ts'
import type { Terminal } from '../terminal.ts'
import { requireTopics } from '../topic-names.ts'
import type { Consumption } from './consume-partitions.ts'
import { RecordPrinter } from './record-printer.ts'
import { readPositions } from './resolve-offsets.ts'

/** The options for reading as a member of a group. */
export interface GroupConsumption extends Consumption {
  readonly group: string
  readonly assignor: AssignorName
}

const COMMIT_EVERY_MS = 1_000

/**
 * The errors that the broker returns if a commit comes too late, because the group has rebalanced. The
 * partitions may now belong to other members. These members begin at the last committed offsets, so they read
 * some of the printed records again.
 */
const overtaken = new Set(['UNKNOWN_MEMBER_ID', 'ILLEGAL_GENERATION', 'REBALANCE_IN_PROGRESS'])

/**
 * Prints records until the limit or the end of the range is reached, or until the user presses Ctrl-C. Then
 * commits the offsets and leaves the group.
 */
export async function consumeAsMember(
  client: KafkaClient,
  terminal: Terminal,
  consumption: GroupConsumption,
): Promise<void> {
  const { topics, regex, group, assignor } = consumption
  const views = await requireTopics(client, topics, { regex })
  const session = new GroupSession(client, terminal, consumption)
  const member = new GroupMembership(client, {
    group,
    topics: views.map(({ name }) => name),
    assignor,
    rebalancing: () => session.interruptReading(),
  })
  const stopListening = terminal.onInterrupt(() => session.end())
  try {
    while (!session.isOver) await session.read(member, await member.join())
  } finally {
    stopListening()
    session.close()
    await member.leave()
  }
}

class GroupSession {
  readonly #client: KafkaClient
  readonly #terminal: Terminal
  readonly #consumption: GroupConsumption
  readonly #printer: RecordPrinter
  readonly #uncommitted = new Map<string, PartitionOffset>()
  #reader: PartitionFetcher | undefined
  #isOver = false
  #isRebalancing = false

  constructor(client: KafkaClient, terminal: Terminal, consumption: GroupConsumption) {
    this.#client = client
    this.#terminal = terminal
    this.#consumption = consumption
    this.#printer = new RecordPrinter(terminal, client.clock, consumption)
  }

  /** Whether the command has finished reading. If so, the member does not join the group again. */
  get isOver(): boolean {
    return this.#isOver
  }

  /** Reads the assigned partitions until the command has finished reading, or until the group rebalances. */
  async read(member: GroupMembership, assigned: readonly TopicPartition[]): Promise<void> {
    this.#isRebalancing = false
    const positions = await this.#positionsOf(assigned)
    if (this.#isOver) return
    // A member without partitions waits for the next assignment.
    if (positions.length === 0 && this.#consumption.follow) await this.#idle()
    else await this.#print(member, positions)
    await this.#commit(member)
    if (!this.#isRebalancing) this.#isOver = true
  }

  /** Stops reading because the group rebalances. Another member may get the partitions. */
  interruptReading(): void {
    this.#isRebalancing = true
    this.#reader?.stop()
    this.#wake()
  }

  end(): void {
    this.#isOver = true
    this.#reader?.stop()
    this.#wake()
  }

  close(): void {
    this.#printer.end()
  }

  #wake = () => {}

  async #idle(): Promise<void> {
    if (this.#isRebalancing) return
    await new Promise<void>(resolve => {
      this.#wake = resolve
    })
  }

  async #print(member: GroupMembership, positions: readonly ReadPosition[]): Promise<void> {
    const { reading } = this.#consumption
    // On a shared connection, heartbeats and commits would time out behind a fetch with a long wait.
    const own = reading.maxWaitMs === undefined ? undefined : this.#client.clone()
    this.#reader = new PartitionFetcher(own ?? this.#client, positions, {
      ...reading,
      ownsClient: own !== undefined,
    })
    // The group may have started to rebalance while the start offsets were being looked up.
    if (this.#isRebalancing || this.#isOver) return
    // A timer commits, because the next batch may never come.
    let timer: Timer | undefined
    let commits = Promise.resolve()
    const commitInTurn = () => {
      timer = undefined
      commits = commits.then(() => this.#commit(member))
      // A failure ends the loop below, and is thrown after it.
      commits.catch(() => this.#reader?.stop())
    }
    try {
      for await (const batch of this.#reader.batches()) {
        const { topic, partition } = batch
        const offset = await this.#printer.print(batch)
        this.#uncommitted.set(topicPartitionKey(batch), { topic, partition, offset })
        if (this.#printer.isDone) this.#isOver = true
        if (this.#isOver) return
        timer ??= this.#client.clock.after(COMMIT_EVERY_MS, commitInTurn, 'consume-commit')
      }
    } finally {
      timer?.cancel()
      await own?.close()
      // Otherwise, an older commit could arrive after the last one.
      await commits
    }
  }

  async #commit(member: GroupMembership): Promise<void> {
    const offsets = [...this.#uncommitted.values()]
    this.#uncommitted.clear()
    try {
      await member.commit(offsets)
    } catch (error) {
      if (!(error instanceof KafkaError) || !overtaken.has(error.error)) throw error
      this.#terminal.note(`${offsets.length} offsets were not committed because the group rebalanced`)
      this.interruptReading()
    }
  }

  async #positionsOf(assigned: readonly TopicPartition[]): Promise<ReadPosition[]> {
    if (assigned.length === 0) return []
    const committed = await fetchCommitted(this.#client, this.#consumption.group, assigned)
    const offsets = new Map(committed.map(one => [topicPartitionKey(one), one.offset]))
    const positions = await readPositions(this.#client, this.#terminal, assigned, this.#consumption)
    return positions.map(position => ({
      ...position,
      offset: offsets.get(topicPartitionKey(position)) ?? position.offset,
    }))
  }
}
