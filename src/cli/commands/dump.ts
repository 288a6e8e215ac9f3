/**
 * `loggerhead dump FILE…`: prints files of a data folder as text, each according to its format. Prints the
 * entries of an embedded store if its folder is named.
 */
import type { Command } from 'commander'
import type { Disk } from '../../base/disk.ts'
import { NodeClock } from '../../base/node/node-clock.ts'
import { NodeDisk } from '../../base/node/node-disk.ts'
import { InputError } from '../failure.ts'
import { printLines } from '../output/output.ts'
import { ReadProgress } from '../output/read-progress.ts'
import type { Terminal } from '../terminal.ts'

const examples = `
Examples:
  loggerhead dump data/greetings-0/00000000000000000000.log
  loggerhead dump --records data/greetings-0/*.log
  loggerhead dump --records data/__consumer_offsets-*/*.log      groups and their offsets, as JSON
  loggerhead dump data/greetings-0/leader-epoch-checkpoint data/meta.properties
  loggerhead dump prices                      the entries of an embedded store`

export function register(program: Command, terminal: Terminal): void {
  program
    .command('dump')
    .description('print files of a data folder, or the entries of an embedded store, as text')
    .argument('<file...>', 'logs, indexes, snapshots, checkpoints, journals, …, or the folder of a store')
    .option('-r, --records', 'print the records of logs, not only the batches')
    .addHelpText('after', examples)
    .action((files: string[], options: { records?: boolean }) => dump(files, options, terminal))
}

async function dump(files: string[], options: { records?: boolean }, terminal: Terminal): Promise<void> {
  const progress = new ReadProgress(new NodeDisk(), terminal, new NodeClock())
  if (!terminal.showsResults) void progress.begin('dumping', files)
  const lines = describeFiles(progress.disk, files, { records: options.records ?? false })
  await printLines(lines).finally(() => progress.end())
}

async function* describeFiles(
  disk: Disk,
  files: string[],
  options: { records: boolean },
): AsyncGenerator<string> {
  const { describeFile } = await import('../dump/file-dump.ts')
  for (const file of files) {
    if (!(await disk.exists(file))) throw new InputError(`${file} does not exist`)
    if (files.length > 1) yield `${file}:`
    if (await disk.exists(`${file}/.lock`)) yield* describeEntries(disk, file)
    else yield* describeFile(disk, file, options)
  }
}

async function* describeEntries(disk: Disk, folder: string): AsyncGenerator<string> {
  const { describeStore } = await import('../dump/store-dump.ts')
  yield* describeStore({ disk, clock: new NodeClock(), folder })
}
