/**
 * Finds why a reader cannot read what a writer writes, by the rules of Confluent's registry.
 *
 * Messages are paired by name, fields by number, and oneofs by name. Enums, groups, extensions, options and
 * services are never compared. An imported message counts only if a field uses it. Each pair of these is
 * compared once, from a queue, so neither diamonds nor long chains of messages cost more than their size.
 */
import type { SchemaBudget, SchemaDifference } from '../format.ts'
import { isMapEntry, type SymbolTable, type TypeDeclaration } from './symbol-table.ts'
import {
  type ProtoField,
  type ProtoFile,
  type ProtoMessage,
  type ProtoOneof,
  qualify,
  SCALARS,
} from './syntax-tree.ts'

export interface LinkedFile {
  readonly file: ProtoFile
  readonly symbols: SymbolTable
}

const DIFFERENCES_MAX = 100

/** A message, or a file, in both schemas. */
interface Place {
  /** The name without the package, which is empty for a file. */
  readonly name: string
  readonly readerScope: string
  readonly writerScope: string
}

/** Two messages, of which at least one is imported, and the pair whose field has led to them. */
interface Pair {
  readonly reader: TypeDeclaration
  readonly writer: TypeDeclaration
  /** Whether the writer's message was being compared already. Only its nested messages count then. */
  readonly isOpen: boolean
  readonly parent: Pair | undefined
}

/** A field's type, in which the entry message of a map is the map. */
interface FieldType {
  readonly keyType: string | undefined
  readonly name: string
  readonly declaration: TypeDeclaration | undefined
  /** The family of a scalar or an enum. A message has none. */
  readonly family: string | undefined
}

export function compareProto(
  reader: LinkedFile,
  writer: LinkedFile,
  newer: 'reader' | 'writer',
  budget: SchemaBudget,
): SchemaDifference[] {
  return new Comparison(reader, writer, newer === 'reader', budget).run()
}

class Comparison {
  readonly #reader: LinkedFile
  readonly #writer: LinkedFile
  readonly #isReaderNew: boolean
  readonly #budget: SchemaBudget
  readonly #differences: SchemaDifference[] = []
  /** The number of differences, including those beyond `DIFFERENCES_MAX`. */
  #count = 0
  /** The writer's messages that are being compared. Confluent's registry skips their fields if they recur. */
  readonly #open = new Set<ProtoMessage>()
  /** The pairs so far, by the writer's and then by the reader's message. */
  readonly #visited = new Map<TypeDeclaration, Map<TypeDeclaration, Pair>>()
  /** The pairs of imported messages that wait, while one of them is compared. */
  readonly #queue: Pair[] = []
  #current: Pair | undefined

  constructor(reader: LinkedFile, writer: LinkedFile, isReaderNew: boolean, budget: SchemaBudget) {
    this.#reader = reader
    this.#writer = writer
    this.#isReaderNew = isReaderNew
    this.#budget = budget
  }

  run(): SchemaDifference[] {
    const [reader, writer] = [this.#reader.file, this.#writer.file]
    const place = { name: '', readerScope: reader.package, writerScope: writer.package }
    if (reader.package !== writer.package) {
      const old = this.#isReaderNew ? writer.package : reader.package
      this.#report(
        'PACKAGE_CHANGED',
        place,
        '',
        old ? `change the package back to \`${old}\`` : 'remove the package',
      )
    }
    this.#nested(reader.messages, writer.messages, place)
    return this.#differences
  }

  #nested(readers: ProtoMessage[], writers: ProtoMessage[], outer: Place): void {
    if (writers.length === 0) return
    const readersByName = this.#index(readers, 'name')
    for (const [name, writer] of this.#index(writers, 'name')) {
      const reader = readersByName.get(name)
      const place = placeInside(outer, name)
      if (reader) this.#message(reader, writer, place)
      else if (!isMapEntry(writer)) {
        const advice = this.#isReaderNew
          ? `keep the message \`${place.name}\`, because old records may be of this type`
          : `move the new message \`${place.name}\` to a schema of its own, because the old schema cannot read it`
        this.#report('MESSAGE_REMOVED', place, '', advice)
      }
    }
  }

  #message(reader: ProtoMessage, writer: ProtoMessage, place: Place, isOpen = this.#open.has(writer)): void {
    if (!isOpen) {
      this.#open.add(writer)
      this.#fields(reader, writer, place)
    }
    this.#nested(reader.messages, writer.messages, place)
    if (!isOpen) this.#open.delete(writer)
  }

  #fields(reader: ProtoMessage, writer: ProtoMessage, place: Place): void {
    const [readerFields, writerFields] = [
      this.#index(reader.fields, 'number'),
      this.#index(writer.fields, 'number'),
    ]
    if (reader.oneofs.length > 0) this.#oneofs(reader.oneofs, writer.oneofs, writerFields, place)
    for (const [number, field] of writerFields) {
      const other = readerFields.get(number)
      if (other) this.#field(other, field, place, '')
      else if (field.label === 'required')
        this.#required('REQUIRED_FIELD_REMOVED', field, !this.#isReaderNew, place)
    }
    for (const [number, field] of readerFields)
      if (field.label === 'required' && !writerFields.has(number))
        this.#required('REQUIRED_FIELD_ADDED', field, this.#isReaderNew, place)
  }

  #required(kind: string, field: ProtoField, isNew: boolean, place: Place): void {
    const advice = isNew
      ? `make the new field ${describe(field, place)} optional, because the old schema does not have it`
      : `keep the required field ${describe(field, place)}`
    this.#report(kind, place, `${field.number}`, advice)
  }

  /** Compares oneofs. Takes the fields that the reader has in one out of `writerFields`, uncompared. */
  #oneofs(
    readers: ProtoOneof[],
    writers: ProtoOneof[],
    writerFields: Map<number, ProtoField>,
    place: Place,
  ): void {
    const inOneofs = this.#index(
      writers.flatMap(({ fields }) => fields),
      'number',
    )
    for (const { name, fields } of readers) {
      this.#budget.spend(1 + fields.length)
      const moved = new Set(fields.filter(({ number }) => writerFields.delete(number)))
      const hasOthers = fields.some(field => !moved.has(field) && inOneofs.has(field.number))
      if (moved.size === 0 || (moved.size === 1 && !hasOthers)) continue
      const kind = moved.size > 1 ? 'MULTIPLE_FIELDS_MOVED_TO_ONEOF' : 'FIELD_MOVED_TO_EXISTING_ONEOF'
      const names = [...moved]
        .slice(0, 10)
        .map(field => `\`${field.name}\``)
        .join(', ')
      const oneof = `the oneof \`${place.name}.${name}\``
      const advice = this.#isReaderNew
        ? `keep ${names} outside of ${oneof}, because an old record may set several of its fields`
        : `keep ${names} in ${oneof}, because the old schema reads only one of its fields`
      this.#report(kind, place, name, advice)
    }
    const readersByName = this.#index(readers, 'name')
    for (const [name, writer] of this.#index(writers, 'name')) {
      const reader = readersByName.get(name)
      if (reader === undefined) continue
      const readerFields = this.#index(reader.fields, 'number')
      for (const [number, field] of this.#index(writer.fields, 'number')) {
        const other = readerFields.get(number)
        if (other) this.#field(other, field, place, `${name}/`)
        else {
          const advice = this.#isReaderNew
            ? `keep the field ${describe(field, place)} in the oneof \`${name}\``
            : `take the field ${describe(field, place)} out of the oneof \`${name}\`, where the old schema does not have it`
          this.#report('ONEOF_FIELD_REMOVED', place, `${name}/${number}`, advice)
        }
      }
    }
  }

  #field(reader: ProtoField, writer: ProtoField, place: Place, oneof: string): void {
    const isSameScalar =
      reader.type === writer.type && SCALARS.has(reader.type) && reader.keyType === writer.keyType
    if (isSameScalar && reader.label === writer.label) return
    const a = this.#typeOf(reader, this.#reader, place.readerScope)
    const b = this.#typeOf(writer, this.#writer, place.writerScope)
    const [now, old, oldType] = this.#isReaderNew ? [reader, writer, b] : [writer, reader, a]
    const report = (kind: string, advice?: string) => {
      const type = oldType.keyType ? `map<${oldType.keyType}, ${oldType.name}>` : oldType.name
      advice ??= `change the type of ${describe(now, place)} back to \`${type}\`, or give the field a new number`
      this.#report(kind, place, oneof + reader.number, advice)
    }
    if (a.keyType && b.keyType && SCALARS.get(a.keyType) !== SCALARS.get(b.keyType))
      report('FIELD_SCALAR_KIND_CHANGED')
    if (!a.keyType !== !b.keyType || !a.family !== !b.family) report('FIELD_KIND_CHANGED')
    else if (a.family !== b.family) report('FIELD_SCALAR_KIND_CHANGED')
    else if (a.family) {
      const isRelabeled = !a.keyType && reader.label && writer.label && reader.label !== writer.label
      if (isRelabeled && a.family !== 'string')
        report(
          'FIELD_NUMERIC_LABEL_CHANGED',
          `make ${describe(now, place)} ${old.label} again, or give the field a new number`,
        )
    } else if (!a.declaration || !b.declaration) {
      if (a.name !== b.name) report('FIELD_NAMED_TYPE_CHANGED')
    } else if (localName(a.declaration) !== localName(b.declaration)) report('FIELD_NAMED_TYPE_CHANGED')
    else if (!this.#areImportsCompatible(a.declaration, b.declaration)) {
      const advice = `undo the changes in the imported type \`${oldType.name}\`, or give ${describe(now, place)} a new number`
      report('FIELD_NAMED_TYPE_CHANGED', advice)
    }
  }

  #typeOf({ keyType, type }: ProtoField, { symbols }: LinkedFile, scope: string): FieldType {
    const find = (name: string) => (SCALARS.has(name) ? undefined : symbols.type(name, scope, this.#budget))
    let declaration = find(type)
    if (!keyType && declaration?.entry) {
      ;({ keyType, type } = declaration.entry)
      declaration = find(type)
    }
    const family = SCALARS.get(declaration?.node.kind === 'enum' ? 'int32' : type)
    return { keyType, name: type, declaration, family }
  }

  /**
   * Compares two messages and all that they use, unless both are in the files themselves. Returns false if
   * this has found a difference. A pair that comes up meanwhile counts for the field that began the search.
   */
  #areImportsCompatible(reader: TypeDeclaration, writer: TypeDeclaration): boolean {
    if (reader === writer || (reader.file === this.#reader.file && writer.file === this.#writer.file))
      return true
    const pairs = this.#visited.get(writer)
    const earlier = pairs?.get(reader)
    if (earlier && !earlier.isOpen) return true
    const isOpen =
      this.#open.has(writer.node as ProtoMessage) || (pairs !== undefined && this.#isOnPath(writer))
    if (earlier && isOpen) return true
    const pair = { reader, writer, isOpen, parent: this.#current }
    this.#visited.set(writer, (pairs ?? new Map()).set(reader, pair))
    this.#queue.push(pair)
    if (this.#current) return true
    const count = this.#count
    for (this.#current of this.#queue) {
      const { reader, writer, isOpen } = this.#current
      const place = { name: localName(reader), readerScope: reader.fullName, writerScope: writer.fullName }
      this.#message(reader.node as ProtoMessage, writer.node as ProtoMessage, place, isOpen)
    }
    this.#current = undefined
    this.#queue.length = 0
    return this.#count === count
  }

  /** Returns whether the search has come through a message of the writer, which is then open too. */
  #isOnPath(writer: TypeDeclaration): boolean {
    for (let pair = this.#current; pair; pair = pair.parent) {
      this.#budget.spend()
      if (pair.writer === writer) return true
    }
    return false
  }

  /** Returns items by one of their properties. Of two items with the same value, the last one counts. */
  #index<T, Key extends keyof T>(items: T[], key: Key): Map<T[Key], T> {
    this.#budget.spend(1 + items.length)
    const index = new Map<T[Key], T>()
    for (const item of items) index.set(item[key], item)
    return index
  }

  #report(kind: string, place: Place, member: string, advice: string): void {
    if (++this.#count > DIFFERENCES_MAX) return
    this.#budget.spend(advice.length >> 4)
    const path = `#/${place.name.replaceAll('.', '/')}${member && `/${member}`}`
    this.#differences.push({ kind, path, advice })
  }
}

function placeInside(outer: Place, name: string): Place {
  return {
    name: qualify(outer.name, name),
    readerScope: qualify(outer.readerScope, name),
    writerScope: qualify(outer.writerScope, name),
  }
}

function localName({ fullName, file }: TypeDeclaration): string {
  return file.package ? fullName.slice(file.package.length + 1) : fullName
}

function describe(field: ProtoField, place: Place): string {
  return `\`${place.name}.${field.name}\` (number ${field.number})`
}
