/**
 * The procedures of MOUNT (RFC 1813, appendix I). A mount only finds a handle and grants nothing, because
 * each later call is checked too. So no broker keeps a list of mounts.
 */
import { forEachConcurrently } from '../../../base/semaphore.ts'
import { isExportName } from '../../exports/names.ts'
import { retryUntilLeader } from '../../exports/wait-for-leader.ts'
import { FileType, NOBODY_ID, ROOT_INODE } from '../state/model.ts'
import { AuthFlavor, type MOUNT } from './messages.ts'
import type { OncRpcCall, OncRpcHandlers } from './rpc.ts'
import { type FileSystems, NfsTarget } from './target.ts'

const EXPORT_QUERIES = 16

export function mountProcedures({
  logs,
  clock,
}: FileSystems): OncRpcHandlers<typeof MOUNT.procedures, OncRpcCall> {
  return {
    NULL: async () => ({}),
    async MNT({ path }, call) {
      const [name = '', ...folders] = path.split('/').filter(part => part !== '')
      const log =
        isExportName(name) && (await retryUntilLeader(clock, call.client.signal, () => logs.find(name)))
      if (!log) return 'NOENT'
      const root = new NfsTarget(log, ROOT_INODE, call, clock)
      let { attributes } = await root.read('getAttributes', { inode: ROOT_INODE })
      for (const folder of folders)
        attributes = (await root.read('lookup', { directory: attributes.inode, name: folder })).attributes
      if (attributes.type !== FileType.DIRECTORY) return 'NOTDIR'
      return { handle: root.handleOf(attributes.inode), flavors: [AuthFlavor.SYS, AuthFlavor.NONE] }
    },
    DUMP: async () => [],
    UMNT: async () => ({}),
    UMNTALL: async () => ({}),
    // libnfs asks this during each mount. So it leaves out a file system without a leader, and does not wait.
    async EXPORT(_, { address, client }) {
      const root = { inode: ROOT_INODE, caller: { uid: NOBODY_ID, gid: NOBODY_ID, groups: [], address } }
      const names: string[] = []
      await forEachConcurrently(EXPORT_QUERIES, await logs.list(false).catch(() => []), async log => {
        client.signal.throwIfAborted()
        const found = await log.read('getAttributes', root).catch(() => undefined)
        if (found?.status === 'OK') names.push(log.name)
      })
      return names.sort().map(name => ({ path: `/${name}`, groups: [client.host] }))
    },
  }
}
