/** `loggerhead files …`: manages the shared folders that Linux mounts over NFS. */

import type { Command } from 'commander'
import { parseBytes } from '../numbers.ts'
import { bytesText } from '../output/table.ts'
import type { Terminal } from '../terminal.ts'
import { commandsFor, type ExportCommandKind, type ExportCommandRun, parseAllowRules } from './exports.ts'

const FILE_SYSTEMS: ExportCommandKind = {
  noun: 'file system',
  service: 'files',
  rule: 'range[:ro][:root]',
  columns: {
    quota: ({ size }) => (size === undefined ? undefined : bytesText(size)),
    used: view => bytesText(view.usedBytes!),
    inodes: view => view.inodes,
  },
}

const examples = `
File systems require a listener: start the broker with --set loggerhead.files.listeners=nfs://localhost:2049.

Examples:
  loggerhead files create uploads --allow 10.0.0.0/24 --allow 10.0.1.7:ro
  loggerhead files mount-command uploads             print the command that mounts it
  loggerhead files allow uploads --allow 10.0.0.5:root   only this address, without root squashing
  loggerhead files resize uploads 50G                set its quota`

export function register(program: Command, terminal: Terminal): void {
  const parent = program
    .command('files')
    .description('manage shared file systems that Linux mounts over NFS')
    .addHelpText('after', examples)
  const { add, withRules, addShared, addDelete } = commandsFor(parent, FILE_SYSTEMS, terminal)
  const creating = add('create', 'create a file system whose root directory is writable by all users', create)
  withRules(creating, " (default without authentication and ACLs: the broker's machine)").option(
    '--quota <size>',
    'maximum size',
  )
  addShared()
  add('resize <quota>', "set a file system's quota, such as 50G, or none", ({ argument, change }) => {
    const quotaBytes = argument === 'none' ? null : parseBytes(argument, 'the quota')
    return change(
      'configure',
      { quotaBytes },
      quotaBytes === null ? 'has no quota' : `has a quota of ${bytesText(quotaBytes)}`,
    )
  })
  add('mount-command', 'print the command that mounts a file system at /mnt', async ({ describe, print }) => {
    const { command } = await describe()
    await print({ command }, command)
  })
  addDelete()
}

async function create({ name, options, send, print }: ExportCommandRun): Promise<void> {
  const quotaBytes = options.quota === undefined ? undefined : parseBytes(options.quota, '--quota')
  await send('PUT', '', { quotaBytes, rules: parseAllowRules(options) })
  await print({ name }, `file system ${name} was created`)
}
