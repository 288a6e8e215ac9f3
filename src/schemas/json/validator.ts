/**
 * Checks values against a schema, with the library ajv, which is loaded for the first value.
 *
 * ajv compiles schemas to code. It has no limits, and expects schemas that it can trust. So it never gets the
 * text of a client. It gets our subschemas in the words of draft 2020-12, each with one more keyword that
 * charges the budget. This keyword also does what ajv would do without a bound, or not exactly: it follows
 * references, compares values, and divides decimal fractions.
 *
 * The target of a reference is compiled when a value first reaches it. `format` is only an annotation, and
 * dynamic references are not followed.
 */
import { createRequire } from 'node:module'
import type { Ajv2020, AnySchema, ErrorObject, ValidateFunction } from 'ajv/dist/2020.js'
import { isError } from '../../base/built-ins.ts'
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

/** The steps that it takes to compile one keyword. */
const COMPILE_STEPS = 15
/** ajv nests the code of each property in that of the one before, so wider objects are checked in slices. */
const WIDTH_MAX = 100
/** The keywords whose schemas apply to the same value as their parent. */
const IN_PLACE = new Set(['allOf', 'anyOf', 'oneOf', 'if', 'then', 'else', 'dependentSchemas'])
/** The keywords beside which ajv would refuse valid values, so that `unevaluated…` is not checked there. */
const UNTRACKED = {
  unevaluatedProperties: ['$dynamicRef', '$recursiveRef'],
  unevaluatedItems: ['$dynamicRef', '$recursiveRef', 'contains', 'anyOf', 'oneOf', 'if'],
}

export class Validator {
  readonly #root: Subschema
  readonly #ajv: Ajv2020
  readonly #patterns = new Patterns()
  readonly #compiled = new Map<Subschema, ValidateFunction>()
  #budget = new Budget()
  #depth = 0
  /** The answer for patterns that RE2 cannot run, and whether it was needed. */
  #guess = { matches: true, isUsed: false }

  constructor(root: Subschema) {
    this.#root = root
    this.#ajv = newAjv((pattern, text) => {
      const matches = this.#patterns.search(pattern, text, this.#budget)
      this.#guess.isUsed ||= matches === undefined
      return matches ?? this.#guess.matches
    })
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
    } catch (error) {
      if (!isError(error) || error.name !== 'RangeError') throw error
      throw new SchemaError(
        'its schema is too complex to check it: move parts of the schema into definitions',
        { cause: error },
      )
    }
  }

  #apply(schema: Subschema, value: unknown): Fault | undefined {
    this.#budget.requireDepth(this.#depth++)
    let validate = this.#compiled.get(schema)
    if (!validate) {
      this.#budget.spend(10 * COMPILE_STEPS)
      validate = this.#ajv.compile(this.#translate(schema, 0))
      this.#compiled.set(schema, validate)
    }
    const fault = validate(value) ? undefined : deepestOf(validate.errors!)
    this.#depth--
    return fault
  }

  /**
   * An `unevaluated…` keyword must see all schemas that apply to its value, so their references are inlined.
   * `beside` then collects their keywords.
   */
  #translate(schema: Subschema, depth: number, beside?: Set<string>): AnySchema {
    const { keywords, place } = schema
    this.#budget.requireDepth(depth)
    this.#budget.spend(typeof place.json === 'boolean' ? 1 : COMPILE_STEPS)
    if (typeof place.json === 'boolean') return place.json
    if (keywords.unevaluatedItems || keywords.unevaluatedProperties) beside ??= new Set()
    const { own, calls } = sliced(schema, beside !== undefined)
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
    this.#adapt(result, schema)
    return { ...result, check: this.#checkOf(keywords, calls) }
  }

  /** Returns the value of a keyword for ajv, or undefined if ajv does not check it. */
  #keyword(name: string, value: unknown, inner: (schema: Subschema) => AnySchema): unknown {
    const list = (names: Set<string>) => {
      this.#budget.spend(names.size * (name === 'required' ? 1 : COMPILE_STEPS))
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

  #checkOf(keywords: Keywords, calls: readonly Subschema[]): Check {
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
      for (const target of calls) {
        const fault = this.#apply(target, value)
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

/** Returns the keywords that ajv compiles together, and the schemas that are applied on their own. */
function sliced({ keywords, place }: Subschema, inlines: boolean): { own: Keywords; calls: Subschema[] } {
  const own = { ...keywords }
  const calls = keywords.$ref && !inlines ? [keywords.$ref] : []
  if (keywords.$ref && inlines) own.allOf = [...(own.allOf ?? []), keywords.$ref]
  const properties = [...(keywords.properties ?? [])]
  if (properties.length > WIDTH_MAX) {
    for (let start = 0; start < properties.length; start += WIDTH_MAX)
      calls.push({ place, keywords: { properties: new Map(properties.slice(start, start + WIDTH_MAX)) } })
    const any = { place: { ...place, json: true }, keywords: {} }
    own.properties = new Map(properties.map(([name]) => [name, any]))
  }
  return { own, calls }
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
  const branches = [allOf, anyOf, oneOf, prefixItems].reduce((sum, list) => sum + 2 * (list?.length ?? 0), 0)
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
