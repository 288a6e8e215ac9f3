/** `loggerhead consume TOPIC…`: prints records. */
import type { Command } from 'commander'
import { NodeClock } from '../../base/node/node-clock.ts'
import { type AssignorName, assignors } from '../../client/assignors.ts'
import type { PartitionFetcherOptions } from '../../client/partition-fetcher.ts'
import { type ClusterFlags, withClient, withClusterFlags } from '../connect/cluster-flags.ts'
import { REGISTRY, withUrlOption } from '../connect/services.ts'
import { kafkaText, UsageError } from '../failure.ts'
import { parseBytes, parseList, parseNonNegative } from '../numbers.ts'
import { withOwnCommand } from '../own-command.ts'
import { type Consumption, consumePartitions } from '../records/consume-partitions.ts'
import { type IsolationOptions, isolationFrom, withIsolationOptions } from '../records/isolation-options.ts'
import { parseOffsetRange } from '../records/offset-range.ts'
import { DEFAULT_FORMAT, styleFrom } from '../records/record-printer.ts'
import type { Terminal } from '../terminal.ts'

interface ConsumeOptions extends ClusterFlags, IsolationOptions {
  offset: string
  partitions?: string
  regex?: boolean
  group?: string
  share?: string
  release?: boolean
  reject?: boolean
  balancer?: string
  format?: string
  num: string
  exit?: boolean
  follow?: boolean
  metaOnly?: boolean
  decode?: boolean
  rack?: string
  fetchMaxBytes?: string
  fetchMaxPartitionBytes?: string
  fetchMaxWait?: string
}

const BALANCERS = Object.keys(assignors).join(', ')

const examples = `
Offsets:
  start, end, 47, +10 (10 after the start), -10 (the last 10), 47:90,
  :end (up to the current end), @2026-03-01, @-2h, @-2h:-1h

Formats:
  %t topic, %p partition, %o offset, %d time, %k key, %v value, %K %V lengths,
  %h{%k=%v } headers, %c delivery count; %v{hex}, %v{base64}, %d{iso}; \\n \\t \\x00
  for bytes, %% for a percent sign. Keys and values are written unchanged.

Schemas:
  Unless you specify a format, keys and values with a registered schema are printed as JSON.

Examples:
  loggerhead consume greetings
  loggerhead consume greetings -o :end -f '%p %o %d{iso} %k=%v\\n'
  loggerhead consume greetings -o -10 -e --json
  loggerhead consume -r 'orders-.*' -g billing -n 100
  loggerhead consume mails --share mailer -n 1 --reject`

export function register(program: Command, terminal: Terminal): void {
  const command = program
    .command('consume')
    .description('print records, and wait for new ones until Ctrl-C')
    .argument('<topics...>', 'topics, or regular expressions with --regex')
    .option('-o, --offset <offset>', 'where to start, and optionally where to stop', 'start')
    .option('-p, --partitions <numbers>', 'only these partitions, separated by commas')
    .option('-r, --regex', 'treat topics as regular expressions')
    .option('-g, --group <name>', 'consume as a member of this consumer group, and commit offsets')
    .option('--balancer <name>', `partition assignment strategy: ${BALANCERS}; also accepted by -b`)
    .option('--share <group>', 'consume as a member of this share group, and accept each printed record')
    .option('--release', 'with --share: release records for redelivery instead of accepting them')
    .option('--reject', 'with --share: reject records, which makes them dead letters')
    .option('-f, --format <format>', `output format for each record, or json (default: ${DEFAULT_FORMAT})`)
    .option('-n, --num <count>', 'exit after this many records')
    .option('-e, --exit', 'exit when there are no more records')
    .option('--follow', 'wait for new records (the default)')
    .option('--meta-only', 'omit values from JSON')
    .option('--decode', 'decode with schemas even when --format is set, and exit with 1 if decoding fails')
    .option('--no-decode', 'do not use a schema registry')
  withIsolationOptions(command)
    .option('--rack <id>', 'read from replicas in this rack')
    .option('--fetch-max-bytes <bytes>', 'maximum size of a fetch response')
    .option('--fetch-max-partition-bytes <bytes>', 'maximum size of a fetch response per partition')
    .option('--fetch-max-wait <ms>', 'how long the broker may wait for new records')
    .addHelpText('after', examples)
  withClusterFlags(withUrlOption(command, REGISTRY)).action((topics: string[], given: ConsumeOptions) => {
    const options = withBalancer(given)
    const consumption = {
      ...consumptionFrom(topics, options, warnUnreadable(terminal)),
      openDecoder: decoderFrom(options, terminal),
    }
    const shareGroups = sharingFrom(options, command)
    return withClient({ terminal, options }, async client => {
      if (shareGroups) {
        const { consumeShared } = await import('../records/consume-share.ts')
        return consumeShared(client, terminal, { ...consumption, ...shareGroups })
      }
      if (options.group === undefined) return consumePartitions(client, terminal, consumption)
      const { consumeAsMember } = await import('../records/consume-group.ts')
      const assignor = parseBalancer(options.balancer ?? 'range')
      return consumeAsMember(client, terminal, { ...consumption, group: options.group, assignor })
    })
  })
}

/** Options that have no meaning in a share group, where the broker chooses the records. */
const notShared = /^--(?:partitions|group|balancer|read-(?:un)?committed|rack|fetch-.*)$/

/** Returns the options for a share group, or undefined without `--share`. */
function sharingFrom({ share: group, release, reject, offset }: ConsumeOptions, command: Command) {
  if (group === undefined) {
    if (release || reject) throw new UsageError(`--${release ? 'release' : 'reject'} requires --share GROUP`)
    return undefined
  }
  if (release && reject) throw new UsageError('--release and --reject cannot be combined')
  const isTyped = (name: string) => command.getOptionValueSource(name) === 'cli'
  const other = command.options.find(
    option => notShared.test(option.long!) && isTyped(option.attributeName()),
  )
  if (other) throw new UsageError(`${other.long} and --share cannot be combined`)
  if (offset !== 'start' && offset !== 'end')
    throw new UsageError(
      `--offset ${offset}: with --share, it must be start or end; see loggerhead group seek`,
    )
  const outcome = release ? 'release' : reject ? 'reject' : 'accept'
  return { group, outcome, from: isTyped('offset') ? offset : undefined } as const
}

/**
 * The names of balancers (assignors) that Redpanda's `rpk` accepts, including those that this command does
 * not support.
 */
const balancerNames = new Set([...Object.keys(assignors), 'sticky', 'cooperative-sticky'])

/**
 * Treats `-b range` as `--balancer range`, because `-b` sets the balancer in rpk. In kcat and in this
 * command, `-b` sets the brokers. The value is therefore taken as a balancer only if it is the name of one.
 */
function withBalancer(options: ConsumeOptions): ConsumeOptions {
  const { brokers, ...rest } = options
  return brokers !== undefined && balancerNames.has(brokers) ? { ...rest, balancer: brokers } : options
}

function parseBalancer(name: string): AssignorName {
  if (Object.hasOwn(assignors, name)) return name as AssignorName
  throw new UsageError(`--balancer ${name}: must be one of ${BALANCERS}`)
}

type OnUnreadable = NonNullable<PartitionFetcherOptions['onUnreadable']>

/**
 * Returns a callback for partitions that cannot be read. The callback reports the partition and sets the exit
 * code to 1. The other partitions are still printed.
 */
function warnUnreadable(terminal: Terminal): OnUnreadable {
  return ({ topic, partition }, error) => {
    terminal.note(
      `skipping ${topic}-${partition}, which cannot be read: ` +
        `${withOwnCommand(kafkaText(error), terminal.command)}`,
    )
    terminal.exit(1)
  }
}

function consumptionFrom(
  topics: readonly string[],
  options: ConsumeOptions,
  onUnreadable: OnUnreadable,
): Consumption {
  const { partitions, group } = options
  if (partitions !== undefined && group !== undefined)
    throw new UsageError('--partitions and --group cannot be combined: the group assigns the partitions')
  if (options.exit && options.follow) throw new UsageError('--exit and --follow cannot be combined')
  return {
    topics,
    regex: options.regex ?? false,
    partitions: partitions === undefined ? undefined : parseList(partitions, '--partitions'),
    range: parseOffsetRange(options.offset, new NodeClock().wall()),
    follow: !options.exit,
    limit: options.num === undefined ? Infinity : parseNonNegative(options.num, '--num') || Infinity,
    style: styleFrom(options),
    reading: { ...readingFrom(options), onUnreadable },
  }
}

/** A format may be meant to copy records, so it gets their bytes unless the user asks for more. */
function decoderFrom(options: ConsumeOptions, terminal: Terminal): Consumption['openDecoder'] {
  const { json, format = 'json', decode = json || format === 'json' } = options
  if (!decode) return undefined
  return async () => (await import('../schemas/record-schemas.ts')).openDecoder(options, terminal)
}

function readingFrom(options: ConsumeOptions): PartitionFetcherOptions {
  const { fetchMaxBytes, fetchMaxPartitionBytes, fetchMaxWait, rack } = options
  return {
    isolation: isolationFrom(options),
    ...(fetchMaxBytes !== undefined && { maxBytes: parseBytes(fetchMaxBytes, '--fetch-max-bytes', 1) }),
    ...(fetchMaxPartitionBytes !== undefined && {
      partitionBytesMax: parseBytes(fetchMaxPartitionBytes, '--fetch-max-partition-bytes', 1),
    }),
    ...(fetchMaxWait !== undefined && { maxWaitMs: parseDurationMs(fetchMaxWait) }),
    ...(rack !== undefined && { rackId: rack }),
  }
}

/**
 * Parses a number of milliseconds (`500`), or a duration with a unit (`500ms`, `5s`), as in Redpanda's `rpk`.
 */
function parseDurationMs(text: string): number {
  const match = /^(\d{1,7})(ms|s)?$/.exec(text)
  if (!match) throw new UsageError(`--fetch-max-wait ${text}: must be milliseconds, or seconds such as 5s`)
  return Number(match[1]) * (match[2] === 's' ? 1000 : 1)
}
