/**
 * The workloads that only a soak has: a tiered topic, and a bucket, a volume and a file system. The last
 * three are new for each fault, because the search for an order of their calls grows quickly with the number
 * of calls that had no answer.
 */

import type { Address } from '../../src/base/network.ts'
import { requireOffsets } from '../../src/client/offsets.ts'
import { withClient } from '../support/clients/rotating-client.ts'
import { type ClusterNode, host } from '../support/harness/cluster/cluster.ts'
import { sleep, until } from '../support/harness/process.ts'
import { FileClients } from '../workloads/blobs/file-clients.ts'
import { ObjectClients } from '../workloads/blobs/object-clients.ts'
import { VolumeClients } from '../workloads/blobs/volume-clients.ts'
import { environmentOf, withBlobs } from '../workloads/process-environment.ts'
import { Workload } from './workload.ts'

export const storedPromises = {
  objects: 'objects: the calls are linearizable, and each object has its event',
  volumes: 'volumes: the blocks are linearizable, old holders are fenced, and snapshots never change',
  files: 'files: each answer is that of a model in which every call runs once',
  tiered: 'tiered: the promises about records hold for a topic whose history is in the remote store',
}

const tiered = {
  settings: { 'remote.storage.enable': 'true', 'local.retention.ms': '1000', 'segment.ms': '2000' },
  loads: [[{ recordsPerBatch: 10, valueBytes: 500, pauseMs: 100 }]],
}
/** The timestamp with which ListOffsets asks for the first offset on the leader's disk. */
const localStart = -4
/** Time in which the clients store something that the fault could lose. */
const headStartMs = 1_500
const patienceMs = 60_000

export class StoredLoad {
  readonly verdict: Record<keyof typeof storedPromises, string[]> = {
    objects: [],
    volumes: [],
    files: [],
    tiered: [],
  }
  readonly counts = { objects: 0, 'writes of blocks': 0, 'writes to files': 0, 'records only remote': 0 }
  /** The topics that the faults can move. */
  readonly topics: readonly string[]
  readonly #nodes: readonly ClusterNode[]
  readonly #addresses: readonly Address[]
  readonly #tiered: Workload
  #faults = 0

  constructor(nodes: readonly ClusterNode[], number: number) {
    this.#nodes = nodes
    this.#addresses = nodes.map(({ port }) => ({ host, port }))
    this.#tiered = new Workload(this.#addresses, `tiered-${number}`, tiered)
    this.topics = [this.#tiered.topic]
  }

  start(): Promise<void> {
    return this.#tiered.start()
  }

  /** Lets new clients work during a fault. Then checks what they have stored, and deletes it. */
  async during<T>(fault: string, play: (topics: readonly string[]) => Promise<T>): Promise<T> {
    const name = `${this.#tiered.topic.replace('tiered', 'kept')}-${++this.#faults}`
    const failOf = (kind: keyof typeof storedPromises) => (problem: unknown) =>
      void this.verdict[kind].push(`${name}, ${fault}: ${problem}`)
    const stage = withBlobs(environmentOf(this.#addresses), this.#nodes, fault)
    const all = {
      objects: new ObjectClients({ ...stage, fail: failOf('objects') }, name),
      volumes: new VolumeClients({ ...stage, fail: failOf('volumes') }, name),
      files: new FileClients({ ...stage, fail: failOf('files') }, name),
    }
    const kinds = ['objects', 'volumes', 'files'] as const
    await Promise.all(kinds.map(kind => all[kind].start()))
    let isOver = false
    const runs = kinds.map(kind => all[kind].run(() => !isOver).catch(failOf(kind)))
    await sleep(headStartMs)
    const outcome = await play(['__bucket.', '__volume.', '__files.'].map(prefix => prefix + name)).finally(
      () => (isOver = true),
    )
    const finish = async (kind: (typeof kinds)[number]) => {
      await all[kind].check()
      if (kind === 'objects') await untilEventsAreRight(all.objects)
      await all[kind].clear()
      await until(`${name} to be deleted`, () => stage.delete(kind, name), patienceMs, 500)
    }
    await Promise.all(kinds.map((kind, at) => runs[at]!.then(() => finish(kind)).catch(failOf(kind))))
    this.counts.objects += all.objects.counts.written
    this.counts['writes of blocks'] += all.volumes.counts.written
    this.counts['writes to files'] += all.files.counts.written
    return outcome
  }

  /** Ends the load of the tiered topic, and reads it from its start. */
  async stop(): Promise<void> {
    const { checker, partitions } = this.#tiered
    await this.#tiered.stopProducers()
    try {
      const isRemote = async () => {
        const ask = withClient(this.#addresses, client => requireOffsets(client, partitions, localStart))
        this.counts['records only remote'] = (await ask)[0]!
        return this.counts['records only remote'] > 0
      }
      await until('records to leave the disk for the remote store', isRemote, patienceMs, 500)
      await this.#tiered.checkLogs()
    } finally {
      await this.#tiered.stopConsumers(patienceMs)
    }
    this.verdict.tiered.push(...checker.violations)
  }
}

/** The leader of a bucket sends its events a little later than its answers. */
async function untilEventsAreRight(objects: ObjectClients): Promise<void> {
  let fault: string | undefined
  const areRight = async () => {
    fault = await objects.findWrongEvent().catch(String)
    return fault === undefined
  }
  await until('the events', areRight, patienceMs, 200).catch(() => Promise.reject(fault))
}
