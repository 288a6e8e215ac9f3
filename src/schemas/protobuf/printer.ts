/**
 * Prints a syntax tree as the text that Confluent's registry stores, byte for byte: the GUID of a schema is a
 * hash of this text. So even the spaces in the empty lines of nested blocks count.
 */
import { ESCAPES } from './scanner.ts'
import {
  FIELD_NUMBER_MAX,
  type MethodType,
  type OptionValue,
  type ProtoEnum,
  type ProtoExtend,
  type ProtoField,
  type ProtoFile,
  type ProtoGroup,
  type ProtoMessage,
  type ProtoOneof,
  type ProtoOption,
  type ProtoReserved,
  type ProtoService,
} from './syntax-tree.ts'

const LETTERS = new Map(Array.from(ESCAPES, ([letter, char]) => [char, letter]))

/** Returns a string in quotes, with escape sequences. */
export function quoteProto(text: string): string {
  return `"${text.replace(/[\x07-\r\\'"]/g, char => `\\${LETTERS.get(char) ?? char}`)}"`
}

/** With `omitsExtensions`, the text has no extensions, and no custom options but those of Confluent. */
export function printProto(file: ProtoFile, omitsExtensions = false): string {
  return new Printer(omitsExtensions).file(file)
}

/** Prints the parts of a block that an empty line separates. */
type Section = () => void

class Printer {
  readonly #omitsExtensions: boolean
  readonly #parts: string[] = []
  #indent = ''

  constructor(omitsExtensions: boolean) {
    this.#omitsExtensions = omitsExtensions
  }

  file(file: ProtoFile): string {
    if (file.syntax) this.#line(`syntax = "${file.syntax}";`)
    if (file.package) this.#line(`package ${file.package};`)
    const imports = () => {
      for (const path of file.imports) this.#line(`import "${path}";`)
      for (const path of file.publicImports) this.#line(`import public "${path}";`)
    }
    this.#sections('\n', '\n', [
      imports,
      () => this.#options(file.options),
      () => this.#types(file),
      () => this.#extends(file.extends),
      () => this.#services(file.services),
    ])
    return this.#parts.join('')
  }

  #types({ messages, enums }: ProtoFile | ProtoMessage): void {
    for (const message of messages) this.#message(message)
    for (const node of enums) this.#enum(node)
  }

  #message(message: ProtoMessage): void {
    const extensions = () => {
      for (const { ranges, options } of this.#omitsExtensions ? [] : message.extensions)
        this.#line(`extensions ${ranges.map(printReserved).join(', ')}${this.#optionList(options)};`)
    }
    this.#block(`message ${message.name}`, [
      () => this.#reserved(message.reserved),
      () => this.#options(message.options),
      () => this.#fields(message.fields),
      () => this.#oneofs(message.oneofs),
      () => this.#groups(message.groups),
      extensions,
      () => this.#extends(message.extends),
      () => this.#types(message),
    ])
  }

  #enum(node: ProtoEnum): void {
    const body = () => {
      this.#reserved(node.reserved)
      this.#options(node.options)
      for (const { name, number, options } of node.values)
        this.#line(`${name} = ${number}${this.#optionList(options)};`)
    }
    this.#block(`enum ${node.name}`, [body])
  }

  #oneofs(oneofs: ProtoOneof[]): void {
    for (const { name, options, fields, groups } of oneofs)
      this.#block(`oneof ${name}`, [
        () => this.#options(options),
        () => this.#fields(fields),
        () => this.#groups(groups),
      ])
  }

  #groups(groups: ProtoGroup[]): void {
    for (const { label, name, number, fields } of groups)
      this.#block(`${label ? `${label} ` : ''}group ${name} = ${number}`, [() => this.#fields(fields)])
  }

  #extends(list: ProtoExtend[]): void {
    for (const { extendee, fields } of this.#omitsExtensions ? [] : list)
      this.#block(`extend ${extendee}`, [() => this.#fields(fields)])
  }

  #services(services: ProtoService[]): void {
    const typeOf = ({ type, isStream }: MethodType) => `(${isStream ? 'stream ' : ''}${type})`
    for (const service of services) {
      const methods = () => {
        for (const { name, input, output, options } of service.methods) {
          const head = `rpc ${name} ${typeOf(input)} returns ${typeOf(output)}`
          if (this.#shown(options).length === 0) this.#line(`${head};`)
          else this.#block(head, [() => this.#options(options)], '};')
        }
      }
      this.#block(`service ${service.name}`, [() => this.#options(service.options), methods])
    }
  }

  #fields(fields: ProtoField[]): void {
    for (const { label, keyType, type, name, number, options } of fields) {
      const head = (label ? `${label} ` : '') + (keyType ? `map<${keyType}, ${type}>` : type)
      this.#line(`${head} ${name} = ${number}${this.#optionList(options)};`)
    }
  }

  #reserved(statements: ProtoReserved[][]): void {
    for (const items of statements) this.#line(`reserved ${items.map(printReserved).join(', ')};`)
  }

  #options(options: ProtoOption[]): void {
    for (const option of this.#shown(options)) this.#line(`option ${printOption(option, this.#indent)};`)
  }

  #optionList(options: ProtoOption[]): string {
    const shown = this.#shown(options)
    return shown.length === 0 ? '' : ` ${printShortList(shown, this.#indent, printOption)}`
  }

  #shown(options: ProtoOption[]): ProtoOption[] {
    if (!this.#omitsExtensions) return options
    return options.filter(({ name, isCustom }) => !isCustom || name.startsWith('confluent.'))
  }

  #block(head: string, sections: Section[], close = '}'): void {
    const outer = this.#indent
    this.#parts.push(`${outer}${head} {`)
    this.#indent = `${outer}  `
    const isEmpty = !this.#sections('\n', `${outer}\n`, sections)
    this.#indent = outer
    this.#parts.push(`${isEmpty ? '' : outer}${close}\n`)
  }

  /** Prints `first` or `between` before each section that is not empty, and returns whether there was one. */
  #sections(first: string, between: string, sections: Section[]): boolean {
    const start = this.#parts.length
    for (const section of sections) {
      const length = this.#parts.push(this.#parts.length === start ? first : between)
      section()
      if (this.#parts.length === length) this.#parts.pop()
    }
    return this.#parts.length > start
  }

  #line(text: string): void {
    this.#parts.push(`${this.#indent}${text}\n`)
  }
}

function printReserved(item: ProtoReserved): string {
  if (typeof item === 'string') return `"${item}"`
  const { first, last } = item
  return last === undefined ? `${first}` : `${first} to ${last < FIELD_NUMBER_MAX ? last : 'max'}`
}

function printOption({ name, isCustom, path, value }: ProtoOption, indent: string): string {
  const text =
    value.kind === 'list' ? printShortList(value.items, indent, printValue) : printValue(value, indent)
  return `${[isCustom ? `(${name})` : name, ...path].join('.')} = ${text}`
}

function printValue(value: OptionValue, indent: string): string {
  if (value.kind === 'list') return `[${printLines(value.items, indent, printValue)}]`
  if (value.kind !== 'message') return value.kind === 'string' ? quoteProto(value.text) : value.text
  return `{${printLines([...value.members], indent, ([name, one], inner) => `${name}: ${printValue(one, inner)}`)}}`
}

type Print<T> = (item: T, indent: string) => string

/** Prints a list in which a single item stays on the line of the bracket. */
function printShortList<T>(items: T[], indent: string, print: Print<T>): string {
  return `[${items.length === 1 ? print(items[0]!, indent) : printLines(items, indent, print)}]`
}

function printLines<T>(items: T[], indent: string, print: Print<T>): string {
  const inner = `${indent}  `
  // Unlike `join`, adding strings does not copy the text of the inner levels again at each outer one.
  let text = ''
  for (const item of items) text += `${text && ','}\n${inner}${print(item, inner)}`
  return `${text}\n${indent}`
}
