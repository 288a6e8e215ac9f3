/** `loggerhead produce TOPIC [@FILE…]`: sends records from standard input or from files. */
import { type Command, Option } from 'commander'
import { fileSizeOf } from '../../base/disk.ts'
import { NodeClock } from '../../base/node/node-clock.ts'
import { NodeDisk } from '../../base/node/node-disk.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { type OutgoingRecord, Producer } from '../../client/producer.ts'
import { Compression, type CompressionName } from '../../protocol/compression.ts'
import type { HeaderInput } from '../../protocol/record-writer.ts'
import { type ClusterFlags, withClient, withClusterFlags } from '../connect/cluster-flags.ts'
import { REGISTRY, withUrlOption } from '../connect/services.ts'
import { UsageError } from '../failure.ts'
import { fileChunks } from '../input.ts'
import { parseCount, parseNonNegative } from '../numbers.ts'
import { ProgressLine } from '../output/progress.ts'
import { bytesText } from '../output/table.ts'
import { Interruptible } from '../records/interruptible.ts'
import { compileFormat } from '../records/record-format.ts'
import { type InputRecord, RecordParser } from '../records/record-parser.ts'
import { SentRecords } from '../records/sent-records.ts'
import { parseTime, TIME_EXAMPLES } from '../records/time-text.ts'
import { SchemaMismatchError } from '../schemas/registry-options.ts'
import type { Terminal } from '../terminal.ts'
import { requireTopics } from '../topic-names.ts'

interface ProduceOptions extends ClusterFlags {
  compression: string
  compressionLevel?: string
  partition?: string
  format: string
  outputFormat?: string
  header: HeaderInput[]
  key?: string
  tombstone?: boolean
  num: string
  timestamp?: string
  acks: string
  schema?: string
  keySchema?: string
  message?: string
  allowAutoTopicCreation?: boolean
  /** Set by our imitation of Kafka's producer tool, whose topics must expire as in Kafka. */
  kafkaDefaults?: boolean
}

const examples = `
The format splits the input into records. A field ends at the next literal text in the
format, unless it is preceded by its length:
  %k key, %v value, %h{%k:%v,} headers, %p partition, %d timestamp, %K %V %H lengths

Examples:
  echo hello | loggerhead produce greetings
  loggerhead produce greetings -k en -H from:cli @hello.txt
  loggerhead produce greetings -f '%k=%v\\n' < pairs.txt
  loggerhead produce images -k logo -f '%v' @logo.png         send a whole file as one value
  loggerhead produce greetings -f '%K{big32}%k%V{big32}%v' < records.bin
  loggerhead produce orders --schema orders-value < orders.jsonl
  echo | loggerhead produce users -k 42 -Z                    send a tombstone`

export function register(program: Command, terminal: Terminal): void {
  const command = program
    .command('produce')
    .description('send records from standard input or from files')
    .argument('<topic>', 'the topic')
    .argument('[files...]', 'files to read instead of standard input, each as @PATH')
    .option('-z, --compression <codec>', `${Object.keys(Compression).join(', ')}`, 'none')
    .option('--compression-level <level>', 'compression level for gzip or zstd')
    .option('-p, --partition <number>', 'send to this partition, regardless of the key')
    .option('-f, --format <format>', 'how to split the input into records', '%v\\n')
    .option('-o, --output-format <format>', 'print each stored record in this format')
    .option('-H, --header <key:value>', 'add a header to each record; may be repeated', collectHeader, [])
    .option('-k, --key <key>', 'record key, unless the format contains one')
    .option('-Z, --tombstone', 'send empty values as null')
    .option('-n, --num <count>', 'send each record this many times', '1')
    .option('-t, --timestamp <time>', `record timestamp, unless the format contains one: ${TIME_EXAMPLES}`)
    .option(
      '--schema <subject>',
      'encode JSON values with the latest schema of this subject, or with this schema id',
    )
    .option('--key-schema <subject>', 'like --schema, for keys')
    .option('--message <name>', 'Protobuf message type for values (default: the first in the schema)')
    .option('--acks <acks>', 'all, 1 or 0', 'all')
    .option('--allow-auto-topic-creation', 'let the broker create the topic if it does not exist')
    .addOption(new Option('--kafka-defaults').hideHelp())
    .addHelpText('after', examples)
  withClusterFlags(withUrlOption(command, REGISTRY)).action(
    (topic: string, files: string[], options: ProduceOptions) => {
      const stray = files.find(file => !file.startsWith('@'))
      if (stray === undefined) return produce(topic, files, options, terminal)
      throw new UsageError(`${stray}: pass records on standard input or as @FILE, as in echo ${stray} | …`)
    },
  )
}

async function produce(
  topic: string,
  files: readonly string[],
  options: ProduceOptions,
  terminal: Terminal,
): Promise<void> {
  const input = new RecordParser(options.format)
  const outputFormat = options.outputFormat === undefined ? undefined : compileFormat(options.outputFormat)
  const complete = completer(options)
  const count = parseCount(options.num, '--num')
  const settings = producerSettings(options)
  const encode = await encoderFrom(topic, options, terminal)
  await withClient({ terminal, options }, async client => {
    await openTopic(client, topic, options)
    const shown = new SentRecords(terminal, {
      json: options.json ?? false,
      format: outputFormat,
    })
    const source = new Interruptible(chunksFrom(files, terminal), terminal)
    const producer = new Producer(client, {
      ...settings,
      delivered: batch => shown.add(batch),
      // The next line of the input may never come.
      failed: () => source.interrupt(),
    })
    const send = async (records: Iterable<InputRecord>) => {
      for (const record of records) {
        const outgoing = encode(complete(record))
        for (let i = 0; i < count; i++) await producer.send(topic, outgoing)
      }
      await shown.settle()
    }
    const isTyped = terminal.isTyped && (files.length === 0 || files.includes('@-'))
    if (isTyped) terminal.note(`type records for ${topic}, one per line; Ctrl-D ends the input`)
    const progress = new ProgressLine(terminal, client.clock)
    const step = { name: 'sending', done: 0, total: await inputBytes(files, terminal), amountText: bytesText }
    const finish = async () => {
      await producer.flush()
      progress.end()
      await shown.finish(topic)
    }
    try {
      for await (const chunk of source.chunks()) {
        await send(input.push(chunk))
        step.done += chunk.length
        // The line would overwrite what the user types.
        if (!isTyped) progress.show(() => step)
      }
      if (!source.isInterrupted) await send(input.finish())
    } catch (error) {
      // All records before a mistake in the input are stored, so the user can go on at that place.
      await producer.flush()
      if (shown.count > 0 || error instanceof SchemaMismatchError) await finish()
      throw error
    }
    await finish()
  })
}

async function encoderFrom(
  topic: string,
  options: ProduceOptions,
  terminal: Terminal,
): Promise<(record: OutgoingRecord) => OutgoingRecord> {
  if (options.message !== undefined && options.schema === undefined)
    throw new UsageError('--message requires --schema')
  if (options.schema === undefined && options.keySchema === undefined) return record => record
  const encode = await (await import('../schemas/record-schemas.ts')).openEncoder(topic, options, terminal)
  return record => ({ ...record, ...encode(record) })
}

async function openTopic(client: KafkaClient, topic: string, options: ProduceOptions): Promise<void> {
  if (options.allowAutoTopicCreation) {
    await client.requireTopic(topic, { allowCreate: true, createsOwnTopics: !options.kafkaDefaults })
    return
  }
  const advice = `; create it with loggerhead topic create ${topic}, or let the broker do so with --allow-auto-topic-creation`
  await requireTopics(client, [topic], { advice })
}

function producerSettings({ acks, compression, compressionLevel }: ProduceOptions) {
  return {
    acks: parseAcks(acks),
    compression: parseCodec(compression),
    ...(compressionLevel !== undefined && {
      compressionLevel: parseCount(compressionLevel, '--compression-level'),
    }),
  }
}

/** Returns a function that adds the key, headers, partition and timestamp of the options to a record. */
function completer(options: ProduceOptions): (record: InputRecord) => OutgoingRecord {
  const clock = new NodeClock()
  const partition =
    options.partition === undefined ? undefined : parseNonNegative(options.partition, '--partition')
  const timestamp = options.timestamp === undefined ? undefined : parseTime(options.timestamp, clock.wall())
  if (options.timestamp !== undefined && timestamp === undefined)
    throw new UsageError(`--timestamp ${options.timestamp}: must be a time such as ${TIME_EXAMPLES}`)
  const key = options.key === undefined ? null : Buffer.from(options.key)
  return record => {
    const chosen = record.partition ?? partition
    return {
      key: record.key ?? key,
      value: options.tombstone && record.value?.length === 0 ? null : record.value,
      headers: [...options.header, ...record.headers],
      timestamp: record.timestamp ?? timestamp ?? clock.wall(),
      ...(chosen !== undefined && { partition: chosen }),
    }
  }
}

/** Returns the size of the whole input, or undefined if a part of it is a pipe or cannot be read. */
async function inputBytes(files: readonly string[], terminal: Terminal): Promise<number | undefined> {
  if (terminal.progressColumns === undefined) return undefined
  let total = 0
  for (const file of files.length === 0 ? ['@-'] : files) {
    const bytes =
      file === '@-'
        ? terminal.inputBytes
        : await fileSizeOf(new NodeDisk(), file.slice(1)).catch(() => undefined)
    if (bytes === undefined) return undefined
    total += bytes
  }
  return total
}

async function* chunksFrom(files: readonly string[], { input }: Terminal): AsyncGenerator<Buffer> {
  const disk = new NodeDisk()
  if (files.length === 0) yield* input
  for (const file of files) yield* file === '@-' ? input : fileChunks(disk, file.slice(1))
}

function parseAcks(text: string): -1 | 0 | 1 {
  if (text === 'all' || text === '-1') return -1
  if (text === '0' || text === '1') return text === '0' ? 0 : 1
  throw new UsageError(`--acks ${text}: must be all, 1 or 0`)
}

function parseCodec(text: string): CompressionName {
  if (Object.hasOwn(Compression, text)) return text as CompressionName
  throw new UsageError(`--compression ${text}: must be one of ${Object.keys(Compression).join(', ')}`)
}

/**
 * Parses a header, as `key:value` (rpk) or `key=value` (kcat). A header without a separator gets a null
 * value.
 */
function collectHeader(text: string, earlier: HeaderInput[]): HeaderInput[] {
  const at = text.search(/[:=]/)
  if (at < 0) return [...earlier, { key: Buffer.from(text), value: null }]
  if (at === 0) throw new UsageError(`--header ${text}: must be key:value`)
  return [...earlier, { key: Buffer.from(text.slice(0, at)), value: Buffer.from(text.slice(at + 1)) }]
}
