/** `loggerhead transaction …`: shows transactions and producers, and ends transactions by force. */
import type { Command } from 'commander'
import { clusterAction } from '../connect/cluster-flags.ts'
import type { Terminal } from '../terminal.ts'
import { withPartitionsOption } from '../topic-names.ts'
import { describeAll, listAll, terminate } from './transaction/coordinators.ts'
import { abort, showHanging, showProducers } from './transaction/partitions.ts'

const examples = `
Examples:
  loggerhead transaction producers invoices      find the transaction that is blocking consumers
  loggerhead transaction list --state ongoing
  loggerhead transaction describe billing-1
  loggerhead transaction terminate billing-1     abort its transaction, and fence its producer
  loggerhead transaction find-hanging
  loggerhead transaction abort invoices --partition 0 --start-offset 47`

export function register(program: Command, terminal: Terminal): void {
  const transaction = program
    .command('transaction')
    .description('inspect transactions and producers, and forcibly abort transactions')
    .addHelpText('after', examples)
  clusterAction(
    terminal,
    transaction
      .command('list')
      .description('list all transactional ids')
      .option('--state <states>', 'only these states, separated by commas, such as ongoing'),
    listAll,
  )
  clusterAction(
    terminal,
    transaction
      .command('describe')
      .description('show the state, start time and partitions of transactions')
      .argument('<ids...>', 'transactional ids'),
    describeAll,
  )
  clusterAction(
    terminal,
    withPartitionsOption(
      transaction
        .command('producers')
        .description('show the producers of partitions, and where their open transactions start')
        .argument('<topics...>', 'topics'),
    ),
    showProducers,
  )
  clusterAction(
    terminal,
    transaction
      .command('terminate')
      .alias('force-terminate')
      .description('abort the open transaction of a transactional id, and fence its producer')
      .argument('<id>', 'the transactional id')
      .option('--yes', 'skip the confirmation prompt'),
    terminate,
  )
  clusterAction(
    terminal,
    withPartitionsOption(
      transaction
        .command('find-hanging')
        .description(
          'find open transactions that no coordinator will complete; exits with 1 if there are any',
        )
        .argument('[topics...]', 'only these topics'),
    ),
    showHanging,
  )
  clusterAction(
    terminal,
    transaction
      .command('abort')
      .description('abort a hanging transaction in one partition')
      .argument('<topic>', 'the topic')
      .requiredOption('-p, --partition <number>', 'the partition')
      .requiredOption('--start-offset <offset>', 'the first offset of the transaction')
      .option('--force', 'do not check with the coordinators that the transaction is hanging')
      .option('--yes', 'skip the confirmation prompt'),
    abort,
  )
}
