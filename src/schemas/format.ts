/**
 * Defines what the schema registry needs from a format: Avro, JSON Schema or Protobuf.
 *
 * Invariants:
 * - A format is pure and synchronous. It fetches nothing, and the same input has the same result.
 * - Stored texts and verdicts are those of Confluent's registry, also where another one would be wiser.
 * - Whatever the input is, a format returns, or throws a `SchemaError`. Its time and memory grow with the
 * size
 *   of its input, or with the steps that it takes from a `SchemaBudget`.
 */

export type SchemaType = 'AVRO' | 'JSON' | 'PROTOBUF'

/** A schema together with all that it needs. It is plain data, so that another thread can parse it. */
export interface SchemaSource {
  readonly type: SchemaType
  readonly text: string
  /** The schemas that it refers to, directly or not. Each name comes once, and after those that it needs. */
  readonly dependencies: readonly SchemaDependency[]
}

export interface SchemaDependency {
  /** The name of the reference: a full name in Avro, a `$ref` in JSON Schema, an import in Protobuf. */
  readonly name: string
  readonly text: string
}

/**
 * The path of a message in a `.proto` file: `[1, 0]` is the first one inside the second. Others have none.
 */
export type MessageIndexes = readonly number[]

/** A reason why a reader cannot read all that a writer may write. */
export interface SchemaDifference {
  /** Confluent's name for it, such as `READER_FIELD_MISSING_DEFAULT_VALUE`. */
  readonly kind: string
  /** The place in the schema, such as `/fields/2`. */
  readonly path: string
  /** A sentence that says what is wrong, and what to change in the new schema. */
  readonly advice: string
}

/**
 * How strictly a schema is checked. The default is `new`.
 *
 *     new      everything that a registration checks
 *     lookup   less, so that a client still finds a schema from before a rule
 *     stored   only what is needed to use it: it is in the registry already, or it is imported
 */
export type SchemaStrictness = 'new' | 'lookup' | 'stored'

export interface SchemaFormat<Parsed extends Schema = Schema> {
  /** Parses and checks a schema. Throws a `SchemaError` that names the place of a fault. */
  parse(source: Omit<SchemaSource, 'type'>, budget: SchemaBudget, checks?: SchemaStrictness): Parsed
  /**
   * Returns why `reader` cannot read what `writer` writes, or nothing if it can. `newer` is the one that a
   * user wants to register, and so the one to which the advice refers. `isLenient` is Confluent's
   * `compatibilityPolicy` LENIENT, which only JSON Schema has.
   */
  differences(
    reader: Parsed,
    writer: Parsed,
    newer: 'reader' | 'writer',
    budget: SchemaBudget,
    isLenient?: boolean,
  ): SchemaDifference[]
}

/**
 * `readable` is the default. `standard` is Avro's own JSON encoding, which wraps the values of unions and
 * shows a decimal as bytes. The other formats have only one style.
 */
export type JsonStyle = 'readable' | 'standard'

/** A parsed schema. Payloads are without the id and the indexes that precede them in a record. */
export interface Schema {
  /** Returns the text that the registry stores. */
  canonical(): string
  /** Returns the text that the registry stores with `normalize=true`. */
  normalized(): string
  /** Returns a text that two schemas share exactly if the second one makes no new version. */
  identity(): string
  /** Returns the text for a value of the parameter `format`, or undefined if the format has no such one. */
  formatted(format: string): string | undefined
  /** Returns the name that the strategies with a record name put into a subject, if the schema has one. */
  recordName(indexes: MessageIndexes): string | undefined
  /** Throws a `SchemaError` unless the payload is one value of the schema, and ends with it. */
  check(payload: Buffer, indexes: MessageIndexes, budget: SchemaBudget): void
  /** Returns the value of a payload for a program. It has only what `structuredClone` can copy. */
  decode(payload: Buffer, indexes: MessageIndexes, budget: SchemaBudget): unknown
  /** Returns the value of a payload as one line of JSON, from which `encode` makes the same value again. */
  toJson(payload: Buffer, indexes: MessageIndexes, budget: SchemaBudget, style?: JsonStyle): string
  /**
   * Returns the payload for a value in JSON. Throws a `SchemaError` that names the field that does not fit.
   */
  encode(json: string, indexes: MessageIndexes, budget: SchemaBudget): Buffer
}

/** A schema or a payload is invalid. The message is for the user who has sent it. */
export class SchemaError extends Error {
  override name = 'SchemaError'
}

/** The work on a schema or a payload has reached one of its limits. Nothing is known about its validity. */
export class SchemaLimitError extends SchemaError {
  override name = 'SchemaLimitError'
  readonly limit: keyof SchemaLimits

  constructor(limit: keyof SchemaLimits, value: number) {
    super(
      limit === 'depthMax' ? `it is nested deeper than ${value} levels` : `it takes more than ${value} steps`,
    )
    this.limit = limit
  }
}

export interface SchemaLimits {
  /** Levels to which types and values are nested. */
  readonly depthMax: number
  /** Steps of one operation. A step is a node that is visited, and takes about 0.1 to 1 µs. */
  readonly stepsMax: number
}

export const DEFAULT_SCHEMA_LIMITS: SchemaLimits = { depthMax: 200, stepsMax: 2_000_000 }

/** The work that one operation may still do. */
export class SchemaBudget {
  readonly limits: SchemaLimits
  /** The steps that were taken so far. */
  steps = 0

  constructor(limits = DEFAULT_SCHEMA_LIMITS) {
    this.limits = limits
  }

  /** Counts steps. Throws a `SchemaLimitError` if there were too many. */
  spend(steps = 1): void {
    this.steps += steps
    if (this.steps > this.limits.stepsMax) throw new SchemaLimitError('stepsMax', this.limits.stepsMax)
  }

  /** Throws a `SchemaLimitError` if a recursion has gone too deep. */
  requireDepth(depth: number): void {
    if (depth > this.limits.depthMax) throw new SchemaLimitError('depthMax', this.limits.depthMax)
  }
}

/** Returns a text in backticks for a message. A long one is cut, so that a hundred messages stay small. */
export function cite(text: string): string {
  return `\`${text.length > 120 ? `${text.slice(0, 120)}…` : text}\``
}
