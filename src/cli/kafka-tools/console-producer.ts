/** `kafka-console-producer`, as an alias of `loggerhead produce`. */
import { InputError } from '../failure.ts'
import { linesOf, type Terminal } from '../terminal.ts'
import { CONNECTION_OPTIONS, type KafkaTool } from './tool.ts'
import type { ToolRun } from './tool-run.ts'

/** These options only tune batches and retries. The same records arrive without them. */
const TUNING =
  '--sync --batch-size= --timeout= --request-timeout-ms= --message-send-max-retries= --retry-backoff-ms='

export const kafkaConsoleProducer: KafkaTool = {
  command: 'produce',
  options: CONNECTION_OPTIONS,
  synonyms: {
    '--broker-list': '--bootstrap-server',
    '--producer.config': '--command-config',
    '--producer-property': '--command-property',
    '--reader-property': '--property',
  },
  actions: {
    '': {
      options: `--topic= --property= --compression-codec= --request-required-acks= ${TUNING}`,
      run: produce,
    },
  },
}

async function produce(tool: ToolRun): Promise<void> {
  const topic = tool.require('--topic')
  const properties = tool.properties('--property', ['parse.key', 'key.separator'])
  const hasKeys = properties.get('parse.key')?.trim().toLowerCase() === 'true'
  const separator = hasKeys ? (properties.get('key.separator') ?? '\t') : undefined
  const acks = tool.find('--request-required-acks') ?? (await tool.clientSetting('acks')) ?? 'all'
  const codec = tool.find('--compression-codec') ?? (await tool.clientSetting('compression.type')) ?? 'none'
  const format = separator === undefined ? '%V %v' : '%K %k%V %v'
  let problem: InputError | undefined

  /** Yields each line in that format. Ends at a bad line, so that the records before it are still sent. */
  async function* records(): AsyncGenerator<Buffer> {
    // `linesOf` has one character for each byte.
    const bytes = separator === undefined ? undefined : Buffer.from(separator).toString('latin1')
    let number = 0
    for await (const whole of linesOf(withLastLineEnd(tool.terminal))) {
      const line = whole.replace(/\r$/, '')
      const at = bytes === undefined ? 0 : line.indexOf(bytes)
      number++
      if (at < 0) {
        problem = new InputError(`No key separator found on line number ${number}`)
        return
      }
      const fields = bytes === undefined ? [line] : [line.slice(0, at), line.slice(at + bytes.length)]
      yield Buffer.from(fields.map(field => `${field.length} ${field}`).join(''), 'latin1')
    }
  }

  if (tool.terminal.isTyped)
    tool.terminal.note(`type records for ${topic}, one per line; Ctrl-D ends the input`)
  const options = [`--acks=${acks}`, `--compression=${codec}`, `--format=${format}`]
  await tool.silently(['produce', ...options, '--allow-auto-topic-creation'], [topic], records())
  if (problem) throw problem
}

async function* withLastLineEnd({ input }: Terminal): AsyncGenerator<Buffer> {
  let isEnded = true
  for await (const chunk of input) {
    if (chunk.length > 0) isEnded = chunk.at(-1) === 0x0a
    yield chunk
  }
  if (!isEnded) yield Buffer.from('\n')
}
