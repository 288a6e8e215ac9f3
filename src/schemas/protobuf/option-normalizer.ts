/**
 * Rewrites options into the form of `normalize=true`, in which `(a).b = 1, (a).c = 0x10` is the same as
 * `(pkg.a) = { c: 16, b: 1 }`. The values of options are never checked against their types.
 */
import type { SchemaBudget } from '../format.ts'
import type { SymbolTable } from './symbol-table.ts'
import { type OptionValue, optionItemsOf, type ProtoOption } from './syntax-tree.ts'

export function compareText(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0
}

/**
 * Returns the one value that several options with the same name have together. The members of messages are
 * merged, and any other value replaces what came before it.
 */
export function mergeOptions(options: readonly ProtoOption[]): OptionValue {
  const values = options.map(nestedValue)
  const start = values.findLastIndex(({ kind }) => kind !== 'message') + 1
  if (start >= values.length - 1) return values.at(-1)!
  const all = values.slice(start).flatMap(value => (value.kind === 'message' ? [...value.members] : []))
  const members = new Map<string, OptionValue>()
  for (const [name, group] of Map.groupBy(all, ([name]) => name)) {
    const distinct = new Map<string, OptionValue>()
    if (group.length > 1)
      for (const item of group.flatMap(([, value]) => optionItemsOf(value))) distinct.set(keyOf(item), item)
    members.set(name, group.length > 1 ? { kind: 'list', items: [...distinct.values()] } : group[0]![1])
  }
  return { kind: 'message', members }
}

export class OptionNormalizer {
  readonly #scope: string
  readonly #symbols: SymbolTable
  readonly #budget: SchemaBudget

  constructor(scope: string, symbols: SymbolTable, budget: SchemaBudget) {
    this.#scope = scope
    this.#symbols = symbols
    this.#budget = budget
  }

  normalize(options: ProtoOption[]): ProtoOption[] {
    if (options.length === 0) return options
    const mergeable = new Set<string>()
    const resolved = options.map(option => {
      const found = option.isCustom && this.#symbols.extension(option.name, this.#scope, this.#budget)
      if (!found) return option
      if (found.node.label !== 'repeated') mergeable.add(found.fullName)
      return { name: found.fullName, isCustom: true, path: [], value: nestedValue(option) }
    })
    resolved.sort((a, b) => compareText(a.name, b.name))
    const merged =
      mergeable.size === 0
        ? resolved
        : [...Map.groupBy(resolved, ({ name }) => name)].flatMap(([name, group]) =>
            mergeable.has(name) ? [{ ...group.at(-1)!, path: [], value: mergeOptions(group) }] : group,
          )
    // A list of one item keeps its brackets only here, directly after the equals sign.
    return merged.map(({ name, isCustom, path, value }) => {
      return {
        name,
        isCustom,
        path,
        value: value.kind === 'list' ? this.#list(value.items) : this.#value(value),
      }
    })
  }

  #list(items: OptionValue[]): OptionValue {
    return { kind: 'list', items: items.map(item => this.#value(item)) }
  }

  #value(value: OptionValue): OptionValue {
    this.#budget.spend()
    if (value.kind === 'number') return { kind: 'number', text: normalizeNumber(value.text, this.#budget) }
    if (value.kind === 'list')
      return value.items.length === 1 ? this.#value(value.items[0]!) : this.#list(value.items)
    if (value.kind !== 'message') return value
    const members = new Map<string, OptionValue>()
    for (const [written, member] of value.members) {
      const found =
        written.startsWith('[') && this.#symbols.extension(written.slice(1, -1), this.#scope, this.#budget)
      const name = found ? `[${found.fullName}]` : written
      if (optionItemsOf(member).length > 0 && !members.has(name)) members.set(name, this.#value(member))
    }
    return { kind: 'message', members: new Map(sortedMembers(members)) }
  }
}

/** Returns the value of `(a).b.c = 1` as `{ b: { c: 1 } }`. */
function nestedValue({ path, value }: ProtoOption): OptionValue {
  return path.reduceRight<OptionValue>(
    (inner, name) => ({ kind: 'message', members: new Map([[name.replace(/[()]/g, ''), inner]]) }),
    value,
  )
}

function sortedMembers(members: Map<string, OptionValue>): [string, OptionValue][] {
  return [...members].sort(([a], [b]) => compareText(a, b))
}

/** Returns a text that equal values share. */
function keyOf(value: OptionValue): string {
  if (value.kind === 'list') return `[${value.items.map(keyOf)}]`
  if (value.kind !== 'message') return value.kind === 'string' ? JSON.stringify(value.text) : value.text
  return `{${sortedMembers(value.members).map(([name, member]) => `${name}:${keyOf(member)}`)}}`
}

const INTEGER = /^(-?)(?:0[xX]([\da-fA-F]+)|0([0-7]+)|(0|[1-9]\d*))$/
const DECIMAL = /^(-?(?:\d+\.\d*|\.\d+|\d+(?=[eEfFdD]))(?:[eE]-?\d+)?)([fFdD]?)$/
/** Longer numbers stay as they are. No type of Protocol Buffers needs this many digits. */
const DIGITS_MAX = 400
let threeDecimals: Intl.NumberFormat | undefined

/** Returns a number in decimal digits. As in Confluent's registry, it is rounded to three decimal places. */
function normalizeNumber(text: string, budget: SchemaBudget): string {
  if (text.length > DIGITS_MAX || /^[1-9]\d*$/.test(text)) return text
  const [, sign, hex, octal, digits] = INTEGER.exec(text) ?? []
  if (sign !== undefined) return `${BigInt(digits ?? (hex ? `0x${hex}` : `0o${octal}`)) * (sign ? -1n : 1n)}`
  const [, decimal, suffix] = DECIMAL.exec(text) ?? []
  const double = Number(decimal)
  if (decimal === undefined || !Number.isFinite(double)) return text
  // Java reads the number into the narrowest type that keeps its digits: float, double or BigDecimal.
  const significant = decimal.replace(/[eE].*|\D/g, '').replace(/^0+|0+$/g, '').length
  const isFloat = suffix
    ? /f/i.test(suffix) && Number.isFinite(Math.fround(double))
    : shortestFloat(double) === double
  const value = isFloat ? Math.fround(double) : double
  let exact = Math.abs(value) < 1e12 && value !== 0 ? value.toFixed(70) : value
  if (!isFloat && !suffix && significant > double.toExponential().replace(/e.*|\D/g, '').length)
    exact = decimal
  threeDecimals ??= new Intl.NumberFormat('en-US', { useGrouping: false, roundingMode: 'halfEven' })
  const result = threeDecimals.format(exact as number)
  budget.spend(10 + (result.length >> 3))
  return result
}

/** Returns the number with the fewest digits that is the same float as `value`. */
function shortestFloat(value: number): number {
  const float = Math.fround(value)
  for (let digits = 1; digits < 9; digits++) {
    const candidate = Number(float.toPrecision(digits))
    if (Math.fround(candidate) === float) return candidate
  }
  return Number(float.toPrecision(9))
}
