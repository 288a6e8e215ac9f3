/**
 * Starts one node of a cluster. The order of the steps is the point of this file:
 *
 *     replay the metadata ─► settle the log directories ─► open the partitions ─► start the directories ─►
 * join
 *
 * A node that has lost its metadata is *late*. It cannot tell which of its replicas to keep, so it joins
 * first, gets the metadata from the others, and opens its partitions last. So does a node that stopped during
 * a move between its log directories, because a record that it has not seen yet may name the other copy.
 *
 * Invariant: until `onFollowing`, a replayed record changes only the metadata, and no partition.
 */
import { METADATA_TOPIC } from '../protocol/internal/topic-names.ts'
import { DataFolderError, requireStandalone } from '../storage/directory/data-folder.ts'
import type { LogDirectory } from '../storage/directory/log-directory.ts'
import type { ReplicaCheckpoint } from '../storage/log/replica-checkpoint.ts'
import { requireSupportedLevel } from './controller/level-change.ts'
import type { FirstLeaders } from './leadership/first-leaders.ts'
import type { ReplicaAssignments } from './leadership/replica-assignments.ts'
import type { BrokerRegistrar } from './membership/broker-registrar.ts'
import { prepareIdentity } from './membership/cluster-uuid.ts'
import type { Quorum } from './membership/quorum.ts'
import { LEVEL_FEATURE, type LevelRange } from './metadata/feature-level.ts'
import { findMetadataDirectory, startLogDirectories } from './metadata/metadata-folder.ts'
import { type ApplyMetadata, METADATA_LOG } from './metadata/metadata-log.ts'
import { hasRole, type MetadataChange, NodeRole } from './metadata/metadata-records.ts'
import type { OpenClusterOptions } from './open-cluster-options.ts'
import type { Partitions } from './partitions/partitions.ts'
import type { ProducerIds } from './partitions/producer-ids.ts'
import { forgetCopy, protectOriginal } from './repair/copied-cluster.ts'
import type { LostReplicas } from './repair/lost-replicas.ts'
import { type OpenMetadata, openMetadata } from './repair/metadata-start.ts'
import { fateOf, fateOfUnknown } from './repair/replica-fate.ts'
import type { Replica } from './replica/replica.ts'

/** The parts of a node that has not started yet, and what the start tells it. */
export interface StartingNode {
  readonly options: OpenClusterOptions
  readonly levels: LevelRange
  /** Undefined if the node is alone, like `lostReplicas`. */
  readonly quorum: Quorum | undefined
  readonly lostReplicas: LostReplicas | undefined
  readonly partitions: Partitions
  readonly assignments: ReplicaAssignments
  readonly registration: BrokerRegistrar
  readonly producerIds: ProducerIds
  readonly firstLeaders: FirstLeaders
  /** Applies a batch of the metadata log. */
  readonly replay: ApplyMetadata
  /** Called when the metadata log has been replayed, and before any other part uses it. */
  readonly onMetadataOpen: (opened: OpenMetadata) => void
  /** Called when the partitions must follow each change of the metadata from now on. */
  readonly onFollowing: () => void
  readonly onDirectoryFailed: () => void
}

/**
 * Resolves when the node is registered and its partitions are open. If it rejects, the node must not go on.
 */
export async function startNode(node: StartingNode): Promise<void> {
  const { options, quorum, partitions } = node
  const { directories, metadata, controller } = options
  const holder = await findMetadataDirectory(directories, METADATA_LOG, quorum !== undefined)
  const isNew = !holder.holds(METADATA_LOG)
  const opened: OpenMetadata = await openMetadata({
    ...options,
    nodeId: controller.nodeId,
    holder,
    quorum,
    replay: node.replay,
    onReplaced: next => watchMetadata(node, next, opened),
  })
  opened.log.preamble = () => (metadata.place === undefined ? [firstLevelChange(node)] : [])
  node.onMetadataOpen(opened)
  const { replica } = opened.log
  const wasMoving = markInterruptedMoves(directories)
  const isLate = !opened.knownTopics || (quorum !== undefined && wasMoving)
  requireSupportedLevel(node.levels, metadata)
  // After a forced recovery, this node votes alone, but others still belong to its partitions.
  if (!quorum && metadata.isReplicated) requireStandalone(holder.root, metadata.brokers.size)
  const isGrowing = replica.voters.version > holder.hardStateOf(METADATA_LOG).voters.version
  requireFittingFolders(options, holder.root, isGrowing)
  await prepareIdentity(options, isGrowing)
  for (const directory of directories) await settle(node, directory, opened, isLate)
  if (!isNew) quorum?.awaitWitnesses()
  const leading = Promise.all([
    quorum ? undefined : replica.lead(),
    // The metadata may be older than the partitions, or have only a part of what the others have sent.
    ...(isLate ? [] : await partitions.openAll()),
  ])
  if (!quorum) acceptLosses(directories)
  leading.catch(() => {}) // if a directory cannot be started, that error is reported instead
  await startLogDirectories(holder, directories, isNew)
  await leading
  if (!isLate) beginFollowing(node)
  if (!quorum) await Promise.all([protectOriginal(options, opened), node.producerIds.skipLost()])
  await (quorum ? join(node, quorum, opened, replica) : node.registration.registerAlone())
  await settleKept(node, opened)
  await forgetCopy(directories)
  if (isLate) await openLate(node, holder)
  await node.lostReplicas?.start()
}

/** Returns the first record of new metadata. Without it, the next start would refuse the folder. */
function firstLevelChange({ quorum, levels: { oldest, newest } }: StartingNode): MetadataChange {
  // If a repair has emptied the log, the voters are not the first ones, and their version may be any number.
  const level = Math.max(oldest, Math.min(quorum?.firstLevel ?? newest, newest))
  return { type: 'featureLevel', name: LEVEL_FEATURE, level }
}

/** The settings that decide which folders a node can use. */
export interface NodeShape {
  /** Undefined if the node is alone. */
  readonly quorum?: { readonly mayFound?: boolean | undefined } | undefined
  readonly registration: Pick<OpenClusterOptions['registration'], 'roles'>
}

/** Throws if the folders have data that this node could not serve in its cluster. */
export function requireFittingFolders(
  { quorum, registration, directories }: NodeShape & Pick<OpenClusterOptions, 'directories'>,
  root: string,
  isGrowing: boolean,
): void {
  if (isGrowing && quorum?.mayFound === false)
    throw new DataFolderError(
      `${root} contains the data of a single broker, which cannot join another cluster. To join, start this node with an empty directory (log.dirs). To create a cluster from this data, list this node in controller.quorum.voters.`,
    )
  if (hasRole(registration, NodeRole.BROKER)) return
  const used = directories.find(({ replicas }) => [...replicas].some(({ topic }) => topic !== METADATA_TOPIC))
  if (used)
    throw new DataFolderError(
      `${used.root} contains partitions, but process.roles is controller. Add the broker role to this node, or start it as a new node with an empty directory (log.dirs).`,
    )
}

/** Connects a log directory with the node, and decides what becomes of the replicas that it has. */
function settle(
  { quorum, partitions, onDirectoryFailed }: StartingNode,
  directory: LogDirectory,
  { log: metadataLog, holder, knownTopics }: OpenMetadata,
  isLate: boolean,
): Promise<void> {
  directory.followsOthers = quorum !== undefined
  if (quorum) directory.journal.onRound = () => quorum.replicas.replicate()
  directory.journal.onFailed = onDirectoryFailed
  if (!knownTopics || isLate) return directory.settle(() => 'wait')
  directory.metadataIn = holder.directoryId
  return directory.settle(one => fateOf({ partitions, metadataLog }, one, directory, knownTopics))
}

function beginFollowing({ onFollowing, assignments }: StartingNode): void {
  onFollowing()
  assignments.start()
}

/**
 * Connects to the other nodes, and registers this one. Resolves when this node has replayed its own
 * registration, and with it everything that was committed before.
 */
async function join(
  node: StartingNode,
  quorum: Quorum,
  opened: OpenMetadata,
  replica: Replica,
): Promise<void> {
  const { holder, knownTopics } = opened
  const { options, registration, firstLeaders } = node
  const { leaders } = quorum.replicas
  leaders.onChange.subscribe((topicId, index, _, leader) => {
    if (leader) firstLeaders.found(topicId, index)
  })
  quorum.events.isListed = ({ topicId, partition }) =>
    options.metadata.findTopicById(topicId.toString('base64url'))?.partitions[partition] !== undefined
  quorum.onIntroduced.subscribe(() => registration.registerAll())
  watchMetadata(node, replica, opened)
  await quorum.rollbacks.open(holder)
  await quorum.open(replica, registration.image, !knownTopics)
  await registration.done
  quorum.isStarting = false
}

/** Decides about the replicas that `settle` has kept, and ends interrupted moves. The metadata is current. */
async function settleKept({ options, partitions }: StartingNode, { log: metadataLog }: OpenMetadata) {
  const { directories, metadata } = options
  for (const directory of directories) {
    const fate = (one: ReplicaCheckpoint) => fateOfUnknown({ partitions, metadataLog }, one, directory)
    await directory.settleUnknown(fate, () => metadata.place)
    // The start does not wait for room on a full disk. If a write fails, the directory reports it itself.
    for (const one of directory.replicas)
      if (one.isMoving && partitions.isListed(one, directory))
        directory.catalogue.endMove(one, metadata.place).catch(() => {})
  }
}

/** Returns whether a move was interrupted. Marks the two copies that 1.0.0-rc.1 left without `isMoving`. */
function markInterruptedMoves(directories: readonly LogDirectory[]): boolean {
  let isFound = false
  for (const directory of directories)
    for (const replica of directory.replicas) {
      if (!replica.isMoving && !directories.some(other => other !== directory && other.holds(replica)))
        continue
      directory.catalogue.set({ ...replica, isMoving: true })
      isFound = true
    }
  return isFound
}

/** Connects the node with its replica of the metadata log. Called again if that replica is replaced. */
function watchMetadata(node: StartingNode, replica: Replica, opened: OpenMetadata): void {
  replica.onServing = isServing => {
    if (!isServing) return
    node.quorum!.events.leads()
    protectOriginal(node.options, opened).catch(() => {}) // the registrations then fail too
    node.producerIds.skipLost().catch(() => {}) // the next reservation tries again
    node.registration.registerAll()
  }
  node.assignments.join(replica)
  opened.repair!.watch(replica)
}

/**
 * Opens the partitions of a late broker, which has now got the current metadata from the others. Until
 * now, it has only read the metadata. Old records would have told it to remove replicas that it got again
 * later.
 */
async function openLate(node: StartingNode, holder: LogDirectory): Promise<void> {
  const { metadata, directories } = node.options
  requireSupportedLevel(node.levels, metadata)
  beginFollowing(node)
  await Promise.all(Array.from(metadata.topics, topic => node.partitions.open(topic)))
  for (const directory of directories) {
    directory.metadataIn = holder.directoryId
    await directory.checkpoint()
  }
}

/** Lets the logs of a broker without others go on, whatever they may have forgotten. */
function acceptLosses(directories: readonly LogDirectory[]): void {
  for (const directory of directories) {
    directory.rollback.isPending = undefined
    for (const log of directory.logs) directory.forgive(log.identity)
  }
}
