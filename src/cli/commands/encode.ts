/** `loggerhead encode NAME VERSION JSON`: prints the bytes of a Kafka message as hex. */
import type { Command } from 'commander'
import { encodeHexMessage, encodeLine, parseVersion } from '../dump/message-lines.ts'
import { UsageError } from '../failure.ts'
import { inputLines, parseJsonInput } from '../input.ts'
import { printLines } from '../output/output.ts'

const examples = `
Examples:
  loggerhead encode HeartbeatResponse 1 '{"throttleTimeMs": 0, "errorCode": 27}'
  echo '{"name":"HeartbeatResponse","version":0,"message":{"errorCode":0}}' | loggerhead encode --jsonl`

export function register(program: Command): void {
  program
    .command('encode')
    .description('print the bytes of a Kafka message given as JSON')
    .argument('[name]', 'the name of the message, such as FetchRequest')
    .argument('[version]', 'its version')
    .argument('[json]', 'its fields, as printed by decode')
    .option('--jsonl', 'add "hex" to each line {"name", "version", "message"} of standard input')
    .addHelpText('after', examples)
    .action(encode)
}

async function encode(
  name: string | undefined,
  version: string | undefined,
  json: string | undefined,
  options: { jsonl?: boolean },
): Promise<void> {
  if (options.jsonl) {
    if (name !== undefined) throw new UsageError('--jsonl reads standard input and takes no arguments')
    return printLines(inputLines(encodeLine))
  }
  if (name === undefined || version === undefined || json === undefined) {
    throw new UsageError('encode needs NAME VERSION JSON, or --jsonl; see loggerhead encode --help')
  }
  await printLines([encodeHexMessage(name, parseVersion(version), parseJsonInput(json))])
}
