/** `loggerhead topic …`: creates, shows, changes and deletes topics. */
import { type Command, Option } from 'commander'
import { withChangeOptions } from '../config-changes.ts'
import { withDeleteOptions } from '../confirm.ts'
import { clusterAction } from '../connect/cluster-flags.ts'
import { collectRepeated } from '../repeated.ts'
import type { Terminal } from '../terminal.ts'
import { withPartitionsOption } from '../topic-names.ts'
import { alterTopics } from './topic/alter.ts'
import { createTopic } from './topic/create.ts'
import { describeTopics } from './topic/describe.ts'
import { printTopicList } from './topic/list.ts'
import { addTopicPartitions, removeTopics, trimTopic } from './topic/partitions.ts'

const examples = `
Examples:
  loggerhead topic create greetings -p 3 -c retention.ms=86400000
  loggerhead topic list
  loggerhead topic describe greetings
  loggerhead topic alter greetings --set cleanup.policy=compact --delete retention.ms
  loggerhead topic add-partitions greetings --num 3
  loggerhead topic trim greetings --offset 1000 --partitions 0
  loggerhead topic delete -r 'test-.*'`

export function register(program: Command, terminal: Terminal): void {
  const topic = program
    .command('topic')
    .description('create, inspect, alter and delete topics')
    .addHelpText('after', examples)
  clusterAction(
    terminal,
    topic
      .command('create')
      .description('create topics')
      .argument('<topics...>', 'topic names')
      .option('-p, --partitions <count>', "number of partitions (default: the broker's)")
      .option('-r, --replicas <count>', "replication factor (default: the broker's)")
      .option('-c, --topic-config <name=value>', 'a topic setting; may be repeated', collectRepeated, [])
      .option('-d, --dry', 'validate the request without creating anything')
      .option('--if-not-exists', 'succeed if the topic already exists')
      .addOption(new Option('--kafka-defaults').hideHelp()),
    createTopic,
  )
  clusterAction(
    terminal,
    topic
      .command('list')
      .description('list topics')
      .argument('[topics...]', 'only these topics, or regular expressions with --regex')
      .option('-r, --regex', 'treat the names as regular expressions')
      .option('-i, --internal', 'include internal topics'),
    printTopicList,
  )
  clusterAction(
    terminal,
    topic
      .command('describe')
      .description('show partitions, offsets, sizes and non-default settings')
      .argument('<topics...>', 'topics, or regular expressions with --regex')
      .option('-r, --regex', 'treat the names as regular expressions')
      .option('-s, --print-summary', 'print only the summary')
      .option('-c, --print-configs', 'print only the settings')
      .option('-p, --print-partitions', 'print only the partitions')
      .option('-a, --print-all', 'print everything, including settings with default values'),
    describeTopics,
  )
  clusterAction(
    terminal,
    withChangeOptions(
      topic.command('alter').description('change topic settings').argument('<topics...>', 'topics'),
    ),
    alterTopics,
  )
  clusterAction(
    terminal,
    topic
      .command('add-partitions')
      .description('add partitions; existing keys may then map to different partitions')
      .argument('<topics...>', 'topics')
      .requiredOption('-n, --num <count>', 'the number of partitions to add'),
    addTopicPartitions,
  )
  clusterAction(
    terminal,
    withPartitionsOption(
      topic
        .command('trim')
        .description('delete the oldest records of a topic')
        .argument('<topic>', 'the topic')
        .requiredOption('-o, --offset <offset>', 'the first offset to keep: a number, end, or @TIME'),
    ),
    trimTopic,
  )
  clusterAction(
    terminal,
    withDeleteOptions(
      topic
        .command('delete')
        .description('delete topics and all their records')
        .argument('<topics...>', 'topics, or regular expressions with --regex'),
    ),
    removeTopics,
  )
}
