/** Looks into the replicas of a blob log. */
import { crc32 } from 'node:zlib'
import type { HostedBlobReplica } from '../../../src/blob-log/node/hosted-blob-replica.ts'
import type { Broker } from '../../../src/broker/broker.ts'

/** Returns a broker's partition of a blob log, if it has one. */
export function blobPartitionOf(broker: Broker | undefined, topic: string) {
  return broker?.context.cluster.partitions.find(topic, 0)
}

export async function blobReplicaOf(broker: Broker, topic: string): Promise<HostedBlobReplica> {
  return (await broker.context.machines.open(blobPartitionOf(broker, topic)!)) as HostedBlobReplica
}

/** Returns a line for each key of the service in an index: its letter, its rest, and its value's checksum. */
export async function recordsOf(broker: Broker, topic: string): Promise<string[]> {
  const view = (await blobReplicaOf(broker, topic)).replica.index.snapshot()
  try {
    const lines = []
    for (const { key } of await view.scan({ from: Buffer.of(1), to: Buffer.of(0xff) }, 1e6))
      lines.push(`${key.toString('latin1', 0, 1)} ${key.toString('hex', 1)} ${crc32((await view.get(key))!)}`)
    return lines
  } finally {
    view.release()
  }
}
