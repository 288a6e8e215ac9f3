/**
 * Evaluates a filter in the Common Expression Language on records.
 *
 * Invariants:
 * - Integers of 64 bits stay exact, because no JSON passes through `JSON.parse`.
 * - The work for one record is bounded. The library has no such limit, so every operand of the expression is
 *   wrapped in a call that counts its size.
 */
import * as cel from '@bufbuild/cel'
import { timestampFromMs } from '@bufbuild/protobuf/wkt'
import { LRUCache } from 'lru-cache'
import {
  isJsonArray,
  type Json,
  JsonError,
  JsonNumber,
  parseLosslessJson,
} from '../../base/json/json-parser.ts'
import { LinearPattern, PatternError } from '../../base/linear-pattern.ts'
import type { BatchRecord } from '../../protocol/record.ts'
import type { RecordPart } from '../../schemas/wire-format.ts'
import { type RecordCodec, RecordError } from './record-codec.ts'
import { utf8Of } from './record-json.ts'

type Expr = NonNullable<ReturnType<typeof cel.parse>['expr']>
type Value = cel.CelValue

const LOOP_DEPTH_MAX = 2
const STEPS_MAX = 2_000_000
const PATTERN_STEPS = 10_000
const PARTS = ['key', 'value', 'headers', 'partition', 'offset', 'timestamp']
const TYPES = ['bool', 'bytes', 'double', 'int', 'list', 'map', 'null_type', 'string', 'type', 'uint']
/** No expression can name this function. */
const COUNT = '@count'

const patterns = new LRUCache<string, LinearPattern>({ maxSize: 8 << 20, sizeCalculation: one => one.bytes })

export class CelFilter {
  readonly #codec: RecordCodec
  readonly #evaluate: (variables: Record<string, cel.CelInput>) => cel.CelResult
  readonly #variables: ReadonlyMap<string, string>
  readonly #used = new Set<string>()
  /** The sizes of the lists and maps of a record, with all that is in them. */
  readonly #sizes = new WeakMap<object, number>()
  #steps = 0
  #converted = 0
  /** An error that is not the record's fault. The library would hide it, and so drop the record. */
  #failure: unknown

  /**
   * Throws a `RecordError` if the expression is invalid. `variables` has the part of a record for each name
   * that the expression may use.
   */
  constructor(expression: string, codec: RecordCodec, variables = new Map(PARTS.map(part => [part, part]))) {
    this.#codec = codec
    this.#variables = variables
    const { DYN } = cel.CelScalar
    const count = cel.celFunc(COUNT, [DYN], DYN, operand => {
      this.#spend(this.#sizeOf(operand))
      return operand
    })
    const re2 = { compile: (source: string) => ({ test: (text: string) => this.#matches(source, text) }) }
    const expr = parseExpression(expression)
    this.#instrument(expr, [], 0)
    this.#evaluate = cel.plan(cel.celEnv({ funcs: [count], re2 }), expr)
  }

  /** Returns whether a record passes, or why the expression has no result for it. */
  test(record: BatchRecord, partition: number): boolean | { fault: string } {
    this.#steps = 0
    const variables = [...this.#used].map(name => [
      name,
      this.#part(this.#variables.get(name)!, record, partition),
    ])
    const result = this.#evaluate(Object.fromEntries(variables))
    this.#codec.steps += this.#steps + this.#converted + 10
    this.#converted = 0
    if (this.#failure) throw this.#failure
    if (this.#steps > STEPS_MAX) return { fault: `the filter takes more than ${STEPS_MAX} steps` }
    if (typeof result === 'boolean') return result
    return {
      fault: cel.isCelError(result) ? result.message : 'the filter does not evaluate to true or false',
    }
  }

  #part(name: string, record: BatchRecord, partition: number): cel.CelInput {
    if (name === 'key' || name === 'value') return this.#contentsOf(record, name)
    if (name === 'timestamp') return timestampFromMs(record.timestamp)
    if (name !== 'headers') return BigInt(name === 'offset' ? record.offset : partition)
    const headers = cel.celMap(new Map(record.headers.map(({ key, value }) => [String(key), plain(value)])))
    const size = record.headers.reduce(
      (sum, { key, value }) => sum + 1 + (key.length + (value?.length ?? 0)) / 8,
      1,
    )
    this.#sizes.set(headers, size)
    this.#converted += size
    return headers
  }

  #contentsOf(record: BatchRecord, part: RecordPart): Value {
    const decoded = record[part] && this.#codec.decode(record, part)
    const isDecoded = !!decoded && 'json' in decoded
    const contents = isDecoded ? decoded.json : plain(record[part])
    if (typeof contents !== 'string' || !(isDecoded || /^\s*[{[]/.test(contents))) return contents
    try {
      return this.#convert(parseLosslessJson(contents, { valuesMax: 1_000_000, allowsDuplicates: true }))
    } catch (error) {
      if (!(error instanceof JsonError)) throw error
      this.#converted += contents.length / 8
      return contents
    }
  }

  #convert(json: Json): Value {
    const before = this.#converted++
    if (typeof json === 'string') this.#converted += json.length / 8
    if (json === null || typeof json !== 'object') return json
    if (json instanceof JsonNumber) return numberOf(json.text)
    const value = isJsonArray(json)
      ? cel.celList(json.map(item => this.#convert(item)))
      : cel.celMap(
          new Map([...json].map(([name, item]) => [this.#convert(name) as string, this.#convert(item)])),
        )
    this.#sizes.set(value, this.#converted - before)
    return value
  }

  #sizeOf(value: Value): number {
    if (typeof value === 'string' || ArrayBuffer.isView(value)) return 1 + value.length / 8
    return cel.isCelList(value) || cel.isCelMap(value) ? (this.#sizes.get(value) ?? value.size) : 1
  }

  #spend(steps: number): void {
    this.#steps += steps
    if (this.#steps > STEPS_MAX) throw new RecordError('too many steps')
  }

  #matches(source: string, text: string): boolean {
    if (!patterns.has(source)) this.#spend(PATTERN_STEPS)
    const pattern = patterns.get(source) ?? this.#compile(source)
    patterns.set(source, pattern)
    this.#spend((pattern.steps * text.length) / 32)
    return pattern.occursIn(text)
  }

  #compile(source: string): LinearPattern {
    try {
      return new LinearPattern(source)
    } catch (error) {
      if (!(error instanceof PatternError)) this.#failure = error
      throw error
    }
  }

  /** Checks names and loops, and makes all operands count. `bound` has the variables of the loops around. */
  #instrument(expr: Expr, bound: readonly string[], loops: number): void {
    const { case: kind, value: node } = expr.exprKind
    const visit = (child: Expr | undefined) => child && this.#instrument(child, bound, loops)
    const count = (child: Expr | undefined) => {
      visit(child)
      if (child) wrapInCount(child)
    }
    if (kind === 'identExpr' && !bound.includes(node.name) && !TYPES.includes(node.name)) {
      const names = [...this.#variables.keys()]
      if (!names.includes(node.name))
        throw new RecordError(`the filter refers to ${node.name}, but a record has only ${names.join(', ')}`)
      this.#used.add(node.name)
    } else if (kind === 'selectExpr') visit(node.operand)
    else if (kind === 'listExpr') node.elements.forEach(count)
    else if (kind === 'callExpr') {
      count(node.target)
      // To take one element of a list or map is as cheap as to select a field.
      for (const [index, arg] of node.args.entries())
        (node.function === '_[_]' && index === 0 ? visit : count)(arg)
    } else if (kind === 'structExpr')
      for (const { keyKind, value } of node.entries)
        [keyKind.case === 'mapKey' ? keyKind.value : undefined, value].forEach(count)
    else if (kind === 'comprehensionExpr') {
      if (loops === LOOP_DEPTH_MAX)
        throw new RecordError(`the filter nests more than ${LOOP_DEPTH_MAX} loops`)
      count(node.iterRange)
      for (const child of [node.loopCondition, node.loopStep, node.result])
        this.#instrument(child!, [...bound, node.iterVar, node.accuVar], loops + 1)
      // An error in the condition ends a loop.
      wrapInCount(node.loopCondition!)
    }
  }
}

function parseExpression(expression: string): Expr {
  try {
    return cel.parse(expression).expr!
  } catch (error) {
    throw new RecordError(
      `the filter is not valid CEL: ${(error as Error).message.replace('<input>:', 'at ')}`,
    )
  }
}

function wrapInCount(expr: Expr): void {
  expr.exprKind = {
    case: 'callExpr',
    value: { $typeName: 'cel.expr.Expr.Call', function: COUNT, args: [{ ...expr }] },
  }
}

function plain(bytes: Buffer | null): string | Buffer | null {
  return bytes && (utf8Of(bytes) ?? bytes)
}

/** Returns an `int` or a `uint` for an integer that fits one, and otherwise a `double`. */
function numberOf(text: string): Value {
  if (!/^-?\d{1,20}$/.test(text)) return Number(text)
  const integer = BigInt(text)
  if (BigInt.asIntN(64, integer) === integer) return integer
  return BigInt.asUintN(64, integer) === integer ? cel.celUint(integer) : Number(text)
}
