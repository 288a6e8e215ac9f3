/**
 * Loggerhead's own service, with which `loggerhead kv restore` fills a running store. etcd has none: there, a
 * snapshot can only be restored into the folder of a stopped member.
 */

import { checkRestore, Restore } from '../../../kv/machine/restore.ts'
import { ResponseHeader } from '../../../kv/messages.ts'
import { message } from '../../../protocol/protobuf/protobuf-message.ts'
import { type EtcdMethods, unary } from './method.ts'
import { headerOf, type StoreNode } from './store-node.ts'

export const RestoreResponse = { header: message(1, ResponseHeader) }

export function restoreMethods(node: StoreNode): EtcdMethods {
  const { limiter, region } = node.store
  return {
    Restore: unary(Restore, RestoreResponse, async restore => {
      const bytes = checkRestore(restore)
      const { revision } = await limiter.run(bytes, () => region.propose({ restore }))
      return { header: headerOf(node, revision) }
    }),
  }
}
