/** Does on simulated machines what the commands in `docs/guides/backup.md` do. */

import { type BackedUp, backUp } from '../../src/backup/backup.ts'
import type { Clock } from '../../src/base/clock.ts'
import type { Disk } from '../../src/base/disk.ts'
import { MemoryDisk } from '../../src/base/memory/memory-disk.ts'
import type { Broker } from '../../src/broker/broker.ts'
import { electLeaders } from '../../src/client/admin/elections.ts'
import type { KafkaClient } from '../../src/client/kafka-client.ts'
import { recoverQuorum } from '../../src/cluster/membership/recover-quorum.ts'
import { ElectionType } from '../../src/protocol/messages/elect-leaders.ts'
import { requireIdentity } from '../../src/storage/directory/data-folder.ts'
import type { SimulatedHost } from '../simulation/simulation.ts'
import type { Numbers } from './backup-witness.ts'
import { copyFolder } from './copied-folder.ts'

const TARGET = '/backup'

/** A backup on a disk of its own, in folders with the names of the originals. */
export interface KeptBackup {
  /** Number of brokers in the cluster that is built again from it. */
  readonly brokers: number
  readonly disk: Disk
  readonly roots: readonly string[]
}

/** Runs `loggerhead backup`. If the machine fails meanwhile, the promise never settles. */
export async function backUpHost(
  { disk, clock }: { disk: Disk; clock: Clock },
  roots: readonly string[],
): Promise<KeptBackup & BackedUp> {
  await disk.removeDirectory(TARGET)
  const done = await backUp({ disk, clock, from: roots, to: TARGET, onBytes() {}, onCheck() {} })
  const kept = new MemoryDisk()
  for (const [i, root] of roots.entries()) await copyFolder(disk, done.directories[i]!, kept, root)
  await disk.removeDirectory(TARGET)
  return { ...done, disk: kept, roots }
}

/** Copies the folders of a stopped broker. Nothing in the copy shows that it is one. */
export async function snapshotOf(disk: Disk, roots: readonly string[]): Promise<KeptBackup> {
  const kept = new MemoryDisk()
  for (const root of roots) await copyFolder(disk, root, kept, root)
  return { brokers: 1, disk: kept, roots }
}

/**
 * Gives a machine a new disk with a copy of the backup. For a cluster, also runs `cluster recover --data`.
 */
export async function restoreHost(host: SimulatedHost, backup: KeptBackup): Promise<void> {
  host.loseDisk()
  const { disk } = host.boot()
  for (const root of backup.roots) await copyFolder(backup.disk, root, disk, root)
  if (backup.brokers > 1) await recoverHost(host, backup.roots)
}

/** Runs `cluster recover --data`. */
export async function recoverHost(host: SimulatedHost, roots: readonly string[]): Promise<void> {
  const { disk, clock, random } = host.boot()
  for (const root of roots)
    await recoverQuorum(
      { disk, clock, root, identity: await requireIdentity(disk, root) },
      async () => true,
      random,
    )
}

/** Runs `cluster recover`. Returns a partition that had no leader, or undefined if there was none. */
export async function recoverPartitions(client: KafkaClient): Promise<string | undefined> {
  const leaderless = (await client.refresh(null)).flatMap(({ name: topic, partitions }) =>
    partitions.filter(({ leader }) => leader < 0).map(({ partition }) => ({ topic, partition })),
  )
  if (leaderless.length === 0) return undefined
  await electLeaders(client, ElectionType.UNCLEAN, leaderless)
  return `${leaderless[0]!.topic}-${leaderless[0]!.partition} has no leader`
}

/** Draws the numbers that clients of Kafka cannot draw. */
export async function drawOwnNumbers({ context }: Broker): Promise<Numbers> {
  const store = await context.store.open()
  await store.put({ key: Buffer.from('witness'), value: Buffer.from('probe') })
  return { revision: store.region.machine.revision, 'term of the metadata': context.cluster.metadataLog.term }
}
