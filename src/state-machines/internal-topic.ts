/**
 * Describes an internal topic: one that only its owner in the broker writes. Everything that treats such a
 * topic differently reads it from this description. docs/internals/internal-topics.md shows how to add one.
 */
import type { FactorSetting } from '../settings/default-replication.ts'
import type { Config } from '../settings/load.ts'
import type { ReplicatedLog } from './replicated-log.ts'

/** The part that applies the records of one partition, on one broker. It needs none of these methods. */
export type StateMachine = object & {
  /** Called when this broker begins to lead the partition. */
  lead?(): void
  /** Called when this broker has a replica, but does not lead, or no longer leads. */
  follow?(): void
  /** Called once, when this broker stops, loses its replica, or the topic is deleted. */
  close?(): Promise<void> | void
}

/** The shape in which a topic is created. `configs` has settings of topics, such as `cleanup.policy`. */
export interface TopicShape {
  readonly partitions: number
  /** Without it, the broker's default applies. A topic on every broker needs none. */
  readonly replicationFactor?: number
  readonly configs?: Readonly<Record<string, string | number>>
}

export interface InternalTopic<Machine extends StateMachine = StateMachine> {
  /** Begins with two underscores. */
  readonly name: string
  /**
   * Whether this describes the blob logs of one kind: all topics that begin with `name`, which ends with a
   * dot.
   */
  readonly isBlobLog?: boolean
  /** Which brokers have replicas. With `every broker`, one that joins later gets them, too. */
  readonly placement: 'every broker' | 'some brokers'
  /**
   * The rights that clients can have to the topic. None of them can produce.
   *
   *     as in Kafka      the access rules decide
   *     administrators   everything but describing needs the right to alter the cluster
   *
   * Retention deletes nothing from either kind, and it is compacted only if `create` says so. Settings of
   * the topic or the broker change neither.
   */
  readonly clients: 'as in Kafka' | 'administrators'
  /** Why DeleteTopics refuses a topic that Kafka would delete. It refuses those for administrators anyway. */
  readonly need?: string
  /**
   * Returns the shape of the topic, when it is first needed. `hosts` is the number of machines with brokers.
   * `brokers` includes those that have yet to join a new cluster. Without this, the name is only reserved.
   */
  create?(config: Config, hosts: number, brokers: number): TopicShape
  /**
   * The settings that limit the replicas which the topic gets as the cluster grows to three brokers. The
   * first one that is given counts. The default is `default.replication.factor`.
   */
  readonly factorSettings?: readonly FactorSetting[]
  /**
   * Returns whether the topic gets five replicas when five nodes vote, whatever it was created with. Only
   * those on `some brokers` are asked. The default is `growsLikeOffsets`.
   */
  growsWithVoters?(config: Config): boolean
  /**
   * Opens the state machine of a partition, on each broker that has a replica. Without this, a part of the
   * broker owns the topic; see `InternalTopics.own`.
   */
  open?(log: ReplicatedLog): Promise<Machine>
  /** Whether the owner lets its own counters jump after a loss of records. Otherwise the offsets jump. */
  readonly hasOwnCounters?: boolean
  /** Whether `readIndex` may use read leases. A new leader must then wait until the lease has ended. */
  readonly hasReadLeases?: boolean
  /** Size up to which the newest records stay in memory. */
  readonly tailBytesMax?: number
}
