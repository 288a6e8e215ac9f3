/**
 * Defines the shape of a declaration, and checks it. `npm run docs` derives the JSON Schema for editors from
 * this definition.
 *
 * A file has only strings, but editors and programs see numbers and booleans, so both spellings are allowed.
 * No message contains the value that was found, which might be a password in the wrong place.
 */
import * as v from 'valibot'
import { isObject } from '../base/arguments.ts'
import { didYouMean } from '../base/did-you-mean.ts'
import { AclOperation } from '../security/acl.ts'
import { COMPATIBILITY_LEVELS } from '../services/registry/state/config.ts'
import { DeclarationError, type DeclarationProblem } from './problems.ts'
import type { DeclarationSource, ValuePath } from './yaml-source.ts'

/** The codes of the operations by their names in a file, such as `describe-configs`. */
export const OPERATION_CODES: ReadonlyMap<string, number> = new Map(
  Object.entries(AclOperation)
    .filter(([name]) => name !== 'ANY')
    .map(([name, code]) => [name.toLowerCase().replaceAll('_', '-'), code]),
)

/** Top-level keys with this prefix are ignored. As in compose files, they are a place for anchors. */
export const EXTENSION_PREFIX = 'x-'

function mapping<Entries extends v.ObjectEntries>(entries: Entries, example?: string) {
  const keys = Object.keys(entries)
  return v.strictObject(entries, ({ expected, input }) => {
    if (expected === 'Object') return `must be ${example ?? `a mapping with the keys ${keys.join(', ')}`}`
    if (expected !== 'never') return 'is required'
    return `is unknown${didYouMean(String(input), keys) || `: use ${example ?? keys.join(', ')}`}`
  })
}

function named<Entry extends v.GenericSchema>(entry: Entry) {
  return v.record(v.string(), entry, 'must be a mapping with names as its keys')
}

function optional<Schema extends v.GenericSchema>(schema: Schema, description: string) {
  return v.optional(v.pipe(schema, v.description(description)))
}

function oneOrMore<Item extends v.GenericSchema>(item: Item, what: string) {
  const message = `must be ${what}, or a list of them`
  return v.union([item, v.pipe(v.array(item), v.minLength(1, message))], message)
}

function oneOf<const Word extends string>(words: readonly Word[]) {
  return v.picklist(words, `must be one of ${words.join(', ')}`)
}

/** The limit on the digits keeps a count within its field in the protocol. */
function count(digitsMax: number) {
  const message = `must be a whole number from 1 to ${'9'.repeat(digitsMax)}`
  const digits = new RegExp(`^[1-9]\\d{0,${digitsMax - 1}}$`)
  return v.union(
    [
      v.pipe(
        v.number(),
        v.integer(message),
        v.minValue(1, message),
        v.maxValue(10 ** digitsMax - 1, message),
      ),
      v.pipe(v.string(), v.regex(digits, message)),
    ],
    message,
  )
}

const text = v.pipe(v.string('must be a string'), v.minLength(1, 'must not be empty'))
const name = v.union([text, v.number()], 'must be a name')
const names = oneOrMore(name, 'a name')
const scalar = v.union([v.string(), v.number(), v.boolean()])
const settings = named(
  v.optional(v.union([...scalar.options, v.array(scalar)], 'must be a value, or a list of values')),
)
const amount = v.union([text, v.number()], 'must be a number')
const operations = oneOrMore(
  oneOf([...OPERATION_CODES.keys()]),
  `one of ${[...OPERATION_CODES.keys()].join(', ')}`,
)

const schema = mapping({
  file: optional(text, 'Path to the schema file, relative to this file.'),
  text: optional(text, 'An inline schema, instead of a file.'),
  type: optional(
    oneOf(['avro', 'json', 'protobuf']),
    'The schema format. Default: inferred from the extension .avsc, .json or .proto.',
  ),
  compatibility: optional(oneOf(COMPATIBILITY_LEVELS), 'The compatibility level of the subject.'),
})

const topic = mapping({
  partitions: optional(count(7), "The number of partitions. Default: the broker's num.partitions."),
  replicas: optional(count(4), "The replication factor. Default: the broker's default.replication.factor."),
  config: optional(v.nullable(settings), 'Topic settings, such as retention.ms: 7d.'),
  schemas: optional(
    mapping({ key: v.optional(schema), value: v.optional(schema) }),
    'The schemas of the subjects TOPIC-key and TOPIC-value.',
  ),
})

const group = mapping({ config: optional(v.nullable(settings), 'Group settings.') })

const user = mapping({
  password: mapping(
    {
      env: optional(text, 'The environment variable that contains the password.'),
      file: optional(text, 'The file that contains the password, relative to this file.'),
    },
    '{ env: VARIABLE } or { file: PATH }',
  ),
})

const acl = mapping({
  principal: v.pipe(names, v.description("Users, such as app or User:app. '*' matches all users.")),
  allow: optional(operations, 'The operations to allow.'),
  deny: optional(operations, 'The operations to deny.'),
  topic: optional(names, "Topics. A trailing * matches a prefix, and '*' matches all."),
  group: optional(names, "Groups. A trailing * matches a prefix, and '*' matches all."),
  transactionalId: optional(names, "Transactional ids. A trailing * matches a prefix, and '*' matches all."),
  cluster: optional(v.union([v.literal(true), v.literal('true')], 'must be true'), 'The cluster itself.'),
  host: optional(oneOrMore(text, 'an address'), 'Client IP addresses or CIDR ranges. Default: all.'),
})

const quota = mapping({
  user: optional(name, 'A user, or <default>.'),
  clientId: optional(name, 'A client id, or <default>.'),
  ip: optional(text, 'An IP address, or <default>.'),
  producer_byte_rate: optional(amount, 'Bytes per second per broker, such as 10MiB.'),
  consumer_byte_rate: optional(amount, 'Bytes per second per broker, such as 10MiB.'),
  request_percentage: optional(amount, "The percentage of a broker's request processing time."),
  controller_mutation_rate: optional(amount, 'Partitions created or deleted per second.'),
  connection_creation_rate: optional(amount, 'New connections per second. Applies only to an ip.'),
})

const NAMED_SECTIONS = { topics: v.nullable(topic), groups: group, users: user }

export const declarationFormat = mapping({
  topics: optional(v.nullable(named(NAMED_SECTIONS.topics)), 'Topics, by name.'),
  groups: optional(v.nullable(named(group)), 'Settings of consumer, share and streams groups, by group id.'),
  users: optional(v.nullable(named(user)), 'Users who authenticate with a password, by name.'),
  acls: optional(v.nullable(v.array(acl, 'must be a list')), 'Access control lists (ACLs).'),
  quotas: optional(v.nullable(v.array(quota, 'must be a list')), 'Client quotas.'),
})

/** A declaration as it was written. */
export type WrittenDeclaration = v.InferInput<typeof declarationFormat>

/** Returns the value of a source. Throws a `DeclarationError` if it has another shape. */
export function requireFormat({ value, placeOf }: DeclarationSource): WrittenDeclaration {
  const problems: DeclarationProblem[] = []
  const report = (path: ValuePath, message: string) =>
    problems.push({ place: placeOf(path), message: `${path.join('.') || 'the declaration'} ${message}` })
  const check = (format: v.GenericSchema, input: unknown, base: ValuePath) => {
    for (const { path = [], message } of v.safeParse(format, input).issues ?? [])
      report([...base, ...path.map(({ key }) => key as string | number)], message)
  }
  const written = isObject(value) ? withoutDecoration(value) : value
  check(declarationFormat, written, [])
  if (Array.isArray(written)) report([], 'must be a mapping, not a list')
  for (const [section, entry] of isObject(written) ? Object.entries(NAMED_SECTIONS) : []) {
    const entries: unknown = Reflect.get(written as object, section)
    if (Array.isArray(entries)) throw listError(placeOf([section]), section)
    // The library skips keys such as `prototype`, which are valid names here.
    for (const [key, one] of isObject(entries) ? Object.entries(entries) : [])
      check(entry, one, [section, key])
  }
  if (problems.length > 0) throw new DeclarationError(problems)
  return written as WrittenDeclaration
}

function listError(place: string, section: string): DeclarationError {
  return new DeclarationError([
    { place, message: `${section} must be a mapping with names as keys, not a list` },
  ])
}

/** Removes the extensions, and turns an explicit `null` for a section or a topic into an empty value. */
function withoutDecoration(value: object): object {
  const emptied = (one: unknown) => (one === 'null' || one === '~' ? null : one)
  const sections = Object.entries(value).filter(([key]) => !key.startsWith(EXTENSION_PREFIX))
  return Object.fromEntries(
    sections.map(([key, section]) => [
      key,
      key === 'topics' && isObject(section)
        ? Object.fromEntries(Object.entries(section).map(([topic, one]) => [topic, emptied(one)]))
        : emptied(section),
    ]),
  )
}
