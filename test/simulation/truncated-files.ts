/**
 * Lets a file of a simulated node lose its end, at the worst moment:
 *
 *     one node stops ─► the others acknowledge more, and are killed ─► a file of one of them is truncated
 *                    ─► this node starts with the one that is behind ─► the good copies come back last
 *
 * If the two elected a leader, acknowledged records would be gone.
 */
import { pause } from '../../src/base/clock.ts'
import { type Disk, readWhole } from '../../src/base/disk.ts'
import type { Random } from '../../src/base/random.ts'
import { listPartitionFolders } from '../../src/storage/directory/data-folder.ts'
import { framesIn, SECTOR_BYTES } from '../../src/storage/frame.ts'
import { listJournalFiles } from '../../src/storage/journal/journal-files.ts'
import type { ClusterNode, ClusterNodes } from './cluster-nodes.ts'
import type { Fault } from './fault-plan.ts'

/** Long enough for the elections, and for clients to write to the new leaders. */
const PHASE_MS = 1_500
/** The journal loses at most this many frames. The node that is behind has heard of older ones. */
const FRAMES_MAX = 100
const PROBE_MS = 5
const WAIT_MS_MAX = 5_000

interface Cut {
  path: string
  position: number
}

/** `roots` are the log directories of each node. Resolves when all nodes are starting again. */
export async function truncateFile(
  nodes: ClusterNodes,
  fault: Fault,
  roots: readonly string[],
  random: Random,
): Promise<void> {
  const [node, behind] = [nodes.machines[fault.node - 1]!, nodes.machines[fault.other - 1]!]
  const isAmbush = random.below(4) > 0
  if (isAmbush) {
    nodes.keepDown([behind])
    await pause(nodes.clock, PHASE_MS + random.below(500))
    await whenCommitted(nodes, node)
  }
  const stopped = isAmbush ? nodes.all : [node]
  nodes.keepDown(stopped)
  node.mayBeOutdated = true
  const { disk } = node.host.boot()
  const choose = random.below(4) > 0 ? chooseInJournal : chooseInSegment
  for (const root of roots) {
    const cut = await choose(disk, root, random)
    if (!cut) continue
    const file = await disk.open(cut.path, { mode: 'write' })
    await file.truncate(cut.position)
    await file.sync()
  }
  node.host.kill()
  nodes.start(node)
  if (!isAmbush) return
  nodes.start(behind)
  await pause(nodes.clock, 2 * PHASE_MS + fault.forMs)
  for (const one of stopped) nodes.start(one)
}

/** Waits for a commit on a node. For a moment, only its journal has the records. */
async function whenCommitted({ clock }: ClusterNodes, node: ClusterNode): Promise<void> {
  const count = () =>
    [...(node.broker?.context.cluster.partitions ?? [])].reduce((sum, { log }) => sum + log.committedEnd, 0)
  for (let ms = 0; ms < WAIT_MS_MAX; ms += PROBE_MS) {
    const before = count()
    await pause(clock, PROBE_MS)
    if (before > 0 && count() > before) return
  }
}

/** Chooses the beginning or the middle of one of the newest frames. */
async function chooseInJournal(disk: Disk, root: string, random: Random): Promise<Cut | undefined> {
  const frames: (Cut & { sequence: number })[] = []
  for (const name of await listJournalFiles(disk, `${root}/journal`)) {
    const path = `${root}/journal/${name}`
    for (const { header, at } of framesIn(await readWhole(disk, path), { alignment: SECTOR_BYTES }))
      frames.push({ path, position: at, sequence: header.sequence })
  }
  frames.sort((a, b) => b.sequence - a.sequence)
  const frame = frames[random.below(FRAMES_MAX)] ?? frames.findLast(({ sequence }) => sequence > 0)
  return frame && { path: frame.path, position: frame.position + random.below(2) * 60 }
}

/** Chooses any place in the active segment of a partition. */
async function chooseInSegment(disk: Disk, root: string, random: Random): Promise<Cut | undefined> {
  const folders = await listPartitionFolders(disk, root)
  if (folders.length === 0) return undefined
  const folder = `${root}/${folders[random.below(folders.length)]}`
  const name = (await disk.list(folder)).findLast(one => one.endsWith('.log'))
  if (!name) return undefined
  const path = `${folder}/${name}`
  return { path, position: random.below((await readWhole(disk, path)).length + 1) }
}
