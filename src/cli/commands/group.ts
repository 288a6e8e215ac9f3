/** `loggerhead group …`: shows groups, moves their offsets, sends dead letters back, and deletes groups. */
import { type Command, Option } from 'commander'
import { withDeleteOptions } from '../confirm.ts'
import { clusterAction } from '../connect/cluster-flags.ts'
import type { Terminal } from '../terminal.ts'
import { withPartitionsOption } from '../topic-names.ts'
import { removeGroups, removeOffsets } from './group/delete.ts'
import { describeGroups } from './group/describe.ts'
import { printGroupList } from './group/list.ts'
import { redriveGroup } from './group/redrive.ts'
import { seekGroup } from './group/seek.ts'

const examples = `
Examples:
  loggerhead group list
  loggerhead group describe readers
  loggerhead group seek readers --to start
  loggerhead group seek readers --to @2026-03-01T12:00:00Z --topics greetings --dry
  loggerhead group seek readers --to-file offsets.txt         with lines such as greetings:0:47
  loggerhead group delete-offsets readers --topics greetings -p 0
  loggerhead group redrive mailer --dry
  loggerhead group delete readers`

export function register(program: Command, terminal: Terminal): void {
  const group = program
    .command('group')
    .description('inspect and delete groups, and reset their offsets')
    .addHelpText('after', examples)
  const list = group.command('list').description('list all groups')
  clusterAction(terminal, list, printGroupList)
  clusterAction(
    terminal,
    group.command('describe').description('show members, offsets and lag').argument('<groups...>', 'groups'),
    describeGroups,
  )
  clusterAction(
    terminal,
    group
      .command('seek')
      .description('reset the offsets of a group that has no active members')
      .argument('<group>', 'the group')
      .option('--to <offset>', 'start, end, 47, +10 (10 after the start), -10 (10 before the end) or @TIME')
      .option('--to-group <group>', 'copy the offsets of another group')
      .option('--to-file <path>', 'read the offsets from a file of topic:partition:offset lines')
      .option(
        '--topics <names>',
        'only these topics, separated by commas (default: all with committed offsets)',
      )
      .option('--share', 'if the group does not exist, create it as a share group')
      .option('--dry', 'show the changes without making them'),
    seekGroup,
  )
  clusterAction(terminal, redriveCommand(group), redriveGroup)
  clusterAction(
    terminal,
    withPartitionsOption(
      group
        .command('delete-offsets')
        .description("delete a group's offsets for topics that its members do not consume")
        .argument('<group>', 'the group')
        .requiredOption('--topics <names>', 'the topics, separated by commas'),
    ),
    removeOffsets,
  )
  clusterAction(
    terminal,
    withDeleteOptions(
      group
        .command('delete')
        .description('delete groups that have no active members, and their offsets')
        .argument('<groups...>', 'groups, or regular expressions with --regex'),
    ),
    removeGroups,
  )
}

function redriveCommand(group: Command): Command {
  return group
    .command('redrive')
    .description("send a share group's new dead letters back to their original topics")
    .argument('<group>', 'the share group')
    .option('--to <topic>', 'send them to this topic instead')
    .option('--force', 'send them even if other groups consume those topics and will receive them again')
    .addOption(
      new Option(
        '--unverified <action>',
        'what to do with dead letters that have neither a copy nor a topic id (default: stop)',
      ).choices(['send', 'skip']),
    )
    .option('--dry', 'count the dead letters without sending them')
}
