/** `loggerhead kv version` */
import type { Command } from 'commander'
import { API_VERSION } from '../../kv/etcd-client.ts'
import { type EtcdctlCommand, withSession } from '../../kv/etcdctl-command.ts'
import type { Terminal } from '../../terminal.ts'

export function addVersionCommand(kv: EtcdctlCommand, program: Command, terminal: Terminal): void {
  kv.addVerb('version', '', 'print the versions of this command and of the API').action(
    withSession(terminal, async session => {
      const version = `${program.version()}`
      await session.printLines([version, `API version: ${API_VERSION}`], { version, apiVersion: API_VERSION })
    }),
  )
}
