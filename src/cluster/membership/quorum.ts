/**
 * Connects this broker with the others of its cluster.
 *
 * It opens the links, lets the replicas of this broker talk to those of others, founds the cluster or joins
 * it, and carries the calls between brokers. The controller is the broker that leads the metadata log.
 */
import type { BackgroundTasks } from '../../base/background-tasks.ts'
import type { BufferRef } from '../../base/buffer-pool.ts'
import type { Timer } from '../../base/clock.ts'
import type { ClusterIdentity } from '../../base/cluster-identity.ts'
import { type Address, formatAddress } from '../../base/network.ts'
import { Subscribers } from '../../base/subscribers.ts'
import { decode, decodeFrom, encode } from '../../protocol/codec.ts'
import { BrokerMetadataValue } from '../../protocol/internal/cluster-metadata.ts'
import { METADATA_TOPIC } from '../../protocol/internal/topic-names.ts'
import { newUuid } from '../../protocol/uuid.ts'
import { ForeignFolderError } from '../../storage/directory/data-folder.ts'
import type { LogDirectory } from '../../storage/directory/log-directory.ts'
import type { LogIdentity } from '../../storage/journal/journal-entry.ts'
import { Gossip } from '../gossip/gossip.ts'
import { PeerAdmission, type PeerClaim } from '../links/peer-admission.ts'
import { decodeGroups, encodePeerMessage, FrameKind, type PeerFrame } from '../links/peer-frame.ts'
import { type OwnIdentity, REDIAL_MS_MAX } from '../links/peer-link.ts'
import { PeerLinks, type PeerLinksOptions, type PeerTraffic } from '../links/peer-links.ts'
import { Introduction } from '../links/peer-messages.ts'
import { type PeerMetadata, Peers } from '../links/peers.ts'
import { nodeAt } from '../links/seeds.ts'
import { levelsOf } from '../metadata/feature-level.ts'
import { METADATA_LOG, METADATA_TOPIC_ID } from '../metadata/metadata-log.ts'
import type { BrokerImage } from '../metadata/metadata-records.ts'
import { isMajority, type ReplicaId, type Voters } from '../raft/voters.ts'
import { PatchPeers } from '../replica/patch-peers.ts'
import type { Replica } from '../replica/replica.ts'
import { directoryOf, nodeOf } from '../replica/replica-id.ts'
import { Replicas, type ReplicasOptions } from '../replica/replicas.ts'
import { type BootstrapMember, decideBootstrap, firstLevelOf, initialVoterIdsOf } from './bootstrap.ts'
import { ClusterIdConflicts } from './cluster-id-conflicts.ts'
import { newClusterUuid, storeIdentity } from './cluster-uuid.ts'
import { QuorumEventLog } from './quorum-event-log.ts'
import { RollbackDetector } from './rollback-detector.ts'

/** How a node reaches the others. The broker provides these, and `Cluster` adds the other options. */
export interface QuorumSettings
  extends Pick<PeerLinksOptions, 'servers' | 'seeds' | 'listener' | 'network' | 'pool' | 'timeoutMs'>,
    Pick<OwnIdentity, 'secret' | 'tls'>,
    Pick<ReplicasOptions, 'lagMs'> {
  /** Where others connect to this node. An empty host and port 0 are filled in when they are known. */
  address: Address
  /** False if the settings show that this node is not one of the first voters. */
  mayFound: boolean
  /** Called with the wall clock of another node. */
  onClock: (nodeId: number, wallMs: number) => void
}

export interface QuorumOptions
  extends QuorumSettings,
    Pick<PeerLinksOptions, 'clock' | 'random' | 'logger' | 'onMisfit'>,
    Pick<OwnIdentity, 'nodeId' | 'clusterId' | 'levels'>,
    Pick<ReplicasOptions, 'throttle' | 'canServe'> {
  /** Returns the nodes that the metadata lists. */
  registrations: () => ReadonlyMap<number, BrokerImage>
  /** Returns whether the metadata says that an operator has removed a node. */
  isRemoved: (nodeId: number) => boolean
  peerMetadata: PeerMetadata
  /** Returns whether the metadata says that a voter of a partition no longer votes. */
  isLost: (group: LogIdentity, voter: ReplicaId) => boolean
  directories: readonly LogDirectory[]
  /** Called if this broker must not continue. */
  onBroken: (error: Error) => void
  tasks: BackgroundTasks
}

/** A broker that replicates the metadata, as far as the controller knows it. */
export interface MetadataReplica {
  readonly nodeId: number
  /** Id of the log directory that has the metadata log. */
  readonly directoryId: string
  /** Whether the replica votes. Otherwise it only observes. */
  readonly isVoter: boolean
  readonly endOffset: number
  /** When the broker was last heard, in milliseconds since 1970; −1 if it never was. */
  readonly heardAt: number
  /** When its log was last known to be complete, in milliseconds since 1970; −1 if it never was. */
  readonly caughtUpAt: number
  /** Where the other brokers connect to it. Undefined if it is not known yet. */
  readonly address: Address | undefined
}

/** A broker, as it has introduced itself. */
export interface IntroducedPeer extends BootstrapMember {
  readonly registration: BrokerImage
}

export class Quorum {
  readonly replicas: Replicas
  readonly gossip: Gossip
  readonly patchPeers: PatchPeers
  readonly events: QuorumEventLog
  readonly rollbacks: RollbackDetector
  readonly admission: PeerAdmission
  readonly twins: ClusterIdConflicts
  readonly peers: Peers
  readonly #options: QuorumOptions
  readonly #links: PeerLinks
  readonly #introduced = new Map<number, IntroducedPeer>()
  /** Other nodes than founders that had metadata. They prevent a founding even while they are stopped. */
  readonly #survivors = new Set<number>()
  #metadata: Replica | undefined
  /** The name of the replica that will replace `#metadata`, if that is lost. */
  #nextName: ReplicaId | undefined
  /** Exists after the start, while this broker waits to hear whether its directories have gone back. */
  #abstention: Timer | undefined
  /** Exists after the start of a new node, until each node that knows it has had the time to connect. */
  #grace: Timer | undefined
  #registration: BrokerImage | undefined
  /** Whether this broker belonged to the cluster before, but has lost its metadata. */
  #hasLostMetadata = false
  /** The UUID that the cluster gets if this broker founds it. */
  readonly #drawnUuid: string
  /** Resolved when the other brokers have had the chance to say to which cluster they belong. */
  readonly #heard = Promise.withResolvers<void>()
  /** Settled when a new broker knows its voters. */
  readonly #joined = Promise.withResolvers<void>()
  /** True until the others were heard, and while this broker stores an identity. It joins no cluster then. */
  #isWaiting = true
  /** False once this broker serves its cluster. Brokers of another cluster cannot stop it then. */
  isStarting = true
  /** Called when a broker has said how it registers itself. */
  readonly onIntroduced = new Subscribers<[nodeId: number, registration: BrokerImage]>()
  /** Called when another broker says that the voters of its partitions may change. */
  readonly onVotersReady = new Subscribers<[nodeId: number, frame: PeerFrame]>()
  /** Called when another broker reports the state of its disks. */
  readonly onDisks = new Subscribers<[nodeId: number, frame: PeerFrame]>()

  constructor(options: QuorumOptions) {
    this.#options = options
    const { nodeId, clusterId, secret, tls, levels, random, clock } = options
    this.#drawnUuid = newClusterUuid(random)
    this.twins = new ClusterIdConflicts(clock, options.logger)
    this.admission = new PeerAdmission({
      clusterId,
      roots: options.directories.map(({ root }) => root),
      brokers: () => Math.max(options.servers.length, options.registrations().size),
      canDoWithout: nodeIds => this.#canDoWithout(nodeIds),
      isRestored: () => options.directories.some(({ rollback }) => rollback.isPrimary),
      onTwin: twin => this.twins.met(twin),
      onOutvoted: text => this.#giveUp(text),
    })
    const own = {
      clusterId,
      admission: this.admission,
      nodeId,
      secret,
      tls,
      levels,
      processId: newUuid(random),
      address: { ...options.address },
    }
    this.#links = new PeerLinks(
      {
        ...options,
        own,
        isWatched: other => this.#isWatched(other),
        hasController: () => this.controllerId >= 0,
        isRegistered: other => options.registrations().has(other),
      },
      {
        seedAsked: () => {
          this.admission.checkOutvoted() // the seed may be this node itself
          this.#found()
        },
        connected: other => this.#connected(other),
        lost: (other, isGone) => this.#lost(other, isGone),
        received: (other, frame, ref) => this.#received(other, frame, ref),
      },
    )
    const send = (other: number, parts: readonly Buffer[], stream?: string, onSent?: () => void) =>
      this.#links.send(other, parts, onSent, stream)
    const loadOf = (other: number) => this.#links.loadOf(other)
    const transport = { send, loadOf, clock, random: random.fork('forwarding'), pool: options.pool }
    this.peers = new Peers(nodeId, options.peerMetadata, transport)
    this.patchPeers = new PatchPeers({
      nodeId,
      links: this.#links,
      find: key => this.replicas.find(key),
      peers: this.peers,
    })
    const isLost = (group: LogIdentity, voter: ReplicaId) =>
      group.topicId.equals(METADATA_TOPIC_ID)
        ? (this.#introduced.get(nodeOf(voter))?.replica ?? voter) !== voter
        : options.isLost(group, voter)
    this.replicas = new Replicas({ ...options, links: this.#links, isLost })
    this.gossip = this.#createGossip()
    this.rollbacks = new RollbackDetector({
      ...options,
      processId: own.processId,
      receivers: () => this.#introduced.keys(),
      isVoter: () => this.#metadata!.voters.members.includes(this.#metadata!.id),
      partners: this.replicas.partners,
      send,
    })
    this.replicas.onForgotten.subscribe(({ log }, leaderId) =>
      this.rollbacks.report(options.directories.find(({ root }) => root === log.root)!, leaderId),
    )
    // With a foreign folder, they would begin a term, and this broker would become ready.
    void this.replicas.campaigns.holdSoleVoters(this.#heard.promise)
    const reach = () => this.#reach()
    const hasJoined = () => (this.#metadata?.voters.members.length ?? 0) > 0
    this.events = new QuorumEventLog({ ...options, leaders: this.replicas.leaders, reach, hasJoined })
  }

  /**
   * Connects to the other brokers. `metadata` is this broker's replica of the metadata log. `hasLost` says
   * whether its old one was lost; see `hasLostMetadata`. A new broker also waits until it has joined a
   * cluster, and rejects if it cannot store the identity of that cluster.
   */
  async open(metadata: Replica, registration: BrokerImage, hasLost: boolean): Promise<void> {
    this.#metadata = metadata
    this.#hasLostMetadata = hasLost
    this.#registration = registration
    if (!metadata.isSuspended) this.replicas.add(metadata)
    const hasPartitions = this.#options.directories.some(({ replicas }) =>
      [...replicas].some(({ topic }) => topic !== METADATA_TOPIC),
    )
    // A broker can lose a directory before it has joined. Then it has no UUID, and others would refuse it.
    const wasMember = hasLost && this.#options.clusterId.uuid !== undefined
    const hasMetadata = wasMember || metadata.voters.members.length > 0 || metadata.log.endOffset > 0
    if (!hasMetadata && !hasPartitions) this.admission.beginNew()
    for (const [nodeId, image] of this.#options.registrations()) this.follow(nodeId, image)
    await this.#links.open()
    void this.#links.whenTried().then(() => {
      this.#heard.resolve()
      this.#isWaiting = false
      this.#found()
    })
    if (!this.admission.isNew) return
    const endGrace = () => {
      this.#grace = undefined
      this.#found()
    }
    this.#grace = this.#options.clock.after(2 * REDIAL_MS_MAX, endGrace, 'founding')
    await this.#joined.promise
  }

  /**
   * Lets no replica vote until all other brokers have introduced themselves, or for half a timeout. The one
   * that knows of a rollback may be a little slower than one that asks for a vote.
   */
  awaitWitnesses(): void {
    const { clock, timeoutMs, servers, registrations } = this.#options
    if (Math.max(servers.length, registrations().size) < 2) return
    this.replicas.abstains = true
    this.#abstention = clock.after(timeoutMs / 2, () => this.#endAbstention(), 'witnesses')
  }

  #endAbstention(): void {
    this.#abstention?.cancel()
    this.#abstention = undefined
    this.replicas.abstains = false
    for (const replica of this.replicas) this.replicas.campaigns.hurry(replica)
  }

  /**
   * Tells the others that this broker's copy of the metadata is lost, and how the next one will be called.
   */
  introduceAs(name: ReplicaId): void {
    this.#nextName = name
    this.#hasLostMetadata = true
    for (const nodeId of this.#links.alive) this.#introduceTo(nodeId)
  }

  /** Continues with a new replica of the metadata log. */
  rejoin(metadata: Replica): void {
    this.#metadata = metadata
    this.#nextName = undefined
    this.replicas.add(metadata)
  }

  /** Connects to a node at the address that the metadata has for it. */
  follow(nodeId: number, { peerAddress }: BrokerImage): void {
    if (peerAddress) this.#links.learn(nodeId, 'cluster', peerAddress)
  }

  /** Changes how this broker registers itself. */
  introduce(registration: BrokerImage): void {
    this.#registration = registration
    for (const nodeId of this.#links.alive) this.#introduceTo(nodeId)
  }

  /**
   * Hands over everything that this broker leads, before it stops. The log no longer reports lost brokers,
   * because the others may stop as well.
   */
  async transferLeadership(): Promise<void> {
    this.events.stops(this.replicas.neededForMajority())
    this.#links.expectEnd()
    await this.replicas.transferLeadership()
    this.rollbacks.tell()
    this.gossip.leave()
  }

  async close(): Promise<void> {
    this.events.end()
    this.#abstention?.cancel()
    this.#grace?.cancel()
    this.replicas.close()
    this.gossip.close()
    await this.#links.close()
    // Otherwise calls without an answer would wait for their timeouts, and keep the process alive.
    for (const { nodeId } of this.traffic) this.peers.lost(nodeId)
    await this.rollbacks.close()
  }

  /** Returns whether this broker reaches another one. `gossip.isUp` tells whether anybody does. */
  isAlive(nodeId: number): boolean {
    return this.#links.isAlive(nodeId)
  }

  /** The connections with the other brokers, for metrics. */
  get traffic(): PeerTraffic[] {
    return this.#links.traffic
  }

  /** Returns where the other nodes reach a node, or undefined if that is not known yet. */
  addressOf(nodeId: number): Address | undefined {
    return this.#options.registrations().get(nodeId)?.peerAddress ?? this.#links.addressOf(nodeId)
  }

  /** Where the other nodes connect to this one. Null until it is known. */
  get ownAddress(): Address | null {
    const { host, port } = this.#links.addressOf(this.#options.nodeId)!
    return host === '' || port === 0 ? null : { host, port }
  }

  /** The number of nodes that the settings of this one list. */
  get listedVoters(): number {
    return this.#options.servers.length
  }

  /** Whether this node knows no other voter on the metadata. */
  get votesAlone(): boolean {
    const { id, voters } = this.#metadata!
    return voters.members.every(one => one === id)
  }

  /** Id of the controller, or −1 if none is known. */
  get controllerId(): number {
    return this.replicas.leaders.find(METADATA_LOG)?.nodeId ?? -1
  }

  /** The replicas of the metadata log. Only this broker's own one unless it is the controller. */
  get metadataReplicas(): MetadataReplica[] {
    const { id, log, followers } = this.#metadata!
    const { clock } = this.#options
    const now = clock.mono()
    const wall = (time: number) => (time > -Infinity ? Math.round(clock.wall() - (now - time)) : -1)
    const own = { id, matchEnd: log.endOffset, caughtUpAt: now }
    const replicas = [own, ...(followers?.states() ?? [])].sort((a, b) => nodeOf(a.id) - nodeOf(b.id))
    return replicas.map(({ id: replica, matchEnd, caughtUpAt }) => {
      const nodeId = nodeOf(replica)
      const heardAt = replica === id ? now : (this.#links.heardAt(nodeId) ?? -Infinity)
      return {
        nodeId,
        directoryId: directoryOf(replica),
        isVoter: this.#metadata!.voters.members.includes(replica),
        endOffset: matchEnd,
        heardAt: wall(heardAt),
        // The leader counts a follower that lacks nothing as complete, even while its broker is away.
        caughtUpAt: wall(matchEnd >= log.endOffset ? heardAt : Math.min(caughtUpAt, heardAt)),
        address: this.addressOf(nodeId),
      }
    })
  }

  /** Sends a frame to a broker, if it can be reached. */
  send(nodeId: number, parts: readonly Buffer[]): void {
    this.#links.send(nodeId, parts)
  }

  /** The brokers that have introduced themselves and can be reached, with their registration. */
  get introduced(): ReadonlyMap<number, IntroducedPeer> {
    return this.#introduced
  }

  /** The feature level with which the cluster begins; see `firstLevelOf`. */
  get firstLevel(): number {
    return firstLevelOf(this.#metadata!.voters)
  }

  #createGossip(): Gossip {
    const { leaders, onClaims } = this.replicas
    const gossip = new Gossip({ ...this.#options, links: this.#links, leaders })
    onClaims.subscribe((nodeId, version) => gossip.hints.heard(nodeId, version))
    return gossip
  }

  /** Returns whether a link needs heartbeats: that of a partner, and that of a broker which gossip doubts. */
  #isWatched(nodeId: number): boolean {
    return this.replicas.partners.has(nodeId) || this.gossip.statusOf(nodeId) !== 'alive'
  }

  #connected(nodeId: number): void {
    // What was sent on the last connection may be lost, even if the broker was never missed.
    this.peers.lost(nodeId)
    this.#introduceTo(nodeId)
    this.replicas.connected(nodeId)
    this.patchPeers.connected(nodeId)
    this.gossip.connected(nodeId)
  }

  #lost(nodeId: number, isGone: boolean): void {
    this.gossip.lost(nodeId, isGone)
    this.#introduced.delete(nodeId)
    this.peers.lost(nodeId)
    const led = this.replicas.leaders.ledBy(nodeId).map(({ group }) => group)
    this.replicas.lost(nodeId)
    this.patchPeers.lost(nodeId)
    this.events.lost(nodeId, led)
  }

  #received(nodeId: number, frame: PeerFrame, ref: BufferRef | null): void {
    if (this.peers.receive(nodeId, frame, ref) || this.gossip.receive(nodeId, frame)) return
    if (frame.kind === FrameKind.INTRODUCTION) this.#meet(nodeId, frame)
    else if (frame.kind === FrameKind.DAMAGED) this.patchPeers.heard(nodeId, frame)
    else if (frame.kind === FrameKind.POSITIONS) this.rollbacks.receive(nodeId, frame)
    else if (frame.kind === FrameKind.VOTERS_READY) this.onVotersReady.notify(nodeId, frame)
    else if (frame.kind === FrameKind.DISKS) this.onDisks.notify(nodeId, frame)
    else if (frame.kind === FrameKind.GROUPS && !this.admission.isMember(nodeId))
      this.#findInvitation(nodeId, frame)
    else this.replicas.receive(nodeId, frame, ref)
  }

  /** Looks whether a cluster has added this new broker. The messages themselves are dropped. */
  #findInvitation(nodeId: number, frame: PeerFrame): void {
    const sender = this.#introduced.get(nodeId)
    if (!sender || !this.admission.isNew) return
    for (const { message } of decodeGroups(frame))
      if (message.to === this.#metadata!.id)
        this.#introduced.set(nodeId, { ...sender, voters: message.voters })
    this.#found()
  }

  /**
   * Returns whether the cluster of this broker's folders can go on without some nodes. A sole voter always
   * could, even with a single broker's folder in the wrong place. So it needs them if its settings list it
   * together with them.
   */
  #canDoWithout(nodeIds: readonly number[]): boolean {
    if (!this.votesAlone) return isMajority(this.#metadata!.voters, id => !nodeIds.includes(nodeOf(id)))
    const { nodeId: own, servers } = this.#options
    return !servers.some(({ nodeId }, at) => (nodeId ?? nodeAt(this.#links.seeds[at]!)) === own)
  }

  /** Stops this broker, because the others belong to another cluster than its folders. */
  #giveUp(text: string): void {
    if (!this.isStarting) return
    this.isStarting = false
    void this.close()
    this.#options.onBroken(new ForeignFolderError(text))
  }

  #introduceTo(nodeId: number): void {
    const metadata = this.#metadata!
    const knowsCluster = metadata.voters.members.length > 0 || this.#hasLostMetadata
    const introduction = {
      metadataReplica: this.#nextName ?? metadata.id,
      witnessed: this.rollbacks.witnessedOf(nodeId),
      metadataVoters: knowsCluster ? metadata.voters : null,
      registration: encode(BrokerMetadataValue, 0, { ...this.#registration!, peerAddress: this.ownAddress }),
      members: this.#links.members,
      wallMs: Math.floor(this.#options.clock.wall()),
      clusterId: this.#options.clusterId.value,
      folder: this.admission.claim,
    }
    this.#links.send(nodeId, encodePeerMessage(FrameKind.INTRODUCTION, Introduction, introduction))
  }

  #meet(nodeId: number, { reader }: PeerFrame): void {
    const introduction = decodeFrom(reader, Introduction, 0)
    const registration = decode(BrokerMetadataValue, 0, introduction.registration)
    const { metadataReplica: replica, metadataVoters: voters, clusterId, folder } = introduction
    if (this.rollbacks.isLeftover(introduction.witnessed)) {
      this.#refuseLeftover(nodeId)
      return
    }
    if (!folder.isNew && !this.#admit({ nodeId, clusterId, folder })) return
    const cluster = this.admission.clusterOf(nodeId)
    const { newest: newestLevel } = levelsOf(registration)
    this.#introduced.set(nodeId, { replica, voters, registration, newestLevel, cluster })
    this.#options.onClock(nodeId, introduction.wallMs)
    this.rollbacks.compare(nodeId, introduction.witnessed)
    const { servers } = this.#options
    // If all nodes have new addresses, the metadata can get them only after the voters have found each other.
    for (const member of introduction.members)
      if (!this.#links.isAlive(member.nodeId)) this.#links.learn(member.nodeId, 'others', member)
    if (this.#abstention && this.#introduced.size >= Math.max(servers.length - 1, this.#links.size))
      this.#endAbstention()
    this.replicas.checkVoters()
    this.#found()
    this.onIntroduced.notify(nodeId, registration)
  }

  #refuseLeftover(nodeId: number): void {
    const reason = `the data directory of node ${nodeId} is left over from an earlier restore of the same backups. Stop that node, move its directory aside, and run the restore on its host`
    const text = `refusing node ${nodeId}: ${reason}`
    this.#options.logger.limited(`leftover ${nodeId}`, { event: 'peer-refused', peer: nodeId, reason }, text)
    this.#links.disconnect(nodeId)
    this.#giveUp(text)
  }

  /** Returns whether the links with a broker remain. It may have been new when they were opened. */
  #admit(claim: PeerClaim): boolean {
    const { nodeId } = claim
    if (this.admission.isMember(nodeId)) return true
    if (this.admission.record(claim) !== null) {
      this.#links.disconnect(nodeId)
      return false
    }
    // While it was new, it has dropped the messages of all groups.
    this.replicas.connected(nodeId)
    return true
  }

  /** Founds the cluster or joins it, unless this broker has done so before. */
  #found(): void {
    const metadata = this.#metadata!
    if (metadata.voters.members.length > 0 || metadata.isSuspended || this.#isWaiting) return
    const { nodeId, servers, clusterId, mayFound } = this.#options
    const founders = mayFound ? initialVoterIdsOf(servers, this.#links.seeds) : []
    for (const [other, { voters }] of this.#introduced)
      if (voters && founders.length > 0 && !founders.includes(other)) this.#survivors.add(other)
    const { newestLevel } = this.#options.levels()
    const { admission } = this
    const cluster = { clusterId: clusterId.value, clusterUuid: this.#drawnUuid }
    const own = {
      nodeId,
      replica: metadata.id,
      newestLevel,
      cluster,
      hasLostMetadata: this.#hasLostMetadata,
      founders,
    }
    const outvoted = [...this.#introduced.keys()].filter(other => admission.isOutvoted(other))
    const others = new Map([...this.#introduced].filter(([other]) => !outvoted.includes(other)))
    const decision = decideBootstrap(own, others, [
      ...this.#findMissing(),
      ...outvoted.map(other => `node ${other}`),
      ...(this.#grace && founders.length === 1 ? ['nodes that know this one'] : []),
    ])
    this.events.waitsFor(decision.type === 'wait' ? decision.reason : undefined)
    if (decision.type === 'wait') return
    if (admission.isNew && !clusterId.is(decision.cluster)) this.#storeIdentity(decision.cluster)
    else this.#join(decision.voters)
  }

  /** Names the nodes of the settings that have not introduced themselves. Any of them may have metadata. */
  #findMissing(): string[] {
    const { nodeId: own, servers } = this.#options
    const { seeds } = this.#links
    const listed = servers.flatMap(({ nodeId }) => nodeId ?? [])
    const found = seeds.flatMap(seed => Array.from(seed.found.values(), ({ nodeId }) => nodeId))
    const nodes = [...new Set([...listed, ...found, ...this.#survivors])].filter(
      id => id !== own && !this.#introduced.has(id),
    )
    const silent = servers.filter(({ nodeId }, at) => nodeId === null && seeds[at]!.found.size === 0)
    const describe = (nodeId: number) => {
      const address = this.#links.addressOf(nodeId)
      const name = address ? `node ${nodeId} (${formatAddress(address)})` : `node ${nodeId}`
      if (!this.#links.isOneWay(nodeId)) return name
      return `${name}, which must be able to reach this node at ${formatAddress(this.ownAddress!)} (advertised.listeners)`
    }
    return [...nodes.map(describe), ...silent.map(formatAddress)]
  }

  /** Returns how many voters on the metadata can be reached, and how many there are. */
  #reach(): { reached: number; all: number } {
    const members = this.#metadata?.voters.members ?? []
    if (members.length === 0)
      return {
        reached: 1 + this.#links.alive.length,
        all: Math.max(this.#options.servers.length, 1 + this.#links.size),
      }
    return { reached: members.filter(id => this.#links.isAlive(nodeOf(id))).length, all: members.length }
  }

  /** Stores the identity of a cluster, and then decides again, because the others may have changed. */
  #storeIdentity(cluster: ClusterIdentity): void {
    this.#isWaiting = true
    storeIdentity(this.#options, cluster).then(() => {
      this.#isWaiting = false
      this.#found()
    }, this.#joined.reject)
  }

  #join(voters: Voters): void {
    for (const other of this.admission.endNew()) this.#links.disconnect(other)
    this.#joined.resolve()
    this.#metadata!.changeVoters(voters)
    this.replicas.campaigns.hurry(this.#metadata!)
    for (const other of this.#links.alive) this.#introduceTo(other)
  }
}
