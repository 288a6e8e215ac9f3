/**
 * `loggerhead dump FILE…`: prints files of a data folder, each according to its format. Prints the
 * entries of an embedded store if its folder is named.
 */

import type { Command } from 'commander'
import type { Disk } from '../../base/disk.ts'
import type { DumpLine } from '../../base/dump-line.ts'
import { NodeClock } from '../../base/node/node-clock.ts'
import { NodeDisk } from '../../base/node/node-disk.ts'
import { InputError } from '../failure.ts'
import { asRootOption, leaveRoot, type RootOptions } from '../leave-root.ts'
import { ReadProgress } from '../output/read-progress.ts'
import type { Terminal } from '../terminal.ts'

interface DumpOptions extends RootOptions {
  records?: boolean
  json?: boolean
}

const examples = `
Examples:
  loggerhead dump data/greetings-0/00000000000000000000.log
  loggerhead dump --records data/greetings-0/*.log
  loggerhead dump --records data/__consumer_offsets-*/*.log      groups and their offsets
  loggerhead dump data/greetings-0/leader-epoch-checkpoint data/meta.properties
  loggerhead dump prices                      the entries of an embedded store`

export function register(program: Command, terminal: Terminal): void {
  program
    .command('dump')
    .description('print the files in a data directory, or the entries of an embedded store')
    .argument('<file...>', 'logs, indexes, snapshots, checkpoints or journals, or the directory of a store')
    .option('-r, --records', 'print individual records as well as batches')
    .option('--json', 'print each line as a JSON object')
    .addOption(asRootOption())
    .addHelpText('after', examples)
    .action((files: string[], options: DumpOptions) => dump(files, options, terminal))
}

async function dump(files: string[], options: DumpOptions, terminal: Terminal): Promise<void> {
  const { records = false, json } = options
  terminal.endWithReader()
  await leaveRoot({ terminal, options }, files)
  const progress = new ReadProgress(new NodeDisk(), terminal, new NodeClock())
  if (!terminal.showsResults) void progress.begin('dumping', files)
  const { disk } = progress
  try {
    for (const file of files) {
      if (!(await disk.exists(file))) throw new InputError(`${file} does not exist`)
      if (files.length > 1 && !json) await terminal.write(`${file}:\n`)
      for await (const line of await linesOf(disk, file, records))
        await terminal.write(
          `${json ? JSON.stringify({ kind: line.kind, file, ...line.fields }) : line.text}\n`,
        )
    }
  } finally {
    progress.end()
  }
}

async function linesOf(disk: Disk, path: string, records: boolean): Promise<AsyncIterable<DumpLine>> {
  if (await disk.exists(`${path}/.lock`))
    return (await import('../dump/store-dump.ts')).describeStore({
      disk,
      clock: new NodeClock(),
      folder: path,
    })
  return (await import('../dump/file-dump.ts')).describeFile(disk, path, { records })
}
