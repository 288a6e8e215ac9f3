/**
 * Lets the folder of a node forget something that it has confirmed, in the ways of an operator. Each mistake
 * ends when the node has everything again, so the next fault meets three good copies.
 */
import { cp, readdir, rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { runCommand } from '../support/clients/command-line.ts'
import type { ClusterNode } from '../support/harness/cluster/cluster.ts'
import { waitForMoves } from '../support/harness/cluster/replica-changes.ts'
import { sleep } from '../support/harness/process.ts'
import type { Scene } from './faults.ts'
import { untilReady } from './rollout.ts'

/** Removes all records of a partition, or of the metadata, with `loggerhead repair`. */
export function cutPartition(fixture: Scene, node: ClusterNode): Promise<string> {
  return whileKilled(fixture, node, async () => {
    const folder = await anyPartition(fixture, node)
    const [segment] = (await readdir(join(node.logFolder, folder)))
      .filter(name => name.endsWith('.log'))
      .sort()
    const args = ['repair', node.logFolder, '--topic-partition', folder, '--cut-at', `${segment}:0`]
    // The command refuses to cut a log below its start, which the key-value store moves.
    const { code } = await runCommand(args)
    return code === 0 ? folder : `${folder} (refused)`
  })
}

export function removePartition(fixture: Scene, node: ClusterNode): Promise<string> {
  return whileKilled(fixture, node, async () => {
    const folder = await anyPartition(fixture, node)
    await rm(join(node.logFolder, folder), { recursive: true })
    return folder
  })
}

/** Copies the folder of a stopped node, lets the node run on, and puts the copy back. */
export async function restoreOldCopy(fixture: Scene, node: ClusterNode): Promise<string> {
  const copy = join(dirname(node.logFile), 'old-copy')
  const [problem] = await node.stop()
  if (problem) throw new Error(problem)
  await cp(node.logFolder, copy, { recursive: true })
  await node.start()
  await sleep(500 + fixture.draw(1_500))
  return whileKilled(fixture, node, async () => {
    await rm(node.logFolder, { recursive: true })
    await cp(copy, node.logFolder, { recursive: true })
    await rm(copy, { recursive: true })
    return 'the whole folder'
  })
}

async function whileKilled({ cluster }: Scene, node: ClusterNode, change: () => Promise<string>) {
  for (const one of cluster.nodes) await untilReady(one)
  await node.kill()
  const what = await change()
  await node.start()
  await untilReady(node)
  await waitForMoves(cluster)
  return `${what} on ${node.name}`
}

/** Returns the folder of a partition that clients write to, or of an internal one. */
async function anyPartition({ draw, topics }: Scene, { logFolder }: ClusterNode): Promise<string> {
  const isUsed = (name: string) => name.startsWith('__') || topics.includes(name.replace(/-\d+$/, ''))
  const folders = (await readdir(logFolder)).filter(name => /-\d+$/.test(name) && isUsed(name))
  return folders[draw(folders.length)]!
}
