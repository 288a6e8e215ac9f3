/** Makes a cluster lose acknowledged writes. This is the negative control, which the checks must detect. */
import { link, mkdir, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { join, relative } from 'node:path'
import { type Cluster, killAll, startAll } from '../../support/harness/cluster/cluster.ts'

/** Returns every node to the state that it had before `work`. No replica keeps what was written meanwhile. */
export async function rollBack({ nodes }: Cluster, work: () => Promise<void>): Promise<void> {
  for (const node of nodes) node.pause()
  const restorers = await Promise.all(nodes.map(({ logFolder }) => takeSnapshot(logFolder)))
  for (const node of nodes) node.resume()
  await work()
  await killAll(nodes)
  for (const restore of restorers) await restore()
  await startAll(nodes)
}

/**
 * Returns a function that restores a directory. A node recognizes a copy by the birth times of its files and
 * distrusts it, so hard links keep the original files alive, and their old contents are written back.
 */
async function takeSnapshot(folder: string): Promise<() => Promise<void>> {
  const snapshot = `${folder}.old`
  const contents = new Map<string, Buffer>()
  await mkdir(snapshot)
  for (const entry of await readdir(folder, { recursive: true, withFileTypes: true })) {
    const original = join(entry.parentPath, entry.name)
    const kept = join(snapshot, relative(folder, original))
    if (entry.isDirectory()) await mkdir(kept)
    if (!entry.isFile()) continue
    await link(original, kept)
    contents.set(kept, await readFile(original))
  }
  return async () => {
    for (const [path, bytes] of contents) await writeFile(path, bytes)
    await rm(folder, { recursive: true })
    await rename(snapshot, folder)
  }
}
