/**
 * Reads a transaction as etcdctl does: lines with compares, lines with the operations if all of them are
 * true, and lines with the operations if one is false. An empty line ends each part.
 *
 *     value("key") = "old"
 *
 *     put key new
 *
 *     get key
 *
 * Keys and values can contain any bytes, so the lines have one character for each byte (`latin1`).
 */
import { type Compare, CompareResult, CompareTarget, type RequestOp } from '../../kv/messages.ts'
import type { EncodableMessage } from '../../protocol/protobuf/protobuf-message.ts'
import { EtcdctlCommand } from './etcdctl-command.ts'
import { fromLatin1, goQuote, goUnquote, parseInteger, QUOTED } from './go-text.ts'
import { ExitCode, KvFailure } from './kv-failure.ts'
import {
  deleteRequestOf,
  putRequestOf,
  rangeRequestOf,
  withDelOptions,
  withGetOptions,
  withPutOptions,
} from './operations.ts'

type Operation = EncodableMessage<typeof RequestOp>

function invalid(text: string): KvFailure {
  return new KvFailure(fromLatin1(text), ExitCode.INVALID_INPUT)
}

/** Reads one part of a transaction: the lines up to an empty one. */
export async function readTransactionPart<T>(
  lines: AsyncIterator<string>,
  parse: (line: string) => T | Promise<T>,
): Promise<T[]> {
  const results: T[] = []
  for (;;) {
    const { value, done } = await lines.next()
    if (done) throw invalid('EOF')
    const line = (value as string).replaceAll(/^[ \t\r]+|[ \t\r]+$/g, '')
    if (line === '') return results
    results.push(await parse(line))
  }
}

const results: Readonly<Record<string, number>> = {
  '=': CompareResult.EQUAL,
  '!=': CompareResult.NOT_EQUAL,
  '>': CompareResult.GREATER,
  '<': CompareResult.LESS,
}

type Comparison = EncodableMessage<typeof Compare>

/** The targets of a compare by their names, with the parser for the value. */
const targets: Readonly<Record<string, (value: string) => Comparison>> = {
  version: value => ({ target: CompareTarget.VERSION, version: Number(parseInteger(value)) }),
  create: value => ({ target: CompareTarget.CREATE, createRevision: Number(parseInteger(value)) }),
  mod: value => ({ target: CompareTarget.MOD, modRevision: Number(parseInteger(value)) }),
  value: value => ({ target: CompareTarget.VALUE, value: Buffer.from(value, 'latin1') }),
  lease: value => ({ target: CompareTarget.LEASE, lease: parseInteger(value, 16) }),
}
const shortNames: Readonly<Record<string, string>> = { ver: 'version', c: 'create', m: 'mod', val: 'value' }

/** Parses a compare such as `mod("key") > "5"`. */
export function parseCompare(line: string): Comparison {
  const parenthesis = line.indexOf('(')
  if (parenthesis < 0) throw invalid(`malformed comparison: ${line}`)
  const name = line.slice(0, parenthesis)
  const [key, operator, value] = partsOf(line.slice(parenthesis + 1))
  if (value === undefined) {
    const found = `${name}(${goQuote(key ?? '')}) ${operator ?? ''} ""`
    throw invalid(`malformed comparison: ${line}; got ${found}`)
  }
  const targetOf = targets[shortNames[name] ?? name]
  if (!targetOf) throw invalid(`malformed comparison: ${line} (unknown target ${name})`)
  const result = results[operator!]
  if (result === undefined) throw invalid(`malformed comparison: ${line} (unknown operator ${operator})`)
  try {
    return { ...targetOf(value), result, key: Buffer.from(key!, 'latin1') }
  } catch {
    throw invalid(`invalid txn compare request: ${line}`)
  }
}

const QUOTED_KEY = new RegExp(`^ *(${QUOTED.source})`)
const OPERATOR = /^\) +([^ ]+)/
const QUOTED_VALUE = new RegExp(`^ +(${QUOTED.source})`)

/** Returns the key, the operator and the value, as far as they are there. */
function partsOf(text: string): string[] {
  const parts: string[] = []
  let rest = text
  for (const pattern of [QUOTED_KEY, OPERATOR, QUOTED_VALUE]) {
    const match = pattern.exec(rest)
    const part = pattern === OPERATOR ? match?.[1] : match && goUnquote(match[1]!)
    if (!match || part === undefined || part === null) break
    parts.push(part)
    rest = rest.slice(match[0].length)
  }
  return parts
}

/** Splits a line into arguments, which may be in single or double quotes. */
export function splitArguments(line: string): string[] {
  const pattern = new RegExp(`${QUOTED.source}|'[^']*'|[^'"\\s][^ \\t]*`, 'g')
  return [...line.matchAll(pattern)].map(([part]) => {
    if (part.startsWith("'")) return part.slice(1, -1)
    if (!part.startsWith('"')) return part
    const contents = goUnquote(part)
    if (contents === undefined) throw invalid('invalid syntax')
    return contents
  })
}

/** Parses an operation such as `put key "a value" --prev-kv`. */
export async function parseOperation(line: string): Promise<Operation> {
  const args = splitArguments(line)
  if (args.length < 2) throw invalid(`invalid txn compare request: ${line}`)
  let operation: Operation | undefined
  const bytesOf = (texts: readonly string[]) => texts.map(text => Buffer.from(text, 'latin1'))
  const program = new EtcdctlCommand().exitOverride().configureOutput({ writeErr() {}, writeOut() {} })
  const verb = (name: string) => (program as EtcdctlCommand).addVerb(name, '', '')
  withGetOptions(verb('get')).action((texts, options) => {
    operation = { range: rangeRequestOf(bytesOf(texts), options) }
  })
  withDelOptions(verb('del')).action((texts, options) => {
    operation = { deleteRange: deleteRequestOf(bytesOf(texts), options) }
  })
  withPutOptions(verb('put')).action(async (texts, options) => {
    const readValue = () => Promise.resolve(Buffer.alloc(0)) // the input has the transaction
    operation = { put: await putRequestOf(bytesOf(texts), options, readValue) }
  })
  try {
    await program.parseAsync(args, { from: 'user' })
  } catch (error) {
    if (error instanceof KvFailure) throw error
  }
  if (!operation) throw invalid(`invalid txn request: ${line}`)
  return operation
}
