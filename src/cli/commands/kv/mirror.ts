/** `loggerhead kv mirror …`: manages the mirrors that copy keys into topics. They run in the event bus. */
import { Command } from 'commander'
import { withApiOptions } from '../../connect/cluster-flags.ts'
import { EVENT_BUS } from '../../connect/services.ts'
import { optionsOf } from '../../kv/etcdctl-command.ts'
import type { Terminal } from '../../terminal.ts'
import type { MirrorOptions, MirrorVerb } from './mirror-actions.ts'

const examples = `
Mirrors require the event bus: start the broker with --dev or with loggerhead.events.listeners.

Examples:
  loggerhead kv mirror create services --prefix services/ --topic instances
  loggerhead kv mirror describe services
  loggerhead kv mirror delete services      keeps the topic`

export function addMirrorCommands(kv: Command, terminal: Terminal): void {
  // `kv.command` would add the options of etcdctl's commands, and their exit codes.
  const mirror = new Command('mirror')
    .copyInheritedSettings(kv)
    .description('mirror the keys under a prefix, and their changes, into a topic; not in etcdctl')
    .addHelpText('after', examples)
  kv.addCommand(mirror)
  const add = (command: Command, verb: MirrorVerb) =>
    withApiOptions(command, EVENT_BUS).action(async () => {
      const { runMirrorAction } = await import('./mirror-actions.ts')
      await runMirrorAction({ terminal, options: optionsOf<MirrorOptions>(command) }, verb, command.args)
    })
  const named = (name: string, description: string) =>
    mirror.command(name).description(description).argument('<name>', 'the mirror name')
  add(
    named('create', 'start a mirror, and create its topic if necessary')
      .requiredOption('--prefix <prefix>', 'the key prefix')
      .requiredOption('--topic <topic>', 'the compacted topic')
      .option('--public', 'copy keys that roles protect even if every Kafka client can read the topic'),
    'create',
  )
  add(mirror.command('list').description('list the mirrors'), 'list')
  add(named('describe', "show a mirror's progress"), 'describe')
  add(named('delete', 'delete a mirror, and keep its topic'), 'remove')
}
