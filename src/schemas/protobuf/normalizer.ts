/**
 * Rewrites a file into the form of `normalize=true`. Types get their full names, entry messages become maps,
 * and all is sorted whose order means nothing. Messages keep their order, because records name them by index.
 *
 * This is also where a file is checked: it is valid if its names can be resolved.
 */
import { type SchemaBudget, SchemaError } from '../format.ts'
import { compareText, OptionNormalizer } from './option-normalizer.ts'
import { isMapEntry, type SymbolTable, type TypeDeclaration } from './symbol-table.ts'
import {
  isMapKey,
  type MethodType,
  type ProtoEnum,
  type ProtoExtend,
  type ProtoField,
  type ProtoFile,
  type ProtoGroup,
  type ProtoMessage,
  type ProtoRange,
  type ProtoReserved,
  type ProtoService,
  qualify,
  SCALARS,
} from './syntax-tree.ts'

/** Throws a `SchemaError` if the file uses a type that `symbols` does not have. */
export function normalizeProto(file: ProtoFile, symbols: SymbolTable, budget: SchemaBudget): ProtoFile {
  const scope = new Scope(file.package, symbols, budget)
  return {
    syntax: file.syntax === 'proto3' ? 'proto3' : undefined,
    package: file.package,
    imports: [...new Set(file.imports)].sort(),
    publicImports: [...new Set(file.publicImports)].sort(),
    ...scope.declarations(file),
    services: file.services.map(service => scope.service(service)),
  }
}

/** Normalizes what is declared in one package, message or enum. */
class Scope {
  readonly #name: string
  readonly #symbols: SymbolTable
  readonly #budget: SchemaBudget
  readonly #options: OptionNormalizer

  constructor(name: string, symbols: SymbolTable, budget: SchemaBudget) {
    this.#name = name
    this.#symbols = symbols
    this.#budget = budget
    this.#options = new OptionNormalizer(name, symbols, budget)
  }

  declarations(
    parent: ProtoFile | ProtoMessage,
  ): Pick<ProtoMessage, 'options' | 'messages' | 'enums' | 'extends'> {
    const inside = ({ name }: ProtoMessage | ProtoEnum) =>
      new Scope(qualify(this.#name, name), this.#symbols, this.#budget)
    return {
      options: this.#options.normalize(parent.options),
      messages: parent.messages.filter(one => !isMapEntry(one)).map(one => inside(one).#message(one)),
      enums: parent.enums.map(one => inside(one).#enum(one)),
      extends: this.#extends(parent.extends),
    }
  }

  service({ name, options, methods }: ProtoService): ProtoService {
    const typeOf = ({ type, isStream }: MethodType) => ({
      type: `.${this.#resolve(type, name).fullName}`,
      isStream,
    })
    return {
      name,
      options: this.#options.normalize(options),
      methods: methods.map(method => ({
        name: method.name,
        input: typeOf(method.input),
        output: typeOf(method.output),
        options: this.#options.normalize(method.options),
      })),
    }
  }

  #message(message: ProtoMessage): ProtoMessage {
    const oneofs = message.oneofs
      .filter(({ fields }) => fields.length > 0)
      .map(({ name, options, fields, groups }) => ({
        name,
        options: this.#options.normalize(options),
        fields: this.#fields(fields),
        groups: this.#groups(groups),
      }))
    const extensions = message.extensions.flatMap(({ ranges, options }) =>
      ranges.map(range => ({ ranges: [shortest(range)], options: this.#options.normalize(options) })),
    )
    return {
      kind: 'message',
      name: message.name,
      reserved: normalizeReserved(message.reserved),
      fields: this.#fields(message.fields),
      oneofs: oneofs.sort((a, b) => byNumber(a.fields[0]!, b.fields[0]!)),
      groups: this.#groups(message.groups),
      extensions: extensions.sort((a, b) => a.ranges[0]!.first - b.ranges[0]!.first),
      ...this.declarations(message),
    }
  }

  #enum(node: ProtoEnum): ProtoEnum {
    const values = node.values.map(value => ({ ...value, options: this.#options.normalize(value.options) }))
    return {
      ...node,
      reserved: normalizeReserved(node.reserved),
      options: this.#options.normalize(node.options),
      values: values.sort((a, b) => byNumber(a, b) || compareText(a.name, b.name)),
    }
  }

  #extends(list: ProtoExtend[]): ProtoExtend[] {
    if (list.length === 0) return list
    const filled = list.filter(({ fields }) => fields.length > 0)
    const groups = Map.groupBy(filled, ({ extendee, fields }) => this.#resolve(extendee, fields[0]!.name))
    return Array.from(groups, ([{ fullName }, group]) => ({
      extendee: `.${fullName}`,
      fields: this.#fields(group.flatMap(({ fields }) => fields)),
    }))
  }

  #groups(groups: ProtoGroup[]): ProtoGroup[] {
    return groups.map(group => ({ ...group, fields: this.#fields(group.fields) })).sort(byNumber)
  }

  #fields(fields: ProtoField[]): ProtoField[] {
    return fields.map(field => this.#field(field)).sort(byNumber)
  }

  #field({ label, keyType, type, name, number, options }: ProtoField): ProtoField {
    if (!keyType && !SCALARS.has(type)) {
      const { fullName, entry } = this.#resolve(type, name)
      if (entry && !(isMapKey(entry.keyType) && entry.type))
        throw new SchemaError(
          `the map entry \`${fullName}\` requires a \`value\`, and an integer, bool or string \`key\``,
        )
      keyType = entry?.keyType
      type = entry?.type ?? `.${fullName}`
    }
    if (keyType && !SCALARS.has(type)) {
      // Confluent's registry accepts a map whose values have an unknown type.
      const found = this.#symbols.type(type, this.#name, this.#budget)
      if (found) type = `.${found.fullName}`
    }
    options = this.#options.normalize(options)
    return { label: keyType ? undefined : label, keyType, type, name, number, options }
  }

  #resolve(type: string, user: string): TypeDeclaration {
    const found = this.#symbols.type(type, this.#name, this.#budget)
    if (found) return found
    throw new SchemaError(
      `\`${qualify(this.#name, user)}\` uses the unknown type \`${type}\`; define it, or add its file to the references`,
    )
  }
}

function byNumber(a: { number: number }, b: { number: number }): number {
  return a.number - b.number
}

function shortest({ first, last }: ProtoRange): ProtoRange {
  return { first, last: last === first ? undefined : last }
}

/** Returns one statement for each item: numbers first, then names. */
function normalizeReserved(statements: ProtoReserved[][]): ProtoReserved[][] {
  if (statements.length === 0) return statements
  const items = statements.flat()
  const ranges = items.filter(item => typeof item !== 'string')
  ranges.sort((a, b) => a.first - b.first || compareText(`${a.last ?? ''}`, `${b.last ?? ''}`))
  return [...ranges.map(shortest), ...items.filter(item => typeof item === 'string').sort()].map(item => [
    item,
  ])
}
