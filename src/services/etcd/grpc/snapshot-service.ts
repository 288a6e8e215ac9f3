/** The part of etcd's service `Maintenance` that copies the whole store. */
import { Semaphore } from '../../../base/semaphore.ts'
import type { KvAccounts } from '../../../kv/access/kv-accounts.ts'
import { sendSnapshot } from '../../../kv/backup/send-snapshot.ts'
import { STORAGE_VERSION } from '../../../kv/backup/snapshot-writer.ts'
import { ResponseHeader } from '../../../kv/messages.ts'
import { bytes, int64, message, string } from '../../../protocol/protobuf/protobuf-message.ts'
import type { KvServingNode } from './kv-serving-node.ts'
import { type EtcdMethods, serverStreaming } from './method.ts'

const SnapshotResponse = {
  header: message(1, ResponseHeader),
  /** Number of bytes that follow, without the checksum. */
  remainingBytes: int64(2),
  blob: bytes(3),
  /** Version of etcd that can read the snapshot. */
  version: string(4),
}

/** Each snapshot scans the whole store twice, and holds megabytes meanwhile. Further ones wait. */
const SNAPSHOTS_MAX = 4

export function snapshotMethods(node: KvServingNode, accounts: KvAccounts): EtcdMethods {
  const snapshots = new Semaphore(SNAPSHOTS_MAX)
  return {
    /**
     * Sends the state that this broker has, as etcd does: also without a majority of the cluster. The last
     * response is the SHA-256 of all others.
     */
    Snapshot: serverStreaming({}, SnapshotResponse, (_, { send, signal }) =>
      snapshots.run(async () => {
        if (signal.aborted) return
        await sendSnapshot(node.store, {
          term: node.term,
          accounts,
          signal,
          send: (blob, remainingBytes) => send({ remainingBytes, blob, version: STORAGE_VERSION }),
        })
      }),
    ),
  }
}
