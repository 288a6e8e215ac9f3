/** The place where a workload runs: the simulation, or a cluster of real processes. */
import { pause } from '../../src/base/clock.ts'
import type { Address, Network } from '../../src/base/network.ts'
import type { World } from '../../src/base/world.ts'
import type { KafkaClient } from '../../src/client/kafka-client.ts'
import type { Volume } from '../../src/services/volumes/state/machine.ts'
import type { Timed } from '../support/checkers/linearizability.ts'

/** All times of a history come from `clock`, which no fault touches. */
export interface WorkloadEnvironment extends Pick<World, 'clock' | 'random'> {
  /** The factor by which the rests of the clients are longer than usual. The default is 1. */
  readonly pace?: number
  /** Returns a new client. */
  connect(name: string): Promise<KafkaClient>
  /** Ends a client without a word to the brokers. Its promises may stay pending. */
  end(client: KafkaClient): void
}

/** Waits for a random time between two operations of a client. */
export function rest({ clock, random, pace = 1 }: WorkloadEnvironment, msMax: number): Promise<void> {
  return pause(clock, random.below(msMax * pace))
}

/** Judges a cluster that was restored from a backup. Its state must be that of a moment of `backup`. */
export type RestoreCheck = (backup: Timed) => Promise<unknown>

/** A stage whose brokers also serve the schema registry. */
export interface RegistryEnvironment extends WorkloadEnvironment {
  /** Returns the ids of the brokers, running or not. */
  brokers(): readonly number[]
  /** Sends a request such as `GET /subjects`, with a body of JSON. Rejects if there is no answer in time. */
  fetch(broker: number, line: string, body?: string): Promise<{ status: number; body: string }>
}

/** A stage whose brokers also serve the event bus and the key-value store. */
export interface EventEnvironment extends WorkloadEnvironment, Pick<World, 'network'> {
  /** The address of `network` at which the brokers may reach a sink. */
  readonly host: string
  /** Returns the ports of each broker, running or not. */
  ports(): readonly { readonly events: Address; readonly kv: Address }[]
}

export type BlobKind = 'objects' | 'volumes' | 'files'

/** A stage whose brokers also serve S3, NBD and NFS. */
export interface BlobEnvironment extends WorkloadEnvironment, Pick<RegistryEnvironment, 'brokers'> {
  /** Returns the network of a client's machine, and the address at which a broker serves this kind. */
  route(kind: BlobKind, machine: number, broker: number): readonly [Network, Address]
  /** Creates a volume or a file system that all machines may use as root, unless it exists. */
  create(kind: Exclude<BlobKind, 'objects'>, name: string, shape: object, broker: number): Promise<void>
  /** Returns a volume as an operator reaches it through a broker. */
  volume(name: string, broker: number): Promise<Pick<Volume, 'write'>>
  hasFault(kind: 'full disk' | 'flipped bit'): boolean
  /** Reports that a rule is broken. */
  fail(text: string): void
}
