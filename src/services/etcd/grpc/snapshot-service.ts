/** The part of etcd's service `Maintenance` that copies the whole store. */

import { sha256 } from '../../../kv/backup/sha256.ts'
import { SnapshotWriter, STORAGE_VERSION } from '../../../kv/backup/snapshot-writer.ts'
import { atOneMoment } from '../../../kv/backup/store-moment.ts'
import { ResponseHeader } from '../../../kv/messages.ts'
import { bytes, int64, message, string } from '../../../protocol/protobuf/protobuf-message.ts'
import { type EtcdMethods, serverStreaming } from './method.ts'
import type { StoreNode } from './store-node.ts'

const SnapshotResponse = {
  header: message(1, ResponseHeader),
  /** Number of bytes that follow, without the checksum. */
  remainingBytes: int64(2),
  blob: bytes(3),
  /** Version of etcd that can read the snapshot. */
  version: string(4),
}

const BLOB_BYTES = 256 << 10

export function snapshotMethods(node: StoreNode): EtcdMethods {
  const { region } = node.store
  return {
    /**
     * Sends the state that this broker has, as etcd does: also without a majority of the cluster. The last
     * response is the SHA-256 of all others.
     */
    Snapshot: serverStreaming({}, SnapshotResponse, (_, { send, signal }) =>
      atOneMoment(node.store, async moment => {
        const pause = async () => {
          signal.throwIfAborted()
          await region.pause()
        }
        const snapshot = await SnapshotWriter.open({ ...moment, term: node.term, pause })
        const hash = sha256()
        let remainingBytes = snapshot.size
        for await (const blob of blobsOf(snapshot.write())) {
          signal.throwIfAborted()
          remainingBytes -= blob.length
          hash.update(blob)
          await send({ remainingBytes, blob, version: STORAGE_VERSION })
        }
        await send({ blob: hash.digest(), version: STORAGE_VERSION })
      }),
    ),
  }
}

/** Joins small parts. */
async function* blobsOf(parts: AsyncIterable<Buffer>): AsyncIterable<Buffer> {
  let waiting: Buffer[] = []
  let length = 0
  for await (const part of parts) {
    waiting.push(part)
    length += part.length
    if (length < BLOB_BYTES) continue
    yield Buffer.concat(waiting)
    waiting = []
    length = 0
  }
  if (length > 0) yield Buffer.concat(waiting)
}
