/**
 * Parses the text of a `.proto` file, in the syntax proto2 or proto3. It resolves no names.
 *
 * Invariants:
 * - What it accepts can be printed and parsed again.
 * - It takes a step for each statement and each value, and more where they are nested deeply. So the budget
 *   also bounds the printed text, with its indentation.
 */
import type { SchemaBudget } from '../format.ts'
import { isWord, ProtoScanner } from './scanner.ts'
import {
  FIELD_NUMBER_MAX,
  isMapKey,
  type MethodType,
  type OptionValue,
  optionItemsOf,
  type ProtoEnum,
  type ProtoExtend,
  type ProtoField,
  type ProtoFile,
  type ProtoGroup,
  type ProtoLabel,
  type ProtoMessage,
  type ProtoOneof,
  type ProtoOption,
  type ProtoRange,
  type ProtoReserved,
  type ProtoService,
  SCALARS,
} from './syntax-tree.ts'

export const NO_EDITIONS = 'editions are not supported; use the syntax proto2 or proto3'

/** Throws a `SchemaError` with the line and the column of the first fault. */
export function parseProto(text: string, budget: SchemaBudget): ProtoFile {
  return new Parser(text, budget).file()
}

class Parser {
  readonly #scanner: ProtoScanner
  readonly #budget: SchemaBudget
  #syntax: ProtoFile['syntax']
  #depth = 0

  constructor(text: string, budget: SchemaBudget) {
    this.#scanner = new ProtoScanner(text)
    this.#budget = budget
    budget.spend(text.length >> 4)
  }

  file(): ProtoFile {
    const scanner: ProtoScanner = this.#scanner
    const lists = { imports: [], publicImports: [], options: [], extends: [], services: [] }
    const file: ProtoFile = { syntax: undefined, package: '', messages: [], enums: [], ...lists }
    const [types, services] = [new Set<string>(), new Set<string>()]
    for (let isFirst = true; scanner.peek() !== ''; isFirst = false) {
      if (scanner.accept(';')) continue
      this.#step()
      const word = scanner.word('a declaration')
      if (word === 'message') file.messages.push(this.#message(this.#newName(types)))
      else if (word === 'enum') file.enums.push(this.#enum(this.#newName(types)))
      else if (word === 'service') file.services.push(this.#service(this.#newName(services)))
      else if (word === 'extend') file.extends.push(this.#extend())
      else if (word === 'option') file.options.push(this.#optionStatement())
      else if (word === 'import') this.#import(file)
      else if (word === 'package') file.package = this.#ended(scanner.word('the package name'))
      else if (word === 'syntax' && isFirst) file.syntax = this.#syntax = this.#syntaxStatement()
      else if (word === 'syntax') scanner.fail('"syntax" must be the first statement')
      else if (word === 'edition') scanner.fail(NO_EDITIONS)
      else scanner.fail(`expected a declaration such as "message", but found "${word.slice(0, 40)}"`)
    }
    return file
  }

  #syntaxStatement(): 'proto2' | 'proto3' {
    this.#scanner.expect('=')
    const syntax = this.#scanner.string()
    if (syntax === 'proto2' || syntax === 'proto3') return this.#ended(syntax)
    return this.#scanner.fail('the syntax must be "proto2" or "proto3"')
  }

  #import(file: ProtoFile): void {
    const next = () => (this.#scanner.isAtString ? this.#scanner.string() : this.#scanner.word('a file name'))
    const first = next()
    const written = first === 'public' || first === 'weak' ? next() : first
    const parts = written.split(/[/\\]/).filter(part => part !== '' && part !== '.')
    const path = this.#ended(this.#plain((/^[/\\]/.test(written) ? '/' : '') + parts.join('/') || '.'))
    if (first === 'public') file.publicImports.push(path)
    else if (first !== 'weak') file.imports.push(path)
  }

  #message(name = this.#scanner.word('the name of the message')): ProtoMessage {
    const message: ProtoMessage = {
      kind: 'message',
      name,
      reserved: [],
      options: [],
      fields: [],
      oneofs: [],
      groups: [],
      extensions: [],
      extends: [],
      messages: [],
      enums: [],
    }
    this.#block('a field', word => {
      if (word === 'option') message.options.push(this.#optionStatement())
      else if (word === 'reserved') message.reserved.push(this.#reserved())
      else if (word === 'message') message.messages.push(this.#message())
      else if (word === 'enum') message.enums.push(this.#enum())
      else if (word === 'extend') message.extends.push(this.#extend())
      else if (word === 'oneof') message.oneofs.push(this.#oneof())
      else if (word === 'extensions') message.extensions.push(this.#extensions())
      else this.#labeledField(word, message.fields, message.groups)
    })
    return message
  }

  #extensions(): ProtoMessage['extensions'][number] {
    const ranges = this.#separated(() => this.#range())
    const [steps, start] = [this.#budget.steps, this.#scanner.position]
    const options = this.#optionList()
    // The normalized text and the descriptor repeat the options for each range.
    this.#budget.spend((ranges.length - 1) * (this.#budget.steps - steps + this.#scanner.position - start))
    return this.#ended({ ranges, options })
  }

  #oneof(): ProtoOneof {
    const name = this.#scanner.word('the name of the oneof')
    const oneof: ProtoOneof = { name, options: [], fields: [], groups: [] }
    const member = (word: string) => {
      if (word === 'option') oneof.options.push(this.#optionStatement())
      else if (word === 'group') oneof.groups.push(this.#group(undefined))
      else oneof.fields.push(this.#field(undefined, word))
    }
    this.#block('a field', member, false)
    return oneof
  }

  #extend(): ProtoExtend {
    const extend: ProtoExtend = { extendee: this.#scanner.word('the name of a message'), fields: [] }
    // Confluent's registry forgets the groups of an extension.
    this.#block('a field', word => this.#labeledField(word, extend.fields, []))
    return extend
  }

  #group(label: ProtoLabel | undefined): ProtoGroup {
    const name = this.#scanner.word('the name of the group')
    this.#scanner.expect('=')
    const group: ProtoGroup = { label, name, number: this.#scanner.integer(), fields: [] }
    this.#block('a field', word => this.#labeledField(word, group.fields, undefined), false)
    return group
  }

  #labeledField(word: string, fields: ProtoField[], groups: ProtoGroup[] | undefined): void {
    const scanner: ProtoScanner = this.#scanner
    const label = word === 'optional' || word === 'required' || word === 'repeated' ? word : undefined
    const isProto3 = this.#syntax === 'proto3'
    if (isProto3 && label === 'required') scanner.fail('proto3 has no required fields; remove "required"')
    if (!isProto3 && !label && word !== 'map')
      scanner.fail('add "optional", "required" or "repeated", or start the file with syntax = "proto3";')
    const type = label ? scanner.word('a type') : word
    if (label && type === 'map') scanner.fail(`a map cannot have a label; remove "${label}"`)
    if (type !== 'group') fields.push(this.#field(label, type))
    else if (groups) groups.push(this.#group(label))
    else scanner.fail('a group cannot contain a group; use a message')
  }

  #field(label: ProtoLabel | undefined, type: string): ProtoField {
    const scanner: ProtoScanner = this.#scanner
    let keyType: string | undefined
    if (type === 'map') {
      scanner.expect('<')
      keyType = scanner.word('the type of the keys')
      if (!isMapKey(keyType)) scanner.fail('the keys of a map must be integers, bool or string')
      scanner.expect(',')
      type = scanner.word('the type of the values')
      scanner.expect('>')
    }
    const name = this.#identifier(scanner.word('the name of the field'))
    scanner.expect('=')
    const number = scanner.integer()
    const options = this.#ended(this.#fieldOptions(keyType ? 'map' : type))
    scanner.endLine()
    return { label, keyType, type, name, number, options }
  }

  /** Moves `default` and `json_name` to the end. The type of the field decides how a default is printed. */
  #fieldOptions(type: string): ProtoOption[] {
    const written = this.#optionList()
    if (written.length === 0) return written
    const options = written.filter(({ name }) => name !== 'default' && name !== 'json_name')
    for (const name of ['default', 'json_name']) {
      const value = written.findLast(option => option.name === name)?.value
      if (value === undefined) continue
      if (!('text' in value)) return this.#scanner.fail(`"${name}" must be a single value`)
      const isNumber = SCALARS.has(type) && type !== 'bool'
      const kind = name === 'json_name' || type === 'string' ? 'string' : isNumber ? 'number' : 'word'
      // Confluent's registry prints even the default of `bytes` without quotes, and then cannot read it.
      if (kind !== 'string' && !isWord(value.text))
        this.#scanner.fail(`a default of the type ${type} must consist of letters, digits, "_", "." and "-"`)
      options.push({ name, isCustom: false, path: [], value: { kind, text: value.text } })
    }
    return options
  }

  #enum(name = this.#scanner.word('the name of the enum')): ProtoEnum {
    const node: ProtoEnum = { kind: 'enum', name, reserved: [], options: [], values: [] }
    this.#block('a value', word => {
      if (word === 'option') node.options.push(this.#optionStatement())
      else if (word === 'reserved') node.reserved.push(this.#reserved())
      else {
        this.#identifier(word)
        this.#scanner.expect('=')
        node.values.push(
          this.#ended({ name: word, number: this.#scanner.integer(), options: this.#optionList() }),
        )
        this.#scanner.endLine()
      }
    })
    return node
  }

  #service(name: string): ProtoService {
    const scanner: ProtoScanner = this.#scanner
    const service: ProtoService = { name, options: [], methods: [] }
    const option = (word: string) =>
      word === 'option'
        ? this.#optionStatement()
        : scanner.fail('a service can contain only "rpc" and "option"')
    this.#block('"rpc"', word => {
      if (word !== 'rpc') return void service.options.push(option(word))
      const [name, input] = [scanner.word('the name of the method'), this.#methodType()]
      scanner.keyword('returns')
      const [output, options] = [this.#methodType(), [] as ProtoOption[]]
      if (!scanner.accept(';')) this.#block('"option"', word => options.push(option(word)))
      service.methods.push({ name, input, output, options })
    })
    return service
  }

  #methodType(): MethodType {
    this.#scanner.expect('(')
    const word = this.#scanner.word('a type')
    const type = word === 'stream' ? this.#scanner.word('a type') : word
    this.#scanner.expect(')')
    return { type, isStream: word === 'stream' }
  }

  #reserved(): ProtoReserved[] {
    const item = () => (this.#scanner.isAtString ? this.#plain(this.#scanner.string()) : this.#range())
    const items = this.#ended(this.#separated(item))
    this.#scanner.endLine()
    return items
  }

  #range(): ProtoRange {
    const first = this.#scanner.integer()
    if (this.#scanner.peek() !== 't') return { first, last: undefined }
    this.#scanner.keyword('to')
    const word = this.#scanner.word('a number or "max"')
    if (/^0x/i.test(word)) this.#scanner.fail('write the end of the range in decimal digits')
    return { first, last: word === 'max' ? FIELD_NUMBER_MAX : this.#scanner.integer(word) }
  }

  #optionStatement(): ProtoOption {
    return this.#ended(this.#option())
  }

  #optionList(): ProtoOption[] {
    if (!this.#scanner.accept('[')) return []
    const options = this.#separated(() => this.#option())
    this.#scanner.expect(']')
    return options
  }

  #option(): ProtoOption {
    const written = this.#optionName('(', ')')
    const isCustom = written.startsWith('(')
    const path: string[] = []
    const depth = this.#depth
    while (this.#scanner.accept('.')) {
      const name = this.#optionName('(', ')')
      for (const part of name.startsWith('(') ? [name] : name.split('.')) {
        path.push(part || this.#scanner.fail('the name of the option has an empty part'))
        this.#enter()
      }
    }
    this.#scanner.expect('=')
    const value = this.#value()
    this.#depth = depth
    return { name: isCustom ? written.slice(1, -1) : written, isCustom, path, value }
  }

  /** Reads a name together with its brackets, if it has some. */
  #optionName(open: string, close: string): string {
    if (!this.#scanner.accept(open)) return this.#scanner.word('the name of an option')
    const name = this.#scanner.word('the name of an extension')
    this.#scanner.expect(close)
    return open + name + close
  }

  #value(): OptionValue {
    const scanner = this.#scanner
    this.#step()
    if (scanner.isAtString) return { kind: 'string', text: scanner.string() }
    if (scanner.accept('{')) return { kind: 'message', members: this.#members() }
    if (scanner.accept('[')) return { kind: 'list', items: this.#items() }
    const text = scanner.word('a value')
    return { kind: /^[\d-]/.test(text) ? 'number' : 'word', text }
  }

  #items(): OptionValue[] {
    const items: OptionValue[] = []
    this.#enter()
    while (this.#scanner.peek() !== ']') {
      items.push(this.#value())
      if (!this.#scanner.accept(',')) break
    }
    this.#scanner.expect(']')
    this.#depth--
    return items
  }

  /** Reads a message in the text format. The values of a name that comes several times form a list. */
  #members(): Map<string, OptionValue> {
    const members = new Map<string, OptionValue>()
    this.#enter()
    while (!this.#scanner.accept('}')) {
      const name = this.#optionName('[', ']')
      if (this.#scanner.peek() !== '{') this.#scanner.expect(':')
      const [value, earlier] = [this.#value(), members.get(name)]
      if (earlier === undefined) members.set(name, value)
      else {
        const items = optionItemsOf(earlier)
        for (const item of optionItemsOf(value)) items.push(item)
        members.set(name, { kind: 'list', items })
      }
      if (!this.#scanner.accept(',')) this.#scanner.accept(';')
    }
    this.#depth--
    return members
  }

  /** Reads statements in braces. `statement` gets the first word of each, and reads the rest. */
  #block(what: string, statement: (word: string) => void, allowsEmpty = true): void {
    this.#scanner.expect('{')
    this.#enter()
    const expected = `${what} or "}"`
    while (!this.#scanner.accept('}')) {
      if (allowsEmpty && this.#scanner.accept(';')) continue
      this.#step()
      statement(this.#scanner.word(expected))
    }
    this.#depth--
  }

  #separated<T>(item: () => T): T[] {
    const items: T[] = []
    do {
      this.#step()
      items.push(item())
    } while (this.#scanner.accept(','))
    return items
  }

  /** Reads the semicolon after a value, and returns the value. */
  #ended<T>(value: T): T {
    this.#scanner.expect(';')
    return value
  }

  #newName(taken: Set<string>): string {
    const name = this.#scanner.word('a name')
    if (taken.has(name)) this.#scanner.fail(`\`${name}\` is defined twice`)
    taken.add(name)
    return name
  }

  #identifier(name: string): string {
    return name[0]! >= '0' && name[0]! <= '9' ? this.#scanner.fail('a name cannot start with a digit') : name
  }

  /** Checks a string that the stored text has without escape sequences. */
  #plain(text: string): string {
    if (/["\\\n]/.test(text)) this.#scanner.fail('this name cannot contain quotes, backslashes or line feeds')
    return text
  }

  #enter(): void {
    this.#budget.requireDepth(++this.#depth)
    this.#step()
  }

  #step(): void {
    this.#budget.spend(1 + (this.#depth >> 3))
  }
}
