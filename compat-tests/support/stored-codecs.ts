import { fetch } from '../../test/support/clients/requests.ts'
import { Connection } from '../../test/support/clients/wire.ts'
import type { Endpoint } from '../../test/support/harness/broker.ts'
import { leaderOf } from '../../test/support/harness/kraft-cluster.ts'

const names = ['none', 'gzip', 'snappy', 'lz4', 'zstd']

/**
 * Returns the codecs of the batches that a client has written in its scenarios "writes and reads records
 * compressed with …". These scenarios also pass if the client has not compressed its batches. Some clients do
 * that without an error if they assume that the broker does not support a codec.
 */
export async function storedCodecs(
  broker: Endpoint,
  client: string,
  codecs: readonly string[],
): Promise<Record<string, string[]>> {
  const stored: Record<string, string[]> = {}
  for (const codec of codecs) {
    const topic = `${client}-writes-and-reads-records-compressed-with-${codec}`
    const leader = await leaderOf(broker, topic)
    const connection = await Connection.open(leader.host, leader.port)
    const { bytes } = await fetch(connection, { topic, partition: 0 }, 0)
    connection.close()
    stored[codec] = [...new Set(codecsOf(bytes))]
  }
  return stored
}

/** Returns the codec of each batch. The length field of a batch does not count the first 12 bytes. */
function codecsOf(batches: Buffer): string[] {
  const codecs: string[] = []
  for (let at = 0; at + 23 <= batches.length; at += 12 + batches.readInt32BE(at + 8))
    codecs.push(names[batches.readInt16BE(at + 21) & 7]!)
  return codecs
}
