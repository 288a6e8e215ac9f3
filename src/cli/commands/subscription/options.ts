/** Turns the options of `loggerhead subscription` into requests. The bus checks their values. */
import { type Command, Option } from 'commander'
import { NodeClock } from '../../../base/node/node-clock.ts'
import type { ReplayRange, SubscriptionInput } from '../../../services/bus/push/schemas.ts'
import { UsageError } from '../../failure.ts'
import { parseCount, parseNonNegative } from '../../numbers.ts'
import { parseTime, TIME_EXAMPLES } from '../../records/time-text.ts'
import { collectRepeated } from '../../repeated.ts'

export interface SpecOptions extends Pick<SubscriptionInput, 'sink' | 'format' | 'ordering'> {
  topic: string[]
  filter: string[]
  header: string[]
  from?: string
  retry?: string
  sinkTimeout?: string
  concurrency?: string
  rate?: string
  deadLetterTopic?: string | false
}

export type RangeOptions = Partial<Record<'from' | 'to' | 'topic' | 'partition', string>>

export function withSpecOptions(command: Command): Command {
  const format = new Option('--format <format>', 'request format (default: a structured CloudEvent)')
  const ordering = new Option(
    '--ordering <ordering>',
    'whether each event waits for the previous one (default: none)',
  )
  return command
    .option('-t, --topic <topic>', 'a topic to deliver; may be repeated', collectRepeated, [])
    .requiredOption('--sink <url>', 'the URL to POST each event to')
    .option(
      '--filter <json>',
      'a condition such as {"prefix":{"type":"order."}}; may be repeated',
      collectRepeated,
      [],
    )
    .option('--from <time>', 'earliest, latest, or a time such as -2h (default: latest)')
    .addOption(format.choices(['structured', 'binary', 'raw']))
    .addOption(ordering.choices(['none', 'partition']))
    .option('--retry <pauses>', 'delays between attempts, or none (default: 5s,5m,30m,2h,5h,10h,10h)')
    .option('--sink-timeout <duration>', 'timeout for each attempt (default: 15s)')
    .option('--concurrency <count>', 'maximum number of concurrent requests (default: 16)')
    .option('--rate <count>', 'maximum requests per second (default: no limit)')
    .option('-H, --header <name:value>', 'a header for each request; may be repeated', collectRepeated, [])
    .option('--dead-letter-topic <topic>', 'topic for events that fail permanently (default: dlq.NAME)')
    .option('--no-dead-letter-topic', 'drop events that fail permanently')
}

export function withRangeOptions(command: Command): Command {
  return command
    .option('--from <place>', 'the first record: earliest, a time such as -2h, or an offset with --partition')
    .option('--to <place>', 'the time or offset to stop before (default: the end)')
    .option('-t, --topic <topic>', 'only this topic')
    .option('-p, --partition <number>', 'only this partition')
}

export function specOf(options: SpecOptions): SubscriptionInput {
  const { topic: topics, sink, format, ordering, from, retry, concurrency, rate, deadLetterTopic } = options
  if (topics.length === 0) throw new UsageError('specify at least one topic with --topic')
  if (rate !== undefined && !(Number(rate) > 0))
    throw new UsageError(`--rate ${rate}: must be a number greater than 0`)
  return {
    topics,
    sink,
    format,
    ordering,
    filters: options.filter.flatMap(parseFilter),
    headers: Object.fromEntries(options.header.map(parseHeader)),
    from: from === undefined || from === 'earliest' || from === 'latest' ? from : timeOf(from, '--from'),
    retry: retry === 'none' ? [] : retry?.split(',').map(pause => pause.trim()),
    timeout: options.sinkTimeout,
    concurrency: concurrency === undefined ? undefined : parseCount(concurrency, '--concurrency'),
    rate: rate === undefined ? undefined : Number(rate),
    deadLetterTopic: deadLetterTopic === false ? null : deadLetterTopic,
  }
}

export function subscriptionRangeOf({ from, to, topic, partition }: RangeOptions): ReplayRange {
  const placeOf = (text: string | undefined, option: string) => {
    if (text === undefined) return undefined
    if (!/^\d+$/.test(text)) return timeOf(text === 'earliest' ? '1970-01-01' : text, option)
    if (partition === undefined) throw new UsageError(`${option} ${text}: an offset requires --partition`)
    return parseNonNegative(text, option)
  }
  return {
    topic,
    partition: partition === undefined ? undefined : parseNonNegative(partition, '--partition'),
    from: placeOf(from, '--from'),
    to: placeOf(to, '--to'),
  }
}

function timeOf(text: string, option: string): string {
  // As in `consume`, a time may begin with @. That tells milliseconds from an offset.
  const ms = parseTime(text.replace(/^@/, ''), new NodeClock().wall())
  if (ms === undefined) throw new UsageError(`${option} ${text}: must be a time such as @${TIME_EXAMPLES}`)
  return new Date(Math.max(0, ms)).toISOString()
}

/** Returns a condition, or a list of them. */
function parseFilter(text: string): object {
  try {
    return JSON.parse(text)
  } catch {
    throw new UsageError(`--filter ${text}: must be JSON, such as '{"prefix":{"type":"order."}}'`)
  }
}

/** Errors do not repeat the header, because it may have a token. */
function parseHeader(text: string): [name: string, value: string] {
  const [, name, value] = /^([^:=]+)[:=](.*)$/s.exec(text) ?? []
  if (name === undefined) throw new UsageError('--header must be name:value')
  return [name.trim(), value!.trim()]
}
