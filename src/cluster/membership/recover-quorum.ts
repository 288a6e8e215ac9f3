/**
 * Lets one broker lead the metadata alone, after the majority of a cluster was lost for good.
 *
 * Works on the folder of a stopped broker. It changes no record. The broker then starts as the
 * controller, and the others join it when they introduce themselves (`metadata-voters`). Changes of the
 * metadata that only the lost brokers have are gone.
 *
 * A second history begins here, so the folder gets a new cluster UUID. The folders of all other brokers are
 * foreign from now on, and keep their data. Another survivor can follow with its folder (`followRecovery`).
 */
import { formatClusterIdentity } from '../../base/cluster-identity.ts'
import { withOverlay } from '../../base/overlay-disk.ts'
import type { Random } from '../../base/random.ts'
import { METADATA_TOPIC } from '../../protocol/internal/topic-names.ts'
import { DataFolderError, writeIdentity } from '../../storage/directory/data-folder.ts'
import type { FolderIdentity } from '../../storage/directory/folder-identity.ts'
import type { LogDirectory } from '../../storage/directory/log-directory.ts'
import { type OfflineDirectory, withDirectory } from '../../storage/directory/offline-directory.ts'
import { DEFAULT_LOG_SETTINGS } from '../../storage/log/log-settings.ts'
import { METADATA_LOG } from '../metadata/metadata-log.ts'
import { FORCED_STEP, type ReplicaId, type Voters } from '../raft/voters.ts'
import { metadataReplicaId, nodeOf } from '../replica/replica-id.ts'
import { newClusterUuid } from './cluster-uuid.ts'

/** The metadata in the folder of a stopped broker. */
export interface QuorumState {
  /** Ids of the brokers that vote. Empty if the folder has lost its checkpoint. */
  readonly voters: readonly number[]
  /** Newest term in the log, and the end of the log. The survivor with the greatest ones lost the least. */
  readonly newestTerm: number
  readonly endOffset: number
}

/** The place at which a recovered cluster has left its former history. */
export interface RecoveryPoint extends Pick<QuorumState, 'newestTerm' | 'endOffset'> {
  readonly clusterUuid: string
  readonly formerUuid: string | undefined
}

/** The metadata of a folder before a command. It has a `point` if the command has changed the folder. */
export interface RecoveredQuorum extends QuorumState {
  readonly point?: RecoveryPoint
}

export interface RecoveryOptions {
  /** The UUID of the recovered cluster. By default, it is random. */
  readonly clusterUuid?: string | undefined
  /** Changes the folder further while its logs are open, which saves reading them once more. */
  readonly prepare?: ((directory: LogDirectory) => Promise<void>) | undefined
}

type Decide = (state: QuorumState) => Promise<boolean>

/**
 * Calls `decide` with what the broker knows, and lets it vote alone if the result is true. Returns undefined
 * if the folder has no metadata.
 */
export function recoverQuorum(
  folder: OfflineDirectory,
  decide: Decide,
  random: Random,
  { clusterUuid, prepare }: RecoveryOptions = {},
): Promise<RecoveredQuorum | undefined> {
  const { clusterUuid: formerUuid } = folder.identity
  return changeQuorum(folder, async (state, { version }, own) => {
    if (!(await decide(state))) return undefined
    const { newestTerm, endOffset } = state
    return {
      point: { clusterUuid: clusterUuid ?? newClusterUuid(random), formerUuid, newestTerm, endOffset },
      voters: { version: version + FORCED_STEP, members: [own], learners: [] },
      prepare,
    }
  })
}

/**
 * Lets a broker join a recovered cluster with the data that it has, if `decide` returns true. Throws
 * `DataFolderError` unless the recovered broker had all metadata that this one may have followed.
 */
export function followRecovery(
  folder: OfflineDirectory,
  point: RecoveryPoint,
  decide: Decide,
): Promise<RecoveredQuorum | undefined> {
  const { root, identity } = folder
  const refusal = (text: string) =>
    new DataFolderError(`${root} ${text}. Move it aside, and start its broker with an empty directory.`)
  return changeQuorum(folder, async (state, voters) => {
    if (identity.clusterUuid === point.clusterUuid) return undefined
    if (identity.clusterUuid !== point.formerUuid)
      throw refusal(`belongs to ${formatClusterIdentity(identity)}, which is not the one that was recovered`)
    if ((state.newestTerm - point.newestTerm || state.endOffset - point.endOffset) > 0)
      throw refusal('has newer metadata than the recovered broker had')
    if (!(await decide(state))) return undefined
    // It must not campaign: several survivors would elect a second controller among themselves.
    const members = voters.members.filter(id => nodeOf(id) !== identity.nodeId)
    return { point, voters: { ...voters, members } }
  })
}

/** Returns a recovery point as one word for a command line. */
export function formatRecoveryPoint(point: RecoveryPoint): string {
  return [point.clusterUuid, point.formerUuid ?? '', point.newestTerm, point.endOffset].join(':')
}

/** Reads what `formatRecoveryPoint` has returned. Returns undefined for any other text. */
export function parseRecoveryPoint(text: string): RecoveryPoint | undefined {
  const [, clusterUuid, formerUuid, term, end] = /^([\w-]{22}):([\w-]{22})?:(-?\d+):(\d+)$/.exec(text) ?? []
  if (clusterUuid === undefined) return undefined
  return { clusterUuid, formerUuid, newestTerm: Number(term), endOffset: Number(end) }
}

/** Reads the metadata of a folder, and changes no file. Returns undefined if there is none. */
function readQuorum(folder: OfflineDirectory) {
  const read = async (directory: LogDirectory) => {
    if (!directory.holds(METADATA_LOG)) return undefined
    const log = await directory.openLog(METADATA_LOG, METADATA_TOPIC, DEFAULT_LOG_SETTINGS)
    const hardState = directory.hardStateOf(METADATA_LOG)
    const { members } = hardState.voters
    if (log.damage) throw log.damage
    if (members.length === 0 && log.endOffset === 0) return undefined // the broker was never added to its cluster
    const { term: newestTerm, endOffset } = directory.lossOf(METADATA_LOG) ?? log
    const own = metadataReplicaId(folder.identity.nodeId, directory.rollback.voterId ?? directory.directoryId)
    return { state: { voters: members.map(nodeOf), newestTerm, endOffset }, hardState, own }
  }
  return withOverlay(folder.disk, disk => withDirectory({ ...folder, disk }, read))
}

/** Stores the UUID and the voters that `plan` returns. If it returns none, the folder stays as it is. */
async function changeQuorum(
  folder: OfflineDirectory,
  plan: (
    state: QuorumState,
    voters: Voters,
    own: ReplicaId,
  ) => Promise<({ point: RecoveryPoint; voters: Voters } & Pick<RecoveryOptions, 'prepare'>) | undefined>,
): Promise<RecoveredQuorum | undefined> {
  const found = await readQuorum(folder)
  if (!found) return undefined
  const { state, hardState, own } = found
  const change = await plan(state, hardState.voters, own)
  if (!change) return state
  const { point, voters, prepare } = change
  // The checkpoint at the end copies this object.
  const identity: FolderIdentity = { ...folder.identity }
  return withDirectory({ ...folder, identity }, async directory => {
    directory.followsOthers = true
    for (const { topic, ...replica } of [...directory.replicas])
      await directory.openLog(replica, topic, DEFAULT_LOG_SETTINGS)
    await directory.start()
    await prepare?.(directory)
    const storeVoters = () =>
      directory.changeHardState(METADATA_LOG, {
        ...(prepare ? directory.hardStateOf(METADATA_LOG) : hardState),
        voters,
      })
    // If the power fails in between, no broker may have the old UUID and vote alone, and no follower may have
    // the new UUID and campaign.
    const leads = voters.members.includes(own)
    if (leads) {
      directory.rollback.isCopy = true // the majority may not be as lost as it seems
      await directory.checkpoint()
      await directory.catalogue.changeJump(METADATA_LOG, { lostSinceMs: folder.clock.wall() })
    } else await storeVoters()
    // The other folders of the broker get the UUID at its next start.
    identity.formerUuid ??= identity.clusterUuid
    identity.clusterUuid = point.clusterUuid
    await writeIdentity(folder.disk, folder.root, identity)
    if (leads) await storeVoters()
    return { ...state, point }
  })
}
