/** `kafka-console-producer`, as an alias of `loggerhead produce`. */
import { InputError } from '../failure.ts'
import { inputLines } from '../input.ts'
import { CONNECTION_OPTIONS, type KafkaTool } from './tool.ts'
import { isTrue, type ToolRun } from './tool-run.ts'

/** These options only tune batches and retries. The same records arrive without them. */
const TUNING =
  '--sync --batch-size= --timeout= --request-timeout-ms= --message-send-max-retries= --retry-backoff-ms='

/** The defaults of the properties that split a line. */
const SEPARATORS = {
  'key.separator': '\t',
  'headers.delimiter': '\t',
  'headers.separator': ',',
  'headers.key.separator': ':',
}

/** The format in which `produce` gets the records. It has lengths, so it can carry any bytes, and null. */
const FORMAT = '%H %h{%K %k%V %v}%K %k%V %v'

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
  const syntax = lineSyntaxOf(tool)
  const acks = tool.find('--request-required-acks') ?? (await tool.clientSetting('acks')) ?? 'all'
  const codec = tool.find('--compression-codec') ?? (await tool.clientSetting('compression.type')) ?? 'none'
  let problem: InputError | undefined

  /** Ends at a bad line, so that the records before it are still sent. */
  async function* records(): AsyncGenerator<Buffer> {
    let number = 0
    for await (const line of inputLines(tool.terminal)) {
      number++
      const missing = (name: string) => {
        if (!syntax.ignoresErrors) problem ??= new InputError(`No ${name} found on line number ${number}`)
      }
      const record = translateLine(line, syntax, missing)
      if (problem) return
      yield Buffer.from(record, 'latin1')
    }
  }

  if (tool.terminal.isTyped)
    tool.terminal.note(`type records for ${topic}, one per line; Ctrl-D ends the input`)
  const options = [`--acks=${acks}`, `--compression=${codec}`, `--format=${FORMAT}`]
  await tool.silently(
    ['produce', ...options, '--allow-auto-topic-creation', '--kafka-defaults'],
    [topic],
    records(),
  )
  if (problem) throw problem
}

/** Returns how lines are split. Like the lines, its texts have one character for each byte. */
function lineSyntaxOf(tool: ToolRun) {
  const switches = ['parse.key', 'parse.headers', 'ignore.error']
  const properties = tool.properties('--property', [...switches, ...Object.keys(SEPARATORS), 'null.marker'])
  const [hasKey, hasHeaders, ignoresErrors] = switches.map(name => isTrue(properties.get(name)))
  const bytesOf = (text: string) => Buffer.from(text).toString('latin1')
  const separator = (name: keyof typeof SEPARATORS) => bytesOf(properties.get(name) ?? SEPARATORS[name])
  const nullMarker = properties.has('null.marker') ? bytesOf(properties.get('null.marker')!) : undefined
  const ofHeaders = (['headers.delimiter', 'headers.separator', 'headers.key.separator'] as const).map(
    separator,
  )
  if (new Set([...ofHeaders, nullMarker]).size < 4 || nullMarker === separator('key.separator'))
    tool.refuse('requires different texts for null.marker and the separators')
  let headersSeparator: RegExp
  try {
    headersSeparator = new RegExp(separator('headers.separator'))
  } catch {
    tool.refuse('requires a regular expression as headers.separator')
  }
  return { hasKey, hasHeaders, ignoresErrors, nullMarker, separator, headersSeparator }
}

/**
 * Converts a line such as `a:1,b:2<tab>key<tab>value` to `FORMAT`. Calls `missing` for each separator that
 * the line lacks, and goes on as Kafka does with `ignore.error`.
 */
function translateLine(
  line: string,
  { hasKey, hasHeaders, nullMarker, separator, headersSeparator }: ReturnType<typeof lineSyntaxOf>,
  missing: (name: string) => void,
): string {
  const cut = (text: string, between: string, name: string): [before: string | null, after: string] => {
    const at = text.indexOf(between)
    if (at < 0) missing(name)
    return at < 0 ? [null, text] : [text.slice(0, at), text.slice(at + between.length)]
  }
  const sized = (text: string | null) =>
    text === null || text === nullMarker ? '-1 ' : `${text.length} ${text}`
  const [headers, rest] = hasHeaders
    ? cut(line, separator('headers.delimiter'), 'headers delimiter')
    : [null, line]
  const [key, value] = hasKey ? cut(rest, separator('key.separator'), 'key separator') : [null, rest]
  const pairs = headers === null || headers === nullMarker ? [] : headers.split(headersSeparator)
  // Java's `split` drops empty texts at the end.
  while (headers !== '' && pairs.at(-1) === '') pairs.pop()
  const encoded = pairs.map(pair => {
    const [name, text] = cut(pair, separator('headers.key.separator'), 'header key separator')
    if (name === nullMarker) missing('header key other than null.marker')
    const key = name ?? text
    return `${key.length} ${key}${sized(name === null ? null : text)}`
  })
  return `${pairs.length} ${encoded.join('')}${sized(key)}${sized(value)}`
}
