/** `kafka-console-consumer`, as an alias of `loggerhead consume`. */
import { pause, type Timer } from '../../base/clock.ts'
import { topicErrorOf } from '../../client/error-response.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { parseNonNegative } from '../numbers.ts'
import { consumeAsMember } from '../records/consume-group.ts'
import { type Consumption, consumePartitions } from '../records/consume-partitions.ts'
import { parseOffsetRange } from '../records/offset-range.ts'
import { type PrintableRecord, type RecordFormatter, textAsBuffer } from '../records/record-format.ts'
import type { Terminal } from '../terminal.ts'
import { CONNECTION_OPTIONS, type KafkaTool } from './tool.ts'
import { isTrue, type ToolRun, terminalWith } from './tool-run.ts'

const TOPIC_CHECK_MS = 200
const LOG_APPEND_TIME = 8

/** A piece of a line. Null is printed as `null.literal`. */
type Piece = Buffer | string | null

/** The fields of a line in their order, by the property that prints them. */
const fields: Readonly<
  Record<string, (record: PrintableRecord, headersSeparator: string) => Piece | Piece[]>
> = {
  'print.timestamp': ({ timestamp, attributes = 0 }) =>
    `${attributes & LOG_APPEND_TIME ? 'LogAppendTime' : 'CreateTime'}:${timestamp}`,
  'print.partition': ({ partition }) => `Partition:${partition}`,
  'print.offset': ({ offset }) => `Offset:${offset}`,
  'print.delivery': () => 'Delivery:NOT_PRESENT',
  'print.epoch': ({ leaderEpoch = -1 }) => `Epoch:${leaderEpoch < 0 ? 'NOT_PRESENT' : leaderEpoch}`,
  'print.headers': ({ headers }, separator) =>
    headers.length === 0
      ? 'NO_HEADERS'
      : headers.flatMap(({ key, value }) => [separator, key, ':', value]).slice(1),
  'print.key': ({ key }) => key,
  'print.value': ({ value }) => value,
}

export const kafkaConsoleConsumer: KafkaTool = {
  command: 'consume',
  options: CONNECTION_OPTIONS,
  synonyms: {
    '--consumer.config': '--command-config',
    '--consumer-property': '--command-property',
    '--formatter-property': '--property',
    '--whitelist': '--include',
  },
  actions: {
    '': {
      options:
        '--topic= --include= --from-beginning --partition= --offset= --group= --max-messages= --timeout-ms= --isolation-level= --property=',
      run: consume,
    },
  },
}

async function consume(tool: ToolRun): Promise<void> {
  const format = formatterOf(tool)
  const consumption = await consumptionOf(tool)
  const group = tool.find('--group') ?? (await tool.clientSetting('group.id'))
  if (group !== undefined && tool.has('--partition')) tool.refuse('takes either a group or --partition')
  const idleMs = findCount(tool, '--timeout-ms')
  let count = 0
  const counting: RecordFormatter = (record, number) => {
    count = number
    return format(record, number)
  }
  const read = (client: KafkaClient) =>
    untilIdle(tool.terminal, client, idleMs, async (terminal, stopped) => {
      if (!consumption.regex) await waitForTopic(client, consumption.topics[0]!, stopped)
      if (stopped.aborted) return
      const whole = { ...consumption, style: { json: false, format: counting } } as const
      if (group === undefined) return consumePartitions(client, terminal, whole)
      return consumeAsMember(client, terminal, { ...whole, group, assignor: 'range' })
    })
  if (consumption.limit > 0) await tool.withClient(read)
  tool.terminal.writeError(`Processed a total of ${count} messages`)
}

async function consumptionOf(tool: ToolRun): Promise<Omit<Consumption, 'style'>> {
  const regex = tool.has('--include')
  if (regex === tool.has('--topic')) tool.refuse('requires exactly one of --topic and --include')
  if (tool.has('--offset') && !tool.has('--partition')) tool.refuse('requires --partition for --offset')
  const isolation = tool.find('--isolation-level') ?? (await tool.clientSetting('isolation.level'))
  if (isolation !== undefined && !/^read_(?:un)?committed$/.test(isolation))
    tool.refuse('requires read_committed or read_uncommitted as the isolation level')
  const fromStart =
    tool.has('--from-beginning') || (await tool.clientSetting('auto.offset.reset')) === 'earliest'
  const partition = findCount(tool, '--partition')
  return {
    topics: [regex ? tool.require('--include').replaceAll(',', '|') : tool.require('--topic')],
    regex,
    partitions: partition === undefined ? undefined : [partition],
    range: parseOffsetRange(tool.find('--offset') ?? (fromStart ? 'start' : 'end'), 0),
    follow: true,
    limit: findCount(tool, '--max-messages') ?? Infinity,
    reading: { isolation: isolation === 'read_committed' ? 'read-committed' : 'read-uncommitted' },
  }
}

/** Returns undefined if the option is missing, or has Kafka's value for "no limit". */
function findCount(tool: ToolRun, flag: string): number | undefined {
  const text = tool.find(flag) ?? '-1'
  return text === '-1' ? undefined : parseNonNegative(text, flag)
}

function formatterOf(tool: ToolRun): RecordFormatter {
  const texts = ['key.separator', 'line.separator', 'headers.separator', 'null.literal']
  const properties = tool.properties('--property', [...Object.keys(fields), ...texts])
  const shown = Object.entries(fields).filter(([name]) =>
    isTrue(properties.get(name) ?? String(name === 'print.value')),
  )
  const [separator = '\t', end = '\n', ofHeaders = ',', missing = 'null'] = texts.map(name =>
    properties.get(name),
  )
  return record => {
    const pieces = shown.flatMap(([, field]) => [separator, field(record, ofHeaders)].flat()).slice(1)
    return Buffer.concat([...pieces, end].map(piece => textAsBuffer(piece ?? missing)))
  }
}

/** Gives `read` a terminal that interrupts it after Ctrl-C, and also if it prints nothing for `idleMs`. */
async function untilIdle(
  terminal: Terminal,
  { clock }: KafkaClient,
  idleMs: number | undefined,
  read: (terminal: Terminal, stopped: AbortSignal) => Promise<void>,
): Promise<void> {
  const stopping = new AbortController()
  const { signal } = stopping
  let timer: Timer | undefined
  const restart = () => {
    timer?.cancel()
    if (idleMs !== undefined) timer = clock.after(idleMs, () => stopping.abort(), 'consume-idle')
  }
  const watched = terminalWith(terminal, {
    async write(result) {
      // A slow reader of the output does not make the topic idle.
      timer?.cancel()
      await terminal.write(result)
      restart()
    },
    progress() {},
    onInterrupt(run) {
      if (signal.aborted) run()
      signal.addEventListener('abort', run)
      return () => signal.removeEventListener('abort', run)
    },
  })
  const stopListening = terminal.onInterrupt(() => stopping.abort())
  restart()
  try {
    await read(watched, signal)
  } finally {
    timer?.cancel()
    stopListening()
  }
}

/** Kafka's consumer lets the broker create a missing topic, or waits until somebody else does. */
async function waitForTopic(client: KafkaClient, name: string, stopped: AbortSignal): Promise<void> {
  while (!stopped.aborted) {
    const [topic] = await client.refresh([name], { allowCreate: true })
    const error = topicErrorOf(name, topic!.errorCode)?.error
    if (error !== 'UNKNOWN_TOPIC_OR_PARTITION' && error !== 'LEADER_NOT_AVAILABLE') return
    await pause(client.clock, TOPIC_CHECK_MS, 'consume-topic')
  }
}
