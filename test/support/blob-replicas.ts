/** Looks into the replicas of a bucket's blob log. */
import { crc32 } from 'node:zlib'
import type { HostedReplica } from '../../src/broker/blobs/hosted-replica.ts'
import type { Broker } from '../../src/broker/broker.ts'

/** Returns a broker's partition of a bucket, if it has one. */
export function bucketPartitionOf(broker: Broker | undefined, bucket: string) {
  return broker?.context.cluster.partitions.find(`__bucket.${bucket}`, 0)
}

export async function bucketReplicaOf(broker: Broker, bucket: string): Promise<HostedReplica> {
  return (await broker.context.machines.open(bucketPartitionOf(broker, bucket)!)) as HostedReplica
}

/** Returns a line for each key in a broker's index: its letter, its rest, and a checksum of its value. */
export async function recordsOf(broker: Broker, bucket: string): Promise<string[]> {
  const view = (await bucketReplicaOf(broker, bucket)).replica.index.snapshot()
  try {
    const lines = []
    for (const { key } of await view.scan({ from: Buffer.of(0), to: Buffer.of(0xff) }, 1e6))
      lines.push(`${key.toString('latin1', 0, 1)} ${key.toString('hex', 1)} ${crc32((await view.get(key))!)}`)
    return lines
  } finally {
    view.release()
  }
}
