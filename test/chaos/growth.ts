/** Measures what a cluster holds when all data is deleted, and finds what grows from round to round. */
import { readdir, readFile, readlink, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { growthPerMinute } from '../support/checkers/trend.ts'
import { type ClusterNode, metricsOf } from '../support/harness/cluster/cluster.ts'
import { collectGarbageOf } from '../support/harness/collecting.ts'
import { run, until } from '../support/harness/process.ts'

const MIB = 1 << 20
const SEGMENT = /\/\d{20}\.\w+$/
/**
 * The growth that is no leak, in the life of one process. Sizes are in MiB. The heap takes about 5 MiB more
 * in a stretch, for caches with limits and for V8's own tables. The disk has the open segments of internal
 * topics. Resident memory also has the code of all threads, and varies by 30 MiB.
 */
const growthMax = { heap: 8, buffers: 8, resident: 64, descriptors: 12, timers: 8, disk: 16, remote: 1 }
/** The first third of the samples is the warm-up, and a trend needs three more. */
export const samplesMin = 5

type Figure = keyof typeof growthMax
export const figures = Object.keys(growthMax) as Figure[]
export type Sample = Readonly<Record<Figure | 'atMs', number>>

export const remoteFolder = (folder: string) => join(folder, 'remote')

/** `disk` is the largest folder of all nodes, because the killed ones may forget to delete files. */
export async function takeSample(spared: ClusterNode, nodes: readonly ClusterNode[], folder: string) {
  const heapBytes = await measureHeap(spared, folder)
  const metric = await metricsOf(spared)
  return {
    atMs: performance.now(),
    heap: heapBytes / MIB,
    // Chunks of the remote store stay in memory for 30 s, so only some samples have these 5 to 9 MiB.
    buffers: (metric('nodejs_external_memory_bytes') - metric('loggerhead_remote_cache_bytes')) / MIB,
    resident: metric('process_resident_memory_bytes') / MIB,
    descriptors: await countDescriptors(spared),
    timers: metric('loggerhead_timers'),
    disk: Math.max(...(await Promise.all(nodes.map(({ logFolder }) => sizeOf(logFolder))))),
    // The store keeps the six newest snapshots of the cluster, whose size depends on their moment.
    remote: await sizeOf(remoteFolder(folder), '--exclude=clusters'),
  } satisfies Sample
}

/** Resolves when the node has returned its unused memory. On a busy machine, no fixed delay is enough. */
async function measureHeap({ pid }: ClusterNode, folder: string): Promise<number> {
  const report = join(folder, `heap-${pid}`)
  await rm(report, { force: true })
  await collectGarbageOf(pid)
  return Number(await until(report, async () => (await readFile(report, 'utf8').catch(() => '')) || false))
}

/** Returns how much a figure grows from the first sample to the last, at its rate after the warm-up. */
export function growthOf(samples: readonly Sample[], figure: Figure): number {
  const minutes = (samples.at(-1)!.atMs - samples[0]!.atMs) / 60_000
  return minutes * growthPerMinute(samples.map(sample => ({ at: sample.atMs, value: sample[figure] })))
}

export function findGrowth(samples: readonly Sample[]): string[] {
  return figures
    .filter(figure => !(growthOf(samples, figure) <= growthMax[figure]))
    .map(figure => `${figure}: ${samples.map(sample => sample[figure].toFixed(1)).join(', ')}`)
}

/**
 * Counts the descriptors of a node, except one for each segment that exists. The node keeps up to 1,000 of
 * these open on purpose. A segment that is deleted, or open twice, does count.
 */
async function countDescriptors({ pid }: ClusterNode): Promise<number> {
  const folder = `/proc/${pid}/fd`
  const targets = await Promise.all(
    (await readdir(folder)).map(name => readlink(`${folder}/${name}`).catch(() => 'closed meanwhile')),
  )
  return targets.length - new Set(targets.filter(target => SEGMENT.test(target))).size
}

/** Returns the MiB that a folder takes. `du` skips the files that a node deletes meanwhile. */
async function sizeOf(folder: string, ...options: string[]): Promise<number> {
  return Number.parseInt((await run('du', ['-sk', ...options, folder])).stdout, 10) / 1_024
}
