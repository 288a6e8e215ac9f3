/**
 * Computes a checksum of everything that can be read at a revision.
 *
 * Replicas with the same state have the same checksum, whatever their engines look like. It is not that of
 * etcd, which depends on its file format.
 */
import { crc32c } from '../../base/crc32c.ts'
import { encodeMessage } from '../../protocol/protobuf/protobuf-message.ts'
import { KeyValue } from '../messages.ts'
import { ALL_KEYS } from './spans.ts'
import type { MvccView } from './view.ts'

/** The checksum without any keys, as in etcd. A client would take 0 for a missing answer. */
export const EMPTY_HASH = 1_084_519_789

/** `pause` lets others do something. It is called often, because there may be many keys. */
export async function stateHashOf(view: MvccView, pause: () => Promise<void>): Promise<number> {
  let hash = 0
  for await (const versions of view.scan(ALL_KEYS)) {
    for (const version of versions) {
      const encoded = encodeMessage(KeyValue, version)
      const bytes = Buffer.allocUnsafe(4 + encoded.length)
      bytes.writeUInt32BE(hash)
      encoded.copy(bytes, 4)
      hash = crc32c(bytes, 0, bytes.length)
    }
    await pause()
  }
  return hash || EMPTY_HASH
}
