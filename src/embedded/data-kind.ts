/**
 * Tells whether a data folder belongs to a broker or to a cluster. A cluster has a subfolder for each broker,
 * which is named after its id.
 */
import type { Disk } from '../base/disk.ts'
import { requireIdentity } from '../storage/directory/data-folder.ts'
import { META_FILE } from '../storage/directory/folder-identity.ts'

/** Returns the ids of the brokers that have data in the folder of a cluster. */
async function findMembers(disk: Disk, folder: string): Promise<string[]> {
  const names = (await disk.exists(folder)) ? await disk.list(folder) : []
  const found: string[] = []
  for (const name of names)
    if (/^\d$/.test(name) && (await disk.exists(`${folder}/${name}/${META_FILE}`))) found.push(name)
  return found
}

/** Throws if the folder belongs to a cluster. */
export async function requireFolderOfBroker(disk: Disk, folder: string): Promise<void> {
  const members = await findMembers(disk, folder)
  if (members.length === 0) return
  const text = `${folder} contains the data of a cluster with ${members.length} brokers`
  throw new Error(`${text}: open it with createCluster, or choose another dataDir`)
}

/**
 * Returns the id of the cluster to which the folder belongs, or undefined if the folder is new. Brokers
 * without data are new, or have lost their disk, and join the others. Throws if the folder belongs to a
 * single broker, or to a cluster with more brokers.
 */
export async function findFolderClusterId(
  disk: Disk,
  folder: string,
  nodes: number,
): Promise<string | undefined> {
  if (await disk.exists(`${folder}/${META_FILE}`)) {
    const text = `${folder} contains the data of a single broker`
    throw new Error(`${text}: open it with createBroker, or choose another dataDir`)
  }
  const members = await findMembers(disk, folder)
  if (members.length === 0) return undefined
  const greatest = Math.max(...members.map(Number))
  if (greatest <= nodes) return (await requireIdentity(disk, `${folder}/${members[0]}`)).clusterId
  throw new Error(
    `${folder} contains the data of a cluster with ${greatest} brokers: set nodes to ${greatest}, or ` +
      'choose another dataDir',
  )
}
