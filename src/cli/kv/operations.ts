/**
 * The operations `get`, `put` and `del`: their options, and the requests that they mean. They are commands,
 * and also lines in the input of `txn`.
 */
import {
  type DeleteRangeRequest,
  type PutRequest,
  type RangeRequest,
  SortOrder,
  SortTarget,
} from '../../kv/messages.ts'
import type { EncodableMessage } from '../../protocol/protobuf/protobuf-message.ts'
import type { EtcdctlCommand } from './etcdctl-command.ts'
import { goQuote, parseInteger } from './go-text.ts'
import { keyRange } from './key-range.ts'
import { badArguments, ExitCode, KvFailure } from './kv-failure.ts'

export interface GetOptions {
  consistency?: string
  order?: string
  sortBy?: string
  limit?: string
  prefix?: boolean
  fromKey?: boolean
  rev?: string
  keysOnly?: boolean
  countOnly?: boolean
  printValueOnly?: boolean
  minCreateRev?: string
  maxCreateRev?: string
  minModRev?: string
  maxModRev?: string
}

export function withGetOptions(command: EtcdctlCommand): EtcdctlCommand {
  return command
    .option('--prefix', 'all keys with this prefix')
    .option('--from-key', 'all keys greater than or equal to this key')
    .option('--rev <revision>', 'read the keys as of this revision')
    .option('--limit <count>', 'the maximum number of results')
    .option('--order <order>', 'ASCEND or DESCEND')
    .option('--sort-by <target>', 'CREATE, KEY, MODIFY, VALUE or VERSION')
    .option('--keys-only', 'only the keys, without values')
    .option('--count-only', 'only the number of keys; requires -w fields')
    .option('--print-value-only', 'only the values, without keys; requires -w simple')
    .option('--consistency <level>', 'l: linearizable; s: serializable, which may be stale (default: l)')
    .option('--min-create-rev <revision>', 'only keys created at or after this revision')
    .option('--max-create-rev <revision>', 'only keys created at or before this revision')
    .option('--min-mod-rev <revision>', 'only keys last modified at or after this revision')
    .option('--max-mod-rev <revision>', 'only keys last modified at or before this revision')
}

export function rangeRequestOf(
  args: readonly Buffer[],
  options: GetOptions,
): EncodableMessage<typeof RangeRequest> {
  if (args.length === 0) {
    throw badArguments('get command needs one argument as key and an optional argument as range_end')
  }
  const range = keyRange(args, options)
  if (options.keysOnly && options.countOnly)
    throw badArguments('`--keys-only` and `--count-only` cannot be set at the same time, choose one')
  const created = revisionsOf('CreateRev', options.minCreateRev, options.maxCreateRev)
  const changed = revisionsOf('ModRev', options.minModRev, options.maxModRev)
  return {
    ...range,
    serializable: isSerializable(options.consistency),
    limit: integerOption('limit', options.limit),
    revision: Math.max(integerOption('rev', options.rev), 0),
    sortOrder: choose(sortOrders, options.order, 'order'),
    sortTarget: choose(sortTargets, options.sortBy, 'target'),
    keysOnly: options.keysOnly,
    countOnly: options.countOnly,
    minCreateRevision: created.min,
    maxCreateRevision: created.max,
    minModRevision: changed.min,
    maxModRevision: changed.max,
  }
}

function revisionsOf(name: string, minText?: string, maxText?: string): { min: number; max: number } {
  const min = Math.max(integerOption(`min-${name}`, minText), 0)
  const max = Math.max(integerOption(`max-${name}`, maxText), 0)
  if (max > 0 && min > max)
    throw new KvFailure(`getMin${name}(=${min}) > getMax${name}(=${max})`, ExitCode.BAD_VALUE)
  return { min, max }
}

const sortOrders = { '': SortOrder.NONE, ASCEND: SortOrder.ASCEND, DESCEND: SortOrder.DESCEND }
const sortTargets = {
  '': SortTarget.KEY,
  CREATE: SortTarget.CREATE,
  KEY: SortTarget.KEY,
  MODIFY: SortTarget.MOD,
  VALUE: SortTarget.VALUE,
  VERSION: SortTarget.VERSION,
}

function choose(values: Readonly<Record<string, number>>, text = '', what: string): number {
  const name = text.toUpperCase()
  if (!Object.hasOwn(values, name)) throw new KvFailure(`bad sort ${what} ${text}`, ExitCode.BAD_VALUE)
  return values[name]!
}

export function isSerializable(consistency = 'l'): boolean {
  if (consistency !== 'l' && consistency !== 's')
    throw new KvFailure(`unknown consistency flag ${goQuote(consistency)}`, ExitCode.BAD_VALUE)
  return consistency === 's'
}

export interface PutOptions {
  lease?: string
  prevKv?: boolean
  ignoreValue?: boolean
  ignoreLease?: boolean
}

export function withPutOptions(command: EtcdctlCommand): EtcdctlCommand {
  return command
    .option('--lease <id>', 'attach the key to this lease id, in hexadecimal')
    .option('--prev-kv', 'also print the previous value')
    .option('--ignore-value', 'keep the current value')
    .option('--ignore-lease', 'keep the current lease')
}

const PUT_USAGE = 'put command needs 1 argument and input from stdin or 2 arguments'

/** Returns the request of `put`. `readValue` is called if the arguments have no value. */
export async function putRequestOf(
  [key, value]: readonly Buffer[],
  { lease = '0', ...options }: PutOptions,
  readValue: () => Promise<Buffer>,
): Promise<EncodableMessage<typeof PutRequest>> {
  if (key === undefined) throw badArguments(PUT_USAGE)
  if (options.ignoreValue && value !== undefined)
    throw badArguments("put command needs only 1 argument when 'ignore-value' is set")
  const given = options.ignoreValue ? undefined : (value ?? (await readValue()))
  if (given?.length === 0 && value === undefined) throw badArguments(PUT_USAGE)
  return {
    key,
    value: given,
    lease: leaseIdOf(lease, 'bad lease ID'),
    prevKv: options.prevKv,
    ignoreValue: options.ignoreValue,
    ignoreLease: options.ignoreLease,
  }
}

/** Parses the id of a lease. `complaint` begins the error if it is none. */
export function leaseIdOf(text: string, complaint: string): bigint {
  try {
    return parseInteger(text, 16)
  } catch (error) {
    throw badArguments(`${complaint} (${(error as Error).message}), expecting ID in Hex`)
  }
}

export interface DelOptions {
  prefix?: boolean
  fromKey?: boolean
  prevKv?: boolean
  range?: boolean
}

export function withDelOptions(command: EtcdctlCommand): EtcdctlCommand {
  return command
    .option('--prefix', 'all keys with this prefix')
    .option('--from-key', 'all keys greater than or equal to this key')
    .option('--range', 'delete a range immediately, without a warning')
    .option('--prev-kv', 'also print the deleted keys and values')
}

export function deleteRequestOf(
  args: readonly Buffer[],
  options: DelOptions,
): EncodableMessage<typeof DeleteRangeRequest> {
  if (args.length === 0 || args.length > 2) {
    throw badArguments('del command needs one argument as key and an optional argument as range_end')
  }
  return { ...keyRange(args, options), prevKv: options.prevKv }
}

/** Returns the value of an option that is an integer; 0 if it is missing. */
export function integerOption(name: string, text = '0'): number {
  try {
    return Number(parseInteger(text))
  } catch (error) {
    throw new KvFailure(`invalid argument ${goQuote(text)} for "--${name}" flag: ${(error as Error).message}`)
  }
}
