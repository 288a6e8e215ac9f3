/**
 * The folder of a cluster on one machine. Each node has its data in a subfolder, which is named after its
 * number.
 *
 * The file `cluster.properties` has what the nodes share: their number, the cluster id, and the secret with
 * which they recognize each other. It is written before the first node starts. So it also tells whether a
 * folder belongs to a cluster or to a single broker.
 */
import { type Disk, readIfExists } from '../../base/disk.ts'
import { writePrivateFile } from '../../base/node/private-file.ts'
import type { Random } from '../../base/random.ts'
import { nodeOf } from '../../cluster/replica/replica-id.ts'
import { METADATA_TOPIC } from '../../protocol/internal/topic-names.ts'
import { newUuid } from '../../protocol/uuid.ts'
import { isOnEveryBroker } from '../../services/catalogue.ts'
import { parseProperties } from '../../settings/properties-file.ts'
import { readCheckpoint } from '../../storage/directory/checkpoint.ts'
import { findFolderOwner, hasNeverJoined } from '../../storage/directory/data-folder.ts'
import { META_FILE } from '../../storage/directory/folder-identity.ts'
import { InputError } from '../failure.ts'

const CLUSTER_FILE = 'cluster.properties'
const SECRET_BYTES = 32

/** The brokers that shall run in a folder. */
export interface ClusterShape {
  /** The name of the option that starts them. */
  readonly kind: 'nodes' | 'workers'
  readonly count: number
  /** The `node.id` of the first one. */
  readonly firstId: number
  /** Whether they are the whole cluster. Otherwise, it has brokers on other machines. */
  readonly isWhole: boolean
}

/** The properties that the nodes of a cluster share. */
export interface LocalClusterIdentity {
  readonly kind: ClusterShape['kind']
  readonly nodes: number
  readonly clusterId: string
  readonly secret: string
}

/**
 * Returns the identity of the cluster in a folder. A new folder gets one. If it has a subfolder with the data
 * of a former single broker, the cluster takes over its id. Otherwise, the id is `clusterId` if that is not
 * null.
 *
 * The number of nodes may change. New ones join the others. Superfluous ones are left out if they have no
 * partitions any more, and if the rest keeps a majority. Otherwise, throws `InputError`, as it does if the
 * folder belongs to a single broker. `logDirs` are all folders in which the nodes have their subfolders.
 */
export async function openClusterFolder(
  { disk, random }: { disk: Disk; random: Random },
  folder: string,
  { kind, count: nodes, firstId, isWhole }: ClusterShape,
  clusterId: string | null,
  logDirs: readonly string[] = [folder],
): Promise<LocalClusterIdentity> {
  const found = await findLocalCluster(disk, folder)
  if (found && found.kind !== kind) throw new InputError(otherCluster(folder, found))
  if (found?.nodes === nodes) return found
  if (found) {
    const numbers = Array.from({ length: found.nodes }, (_, index) => index + 1)
    const rootsOf = (some: number[]) => logDirs.flatMap(one => some.map(number => `${one}/${number}`))
    const ids = numbers.slice(nodes).map(number => firstId + number - 1)
    const needs = await Promise.all(rootsOf(numbers.slice(nodes)).map(root => mayHavePartitions(disk, root)))
    // Without a majority, the nodes could not even forget the others.
    if (isWhole && nodes * 2 <= found.nodes)
      needs.push(await mayVote(disk, rootsOf(numbers.slice(0, nodes)), ids))
    if (needs.includes(true)) {
      const remedy = `To reduce the number of ${kind}, first run loggerhead cluster remove ${ids}`
      throw new InputError(`${otherCluster(folder, found)}. ${remedy}`)
    }
    const changed = { ...found, nodes }
    await writePrivateFile(`${folder}/${CLUSTER_FILE}`, textOf(changed))
    return changed
  }
  await requireNoSingleBroker(disk, folder, kind)
  const identity = {
    kind,
    nodes,
    clusterId: (await findClusterId(disk, folder, nodes)) ?? clusterId ?? newUuid(random),
    secret: random.bytes(SECRET_BYTES).toString('base64url'),
  }
  await disk.makeDirectory(folder)
  await writePrivateFile(`${folder}/${CLUSTER_FILE}`, textOf(identity))
  return identity
}

/** Throws `InputError` if the folder belongs to a single broker, so a cluster cannot use it. */
export async function requireNoSingleBroker(
  disk: Disk,
  folder: string,
  kind: ClusterShape['kind'],
): Promise<void> {
  if (!(await disk.exists(`${folder}/${META_FILE}`))) return
  throw new InputError(
    `${folder} contains the data of a single broker: start it without --${kind}. To make it the first ` +
      `broker of a cluster, move the directory to ${folder}/1, as described in docs/guides/operations.md`,
  )
}

/** Returns whether a log directory may have partitions that not every node has, or is still in use. */
async function mayHavePartitions(disk: Disk, root: string): Promise<boolean> {
  const checkpoint = await readCheckpoint(disk, root)
  if (!checkpoint || (await hasNeverJoined(disk, root))) return false
  const { isClean, replicas } = checkpoint
  return !isClean || replicas.some(({ topic }) => topic !== METADATA_TOPIC && !isOnEveryBroker(topic))
}

/** Returns whether one of some nodes may still vote, according to the log directories of the others. */
async function mayVote(disk: Disk, roots: readonly string[], ids: readonly number[]): Promise<boolean> {
  const checkpoints = await Promise.all(roots.map(root => readCheckpoint(disk, root)))
  return checkpoints.some(
    checkpoint =>
      !checkpoint?.isClean ||
      checkpoint.replicas.some(({ voters }) => voters.members.some(name => ids.includes(nodeOf(name)))),
  )
}

/** Returns the cluster id in the folder of a node that was a single broker before, if there is one. */
async function findClusterId(disk: Disk, folder: string, nodes: number): Promise<string | undefined> {
  for (let nodeId = 1; nodeId <= nodes; nodeId++) {
    const owner = await findFolderOwner(disk, `${folder}/${nodeId}`)
    if (owner.kind === 'loggerhead') return owner.identity.clusterId
  }
  return undefined
}

/** Throws `InputError` if the folder belongs to a cluster, so a single broker cannot use it. */
export async function requireNoCluster(disk: Disk, folder: string): Promise<void> {
  const found = await findLocalCluster(disk, folder)
  if (found) throw new InputError(otherCluster(folder, found))
}

/** Returns the identity of the cluster to which a folder belongs, if there is one. */
export async function findLocalCluster(
  disk: Disk,
  folder: string,
): Promise<LocalClusterIdentity | undefined> {
  const path = `${folder}/${CLUSTER_FILE}`
  const bytes = await readIfExists(disk, path)
  if (!bytes) return undefined
  const values = new Map(parseProperties(bytes.toString()).map(({ name, text }) => [name, text]))
  const kind = values.has('workers') ? 'workers' : 'nodes'
  const nodes = Number(values.get(kind))
  const clusterId = values.get('cluster.id')
  const secret = values.get('secret')
  if (nodes > 0 && clusterId && secret) return { kind, nodes, clusterId, secret }
  throw new InputError(
    `${path} is corrupt: move it away, and start with the same --${kind} as before. The ${kind} keep their data`,
  )
}

function otherCluster(folder: string, { kind, nodes }: LocalClusterIdentity): string {
  return (
    `${folder} contains the data of a cluster with ${nodes} ${kind}: start it with --${kind} ${nodes}, or ` +
    'choose another directory with --data'
  )
}

function textOf({ kind, nodes, clusterId, secret }: LocalClusterIdentity): string {
  return `# Written by loggerhead start --${kind}. Everyone who knows the secret can join the cluster.
${kind}=${nodes}
cluster.id=${clusterId.replaceAll('=', '\\=')}
secret=${secret}
`
}
