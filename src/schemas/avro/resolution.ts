/**
 * Finds out whether a reader's schema can read all that a writer's can write: Avro's schema resolution.
 *
 * Each pair of named types is compared once. While a pair is being compared, it counts as compatible, which
 * ends recursion. Kinds are those of Confluent's registry. Where it only says that a union lacks a branch,
 * the path and the advice here name the cause inside that branch.
 */
import { addToList } from '../../base/collections/maps.ts'
import { cite, type SchemaBudget, type SchemaDifference } from '../format.ts'
import {
  type AvroEnum,
  type AvroField,
  type AvroNamedType,
  type AvroRecord,
  type AvroType,
  type AvroUnion,
  describeType,
  ELEMENT_KEYS,
  isNamedType,
} from './model.ts'

type Differences = readonly SchemaDifference[]

const NONE: Differences = []
const DIFFERENCES_MAX = 100
const SYMBOLS_SHOWN = 10

/** Returns why `reader` cannot read what `writer` writes. The advice says how to change the `newer` one. */
export function compareAvro(
  reader: AvroType,
  writer: AvroType,
  newer: 'reader' | 'writer',
  budget: SchemaBudget,
): SchemaDifference[] {
  const resolution = new Resolution(newer === 'reader', budget)
  const differences = resolution.compare(reader, writer, 0)
  return resolution.ambiguity ? [resolution.ambiguity] : differences.slice(0, DIFFERENCES_MAX)
}

class Resolution {
  /** A field that matches several fields of the writer. It fails the whole comparison, even in a union. */
  ambiguity: SchemaDifference | undefined
  readonly #isReaderNew: boolean
  readonly #budget: SchemaBudget
  readonly #results = new Map<AvroNamedType, Map<AvroNamedType, Differences>>()
  readonly #indexes = new Map<AvroUnion, Map<string, AvroType[]>>()
  readonly #path: (string | number)[] = []
  /** The reader's field that is being compared. */
  #field: AvroField | undefined

  constructor(isReaderNew: boolean, budget: SchemaBudget) {
    this.#isReaderNew = isReaderNew
    this.#budget = budget
  }

  compare(reader: AvroType, writer: AvroType, depth: number): Differences {
    this.#budget.spend()
    this.#budget.requireDepth(depth)
    if (writer.kind === 'union')
      return this.#each(writer.branches, branch => this.compare(reader, branch, depth))
    if (reader.kind === 'union') return this.#anyBranch(reader, writer, depth)
    if (reader.kind !== writer.kind)
      return isPromotion(reader, writer) ? NONE : this.#mismatch(reader, writer)
    if (isNamedType(reader)) return this.#once(reader, writer as AvroNamedType, depth)
    if (reader.kind !== 'array' && reader.kind !== 'map') return NONE
    this.#path.push(ELEMENT_KEYS[reader.kind])
    const differences = this.compare(reader.element, (writer as typeof reader).element, depth + 1)
    this.#path.pop()
    return differences
  }

  /** Returns the differences of all items, with the index of each item in their paths. */
  #each<Item>(items: readonly Item[], compare: (item: Item) => Differences): Differences {
    let all: Set<SchemaDifference> | undefined
    for (let index = 0; index < items.length && (all?.size ?? 0) < DIFFERENCES_MAX; index++) {
      this.#path.push(index)
      const differences = compare(items[index]!)
      this.#path.pop()
      if (differences.length === 0) continue
      this.#budget.spend(differences.length)
      all ??= new Set()
      for (const difference of differences) all.add(difference)
    }
    return all ? [...all] : NONE
  }

  #anyBranch(reader: AvroUnion, writer: AvroType, depth: number): Differences {
    if (!isNamedType(writer)) {
      this.#budget.spend(reader.branches.length >> 3)
      if (reader.branches.some(branch => isPromotion(branch, writer))) return NONE
    }
    let cause: SchemaDifference | undefined
    for (const branch of isNamedType(writer) ? this.#namesakes(reader, writer) : reader.branches) {
      if (branch.kind !== writer.kind) continue
      const differences = this.compare(branch, writer, depth)
      if (differences.length === 0) return NONE
      cause ??= differences[0]
    }
    if (cause) return [{ ...cause, kind: 'MISSING_UNION_BRANCH' }]
    const type = describeType(writer)
    return this.#found(
      'MISSING_UNION_BRANCH',
      `${this.#place()} can no longer be ${type}, which old data may contain: add ${type} to its union`,
      `${this.#place()} can now be ${type}, which old readers do not expect: remove ${type} from its type`,
    )
  }

  /** Returns the branches whose names match, the exact one first. Large unions need the index. */
  #namesakes(union: AvroUnion, { name }: AvroNamedType): readonly AvroType[] {
    let index = this.#indexes.get(union)
    if (!index) {
      index = new Map()
      this.#indexes.set(union, index)
      for (const branch of union.branches.filter(isNamedType)) {
        this.#budget.spend(2 + branch.aliases.length)
        for (const key of [branch.name.full, `*.${branch.name.short}`, ...aliasesOf(branch)])
          addToList(index, key, branch)
      }
    }
    const namesakes = (index.get(name.full) ?? []).concat(index.get(`*.${name.short}`) ?? [])
    this.#budget.spend(namesakes.length >> 5)
    return namesakes
  }

  #once(reader: AvroNamedType, writer: AvroNamedType, depth: number): Differences {
    const results = this.#results.getOrInsertComputed(reader, () => new Map())
    const known = results.get(writer)
    if (known) return known
    results.set(writer, NONE)
    const ofNames = this.#names(reader, writer)
    const ofContents = this.#contents(reader, writer, depth)
    const differences = ofNames.length === 0 ? ofContents : [...ofNames, ...ofContents]
    results.set(writer, differences)
    return differences
  }

  #names(reader: AvroNamedType, writer: AvroNamedType): Differences {
    this.#budget.spend(1 + reader.aliases.length)
    if (reader.name.short === writer.name.short || aliasesOf(reader).includes(writer.name.full)) return NONE
    const [ofReader, ofWriter] = [cite(reader.name.full), cite(writer.name.full)]
    const canAlias = writer.name.namespace || !reader.name.namespace
    return this.#found(
      'NAME_MISMATCH',
      `the ${describeType(writer)} is now called ${ofReader}: keep the name` +
        (canAlias ? `, or add ${ofWriter} to its aliases` : ''),
      `the ${describeType(reader)} is now called ${ofWriter}, which old readers do not know: keep the name`,
      'name',
    )
  }

  #contents(reader: AvroNamedType, writer: AvroNamedType, depth: number): Differences {
    if (reader.kind === 'enum') return this.#symbols(reader, writer as AvroEnum)
    if (reader.kind === 'record') return this.#fields(reader, writer as AvroRecord, depth)
    const { size } = writer as typeof reader
    if (size === reader.size) return NONE
    const advice = (before: number, now: number) =>
      `the size of the ${describeType(reader)} has changed from ${before} to ${now}: keep it at ${before}`
    return this.#found('FIXED_SIZE_MISMATCH', advice(size, reader.size), advice(reader.size, size), 'size')
  }

  #symbols(reader: AvroEnum, writer: AvroEnum): Differences {
    if (reader.default !== undefined) return NONE
    this.#budget.spend(writer.symbols.length)
    const missing = writer.symbols.filter(symbol => !reader.ordinals.has(symbol))
    if (missing.length === 0) return NONE
    const more = missing.length > SYMBOLS_SHOWN ? ` and ${missing.length - SYMBOLS_SHOWN} more` : ''
    const list = missing.slice(0, SYMBOLS_SHOWN).map(cite).join(', ') + more
    return this.#found(
      'MISSING_ENUM_SYMBOLS',
      `the ${describeType(reader)} lacks symbols that old data may contain: keep ${list}, or add a ` +
        'default to the enum',
      `the ${describeType(writer)} has symbols that old readers do not know: remove ${list}, ` +
        'or first register a version in which the enum has a default',
      'symbols',
    )
  }

  #fields(reader: AvroRecord, writer: AvroRecord, depth: number): Differences {
    const outer = this.#field
    this.#path.push('fields')
    const differences = this.#each(reader.fields, field => {
      this.#field = field
      const source = this.#sourceOf(field, writer)
      if (!source) return field.default === undefined ? this.#missing(field, reader) : NONE
      this.#path.push('type')
      const differences = this.compare(field.type, source.type, depth + 1)
      this.#path.pop()
      return differences
    })
    this.#path.pop()
    this.#field = outer
    return differences
  }

  /** Returns the writer's field that has the name of a reader's field, or one of its aliases. */
  #sourceOf(field: AvroField, writer: AvroRecord): AvroField | undefined {
    this.#budget.spend(1 + field.aliases.length)
    let source = writer.fieldsByName.get(field.name)
    for (const alias of field.aliases) {
      const other = writer.fieldsByName.get(alias)
      if (source && other && !this.ambiguity) {
        const problem = `${this.#place()} matches both ${cite(source.name)} and ${cite(alias)}`
        this.ambiguity = this.#found(
          'INCOMPATIBLE',
          `${problem} of the old schema: remove its alias ${cite(alias)}`,
          `in the old schema, ${problem} of the new one, because of an alias: rename ${cite(alias)}`,
        )[0]
      }
      source ??= other
    }
    return source
  }

  #missing(field: AvroField, reader: AvroRecord): Differences {
    // An enum's own default does not help here, but Confluent reports such a field under another kind.
    const hasEnumDefault = field.type.kind === 'enum' && field.type.default !== undefined
    const place = `${this.#place()} of ${cite(reader.name.full)}`
    return this.#found(
      hasEnumDefault ? 'TYPE_MISMATCH' : 'READER_FIELD_MISSING_DEFAULT_VALUE',
      `add a default to ${place}, because old data lacks this field`,
      `keep ${place}, because old readers need it, or first register a version in which it has a default`,
    )
  }

  #mismatch(reader: AvroType, writer: AvroType): Differences {
    const [place, ofReader, ofWriter] = [this.#place(), describeType(reader), describeType(writer)]
    return this.#found(
      'TYPE_MISMATCH',
      `${place} is now ${ofReader}, but old data may contain ${ofWriter}: keep the type, or use a ` +
        'union of both',
      `${place} can now be ${ofWriter}, but old readers expect ${ofReader}: keep the type`,
    )
  }

  #place(): string {
    const owner = this.#field ? `the field ${cite(this.#field.name)}` : 'the schema'
    const last = this.#path.findLast(step => typeof step === 'string')
    if (last === 'items') return `an item in ${owner}`
    return last === 'values' ? `a value in ${owner}` : owner
  }

  #found(kind: string, forNewReader: string, forNewWriter: string, ...last: string[]): Differences {
    this.#budget.spend(4 + (this.#path.length >> 2))
    const path = `/${[...this.#path, ...last].join('/')}`
    return [{ kind, path, advice: this.#isReaderNew ? forNewReader : forNewWriter }]
  }
}

/** Returns the full names of the aliases that count. In Java, none can leave a namespace for the null one. */
function aliasesOf({ name, aliases }: AvroNamedType): string[] {
  return aliases.filter(alias => alias.namespace || !name.namespace).map(alias => alias.full)
}

/** Returns whether a primitive type can read another one. */
function isPromotion({ kind: reader }: AvroType, { kind: writer }: AvroType): boolean {
  if (reader === 'double') return writer === 'float' || writer === 'long' || writer === 'int'
  if (reader === 'float') return writer === 'long' || writer === 'int'
  if (reader === 'long') return writer === 'int'
  return (reader === 'bytes' && writer === 'string') || (reader === 'string' && writer === 'bytes')
}
