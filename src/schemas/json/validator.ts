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
import type { Ajv2020, AnySchema, ErrorObject } from 'ajv/dist/2020.js'

import { type Json, JsonNumber, printJson } from '../../base/json/json-parser.ts'
import { lazyLibrary } from '../../base/lazy-library.ts'
import { CompiledCache } from '../compiled-cache.ts'
import { cite, SchemaBudget, SchemaError } from '../format.ts'
import { isMultiple } from './comparison.ts'
import { CHARACTERS_PER_STEP } from './json-text.ts'
import { CompiledPatterns } from './patterns.ts'
import { type Keywords, type Subschema, syntaxOf } from './subschemas.ts'

/** The place in a value that does not fit, such as `.items[2].price`, and the reason. */
interface Fault {
  readonly path: string
  readonly problem: string
}

type Check = (value: unknown) => Fault | undefined
type Translation = Record<string, unknown>

/** The place of a subschema in the unit that is being translated. */
interface Position {
  readonly depth: number
  /** The characters of the way to it. ajv writes that way into its code for each error. */
  readonly pathLength: number
  /** The schemas around it that apply to the same value. ajv copies the evaluated names to each of them. */
  readonly layers: number
  /**
   * An `unevaluated…` keyword must see all schemas that apply to its value, so their references are inlined.
   * This then collects their keywords.
   */
  readonly beside: Set<string> | undefined
}

/** The steps that it takes to compile one subschema or keyword. */
const COMPILE_STEPS = 50
/**
 * The subschemas that are compiled together. ajv takes quadratic time for more, and overflows the stack at
 * about 2,000. So the others are compiled on their own, when a value reaches them.
 */
const UNIT_SIZE = 64
/** A subschema with a longer way to it begins a new unit. */
const PATH_LENGTH_MAX = 256
/** The steps that it takes to make an instance of ajv. */
const AJV_STEPS = 1_500
/** The memory that ajv keeps for each step of a compilation. */
const BYTES_PER_STEP = 24
const COMBINATORS = ['allOf', 'anyOf', 'oneOf'] as const
/** The keywords whose schemas apply to the same value as their parent. */
const IN_PLACE = new Set(['allOf', 'anyOf', 'oneOf', 'if', 'then', 'else', 'dependentSchemas'])
/** The keywords beside which ajv would refuse valid values, so that `unevaluated…` is not checked there. */
const UNTRACKED = {
  unevaluatedProperties: ['$dynamicRef', '$recursiveRef'],
  unevaluatedItems: ['$dynamicRef', '$recursiveRef', 'contains', 'anyOf', 'oneOf', 'if'],
}

export class JsonSchemaValidator {
  readonly #root: Subschema

  readonly #patterns = new CompiledPatterns()
  readonly #units = new CompiledCache<Subschema, Check>(BYTES_PER_STEP)
  /** An instance keeps all that it has compiled, so it must be dropped with the units. */
  readonly #ajv = new CompiledCache<'ajv', Ajv2020>(BYTES_PER_STEP)
  #budget = new SchemaBudget()
  readonly #verdicts = new Map<Subschema, Map<object, Fault | undefined>>()
  #depth = 0
  /** The subschemas of the unit that is being translated. */
  #size = 0
  /** The names in their `properties`. */
  #names = 0
  /** The answer for patterns that RE2 cannot run, and whether it was needed. */
  #guess = { matches: true, isUsed: false }

  constructor(root: Subschema) {
    this.#root = root
  }

  /** Throws a `SchemaError` unless a value from `JSON.parse` fits the schema. */
  check(value: unknown, budget: SchemaBudget): void {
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
    const fault = this.#units.get(schema, this.#budget, () => this.#compile(schema))(value)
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
    this.#size = this.#names = 0
    const unit = this.#translate(schema, { depth: 0, pathLength: 0, layers: 0, beside: undefined })
    if (Object.keys(unit).length === 1) return (unit as { check: Check }).check
    this.#budget.spend(3 * COMPILE_STEPS + this.#size ** 2)
    const validate = this.#ajv.get('ajv', this.#budget, () => this.#newAjv()).compile(unit)
    return value => {
      if (validate(value)) return undefined
      const errors = validate.errors!
      // A cached schema must not keep parts of a payload in memory.
      validate.errors = null
      return deepestOf(errors)
    }
  }

  #newAjv(): Ajv2020 {
    this.#budget.spend(AJV_STEPS)
    return newAjv((pattern, text) => this.#matches(pattern, text))
  }

  #matches(pattern: string, text: string): boolean {
    const matches = this.#patterns.search(pattern, text, this.#budget)
    this.#guess.isUsed ||= matches === undefined
    return matches ?? this.#guess.matches
  }

  #translate(schema: Subschema, position: Position): AnySchema {
    const { keywords, place } = schema
    const { depth, pathLength, layers } = position
    let { beside } = position
    const steps = COMPILE_STEPS + (pathLength >> 1)
    this.#budget.requireDepth(depth)
    this.#budget.spend(steps)
    this.#size++
    if (typeof place.json === 'boolean') return place.json
    if (depth > 0 && !beside && (this.#size > UNIT_SIZE || pathLength > PATH_LENGTH_MAX))
      return { check: (value: unknown) => this.#apply(schema, value) }
    if (keywords.unevaluatedItems || keywords.unevaluatedProperties) beside ??= new Set()
    const own = { ...keywords }
    const checks = this.#takeOver(own, beside !== undefined)
    const result: Translation = {}
    for (const [name, value] of Object.entries(own)) {
      beside?.add(name)
      const inner = (one: Subschema, key = '') =>
        this.#translate(one, {
          depth: depth + 1,
          pathLength: pathLength + name.length + key.length,
          layers: IN_PLACE.has(name) ? layers + 1 : 0,
          beside: IN_PLACE.has(name) ? beside : undefined,
        })
      const translated = this.#keyword(name, value, steps, inner)
      if (translated === undefined) continue
      this.#budget.spend(steps)
      result[name] = translated
    }
    for (const [name, others] of Object.entries(UNTRACKED))
      if (others.some(other => beside?.has(other))) delete result[name]
    if (keywords.properties && !own.properties && (beside || keywords.additionalProperties))
      result.properties = objectOf(keywords.properties, () => true)
    const names = Object.keys(result.properties ?? {})
    this.#spendOn(names, 1 + layers)
    this.#names += names.length
    this.#adapt(result, schema)
    // ajv notes each name that it has evaluated, and `unevaluatedProperties` compares each key with them all.
    const perValue = beside || layers > 0 ? (names.length * (1 + layers)) >> 2 : 0
    const perKey =
      1 + (keywords.patternProperties ? layers : 0) + (keywords.unevaluatedProperties ? this.#names >> 5 : 0)
    return { ...result, check: this.#checkOf(own, checks, perValue, perKey) }
  }

  /** Takes the steps for texts that ajv writes into its code, each a number of times. */
  #spendOn(texts: Iterable<string>, times = 1): void {
    for (const text of texts) this.#budget.spend(times * (2 + (text.length >> 2)))
  }

  /** Removes a reference and wide keywords from `own`, and returns the checks that replace them. */
  #takeOver(own: Keywords, isWatched: boolean): Check[] {
    const checks: Check[] = []
    const { $ref, properties } = own
    if ($ref && isWatched) own.allOf = [...(own.allOf ?? []), $ref]
    else if ($ref) checks.push(value => this.#follow($ref, value))
    if (properties && properties.size > UNIT_SIZE) {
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
      this.#budget.spend(1 + (name.length >> 6))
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

  /**
   * Returns the value of a keyword for ajv, or undefined if ajv does not check it. `errorSteps` are the steps
   * for the code that describes one error.
   */
  #keyword(
    name: string,
    value: unknown,
    errorSteps: number,
    inner: (schema: Subschema, key?: string) => AnySchema,
  ): unknown {
    switch (syntaxOf(name)) {
      case 'type':
        this.#spendOn([value as string | string[]].flat())
        return [...new Set([value].flat())]
      case 'pattern':
        this.#spendOn([value as string])
        return value
      case 'number':
      case 'count':
        return value instanceof JsonNumber && name !== 'multipleOf' ? Number(value.text) : undefined
      case 'names':
        this.#spendOn(value as Set<string>)
        return [...(value as Set<string>)]
      case 'names by name':
        return objectOf(value as Map<string, Set<string>>, (names, key) => {
          this.#budget.spend(errorSteps)
          this.#spendOn([key, ...names], 2)
          this.#size += names.size
          return [...names]
        })
      case 'schema':
        return inner(value as Subschema)
      case 'schemas':
        return (value as Subschema[]).map(one => inner(one))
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

  #checkOf(keywords: Keywords, checks: readonly Check[], stepsPerValue: number, stepsPerKey: number): Check {
    const keysOf = (values: readonly Json[]) => {
      const text = printJson(values)
      this.#budget.spend(2 * values.length + (text.length >> 3))
      return new Set((JSON.parse(text) as unknown[]).map(one => this.#keyOf(one, 0)))
    }
    const choices = keywords.enum && keysOf(keywords.enum)
    const constant = keywords.const === undefined ? undefined : keysOf([keywords.const])
    const divisor = keywords.multipleOf && Number(keywords.multipleOf.text)
    const { uniqueItems } = keywords
    const steps = 1 + stepsPerValue + (widthOf(keywords) >> 2)
    const visitsKeys = Object.keys(keywords).some(name => /.Properties|propertyNames/.test(name))
    const measures = !!(keywords.minLength ?? keywords.maxLength ?? keywords.contains)
    return value => {
      const budget = this.#budget
      budget.spend(steps)
      if (visitsKeys && typeof value === 'object' && value !== null)
        budget.spend(stepsPerKey * Object.keys(value).length)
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
        return { path: '', problem: 'must not contain duplicate items' }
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
    const key = Array.isArray(value)
      ? `[${value.map(inner).join()}]`
      : `{${Object.entries(value).map(inner).sort().join()}}`
    // Each level copies the keys of its members.
    this.#budget.spend(key.length >> 7)
    return key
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

function objectOf<T>(map: ReadonlyMap<string, T>, convert: (value: T, name: string) => unknown): Translation {
  return Object.fromEntries(Array.from(map, ([name, value]) => [name, convert(value, name)]))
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

const loadAjv = lazyLibrary<typeof import('ajv/dist/2020.js')>('ajv/dist/2020.js')

function newAjv(search: (pattern: string, text: string) => boolean): Ajv2020 {
  const { Ajv2020, _ } = loadAjv()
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
