/**
 * Turns the keys and values of `loggerhead consume` into JSON, and those of `loggerhead produce` back.
 *
 * Any binary value may begin like one with a schema. So unless the user has asked for decoding, a value that
 * cannot be decoded is printed as it is, and nothing fails.
 */

import { FoundSchema, RegistryVersion } from '../../apply/schemas/registry-api.ts'
import { urlPath } from '../../base/http/url-path.ts'
import { type MessageIndexes, SchemaError } from '../../schemas/format.ts'
import {
  budgetFor,
  type DecodedPayload,
  parseStored,
  SchemaRecordDecoder,
} from '../../schemas/schema-record-decoder.ts'
import { type RecordPart, type TaggedRecord, writePrefix } from '../../schemas/wire-format.ts'
import { RegistryCode } from '../../services/registry/state/errors.ts'
import type { ClusterFlags, ConnectTerminal } from '../connect/cluster-flags.ts'
import { restOptionsFor } from '../connect/rest-client.ts'
import { REGISTRY } from '../connect/services.ts'
import { cliFailureOf, InputError, UsageError } from '../failure.ts'
import type { Terminal } from '../terminal.ts'
import { RegistryClient, withRegistry } from './registry-client.ts'
import { SchemaMismatchError } from './registry-options.ts'

/** Returns a key or a value that names a schema as JSON, or undefined if it is to be printed as it is. */
export type DecodePart = (
  record: TaggedRecord & { topic: string; partition: number; offset: number },
  part: RecordPart,
) => Promise<DecodedPayload<string> | undefined>

/** Number of unknown ids after which the keys or the values of a topic count as binary data. */
const MISSES_MAX = 100
const GUESS_MS = 2_000

/** `options.decode` says that the user has asked for it. Then whatever cannot be decoded is a failure. */
export async function openDecoder(
  options: ClusterFlags & { decode?: boolean },
  terminal: Terminal,
): Promise<DecodePart> {
  const { decode: isDemanded = false } = options
  const registry = await findRegistry(options, terminal).catch(error => {
    if (isDemanded) throw error
    terminal.note(`records that seem to have a schema are not decoded: ${cliFailureOf(error).lines[0]}`)
  })
  if (!registry) return async () => undefined
  const misses = new Map<string, number>()
  let hasFailed = false
  const decoder = new SchemaRecordDecoder(async (id, subject) => {
    const missed = misses.get(subject) ?? 0
    if (hasFailed || (missed >= MISSES_MAX && !isDemanded)) return undefined
    const place =
      typeof id === 'string' ? urlPath`/schemas/guids/${id}` : urlPath`/schemas/ids/${id}?subject=${subject}`
    const found = await registry.find(FoundSchema, 'GET', place)
    if (!found) misses.set(subject, missed + 1)
    return found && registry.sourceOf(found.subject ?? subject, found)
  })
  return (record, part) =>
    decoder.decode(record.topic, record, part, 'toJson').catch(error => {
      if (error instanceof InputError && !isDemanded) {
        if (!hasFailed) terminal.note(`records are not decoded: ${error.message}`)
        hasFailed = true
      } else if (!(error instanceof SchemaError)) throw error
      if (!isDemanded) return undefined
      terminal.note(
        `the ${part} at offset ${record.offset} of ${record.topic}-${record.partition} ${error.message}`,
      )
      return void terminal.exit(1)
    })
}

async function findRegistry(options: ClusterFlags & { decode?: boolean }, terminal: ConnectTerminal) {
  const found = await restOptionsFor(REGISTRY, options, terminal)
  if (!found.isGuess || options.decode) return new RegistryClient(found)
  // Any program may have the default port. It gets no password, and little time.
  if (found.authorization)
    throw new InputError(`specify their registry with ${REGISTRY.flag} or ${REGISTRY.variable}`)
  return new RegistryClient({ ...found, timeoutMs: GUESS_MS })
}

interface EncodeOptions extends ClusterFlags {
  schema?: string
  keySchema?: string
  message?: string
}

type Parts = Pick<TaggedRecord, RecordPart>

/**
 * Returns a function that encodes the next record. It throws a `SchemaMismatchError` if that does not fit.
 */
export async function openEncoder(
  topic: string,
  options: EncodeOptions,
  terminal: Terminal,
): Promise<(record: Parts) => Parts> {
  const encoders = await withRegistry({ terminal, options }, async registry => ({
    key: options.keySchema ? await encoderOf(registry, `${topic}-key`, options.keySchema) : undefined,
    value: options.schema
      ? await encoderOf(registry, `${topic}-value`, options.schema, options.message)
      : undefined,
  }))
  let count = 0
  const encode = (part: RecordPart, json: Buffer | null) => {
    try {
      return json && encoders[part] ? encoders[part].encode(json.toString()) : json
    } catch (error) {
      if (!(error instanceof SchemaError)) throw error
      const isFirst = part === 'value' && encoders.value?.type === 'PROTOBUF' && options.message === undefined
      const advice = isFirst
        ? "; the schema's first message type was used: choose another with --message"
        : ''
      throw new SchemaMismatchError(
        `the ${part} of record ${count} does not match its schema: ${error.message}${advice}`,
      )
    }
  }
  return ({ key, value }) => {
    count++
    return { key: encode('key', key), value: encode('value', value) }
  }
}

/** `wanted` is an id, or a subject whose latest version counts. `usual` is the subject of the topic. */
async function encoderOf(registry: RegistryClient, usual: string, wanted: string, message?: string) {
  const reading = /^\d+$/.test(wanted)
    ? registry
        .read(FoundSchema, 'GET', urlPath`/schemas/ids/${wanted}?subject=${usual}`)
        .then(found => ({ ...found, id: Number(wanted) }))
    : registry.read(RegistryVersion, 'GET', urlPath`/subjects/${wanted}/versions/latest`)
  const found = await reading.catch(async error => {
    const likely = wanted + usual.slice(usual.lastIndexOf('-'))
    if (error.code !== RegistryCode.SUBJECT_NOT_FOUND || (await registry.versionsOf(likely)).length === 0)
      throw error
    throw new InputError(`the subject ${wanted} does not exist: did you mean ${likely}?`)
  })
  if (found.ruleSet)
    throw new InputError(
      `the schema ${wanted} has rules, such as for encryption, which this command does not run: use a ` +
        'serializer',
    )
  const asUnusable = (error: unknown) => {
    throw error instanceof SchemaError
      ? new InputError(`the schema ${wanted} cannot be used: ${error.message}`)
      : error
  }
  const source = await registry.sourceOf(found.subject ?? usual, found).catch(asUnusable)
  const schema = await parseStored(source).catch(asUnusable)
  let indexes: MessageIndexes | undefined = []
  if (message !== undefined) {
    const { messageIndexesOf } = await import('../../schemas/protobuf/protobuf.ts')
    indexes = source.type === 'PROTOBUF' ? messageIndexesOf(source.text, message) : undefined
  }
  if (!indexes)
    throw new UsageError(`--message ${message}: the schema has no such message; see loggerhead schema get`)
  const prefix = writePrefix(found.id, source.type, indexes)
  const encode = (json: string) => Buffer.concat([prefix, schema.encode(json, indexes, budgetFor(json))])
  return { type: source.type, encode }
}
