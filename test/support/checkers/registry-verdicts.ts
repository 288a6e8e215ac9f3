/**
 * Compares a format of schemas with Confluent's registry, on pairs of schemas that a seed produces.
 *
 * The repository keeps no pairs, only Confluent's answers: one line for each seed, from 0 on. A line begins
 * with a hash of its pair, so that a changed generator is noticed. To record the answers again, start an
 * empty registry and run the test of the format:
 *
 *     LOGGERHEAD_RECORD_FROM=http://localhost:8081 npm run unit -- src/schemas/avro/verdicts.test.ts
 */
import { createHash } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { inspect } from 'node:util'
import type { Random } from '../../../src/base/random.ts'
import {
  type Schema,
  SchemaBudget,
  type SchemaDependency,
  SchemaError,
  type SchemaFormat,
  type SchemaSource,
  type SchemaStrictness,
  type SchemaType,
} from '../../../src/schemas/format.ts'
import { SeededRandom } from '../fakes/seeded-random.ts'
import { byEffort } from '../harness/effort.ts'

/** A schema as a client sends it. It refers to all its dependencies, and each of them to those before it. */
export type Source = Omit<SchemaSource, 'type'>

/** Two versions of a subject. */
export interface Pair {
  readonly older: Source
  readonly newer: Source
}

/** The texts that a registry stores. A text is undefined if the registry refuses the schema. */
interface Texts {
  readonly canonical: string | undefined
  readonly normalized: string | undefined
}

export interface Verdict {
  readonly older: Texts
  readonly newer: Texts
  /** Undefined unless both schemas are valid. */
  readonly comparison: Comparison | undefined
}

interface Comparison {
  /** Whether a look-up of the newer schema finds the older one. */
  readonly isSame: boolean
  /** The kinds of the differences at the level BACKWARD, sorted and each once. Undefined for an error 500. */
  readonly backward: readonly string[] | undefined
  readonly forward: readonly string[] | undefined
}

export interface Suite<Parsed extends Schema = Schema> {
  readonly type: SchemaType
  readonly format: SchemaFormat<Parsed>
  readonly pairOf: (random: Random) => Pair
  readonly recording: URL
  /** The seeds for which our verdict is known to differ. The docs must name the reason. */
  readonly exceptions?: readonly number[]
}

const PAIRS = 2_000
/** The kind of a refusal in which Confluent names none. A format uses it for such a difference too. */
const NO_KIND = 'INCOMPATIBLE'
const LEGEND = '# Kinds, counted from 0: '
const FULL = { depth: null, breakLength: 200 }
const recordFrom = process.env.LOGGERHEAD_RECORD_FROM

/** The timeout for a test that calls `disagreements`. A recording takes minutes. */
export const VERDICTS_TIMEOUT_MS = recordFrom ? 3_600_000 : 60_000

/**
 * Returns a report for each of the first pairs on which the format and the recording disagree.
 *
 * @example
 * test('agrees with Confluent', { timeout: VERDICTS_TIMEOUT_MS }, async () => {
 *   expect(await disagreements({ type: 'AVRO', format: avro, pairOf, recording })).toEqual([])
 * })
 */
export async function disagreements<Parsed extends Schema>(suite: Suite<Parsed>): Promise<string[]> {
  if (recordFrom) await record(suite, pair => askRegistry(recordFrom, suite.type, pair))
  const all = readFileSync(suite.recording, 'utf8').trimEnd().split(/\r?\n/)
  const kinds = all
    .find(line => line.startsWith(LEGEND))!
    .slice(LEGEND.length)
    .split(' ')
  const lines = all.filter(line => !line.startsWith('#'))
  if (lines.length !== PAIRS) return [`the recording has ${lines.length} pairs, and not ${PAIRS}`]
  const reports: string[] = []
  const step = byEffort({ quick: 20, ci: 1, long: 1 })
  for (let seed = 0; seed < PAIRS && reports.length < 3; seed += step) {
    const pair = suite.pairOf(new SeededRandom(seed))
    if (!lines[seed]!.startsWith(hashOf(pair))) return [`seed ${seed} has another pair now: record again`]
    const verdict = verdictOf(suite.format, pair)
    // Where Confluent has failed, any verdict will do.
    const recorded = lines[seed]!.split(' ')
    const line = lineOf(pair, verdict, kinds)
      .split(' ')
      .map((word, index) => (recorded[index] === '?' ? '?' : word))
      .join(' ')
    const isException = suite.exceptions?.includes(seed) ?? false
    if (line === lines[seed] && isException) reports.push(`seed ${seed} is no exception any more`)
    if (line !== lines[seed] && !isException)
      reports.push(`seed ${seed}: "${line}", not "${lines[seed]}", for ${inspect({ pair, verdict }, FULL)}`)
  }
  return reports
}

/** Writes the recording of a suite, with the verdicts that `ask` returns. */
export async function record(
  suite: Pick<Suite, 'pairOf' | 'recording'>,
  ask: (pair: Pair) => Promise<Verdict>,
): Promise<void> {
  const kinds: string[] = []
  const lines: string[] = []
  for (let seed = 0; seed < PAIRS; seed++) {
    const pair = suite.pairOf(new SeededRandom(seed))
    lines.push(lineOf(pair, await ask(pair), kinds))
  }
  const header = [
    "# The answers of Confluent's registry, which test/support/checkers/registry-verdicts.ts records and reads.",
    '# Hashes: the pair; the stored and the normalized text of the older, then of the newer schema (- if refused).',
    '# Then: = if the schemas are the same; the kinds of differences at BACKWARD, and at FORWARD (+ if none, ? for an error).',
    LEGEND + kinds.join(' '),
  ]
  writeFileSync(suite.recording, `${[...header, ...lines].join('\n')}\n`)
}

/** Returns the line of a recording. Appends the kinds that are new to `kinds`. */
function lineOf(pair: Pair, { older, newer, comparison }: Verdict, kinds: string[]): string {
  const indexOf = (kind: string) => (kinds.includes(kind) ? kinds.indexOf(kind) : kinds.push(kind) - 1)
  const texts = [older.canonical, older.normalized, newer.canonical, newer.normalized]
  const words = [hashOf(pair), ...texts.map(text => (text === undefined ? '-' : hashOf(text)))]
  if (comparison) {
    const { isSame, backward, forward } = comparison
    words.push(
      isSame ? '=' : '!',
      ...[backward, forward].map(list => (list ? list.map(indexOf).join() || '+' : '?')),
    )
  }
  return words.join(' ')
}

function hashOf(value: unknown, length = 4): string {
  return createHash('sha256').update(JSON.stringify(value)).digest('base64url').slice(0, length)
}

function distinct(kinds: readonly string[]): string[] {
  return [...new Set(kinds)].sort()
}

/** Returns the kinds that Confluent names in the messages of a refusal. */
export function kindsIn(messages: readonly string[]): string[] {
  const kinds = messages.flatMap(message => /^\{errorType: ?['"](\w+)/.exec(message)?.[1] ?? [])
  return kinds.length > 0 ? distinct(kinds) : [NO_KIND]
}

/**
 * Returns our verdict. Like a registry, it reads dependencies and older versions from stored texts.
 */
export function verdictOf<Parsed extends Schema>(format: SchemaFormat<Parsed>, pair: Pair): Verdict {
  const register = (source: Source) => {
    const dependencies: SchemaDependency[] = []
    const parse = (text: string, checks?: SchemaStrictness) =>
      format.parse({ text, dependencies: [...dependencies] }, new SchemaBudget(), checks)
    const schema = unlessRefused(() => {
      for (const { name, text } of source.dependencies)
        dependencies.push({ name, text: parse(text).canonical() })
      return parse(source.text)
    })
    const texts = { canonical: schema?.canonical(), normalized: unlessRefused(() => schema?.normalized()) }
    return { schema, texts, dependencies, stored: () => parse(texts.canonical!, 'stored') }
  }
  const [older, newer] = [register(pair.older), register(pair.newer)]
  const texts = { older: older.texts, newer: newer.texts }
  if (!older.schema || !newer.schema) return { ...texts, comparison: undefined }
  const stored = older.stored()
  // A schema without references also finds one that has some.
  const hasSameReferences =
    pair.newer.dependencies.length === 0 ||
    JSON.stringify(older.dependencies) === JSON.stringify(newer.dependencies)
  const isSameText = older.texts.canonical === newer.texts.canonical
  const kindsOf = (reader: Parsed, writer: Parsed, side: 'reader' | 'writer') =>
    distinct(format.differences(reader, writer, side, new SchemaBudget()).map(({ kind }) => kind))
  const comparison = {
    isSame: hasSameReferences && (isSameText || stored.identity() === newer.schema.identity()),
    backward: kindsOf(newer.schema, stored, 'reader'),
    forward: kindsOf(stored, newer.schema, 'writer'),
  }
  return { ...texts, comparison }
}

/** Returns undefined if the action throws a `SchemaError`. Any other error fails the test. */
export function unlessRefused<T>(action: () => T): T | undefined {
  try {
    return action()
  } catch (error) {
    if (error instanceof SchemaError) return undefined
    throw error
  }
}

/** Returns the verdict of a running registry. Every schema gets a subject of its own, which stays there. */
export async function askRegistry(url: string, schemaType: SchemaType, pair: Pair): Promise<Verdict> {
  /** Returns undefined if the registry refuses the schema, or does not find it. */
  const call = async (method: string, path: string, body: object) => {
    const headers = { 'content-type': 'application/json' }
    const response = await fetch(new URL(path, url), { method, headers, body: JSON.stringify(body) })
    const text = await response.text()
    if (response.status === 422 || response.status === 404) return undefined
    const hasFailed = path.startsWith('/compatibility') && response.status === 500
    if (!response.ok && !hasFailed) throw new Error(`${method} ${path}: ${text} for ${JSON.stringify(body)}`)
    return JSON.parse(text) as {
      schema: string
      is_compatible: boolean
      messages: string[]
      error_code?: number
    }
  }
  const register = async ({ text, dependencies }: Source) => {
    const references: object[] = []
    const store = async (schema: string) => {
      const body = { schemaType, schema, references }
      const subject = `schema-${hashOf(body, 16)}`
      return { body, subject, canonical: (await call('POST', `/subjects/${subject}/versions`, body))?.schema }
    }
    for (const { name, text } of dependencies) {
      // Two spellings of a dependency must lead to the same reference.
      const { subject } = await store((await store(text)).canonical ?? text)
      references.push({ name, subject, version: 1 })
    }
    const { body, subject, canonical } = await store(text)
    const normalized = (await call('POST', `/subjects/${subject}-n/versions?normalize=true`, body))?.schema
    return { subject, body, texts: { canonical, normalized } }
  }
  const older = await register(pair.older)
  const newer = await register(pair.newer)
  const texts = { older: older.texts, newer: newer.texts }
  if (older.texts.canonical === undefined || newer.texts.canonical === undefined)
    return { ...texts, comparison: undefined }
  const kindsAt = async (compatibility: string) => {
    await call('PUT', `/config/${older.subject}`, { compatibility })
    const path = `/compatibility/subjects/${older.subject}/versions/1?verbose=true`
    const answer = await call('POST', path, newer.body)
    if (answer?.error_code === 500) return undefined
    return answer?.is_compatible ? [] : kindsIn(answer?.messages ?? [])
  }
  const comparison = {
    isSame: (await call('POST', `/subjects/${older.subject}`, newer.body)) !== undefined,
    backward: await kindsAt('BACKWARD'),
    forward: await kindsAt('FORWARD'),
  }
  return { ...texts, comparison }
}
