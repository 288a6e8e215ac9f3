/**
 * Registers this broker in the metadata, with its addresses, its log directories and its feature levels. On
 * the controller, also registers the others.
 *
 * Invariant: a removed node is not registered again, so it gets neither replicas nor a vote.
 */

import type { Logger } from '../../base/logger.ts'
import type { Random } from '../../base/random.ts'
import { encode } from '../../protocol/codec.ts'
import { BrokerMetadataValue } from '../../protocol/internal/cluster-metadata.ts'
import { ZERO_UUID } from '../../protocol/schema.ts'
import { newUuid } from '../../protocol/uuid.ts'
import type { LogDirectory } from '../../storage/directory/log-directory.ts'
import type { BrokerLocation } from '../controller/placement.ts'
import { type LevelRange, levelsOf, registeredLevels } from '../metadata/feature-level.ts'
import { isRemoved, type MetadataImage } from '../metadata/metadata-image.ts'
import type { BrokerImage, MetadataChange } from '../metadata/metadata-records.ts'
import { withObjectStoreMarks } from './cluster-object-store.ts'
import type { Quorum } from './quorum.ts'

/** The part of a registration that follows from the settings and the listeners. */
export type OwnRegistration = Omit<
  BrokerImage,
  | 'directories'
  | 'features'
  | 'incarnationId'
  | 'presentDirectories'
  | 'lostReplicas'
  | 'peerAddress'
  | 'listedVoters'
  | 'lacksStore'
>

export interface BrokerRegistrarOptions {
  nodeId: number
  metadata: MetadataImage
  levels: LevelRange
  registration: OwnRegistration
  directories: readonly LogDirectory[]
  isCordoned: (directory: LogDirectory) => boolean
  random: Random
  logger: Logger
  /** Undefined if the broker has no others. */
  quorum: Quorum | undefined
  /** Returns the replicas that this broker wants to have replaced. */
  lostReplicas: () => BrokerImage['lostReplicas']
  /** Appends changes to the metadata log. Rejects if this broker is not the controller. */
  change: (decide: () => readonly MetadataChange[]) => Promise<void>
  /** Begins to replace the replicas that the registrations report as lost; see `ReplicaAssignments`. */
  replaceLost: () => Promise<void>
}

export class BrokerRegistrar {
  readonly #options: BrokerRegistrarOptions
  #own: OwnRegistration
  /** Random id of this process. */
  #incarnationId: string
  #registered = Promise.withResolvers<void>()
  #isAwaited = true

  constructor(options: BrokerRegistrarOptions) {
    this.#options = options
    this.#own = options.registration
    this.#incarnationId = options.quorum ? newUuid(options.random) : ZERO_UUID
  }

  /** The host and the rack of this broker. */
  get location(): BrokerLocation {
    return { host: this.#own.host, rack: this.#own.rack }
  }

  /** Whether the metadata has the present registration of this broker. */
  get isDone(): boolean {
    const { metadata, nodeId } = this.#options
    return metadata.findBroker(nodeId)?.incarnationId === this.#incarnationId
  }

  /** Resolves when this broker has replayed its own registration. */
  get done(): Promise<void> {
    return this.#registered.promise
  }

  /** How this broker registers itself. */
  get image(): BrokerImage {
    const { directories, quorum, isCordoned, levels } = this.#options
    // The controller places new replicas only in the directories that are named here. If all are offline,
    // this broker stops, and creates its replicas after the next start.
    const online = directories.filter(({ isOffline }) => !isOffline)
    const isRestricted = quorum && online.length > 0
    const named = isRestricted ? online.filter(one => !isCordoned(one)) : directories
    const ids = (all: readonly LogDirectory[]) => all.map(({ directoryId }) => directoryId)
    return {
      directories: ids(named),
      ...this.#own,
      features: registeredLevels(levels),
      incarnationId: this.#incarnationId,
      presentDirectories: online.length === directories.length ? ids(directories) : [],
      lostReplicas: this.#options.lostReplicas(),
      peerAddress: quorum?.ownAddress ?? null,
      listedVoters: quorum?.listedVoters ?? 0,
      lacksStore: false,
    }
  }

  /** Called when the metadata has a new registration of some broker. */
  replayed(nodeId: number, value: BrokerImage | null): void {
    if (value) this.#options.quorum?.follow(nodeId, value)
    // The removed broker may have been the last one with the former store.
    else if (this.isDone && this.#options.metadata.findBroker(this.#options.nodeId)?.lacksStore)
      this.announce()
    if (value?.incarnationId !== this.#incarnationId) return
    this.#registered.resolve()
    this.#isAwaited = false
  }

  /** Registers this broker in another way, for example because its ports are known now. */
  async renew(own: OwnRegistration = this.#own): Promise<void> {
    const { quorum, random } = this.#options
    if (!quorum) return
    this.#own = own
    this.#incarnationId = newUuid(random)
    // Who waits for the last registration now waits for this one, since the last one may never be recorded.
    if (!this.#isAwaited) this.#registered = Promise.withResolvers()
    this.#isAwaited = true
    this.announce()
    await this.#registered.promise
  }

  /** Tells the controller how this broker registers itself now. */
  announce(): void {
    this.#options.quorum?.introduce(this.image)
    this.registerAll()
  }

  /** Records how the brokers register themselves. Has no effect unless this broker is the controller. */
  registerAll(): void {
    const { quorum, metadata, nodeId, change, replaceLost } = this.#options
    if (!quorum) return
    const all = new Map([...quorum.introduced].map(([id, { registration }]) => [id, registration]))
    all.set(nodeId, this.image)
    // A removed node votes alone if an operator has recovered the cluster from its folder.
    const mayRegister = (id: number) => !isRemoved(metadata, id) || (id === nodeId && quorum.votesAlone)
    const admitted = () => new Map([...all].filter(([id]) => mayRegister(id)))
    // If this broker is no longer the controller, the next one registers all.
    change(() => withObjectStoreMarks(metadata, registerBrokers(metadata, admitted())))
      .then(replaceLost)
      .catch(() => {})
  }

  /** Records how this broker registers itself, if that has changed. Called if it has no others. */
  async registerAlone(): Promise<void> {
    const { metadata, nodeId, logger, change } = this.#options
    const own = new Map([[nodeId, this.image]])
    await change(() => registerBrokers(metadata, own)).catch(error => {
      const text = `the metadata still lists this broker's old addresses: ${String(error)}`
      logger.warn({ event: 'registration-failed', error: String(error) }, text)
    })
  }
}

/** Returns the changes that register some brokers. Those that are registered like this already need none. */
function registerBrokers(
  metadata: MetadataImage,
  brokers: ReadonlyMap<number, BrokerImage>,
): MetadataChange[] {
  const changes: MetadataChange[] = []
  for (const [nodeId, image] of brokers) {
    const known = metadata.findBroker(nodeId)
    // An operator may have announced the address that the next process of this node will have.
    const kept = known?.incarnationId === image.incarnationId ? known.peerAddress : null
    const value = { ...image, peerAddress: kept ?? image.peerAddress, lacksStore: known?.lacksStore ?? false }
    const isKnown = known !== undefined && bytesOf(known).equals(bytesOf(value))
    // A broker that is too old for the cluster notices that itself, and stops.
    const fits = levelsOf(value).newest >= metadata.featureLevel
    if (!isKnown && fits) changes.push({ type: 'broker', nodeId, value })
  }
  return changes
}

function bytesOf(image: BrokerImage): Buffer {
  return encode(BrokerMetadataValue, 0, image)
}
