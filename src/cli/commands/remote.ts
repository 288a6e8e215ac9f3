/** `loggerhead remote …`: works with the bucket of tiered storage. The verbs are in `remote/`. */
import type { Command } from 'commander'
import type { Terminal } from '../terminal.ts'
import { registerAdopt } from './remote/adopt.ts'
import { registerCheck } from './remote/check.ts'
import { registerDump } from './remote/dump.ts'
import { registerList } from './remote/list.ts'
import { registerMount } from './remote/mount.ts'
import { registerRestore } from './remote/restore.ts'

const examples = `
Credentials come from the standard AWS sources, such as AWS_ACCESS_KEY_ID and
AWS_SECRET_ACCESS_KEY or AWS_PROFILE, or from the broker's settings.

Examples:
  loggerhead remote list s3://archive/shop --endpoint http://seaweed:8333
  loggerhead remote list --config server.properties     the store of this broker
  loggerhead remote check file:///mnt/archive --topic orders
  loggerhead remote dump file:///mnt/archive --topic orders -o @-2h --json
  loggerhead remote adopt                               after a restore from a backup`

export function register(program: Command, terminal: Terminal): void {
  const remote = program
    .command('remote')
    .description('list, check, read and restore topics in tiered storage')
    .addHelpText('after', examples)
  registerList(remote, terminal)
  registerCheck(remote, terminal)
  registerDump(remote, terminal)
  registerAdopt(remote, terminal)
  registerMount(remote, terminal)
  registerRestore(remote, terminal)
}
