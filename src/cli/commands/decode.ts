/** `loggerhead decode NAME VERSION HEX`: prints a Kafka message as JSON. */
import type { Command } from 'commander'
import { decodeHexMessage, decodeLine, parseVersion } from '../dump/message-lines.ts'
import { UsageError } from '../failure.ts'
import { convertLines } from '../input.ts'
import { printResult } from '../output/results.ts'
import type { CommandRun, Terminal } from '../terminal.ts'

const examples = `
Examples:
  loggerhead decode ApiVersionsRequest 3 056b63617406312e372e3100
  loggerhead decode OffsetCommitValue 3 0000000000000005 00000002 0000 00000000000003e8
  echo '{"name":"HeartbeatResponse","version":0,"hex":"0000"}' | loggerhead decode --jsonl`

export function register(program: Command, terminal: Terminal): void {
  program
    .command('decode')
    .description('decode a Kafka protocol message to JSON')
    .argument('[name]', 'the message name, such as FetchRequest')
    .argument('[version]', 'the message version')
    .argument('[hex...]', 'the message bytes, without the size prefix and header')
    .option('--jsonl', 'read {"name", "version", "hex"} lines from standard input, and add "message" to each')
    .option('--json', 'print the message on one line, even on a terminal')
    .addHelpText('after', examples)
    .action((name, version, hex, options) => decode({ terminal, options }, name, version, hex))
}

async function decode(
  run: CommandRun<{ jsonl?: boolean; json?: boolean }>,
  name: string | undefined,
  version: string | undefined,
  hex: string[],
): Promise<void> {
  const { terminal, options } = run
  if (options.jsonl) {
    if (name !== undefined) throw new UsageError('--jsonl reads standard input and takes no arguments')
    return convertLines(terminal, decodeLine)
  }
  if (name === undefined || version === undefined || hex.length === 0) {
    throw new UsageError('decode requires NAME VERSION HEX, or --jsonl; see loggerhead decode --help')
  }
  const message = decodeHexMessage(name, parseVersion(version), hex.join(''))
  await printResult(run, message, () => [JSON.stringify(message, null, terminal.showsResults ? 2 : 0)])
}
