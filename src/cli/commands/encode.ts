/** `loggerhead encode NAME VERSION JSON`: prints the bytes of a Kafka message as hex. */
import type { Command } from 'commander'
import { encodeHexMessage, encodeLine, parseVersion } from '../dump/message-lines.ts'
import { UsageError } from '../failure.ts'
import { convertLines, parseJsonInput } from '../input.ts'
import { printResult } from '../output/results.ts'
import type { CommandRun, Terminal } from '../terminal.ts'

const examples = `
Examples:
  loggerhead encode HeartbeatResponse 1 '{"throttleTimeMs": 0, "errorCode": 27}'
  echo '{"name":"HeartbeatResponse","version":0,"message":{"errorCode":0}}' | loggerhead encode --jsonl`

export function register(program: Command, terminal: Terminal): void {
  program
    .command('encode')
    .description('encode a Kafka protocol message from JSON')
    .argument('[name]', 'the message name, such as FetchRequest')
    .argument('[version]', 'the message version')
    .argument('[json]', 'the message fields, as printed by decode')
    .option('--jsonl', 'read {"name", "version", "message"} lines from standard input, and add "hex" to each')
    .option('--json', 'print JSON')
    .addHelpText('after', examples)
    .action((name, version, json, options) => encode({ terminal, options }, name, version, json))
}

async function encode(
  run: CommandRun<{ jsonl?: boolean; json?: boolean }>,
  name: string | undefined,
  version: string | undefined,
  json: string | undefined,
): Promise<void> {
  const { terminal, options } = run
  if (options.jsonl) {
    if (name !== undefined) throw new UsageError('--jsonl reads standard input and takes no arguments')
    return convertLines(terminal, encodeLine)
  }
  if (name === undefined || version === undefined || json === undefined) {
    throw new UsageError('encode requires NAME VERSION JSON, or --jsonl; see loggerhead encode --help')
  }
  const hex = encodeHexMessage(name, parseVersion(version), parseJsonInput(json))
  await printResult(run, { hex }, () => [hex])
}
