/** The options that decide whether a command prints the records of open and aborted transactions. */
import { type Command, Option } from 'commander'
import type { Isolation } from '../../client/offsets.ts'

export interface IsolationOptions {
  readUncommitted?: boolean
}

export function withIsolationOptions(command: Command): Command {
  return command
    .option('--read-committed', 'omit records of open and aborted transactions (the default)')
    .addOption(
      new Option('--read-uncommitted', 'also print records of open and aborted transactions').conflicts(
        'readCommitted',
      ),
    )
}

export function isolationFrom({ readUncommitted }: IsolationOptions): Isolation {
  return readUncommitted ? 'read-uncommitted' : 'read-committed'
}
