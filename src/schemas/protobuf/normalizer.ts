/**
 * Rewrites a file into the form of `normalize=true`. Types get their full names, entry messages become maps,
 * and all is sorted whose order means nothing. Messages keep their order, because records name them by index.
 *
 * This is also where a file is checked: it is valid if its names can be resolved.
 */
import { type Budget, SchemaError } from '../format.ts'
import { compareText, OptionNormalizer } from './option-normalizer.ts'
import { isMapEntry, type SymbolTable, type TypeDeclaration } from './symbol-table.ts'
import {
  type Enum,
  type Extend,
  type Field,
  type Group,
  isMapKey,
  type Message,
  type MethodType,
  type ProtoFile,
  qualify,
  type Range,
  type Reserved,
  SCALARS,
  type Service,
} from './syntax-tree.ts'

/** Throws a `SchemaError` if the file uses a type that `symbols` does not have. */
export function normalize(file: ProtoFile, symbols: SymbolTable, budget: Budget): ProtoFile {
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
  readonly #budget: Budget
  readonly #options: OptionNormalizer

  constructor(name: string, symbols: SymbolTable, budget: Budget) {
    this.#name = name
    this.#symbols = symbols
    this.#budget = budget
    this.#options = new OptionNormalizer(name, symbols, budget)
  }

  declarations(parent: ProtoFile | Message): Pick<Message, 'options' | 'messages' | 'enums' | 'extends'> {
    const inside = ({ name }: Message | Enum) =>
      new Scope(qualify(this.#name, name), this.#symbols, this.#budget)
    return {
      options: this.#options.normalize(parent.options),
      messages: parent.messages.filter(one => !isMapEntry(one)).map(one => inside(one).#message(one)),
      enums: parent.enums.map(one => inside(one).#enum(one)),
      extends: this.#extends(parent.extends),
    }
  }

  service({ name, options, methods }: Service): Service {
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

  #message(message: Message): Message {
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

  #enum(node: Enum): Enum {
    const values = node.values.map(value => ({ ...value, options: this.#options.normalize(value.options) }))
    return {
      ...node,
      reserved: normalizeReserved(node.reserved),
      options: this.#options.normalize(node.options),
      values: values.sort((a, b) => byNumber(a, b) || compareText(a.name, b.name)),
    }
  }

  #extends(list: Extend[]): Extend[] {
    if (list.length === 0) return list
    const filled = list.filter(({ fields }) => fields.length > 0)
    const groups = Map.groupBy(filled, ({ extendee, fields }) => this.#resolve(extendee, fields[0]!.name))
    return Array.from(groups, ([{ fullName }, group]) => ({
      extendee: `.${fullName}`,
      fields: this.#fields(group.flatMap(({ fields }) => fields)),
    }))
  }

  #groups(groups: Group[]): Group[] {
    return groups.map(group => ({ ...group, fields: this.#fields(group.fields) })).sort(byNumber)
  }

  #fields(fields: Field[]): Field[] {
    return fields.map(field => this.#field(field)).sort(byNumber)
  }

  #field({ label, keyType, type, name, number, options }: Field): Field {
    if (!keyType && !SCALARS.has(type)) {
      const { fullName, entry } = this.#resolve(type, name)
      if (entry && !(isMapKey(entry.keyType) && entry.type))
        throw new SchemaError(
          `the map entry \`${fullName}\` needs a \`value\`, and an integer, bool or string \`key\``,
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

function shortest({ first, last }: Range): Range {
  return { first, last: last === first ? undefined : last }
}

/** Returns one statement for each item: numbers first, then names. */
function normalizeReserved(statements: Reserved[][]): Reserved[][] {
  if (statements.length === 0) return statements
  const items = statements.flat()
  const ranges = items.filter(item => typeof item !== 'string')
  ranges.sort((a, b) => a.first - b.first || compareText(`${a.last ?? ''}`, `${b.last ?? ''}`))
  return [...ranges.map(shortest), ...items.filter(item => typeof item === 'string').sort()].map(item => [
    item,
  ])
}
