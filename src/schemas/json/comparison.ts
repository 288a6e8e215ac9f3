/**
 * Finds the reasons why a reader's schema may refuse what a writer's schema accepts, by Confluent's rules.
 *
 * These rules are not a proof. They overlook some keywords, such as `format`, `if` and `propertyNames`, and
 * they refuse some safe changes. Where Confluent fails with an internal error, we answer as its rules intend.
 *
 * Each pair of shapes is compared once, so references that branch cost no more than the size of both schemas
 * multiplied. A schema that is met inside itself is assumed to be compatible.
 */
import { type Json, JsonNumber } from '../../base/json/json-parser.ts'
import type { SchemaBudget } from '../format.ts'
import type { ComparisonFinding } from './advice.ts'
import { CHARACTERS_PER_STEP, printJsonSchema } from './json-text.ts'
import { findUnmatched } from './matching.ts'
import { CompiledPatterns } from './patterns.ts'
import { annotationOf, distinctMembersOf, type SchemaShape, schemaShapeOf } from './shapes.ts'
import type { Keywords, LimitKeyword, Subschema } from './subschemas.ts'

const FINDINGS_MAX = 100
const NONE: readonly ComparisonFinding[] = []
/**
 * The kinds that the policy LENIENT allows. It assumes that records have only the properties of their schema.
 */
const LENIENT =
  /^(?:(?:ADDITIONAL|UNEVALUATED)_PROPERTIES|OPTIONAL_PROPERTY|REQUIRED_PROPERTY_WITH_DEFAULT|PROPERTY)_/

/** Two shapes that are being compared, and what was found so far. */
class Pair {
  readonly reader: SchemaShape
  readonly writer: SchemaShape
  findings: Set<ComparisonFinding> | undefined
  /** Whether a comparison further down has assumed that this one finds nothing. */
  isAssumed = false
  readonly #isLenient: boolean

  constructor(reader: SchemaShape, writer: SchemaShape, isLenient: boolean) {
    this.#isLenient = isLenient
    this.reader = reader
    this.writer = writer
  }

  report(kind: string, keyword?: string, name?: string, cause?: ComparisonFinding): void {
    if (this.#isLenient && LENIENT.test(kind)) return
    this.adopt([{ kind, reader: this.reader, writer: this.writer, keyword, name, cause }])
  }

  adopt(findings: readonly ComparisonFinding[]): void {
    for (const finding of findings) {
      this.findings ??= new Set()
      if (this.findings.size === FINDINGS_MAX) return
      this.findings.add(finding)
    }
  }
}

export class JsonSchemaComparison {
  readonly #budget: SchemaBudget
  readonly #isLenient: boolean
  readonly #patterns = new CompiledPatterns()
  /** The findings of finished pairs, by the writer's shape and then by the reader's. */
  readonly #known = new Map<SchemaShape, Map<SchemaShape, readonly ComparisonFinding[]>>()
  /** The finished pairs without findings, the newest last. */
  readonly #compatible: Pair[] = []
  /** The unfinished pairs, by the writer's shape. Confluent notices a recursion by the writer alone. */
  readonly #open = new Map<SchemaShape, Pair>()
  #depth = 0

  constructor(budget: SchemaBudget, isLenient: boolean) {
    this.#budget = budget
    this.#isLenient = isLenient
  }

  compare(reader: Subschema, writer: Subschema): readonly ComparisonFinding[] {
    return this.#shapes(schemaShapeOf(reader), schemaShapeOf(writer))
  }

  /** `unwrapped` has the combinators that have led here while the other side remained the same. */
  #shapes(
    readerOrLink: SchemaShape,
    writerOrLink: SchemaShape,
    unwrapped?: readonly SchemaShape[],
  ): readonly ComparisonFinding[] {
    this.#budget.spend()
    const pair = new Pair(follow(readerOrLink), follow(writerOrLink), this.#isLenient)
    const { reader, writer } = pair
    const isAlike =
      reader.kind === writer.kind || (reader.members !== undefined && writer.members !== undefined)
    const outer = isAlike ? this.#open.get(writer) : undefined
    if (outer) {
      outer.isAssumed = true
      return NONE
    }
    const known = this.#known.get(writer)?.get(reader)
    if (known) {
      this.#budget.spend(known.length >> 3)
      return known
    }
    const start = this.#compatible.length
    // References lead much deeper than a schema is nested.
    this.#budget.requireDepth(++this.#depth / 3)
    if (isAlike) this.#alike(pair)
    else this.#unlike(pair, unwrapped ?? [])
    this.#depth--
    const findings = pair.findings ? [...pair.findings] : NONE
    this.#budget.spend(findings.length >> 3)
    if (pair.findings && pair.isAssumed)
      for (const inner of this.#compatible.splice(start)) this.#known.get(inner.writer)!.delete(inner.reader)
    if (isBranch(reader) || isBranch(writer)) {
      if (!this.#known.has(writer)) this.#known.set(writer, new Map())
      this.#known.get(writer)!.set(reader, findings)
      if (!pair.findings) this.#compatible.push(pair)
    }
    return findings
  }

  /**
   * Compares shapes of different kinds. A member of the reader's union, or of the writer's `allOf`, may fit.
   */
  #unlike(pair: Pair, unwrapped: readonly SchemaShape[]): void {
    const { reader, writer } = pair
    if (reader.kind === 'any' || writer.kind === 'none') return
    if (annotationOf(reader, 'connect.type') === 'bytes' && annotationOf(writer, 'connect.type') === 'bytes')
      return
    const outer = reader.members ? reader : writer
    const { members = [] } = outer
    const suffices = members.length === 1 || (outer.kind === 'allOf') === (outer === writer)
    let cause: ComparisonFinding | undefined
    const trail = [...unwrapped, outer]
    for (const member of suffices && !unwrapped.includes(outer) ? members : []) {
      const [finding] =
        outer === reader ? this.#shapes(member, writer, trail) : this.#shapes(reader, member, trail)
      if (!finding) return
      if (finding.kind !== 'TYPE_CHANGED' || finding.cause) cause ??= finding
    }
    pair.report('TYPE_CHANGED', undefined, undefined, cause)
  }

  #alike(pair: Pair): void {
    const { reader, writer } = pair
    const [read, written] = [reader.keywords, writer.keywords]
    this.#open.set(writer, pair)
    if (reader.members) this.#combinators(pair)
    else if (reader.kind === 'object') this.#objects(pair)
    else if (reader.kind === 'array') this.#arrays(pair)
    else if (reader.kind === 'number') compareNumbers(pair)
    else if (reader.kind === 'string') {
      compareLimits(pair, 'maxLength', 'minLength')
      this.#budget.spend((read.pattern?.length ?? 0) >> 10)
      if (read.pattern !== undefined && read.pattern !== written.pattern)
        pair.report(written.pattern === undefined ? 'PATTERN_ADDED' : 'PATTERN_CHANGED', 'pattern')
    } else if (reader.kind === 'const') {
      if (this.#textOf(read.const!) !== this.#textOf(written.const!))
        pair.report('ENUM_ARRAY_CHANGED', 'const')
    } else if (reader.kind === 'enum') {
      const [accepted, sent] = [read, written].map(
        ({ enum: values }) => new Set(values!.map(this.#textOf, this)),
      )
      const [missing] = sent!.difference(accepted!)
      if (missing)
        pair.report(
          accepted!.isSubsetOf(sent!) ? 'ENUM_ARRAY_NARROWED' : 'ENUM_ARRAY_CHANGED',
          'enum',
          missing,
        )
    } else if (reader.kind === 'not' && this.compare(written.not!, read.not!).length > 0)
      pair.report('NOT_TYPE_EXTENDED', 'not')
    this.#open.delete(writer)
  }

  #textOf(value: Json): string {
    const text = printJsonSchema(value, 'sorted')
    this.#budget.spend(Math.ceil(text.length / CHARACTERS_PER_STEP))
    return text
  }

  /** Compares `allOf`, `anyOf` and `oneOf`. Each member of the shorter list needs its own counterpart. */
  #combinators(pair: Pair): void {
    const { reader, writer } = pair
    const [isReaderSingle, isWriterSingle] = [reader.members!.length === 1, writer.members!.length === 1]
    const isWider =
      reader.kind === 'anyOf' ||
      (isWriterSingle && (isReaderSingle || reader.kind === 'oneOf')) ||
      (isReaderSingle && writer.kind === 'allOf')
    if (reader.kind !== writer.kind && !isWider) {
      pair.report('COMBINED_TYPE_CHANGED')
      return
    }
    const readers = distinctMembersOf(reader, this.#budget)
    const writers = distinctMembersOf(writer, this.#budget)
    if (readers.size > writers.size && reader.kind === 'allOf') pair.report('PRODUCT_TYPE_EXTENDED')
    if (readers.size < writers.size && writer.kind !== 'allOf') pair.report('SUM_TYPE_NARROWED')
    const [few, many] = readers.size < writers.size ? [readers, writers] : [writers, readers]
    const compare = (one: SchemaShape, other: SchemaShape) =>
      few === readers ? this.#shapes(one, other) : this.#shapes(other, one)
    const unmatched = findUnmatched(few, many, (one, other) => compare(one, other).length === 0, this.#budget)
    if (!unmatched) return
    // The closest of the free members is most likely the one that the author has changed.
    const { left, free } = unmatched
    const causes = free
      .filter(other => follow(other).kind === follow(left).kind)
      .map(other => compare(left, other))
    const [cause] = causes.sort((one, other) => one.length - other.length)[0] ?? []
    pair.report('COMBINED_TYPE_SUBSCHEMAS_CHANGED', undefined, undefined, cause)
  }

  #objects(pair: Pair): void {
    const [read, written] = [pair.reader.keywords, pair.writer.keywords]
    for (const [name, schema] of read.properties ?? []) {
      const other = written.properties?.get(name)
      const isRequired = read.required?.has(name) ?? false
      if (!other) this.#propertyOfReader(pair, name, schema, isRequired)
      else {
        if (isRequired && !written.required?.has(name) && !hasDefault(schema))
          pair.report('REQUIRED_ATTRIBUTE_ADDED', 'required', name)
        pair.adopt(this.compare(schema, other))
      }
    }
    for (const [name, schema] of written.properties ?? [])
      if (!read.properties?.has(name))
        this.#onlyOfWriter(pair, 'PROPERTY', name, schema, this.#ruleFor(read, name))
    for (const [name, needed] of read.dependentRequired ?? []) {
      this.#budget.spend(1 + needed.size)
      const present = written.dependentRequired?.get(name) ?? new Set()
      const change = present.size === 0 ? 'ADDED' : present.isSubsetOf(needed) ? 'EXTENDED' : 'CHANGED'
      if (!needed.isSubsetOf(present)) pair.report(`DEPENDENCY_ARRAY_${change}`, undefined, name)
    }
    for (const [name, schema] of read.dependentSchemas ?? []) {
      this.#budget.spend()
      const other = written.dependentSchemas?.get(name)
      if (other) pair.adopt(this.compare(schema, other))
      else pair.report('DEPENDENCY_SCHEMA_ADDED', undefined, name)
    }
    this.#additional(pair, 'additionalProperties', read.additionalProperties, written.additionalProperties)
    this.#unevaluated(pair, 'unevaluatedProperties')
    compareLimits(pair, 'maxProperties', 'minProperties')
  }

  #propertyOfReader(pair: Pair, name: string, schema: Subschema, isRequired: boolean): void {
    const report = (kind: string) => pair.report(kind, 'properties', name)
    const rule = this.#ruleFor(pair.writer.keywords, name)
    const isMissed = isRequired && !hasDefault(schema)
    if (rule !== 'open') {
      if (isMissed) report('REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL')
      if (rule !== 'closed') this.#cover(pair, 'PROPERTY_ADDED', name, schema, rule)
    } else if (schemaShapeOf(schema).kind !== 'any') {
      const required = isMissed ? 'REQUIRED_PROPERTY' : 'REQUIRED_PROPERTY_WITH_DEFAULT'
      report(`${isRequired ? required : 'OPTIONAL_PROPERTY'}_ADDED_TO_OPEN_CONTENT_MODEL`)
    }
  }

  /** Returns what an object allows for a property that it does not list. */
  #ruleFor(keywords: Keywords, name: string): Rule {
    this.#budget.spend()
    for (const [pattern, schema] of keywords.patternProperties ?? [])
      if (this.#patterns.search(pattern, name, this.#budget)) return schema
    const rule = ruleOf(keywords.additionalProperties, keywords.unevaluatedProperties)
    // For Confluent, any pattern closes an object to the names that do not match it.
    return rule === 'open' && keywords.patternProperties?.size ? 'closed' : rule
  }

  #arrays(pair: Pair): void {
    const [read, written] = [itemsOf(pair.reader), itemsOf(pair.writer)]
    if (read.each && written.each) pair.adopt(this.compare(read.each, written.each))
    else if (read.each) pair.report('SCHEMA_ADDED', 'items')
    for (let index = 0; index < Math.max(read.first.length, written.first.length); index++) {
      this.#budget.spend()
      const [accepted, sent, name] = [read.first[index], written.first[index], String(index)]
      if (accepted && sent) pair.adopt(this.compare(accepted, sent))
      else if (sent) this.#onlyOfWriter(pair, 'ITEM', name, sent, read.rule)
      else if (typeof written.rule === 'object')
        this.#cover(pair, 'ITEM_ADDED', name, accepted!, written.rule)
      else if (written.rule === 'open' && schemaShapeOf(accepted!).kind !== 'any')
        pair.report('ITEM_ADDED_TO_OPEN_CONTENT_MODEL', undefined, name)
    }
    this.#additional(pair, 'additionalItems', read.rest, written.rest)
    this.#unevaluated(pair, 'unevaluatedItems')
    compareLimits(pair, 'maxItems', 'minItems', 'maxContains', 'minContains')
    if (pair.reader.keywords.uniqueItems && !pair.writer.keywords.uniqueItems)
      pair.report('UNIQUE_ITEMS_ADDED', 'uniqueItems')
  }

  /** Checks a property or a position that only the writer lists. */
  #onlyOfWriter(pair: Pair, what: 'PROPERTY' | 'ITEM', name: string, schema: Subschema, rule: Rule): void {
    if (typeof rule === 'object') this.#cover(pair, `${what}_REMOVED`, name, rule, schema)
    else if (rule === 'closed' && schema.place.json !== false)
      pair.report(
        `${what}_REMOVED_FROM_CLOSED_CONTENT_MODEL`,
        what === 'ITEM' ? undefined : 'properties',
        name,
      )
  }

  /** Compares a property or a position of one side with the schema that the other has for all the rest. */
  #cover(pair: Pair, change: string, name: string, reader: Subschema, writer: Subschema): void {
    const findings = this.compare(reader, writer)
    if (findings.length === 0) return
    const keyword = change.startsWith('ITEM') ? undefined : 'properties'
    pair.report(`${change}_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL`, keyword, name)
    pair.adopt(findings)
  }

  #additional(pair: Pair, keyword: string, reader?: Subschema, writer?: Subschema): void {
    const [read, written] = [reader?.place.json ?? true, writer?.place.json ?? true]
    if (read === true || written === false) return
    if (read === false) pair.report(kindOf(keyword, 'REMOVED'), keyword)
    else if (written === true) pair.report(kindOf(keyword, 'NARROWED'), keyword)
    else pair.adopt(this.compare(reader!, writer!))
  }

  #unevaluated(pair: Pair, keyword: 'unevaluatedItems' | 'unevaluatedProperties'): void {
    const [reader, writer] = [pair.reader.keywords[keyword], pair.writer.keywords[keyword]]
    if (!reader || writer?.place.json === false) return
    if (reader.place.json === false) pair.report(kindOf(keyword, 'REMOVED'), keyword)
    else if (!writer || (schemaShapeOf(writer).kind === 'any' && schemaShapeOf(reader).kind !== 'any'))
      pair.report(kindOf(keyword, 'NARROWED'), keyword)
    else pair.adopt(this.compare(reader, writer))
  }
}

/** Follows one reference. Confluent follows no second one, and takes any two references to be compatible. */
function follow(shape: SchemaShape): SchemaShape {
  return shape.kind === '$ref' ? schemaShapeOf(shape.keywords.$ref!) : shape
}

function isBranch({ kind, members }: SchemaShape): boolean {
  return members !== undefined || kind === 'object' || kind === 'array' || kind === 'not' || kind === 'enum'
}

/** The values that a schema allows beyond the properties or positions that it lists. */
type Rule = 'open' | 'closed' | Subschema

function ruleOf(additional: Subschema | undefined, unevaluated: Subschema | undefined): Rule {
  const rest = additional && additional.place.json !== true ? additional : unevaluated
  if (!rest || (rest === unevaluated && schemaShapeOf(rest).kind === 'any')) return 'open'
  return rest.place.json === false ? 'closed' : rest
}

/** Returns the schemas of an array's first items and of the rest, or else the schema of each item. */
function itemsOf({ keywords, schema }: SchemaShape) {
  const { items, prefixItems: first = [], additionalItems, unevaluatedItems } = keywords
  const isRest =
    schema.place.document.draft === 2020 &&
    (typeof items?.place.json === 'boolean' || !!schema.keywords.prefixItems?.length)
  const isMoot = items && additionalItems?.place.json === false
  const [each, rest] = isRest ? [undefined, items] : [items, isMoot ? undefined : additionalItems]
  return { first, each, rest, rule: ruleOf(rest, unevaluatedItems) }
}

function hasDefault(schema: Subschema): boolean {
  const shape = schemaShapeOf(schema)
  const value = shape.kind === '$ref' ? undefined : annotationOf(shape, 'default')
  return value !== undefined && (value !== null || schema.place.document.draft !== 2020)
}

function compareNumbers(pair: Pair): void {
  const [read, written] = [pair.reader.keywords, pair.writer.keywords]
  compareLimits(pair, 'maximum', 'minimum', 'exclusiveMaximum', 'exclusiveMinimum')
  if (read.type === 'integer' && written.type !== 'integer') pair.report('TYPE_NARROWED', 'type')
  const change = read.multipleOf && changeOfDivisor(read.multipleOf, written.multipleOf)
  if (change) pair.report(`MULTIPLE_OF_${change}`, 'multipleOf')
}

function changeOfDivisor(read: JsonNumber, written: JsonNumber | undefined): string | undefined {
  if (!written) return 'ADDED'
  if (printJsonSchema(read, 'sorted') === printJsonSchema(written, 'sorted')) return undefined
  // Confluent divides integers, and fails if the divisor is then 0.
  const convert = int32Of(written) === 0 ? ({ text }: JsonNumber) => Number(text) : int32Of
  const [accepted, sent] = [convert(read), convert(written)]
  return isMultiple(accepted, sent) ? 'EXPANDED' : isMultiple(sent, accepted) ? undefined : 'CHANGED'
}

/** Drops the fraction and the high bits of a number, as Java does. */
function int32Of({ text }: JsonNumber): number {
  return /^-?\d{16,}$/.test(text) ? Number(BigInt.asIntN(32, BigInt(text))) : Number(text) | 0
}

/** Allows for the rounding of decimal fractions: 19.99 is a multiple of 0.01. */
export function isMultiple(value: number, divisor: number): boolean {
  if (Number.isInteger(divisor)) return value % divisor === 0
  const quotient = value / divisor
  return Math.abs(quotient - Math.round(quotient)) <= 2 * Number.EPSILON * Math.abs(quotient)
}

function compareLimits(pair: Pair, ...limits: LimitKeyword[]): void {
  for (const limit of limits) {
    const accepted = limitOf(pair.reader, limit)
    if (accepted === undefined) continue
    const sent = limitOf(pair.writer, limit)
    const isUpper = /max/i.test(limit)
    if (sent === undefined) pair.report(kindOf(limit, 'ADDED'), limit)
    // Confluent compares a lowered `exclusiveMaximum` with the reader's `maximum`, if there is one.
    else if (limit === 'exclusiveMaximum' && accepted <= sent && pair.reader.keywords.maximum) {
      if (accepted < sent && limitOf(pair.reader, 'maximum')! < sent)
        pair.report(kindOf(limit, 'DECREASED'), limit)
    } else if (isUpper ? accepted < sent : accepted > sent)
      pair.report(kindOf(limit, isUpper ? 'DECREASED' : 'INCREASED'), limit)
  }
}

function limitOf(shape: SchemaShape, limit: LimitKeyword): number | undefined {
  const value = limit.endsWith('Contains') ? limitOfContains(shape, limit) : shape.keywords[limit]
  // The exclusive limits of draft 4 are booleans, which Confluent overlooks.
  if (!(value instanceof JsonNumber)) return undefined
  return limit.endsWith('imum') ? Number(value.text) : int32Of(value)
}

/** Confluent also compares these limits in drafts that do not have them. */
function limitOfContains(shape: SchemaShape, limit: LimitKeyword): Json | undefined {
  const { keywords, place } = shape.schema
  if (place.document.draft !== 2020) return annotationOf(shape, limit)
  return (
    shape.keywords.contains &&
    (keywords[limit] ?? (limit === 'minContains' ? new JsonNumber('1') : undefined))
  )
}

/** Returns a kind such as `MAX_LENGTH_ADDED`. */
function kindOf(keyword: string, change: string): string {
  return `${keyword.replaceAll(/[A-Z]/g, '_$&').toUpperCase()}_${change}`
}
