/**
 * Translates the commands in a node's log of the key-value store into the entries that etcd would have in its
 * write-ahead log. Commands are requests, not outcomes, so etcd's model computes all results itself.
 */
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { decodeCommand } from '../../../../src/kv/machine/command.ts'
import { PutRequest, TxnRequest } from '../../../../src/kv/messages.ts'
import { KV_TOPIC } from '../../../../src/protocol/internal/topic-names.ts'
import { encodeMessage, id64, int64, message } from '../../../../src/protocol/protobuf/protobuf-message.ts'
import { readBatches } from '../../../support/clients/wire.ts'
import type { ClusterNode } from '../../../support/harness/cluster/cluster.ts'

/** The fields of etcd's log entry that the traffic of the robustness tests needs. */
const InternalRaftRequest = {
  put: message(4, PutRequest),
  txn: message(6, TxnRequest),
  compaction: message(7, { revision: int64(1) }),
  leaseGrant: message(8, { ttl: int64(1), lease: id64(2) }),
  leaseRevoke: message(9, { lease: id64(1) }),
}

/** Reads the whole log of a node, which must be stopped. */
export async function readPersistedRequests({ name, logFolder }: ClusterNode): Promise<Buffer[]> {
  const folder = join(logFolder, `${KV_TOPIC}-0`)
  const segments = (await readdir(folder)).filter(file => /^\d+\.log$/.test(file)).sort()
  const records = readBatches(
    Buffer.concat(await Promise.all(segments.map(one => readFile(join(folder, one))))),
  )
  if (records[0]?.offset !== 0) throw new Error(`the log of ${name} does not start at offset 0`)
  return records.map(({ value }) => toRaftRequest(value!))
}

export function toRaftRequest(command: Buffer): Buffer {
  const { txn, grant, revoke, compact } = decodeCommand(command)
  if (grant) return encodeMessage(InternalRaftRequest, { leaseGrant: grant })
  if (revoke) return encodeMessage(InternalRaftRequest, { leaseRevoke: revoke })
  if (compact) return encodeMessage(InternalRaftRequest, { compaction: compact })
  if (!txn) throw new Error(`etcd has no counterpart of the command ${command.toString('hex')}`)
  // The store logs a put as a transaction, but etcd's parser keeps the lease only of a plain put.
  const put = txn.compare.length === 0 && txn.success.length === 1 ? txn.success[0]!.put : undefined
  return encodeMessage(InternalRaftRequest, put ? { put } : { txn })
}
