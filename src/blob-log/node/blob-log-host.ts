/**
 * The blob logs on one broker. This opens the replicas that the broker has, serves the calls of others,
 * and has the `BlobLogs` of each service. It is loaded with the first of them.
 *
 * Invariant: few bytes of calls are on their way to a broker at any time. They share a link with Raft, whose
 * messages must not wait for them.
 */

import { BufferPool } from '../../base/buffer-pool.ts'
import { SchedulingGroup } from '../../base/scheduling/scheduling-group.ts'
import { KeyedSemaphore, Semaphore } from '../../base/semaphore.ts'
import type { TopicImage } from '../../cluster/metadata/metadata-image.ts'
import { nodesOf } from '../../cluster/metadata/metadata-image.ts'
import type { Partition } from '../../cluster/partitions/partition.ts'
import { isMajority } from '../../cluster/raft/voters.ts'
import { nodeOf } from '../../cluster/replica/replica-id.ts'
import { NotAppliedError, rethrowAsNotApplied } from '../../protocol/call-error.ts'
import { KafkaError } from '../../protocol/errors.ts'
import type { PeerMethod } from '../../protocol/peer-method.ts'
import type { InternalTopic, StateMachine } from '../../state-machines/internal-topic.ts'
import type { PartitionReplicatedLog } from '../../state-machines/partition-replicated-log.ts'
import type { ReplicatedLog } from '../../state-machines/replicated-log.ts'
import type { BlobLog, BlobLogs, BlobMachine } from '../blob-log.ts'
import { BlobReplica } from '../blob-replica.ts'
import { blobMethods } from '../calls.ts'
import type { BlobDiskSpace } from '../command-runner.ts'
import { CommandTickets } from '../receipts.ts'
import { BlobClient, type BlobRoutes } from './blob-client.ts'
import { BlobEngines } from './blob-engines.ts'
import type { BlobNodeContext } from './blob-node-context.ts'
import { FullFollower } from './full-follower.ts'
import { type BlobOwner, HostedBlobReplica } from './hosted-blob-replica.ts'

/** The memory for batches that is kept for reuse. */
const POOL_BYTES = 8 << 20
const LISTINGS_MAX = 4
/** Far more than Node's thread pool runs at a time, so the disk stays busy. */
const READS_MAX = 64
/** The bytes of the calls to one broker that have no answer. */
const WINDOW_BYTES = 2 << 20

export class BlobLogHost {
  readonly #context: BlobNodeContext
  readonly #engines: BlobEngines
  readonly #pool = new BufferPool(POOL_BYTES)
  readonly #listingSlots = new Semaphore(LISTINGS_MAX)
  #listingTurns: SchedulingGroup | undefined
  readonly #readSlots = new Semaphore(READS_MAX)
  /** By the id of their topic. */
  readonly #hosted = new Map<string, HostedBlobReplica>()
  readonly #routes: BlobRoutes

  constructor(context: BlobNodeContext) {
    this.#context = context
    this.#engines = new BlobEngines(context)
    this.#routes = {
      local: topicId => this.#hosted.get(topicId)?.upToDate,
      windows: new KeyedSemaphore(WINDOW_BYTES),
      tickets: new CommandTickets(context.random),
    }
    this.#handle(blobMethods.write, (hosted, command) => hosted.write(command))
    this.#handle(blobMethods.read, (hosted, query) => hosted.read(query))
    this.#handle(blobMethods.openReader, (hosted, id) => hosted.openReader(id))
    this.#handle(blobMethods.closeReader, (hosted, id) => hosted.closeReader(id))
    this.#handle(blobMethods.usage, hosted => hosted.replica.usage)
    this.#handle(blobMethods.freeBytes, hosted => hosted.freeBytes())
    this.#handle(blobMethods.prepareRefill, async (hosted, bytesMax) => hosted.refillSource.prepare(bytesMax))
  }

  /** Opens this broker's replica of a blob log, for `InternalTopic.open`. */
  async open(replicated: ReplicatedLog, owner: BlobOwner): Promise<StateMachine> {
    const { machines, space, cleaner, clock, backgroundWork } = this.#context
    const log = replicated as PartitionReplicatedLog
    const { partition } = log
    const { topicId, topic: name } = partition
    const { state, release } = await this.#engines.open(partition, () => {
      machines.leave(partition)
      machines.follow(partition)
    })
    const room = this.#roomOf(partition)
    const machine = owner.blobMachine
    const replica = await BlobReplica.open({
      log,
      state,
      machine,
      room,
      pool: this.#pool,
      cleaner,
      clock,
      time: this.#context.time,
      backgroundWork,
      runListing: list => this.#runListing(list),
      readSlots: this.#readSlots,
    }).catch(async error => {
      await release()
      throw error
    })
    const client = this.#clientOf({ name, topicId }, machine)
    const follower = new FullFollower(this.#context, partition, bytesMax => client.prepareRefill(bytesMax))
    const unsubscribe = space.onFull.subscribe(root => void (root === partition.log.root && follower.check()))
    const onClose = () => {
      unsubscribe()
      this.#hosted.delete(topicId)
      return replica.close().finally(release)
    }
    // A disk that does not tell its size counts as 1 PiB, because JSON has no infinity.
    const freeBytes = () => (room.validateSpace() ? 0 : Math.min(2 ** 50, room.freeBytes()))
    const options = { replica, partition, client, owner, freeBytes, onClose }
    const hosted = new HostedBlobReplica(this.#context, options)
    this.#hosted.set(topicId, hosted)
    return hosted
  }

  logsOf<Machine extends BlobMachine>(kind: InternalTopic, machine: Machine): BlobLogs<Machine> {
    const { cluster, internalTopics } = this.#context
    const { metadata } = cluster
    const clientOf = (topic: TopicImage) => this.#clientOf(topic, machine) as BlobLog<Machine>
    // The clients of a blob log do not know the controller's errors.
    const catchUp = () =>
      cluster.metadataReadIndex().catch(error => {
        throw error instanceof KafkaError
          ? new KafkaError('REQUEST_TIMED_OUT', 'the controller did not respond')
          : error
      })
    return {
      prefix: kind.name,
      async list(isFresh = true) {
        if (isFresh) await catchUp()
        const topics = [...metadata.topics].filter(({ name }) => name.startsWith(kind.name))
        return topics.sort((a, b) => (a.name < b.name ? -1 : 1)).map(clientOf)
      },
      async find(name, isFresh) {
        if (isFresh || !metadata.findTopic(kind.name + name)) await catchUp()
        const topic = metadata.findTopic(kind.name + name)
        return topic && clientOf(topic)
      },
      create: async (name, owner) =>
        clientOf(await internalTopics.createBlobLog(kind, kind.name + name, owner)),
      usages: () =>
        [...this.#hosted.values()]
          .filter(({ client }) => client.topic.startsWith(kind.name))
          .map(({ client, replica }) => ({ name: client.name, ...replica.usage })),
    }
  }

  #roomOf(partition: Partition): BlobDiskSpace {
    const { cluster, space } = this.#context
    return {
      isFull: () => space.refusalOf(partition.log.root) !== undefined,
      hasFullPeer: () => {
        const image = cluster.metadata.findTopicById(partition.topicId)?.partitions[partition.index]
        return image !== undefined && nodesOf(image).some(nodeId => this.#isFullPeer(nodeId))
      },
      isAmongFullest: () => {
        const { availableBytes = Infinity } = space.find(partition.log.root) ?? {}
        const hasMore = (nodeId: number) =>
          nodeId !== cluster.nodeId && (this.#loadOfPeer(nodeId)?.freeBytes ?? Infinity) > availableBytes
        return isMajority(partition.replica.voters, id => hasMore(nodeOf(id)))
      },
      freeBytes: () => {
        const {
          availableBytes = Infinity,
          reserveBytes = 0,
          isRefusing,
        } = space.find(partition.log.root) ?? {}
        return isRefusing ? 0 : Math.max(0, availableBytes - reserveBytes)
      },
      spareBytes: () => space.spareBytesOf(partition.log.root),
      validateSpace: () => space.refusalOf(partition.log.root) ?? this.#findFullFollowers(partition),
      recordWritten: bytes => space.wrote(partition.log.root, bytes),
    }
  }

  #runListing(list: () => Promise<unknown>): Promise<unknown> {
    return this.#listingSlots.run(async () => {
      const page = await list()
      // The caller encodes the page next, and listings that have begun together end together.
      this.#listingTurns ??= new SchedulingGroup(this.#context.clock, 'background')
      await this.#listingTurns.yield()
      return page
    })
  }

  /**
   * Returns a refusal if no majority has room, as far as gossip knows. Data that cannot be committed would
   * block the deletions after it for good.
   */
  #findFullFollowers({ replica: { voters } }: Partition): string | undefined {
    const full = voters.members.map(nodeOf).filter(nodeId => this.#isFullPeer(nodeId))
    return 2 * full.length >= voters.members.length ? `the disks of brokers ${full} are full` : undefined
  }

  #isFullPeer(nodeId: number): boolean {
    const load = this.#loadOfPeer(nodeId)
    return load ? load.freeBytes < this.#context.space.reserveOf(load.totalBytes) : false
  }

  #loadOfPeer(nodeId: number) {
    const { cluster } = this.#context
    return nodeId === cluster.nodeId ? undefined : cluster.quorum?.gossip.loadOf(nodeId)
  }

  /** Followers serve calls too: views outlast a leadership, and any replica may help out after damage. */
  #handle<Input, Output>(
    method: PeerMethod<Input, Output>,
    serve: (hosted: HostedBlobReplica, input: Input) => Output | Promise<Output>,
  ): void {
    this.#context.cluster.peers.handle(method, (input, { partition }) => {
      const hosted = this.#hosted.get(partition!.topicId)
      return hosted
        ? serve(hosted, input)
        : this.#openHosted(partition!.topicId).then(opened => serve(opened, input))
    })
  }

  async #openHosted(topicId: string): Promise<HostedBlobReplica> {
    const { cluster, machines, internalTopics } = this.#context
    const partition = cluster.partitions.findById(topicId, 0)
    if (partition && internalTopics.find(partition.topic)?.isBlobLog)
      await machines.open(partition).catch(rethrowAsNotApplied)
    const hosted = this.#hosted.get(topicId)
    if (!hosted) throw new NotAppliedError()
    return hosted
  }

  #clientOf(topic: Pick<TopicImage, 'name' | 'topicId'>, machine: BlobMachine): BlobClient {
    return new BlobClient(this.#context, this.#routes, topic, machine)
  }
}
