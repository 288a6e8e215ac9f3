/**
 * Checks values against a schema, with the library ajv, which is loaded for the first value.
 *
 * ajv compiles schemas to code. It has no limits, and expects schemas that it can trust. So it never gets the
 * text of a client. It gets our subschemas in the words of draft 2020-12, each with one more keyword that
 * charges the budget. This keyword also does what ajv would do without a bound, or not exactly: it follows
 * references, compares values, and divides decimal fractions.
 *
 * A schema is compiled in small units, each when a value first reaches it. `format` is only an annotation,
 * and dynamic references are not followed.
 */
import { createRequire } from 'node:module'
import type { Ajv2020, AnySchema, ErrorObject } from 'ajv/dist/2020.js'

import { type Json, JsonNumber, printJson } from '../../base/json/json-parser.ts'
import { Budget, SchemaError } from '../format.ts'
import { isMultiple } from './comparison.ts'
import { CHARACTERS_PER_STEP, cite } from './json-text.ts'
import { Patterns } from './patterns.ts'
import { type Keywords, type Subschema, syntaxOf } from './subschemas.ts'

/** The place in a value that does not fit, such as `.items[2].price`, and the reason. */
interface Fault {
  readonly path: string
  readonly problem: string
}

type Check = (value: unknown) => Fault | undefined
type Translation = Record<string, unknown>

/** The steps that it takes to compile one subschema or keyword. */
const COMPILE_STEPS = 50
/**
 * The subschemas that are compiled together. ajv takes quadratic time for more, and overflows the stack at
 * about 2,000. So the others are compiled on their own, when a value reaches them.
 */
const UNIT_SIZE = 64
/** The compiled subschemas that are kept. Each takes about a kilobyte. */
const KEPT_MAX = 50_000
const COMBINATORS = ['allOf', 'anyOf', 'oneOf'] as const
/** The keywords whose schemas apply to the same value as their parent. */
const IN_PLACE = new Set(['allOf', 'anyOf', 'oneOf', 'if', 'then', 'else', 'dependentSchemas'])
/** The keywords beside which ajv would refuse valid values, so that `unevaluated…` is not checked there. */
const UNTRACKED = {
  unevaluatedProperties: ['$dynamicRef', '$recursiveRef'],
  unevaluatedItems: ['$dynamicRef', '$recursiveRef', 'contains', 'anyOf', 'oneOf', 'if'],
}

export class Validator {
  readonly #root: Subschema

  readonly #patterns = new Patterns()
  #kept: { units: Map<Subschema, Check>; size: number; ajv?: Ajv2020 } = { units: new Map(), size: 0 }
  #budget = new Budget()
  readonly #verdicts = new Map<Subschema, Map<object, Fault | undefined>>()
  #depth = 0
  /** The subschemas of the unit that is being translated. */
  #size = 0
  /** The answer for patterns that RE2 cannot run, and whether it was needed. */
  #guess = { matches: true, isUsed: false }

  constructor(root: Subschema) {
    this.#root = root
  }

  /** Throws a `SchemaError` unless a value from `JSON.parse` fits the schema. */
  check(value: unknown, budget: Budget): void {
    this.#budget = budget
    let fault = this.#attempt(value, true)
    // Inside `not` or `oneOf`, it is the match that can make a valid value fail.
    if (fault && this.#guess.isUsed && !this.#attempt(value, false)) fault = undefined
    if (fault)
      throw new SchemaError(
        `${fault.path ? cite(fault.path.replace(/^\./, '')) : 'the value'} ${fault.problem}`,
      )
  }

  #attempt(value: unknown, matches: boolean): Fault | undefined {
    this.#depth = 0
    this.#guess = { matches, isUsed: false }
    try {
      return this.#apply(this.#root, value)
    } finally {
      this.#verdicts.clear()
    }
  }

  #apply(schema: Subschema, value: unknown): Fault | undefined {
    this.#budget.spend()
    this.#budget.requireDepth(this.#depth++)
    const fault = (this.#kept.units.get(schema) ?? this.#compile(schema))(value)
    this.#depth--
    return fault
  }

  /** Follows a reference once for each value. The branches of a recursive `oneOf` all lead to the same. */
  #follow(target: Subschema, value: unknown): Fault | undefined {
    if (typeof value !== 'object' || value === null) return this.#apply(target, value)
    if (!this.#verdicts.has(target)) this.#verdicts.set(target, new Map())
    const verdicts = this.#verdicts.get(target)!
    if (!verdicts.has(value)) verdicts.set(value, this.#apply(target, value))
    return verdicts.get(value)
  }

  #compile(schema: Subschema): Check {
    this.#size = 0
    const unit = this.#translate(schema, 0)
    if (this.#kept.size > KEPT_MAX) this.#kept = { units: new Map(), size: 0 }
    const kept = this.#kept
    let check = (unit as { check: Check }).check
    if (Object.keys(unit).length !== 1) {
      this.#budget.spend(3 * COMPILE_STEPS + this.#size ** 2)
      kept.ajv ??= newAjv((pattern, text) => this.#matches(pattern, text))
      const validate = kept.ajv.compile(unit)
      check = value => (validate(value) ? undefined : deepestOf(validate.errors!))
    }
    kept.size += this.#size
    kept.units.set(schema, check)
    return check
  }

  #matches(pattern: string, text: string): boolean {
    const matches = this.#patterns.search(pattern, text, this.#budget)
    this.#guess.isUsed ||= matches === undefined
    return matches ?? this.#guess.matches
  }

  /**
   * An `unevaluated…` keyword must see all schemas that apply to its value, so their references are inlined.
   * `beside` then collects their keywords.
   */
  #translate(schema: Subschema, depth: number, beside?: Set<string>): AnySchema {
    const { keywords, place } = schema
    this.#budget.requireDepth(depth)
    this.#budget.spend(COMPILE_STEPS)
    this.#size++
    if (typeof place.json === 'boolean') return place.json
    if (depth > 0 && !beside && this.#size > UNIT_SIZE)
      return { check: (value: unknown) => this.#apply(schema, value) }
    if (keywords.unevaluatedItems || keywords.unevaluatedProperties) beside ??= new Set()
    const own = { ...keywords }
    const checks = this.#takeOver(own, beside !== undefined)
    const result: Translation = {}
    for (const [name, value] of Object.entries(own)) {
      beside?.add(name)
      const inner = (one: Subschema) =>
        this.#translate(one, depth + 1, IN_PLACE.has(name) ? beside : undefined)
      const translated = this.#keyword(name, value, inner)
      if (translated === undefined) continue
      this.#budget.spend(COMPILE_STEPS)
      result[name] = translated
    }
    for (const [name, others] of Object.entries(UNTRACKED))
      if (others.some(other => beside?.has(other))) delete result[name]
    if (keywords.properties && !own.properties) result.properties = objectOf(keywords.properties, () => true)
    this.#adapt(result, schema)
    return { ...result, check: this.#checkOf(own, checks) }
  }

  /** Removes a reference and wide keywords from `own`, and returns the checks that replace them. */
  #takeOver(own: Keywords, isWatched: boolean): Check[] {
    const checks: Check[] = []
    const { $ref, properties } = own
    if ($ref && isWatched) own.allOf = [...(own.allOf ?? []), $ref]
    else if ($ref) checks.push(value => this.#follow($ref, value))
    if (properties && properties.size > UNIT_SIZE) {
      this.#budget.spend(properties.size)
      delete own.properties
      checks.push(value => this.#eachProperty(properties, value))
    }
    for (const name of COMBINATORS) {
      const members = own[name]
      if (!members || members.length <= UNIT_SIZE || isWatched) continue
      delete own[name]
      checks.push(value => this.#combine(name, members, value))
    }
    return checks
  }

  #eachProperty(properties: ReadonlyMap<string, Subschema>, value: unknown): Fault | undefined {
    if (typeof value !== 'object' || value === null || Array.isArray(value)) return undefined
    for (const [name, member] of Object.entries(value)) {
      this.#budget.spend()
      const fault = properties.has(name) ? this.#apply(properties.get(name)!, member) : undefined
      if (fault) return { ...fault, path: `.${name}${fault.path}` }
    }
    return undefined
  }

  #combine(name: (typeof COMBINATORS)[number], members: Subschema[], value: unknown): Fault | undefined {
    let matches = 0
    for (const member of members) {
      const fault = this.#apply(member, value)
      if (fault ? name === 'allOf' : name === 'anyOf') return fault
      if (!fault) matches++
    }
    if (name === 'allOf' || matches === 1) return undefined
    return { path: '', problem: `matches ${matches} of the schemas in \`${name}\`` }
  }

  /** Returns the value of a keyword for ajv, or undefined if ajv does not check it. */
  #keyword(name: string, value: unknown, inner: (schema: Subschema) => AnySchema): unknown {
    const list = (names: Set<string>) => {
      this.#budget.spend(names.size)
      if (name !== 'required') this.#size += names.size
      return [...names]
    }
    switch (syntaxOf(name)) {
      case 'type':
        return [...new Set([value].flat())]
      case 'pattern':
        return value
      case 'number':
      case 'count':
        return value instanceof JsonNumber && name !== 'multipleOf' ? Number(value.text) : undefined
      case 'names':
        return list(value as Set<string>)
      case 'names by name':
        return objectOf(value as Map<string, Set<string>>, list)
      case 'schema':
        return inner(value as Subschema)
      case 'schemas':
        return (value as Subschema[]).map(inner)
      case 'schemas by name':
        return objectOf(value as Map<string, Subschema>, inner)
      default:
        return undefined
    }
  }

  /** Rewrites what older drafts say in other words, and what ajv would get wrong. */
  #adapt(result: Translation, { keywords, place }: Subschema): void {
    if (place.document.draft !== 2020 && keywords.prefixItems) result.items = result.additionalItems
    if (keywords.exclusiveMinimum === true) result.exclusiveMinimum = result.minimum
    if (keywords.exclusiveMaximum === true) result.exclusiveMaximum = result.maximum
    // biome-ignore lint/suspicious/noThenProperty: without it, ajv forgets what `if` has evaluated.
    if (keywords.if) result.then ??= { check: () => undefined }
    const patterns = Object.entries((result.patternProperties ?? {}) as Translation).map(
      ([pattern, schema]) =>
        // A pattern that we cannot run may match any name.
        this.#patterns.search(pattern, '', this.#budget) === undefined
          ? ['(?:)', true]
          : [`(?:${pattern})`, schema],
    )
    // ajv skips a property with this name.
    const proto = Object.getOwnPropertyDescriptor(result.properties ?? {}, '__proto__')
    if (proto) patterns.push(['^__proto__$', proto.value])
    if (patterns.length > 0) result.patternProperties = Object.fromEntries(patterns)
  }

  #checkOf(keywords: Keywords, checks: readonly Check[]): Check {
    const keysOf = (values: readonly Json[]) =>
      new Set(values.map(one => this.#keyOf(JSON.parse(printJson(one)), 0)))
    const choices = keywords.enum && keysOf(keywords.enum)
    const constant = keywords.const === undefined ? undefined : keysOf([keywords.const])
    const divisor = keywords.multipleOf && Number(keywords.multipleOf.text)
    const { uniqueItems } = keywords
    const steps = 1 + (widthOf(keywords) >> 2)
    const visitsKeys = Object.keys(keywords).some(name => /.Properties|propertyNames/.test(name))
    const measures = !!(keywords.minLength ?? keywords.maxLength ?? keywords.contains)
    return value => {
      const budget = this.#budget
      budget.spend(steps)
      if (visitsKeys && typeof value === 'object' && value !== null) budget.spend(Object.keys(value).length)
      if (measures && (typeof value === 'string' || Array.isArray(value)))
        budget.spend(typeof value === 'string' ? value.length >> 6 : value.length)
      if (choices && !choices.has(this.#keyOf(value, 0)))
        return { path: '', problem: 'must be one of the values of `enum`' }
      if (constant && !constant.has(this.#keyOf(value, 0)))
        return { path: '', problem: 'must be the value of `const`' }
      if (divisor && typeof value === 'number' && !isMultiple(value, divisor))
        return { path: '', problem: `must be a multiple of ${divisor}` }
      if (
        uniqueItems &&
        Array.isArray(value) &&
        new Set(value.map(item => this.#keyOf(item, 0))).size < value.length
      )
        return { path: '', problem: 'must not have an item twice' }
      for (const check of checks) {
        const fault = check(value)
        if (fault) return fault
      }
      return undefined
    }
  }

  /** Returns a text that equal values share. */
  #keyOf(value: unknown, depth: number): string {
    this.#budget.requireDepth(depth)
    this.#budget.spend(typeof value === 'string' ? 1 + Math.floor(value.length / CHARACTERS_PER_STEP) : 1)
    if (typeof value === 'string') return `${value.length}"${value}`
    if (typeof value !== 'object' || value === null) return String(value)
    const inner = (member: unknown) => this.#keyOf(member, depth + 1)
    if (Array.isArray(value)) return `[${value.map(inner).join()}]`
    return `{${Object.entries(value).map(inner).sort().join()}}`
  }
}

/** Returns the number of tests that ajv makes for a schema, without those of its subschemas. */
function widthOf(keywords: Keywords): number {
  const { properties, required, dependentRequired, dependentSchemas, allOf, anyOf, oneOf, prefixItems } =
    keywords
  const sets = [
    properties,
    required,
    dependentSchemas,
    dependentRequired,
    ...(dependentRequired?.values() ?? []),
  ]
  // A branch that fails costs more, because ajv describes its error.
  const branches = [allOf, anyOf, oneOf, prefixItems].reduce((sum, list) => sum + 4 * (list?.length ?? 0), 0)
  return sets.reduce((sum, set) => sum + (set?.size ?? 0), branches)
}

function objectOf<T>(map: ReadonlyMap<string, T>, convert: (value: T) => unknown): Translation {
  return Object.fromEntries(Array.from(map, ([name, value]) => [name, convert(value)]))
}

/** Returns the error that is furthest inside the value. Among alternatives, it belongs to the best fit. */
function deepestOf(errors: readonly ErrorObject[]): Fault {
  const faults = errors.map(({ instancePath, message, params }): Fault => {
    const { fault, additionalProperty, unevaluatedProperty, missingProperty, property } = params
    const extra = additionalProperty ?? unevaluatedProperty
    if (fault) return { path: instancePath + fault.path, problem: fault.problem }
    if (extra !== undefined) return { path: `${instancePath}.${extra}`, problem: 'is not allowed' }
    if (missingProperty !== undefined && !property)
      return { path: `${instancePath}.${missingProperty}`, problem: 'is missing' }
    return {
      path: instancePath,
      problem: message === 'boolean schema is false' ? 'is not allowed' : message!,
    }
  })
  return faults.reduce((best, fault) => (fault.path.length >= best.path.length ? fault : best))
}

let library: typeof import('ajv/dist/2020.js') | undefined

function newAjv(search: (pattern: string, text: string) => boolean): Ajv2020 {
  library ??= createRequire(import.meta.url)('ajv/dist/2020.js') as typeof import('ajv/dist/2020.js')
  const { Ajv2020, _ } = library
  const regExp = (pattern: string) => ({
    test: (text: string) => search(pattern, text),
    toString: () => pattern,
  })
  const ajv = new Ajv2020({
    meta: false,
    validateSchema: false,
    strict: false,
    logger: false,
    ownProperties: true,
    loopRequired: 20,
    // A path in this syntax needs no escapes, whose cost would grow with the length of a key.
    jsPropertySyntax: true,
    code: { optimize: false, regExp: Object.assign(regExp, { code: '' }) },
  })
  return ajv.addKeyword({
    keyword: 'check',
    before: 'not',
    error: { message: '', params: ({ params }) => _`{fault: ${params.fault}}` },
    code(context) {
      const { gen, schema, data } = context
      const fault = gen.const('fault', _`${gen.scopeValue('keyword', { ref: schema })}(${data})`)
      context.setParams({ fault })
      context.fail(_`${fault} !== undefined`)
    },
  }) as Ajv2020
}
