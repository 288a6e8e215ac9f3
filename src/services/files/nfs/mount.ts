/**
 * The procedures of MOUNT (RFC 1813, appendix I). A mount only finds a handle and grants nothing, because
 * each later call is checked too. So no broker keeps a list of mounts.
 */
import { hold } from '../../exports/hold.ts'
import { isName } from '../../exports/names.ts'
import { FileType, ROOT } from '../state/model.ts'
import { Flavor, type MOUNT } from './messages.ts'
import type { Call, Handlers } from './rpc.ts'
import { type FileSystems, Target } from './target.ts'

export function mountProcedures({ logs, clock }: FileSystems): Handlers<typeof MOUNT.procedures, Call> {
  return {
    NULL: async () => ({}),
    async MNT({ path }, call) {
      const [name = '', ...folders] = path.split('/').filter(part => part !== '')
      const log = isName(name) && (await hold(clock, call.client.signal, () => logs.find(name)))
      if (!log) return 'NOENT'
      const root = new Target(log, ROOT, call, clock)
      let { attributes } = await root.read('getAttributes', { inode: ROOT })
      for (const folder of folders)
        attributes = (await root.read('lookup', { directory: attributes.inode, name: folder })).attributes
      if (attributes.type !== FileType.DIRECTORY) return 'NOTDIR'
      return { handle: root.handleOf(attributes.inode), flavors: [Flavor.SYS, Flavor.NONE] }
    },
    DUMP: async () => [],
    UMNT: async () => ({}),
    UMNTALL: async () => ({}),
    async EXPORT(_, call) {
      const exports = []
      for (const log of await logs.list(false).catch(() => [])) {
        const asked = new Target(log, ROOT, call, clock).read('getAttributes', { inode: ROOT })
        if (await asked.catch(() => call.requireTimely()))
          exports.push({ path: `/${log.name}`, groups: [call.client.host] })
      }
      return exports
    },
  }
}
