/**
 * Produces pairs of `.proto` files for the comparison with Confluent's registry.
 *
 * A file is a function of many small choices, each with a name such as `Order/b/type`. The newer file makes
 * the same choices as the older one, except for a few. So every construct can also be edited.
 */
import { toBinary } from '@bufbuild/protobuf'
import { FileDescriptorProtoSchema } from '@bufbuild/protobuf/wkt'
import type { Random } from '../../src/base/random.ts'
import { Budget, SchemaError } from '../../src/schemas/format.ts'
import { DescriptorBuilder } from '../../src/schemas/protobuf/descriptor-builder.ts'
import { protobuf } from '../../src/schemas/protobuf/protobuf.ts'
import type { Pair, Source } from './registry-verdicts.ts'

const words = (text: string) => text.trim().split(/\s+/)

const KEYS = words('string int32 int64 uint32 uint64 sint32 sint64 fixed32 sfixed32 fixed64 sfixed64 bool')
const SCALARS = [...KEYS, ...words('string string int32 bytes bytes float double')]
const BUILT_IN = words(`google.protobuf.Timestamp .google.protobuf.Duration google.protobuf.Struct
  google.type.Date google.type.Month confluent.type.Decimal google.protobuf.NullValue`)
const BUILT_IN_IMPORTS = words(`google/protobuf/timestamp google/protobuf/duration google/protobuf/struct
  google/protobuf/descriptor google/protobuf/empty google/type/date google/type/month confluent/type/decimal`)
const IMPORTS = words(`google/protobuf/timestamp.proto confluent/meta.proto ./a//unknown.proto
  google/protobuf/descriptor.proto google/type/date.proto`)
const NUMBERS = words(`0 1 -1 007 08 0x1F -0X10 1.0 1.50 0.0625 0.0005 -0.0 1e3 2.5E-2 1e10 3.4e38 1f 0.1d 5.
  16777217.0 123456789.125 9223372036854775807 18446744073709551615 0.1234567890123456789 -inf nan 1e-9 -.5`)
const STRINGS = [
  ...['"a"', "'b'", '""', '"a" \'b\'', '"é😀"', '"// no comment"', '"precision"'],
  ...[String.raw`"\n\t\"\'\\\a"`, String.raw`"\x41\101\0\q\377"`],
]
const BUILT_IN_OPTIONS: Record<string, string[]> = {
  file: ['java_package = "x.y"', 'optimize_for = SPEED', 'go_package = "a/b"', 'java_multiple_files = true'],
  message: ['deprecated = true', 'map_entry = false', 'no_standard_descriptor_accessor = true'],
  field: words('deprecated=true packed=false lazy=false ctype=CORD json_name="x" targets=TARGET_TYPE_FILE'),
  enum: ['allow_alias = true', 'deprecated = false'],
  enum_value: ['deprecated = true', 'debug_redact = true'],
  method: ['idempotency_level = IDEMPOTENT', 'deprecated = true'],
  range: ['verification = UNVERIFIED', 'declaration = { number: 100 full_name: ".x" }'],
}
const FAULTS = [
  ...words('} { ; , = / /* " + # < message required optional map<float,int32> 1a 4294967296 reserved'),
  ...['/* c */', '// c\n', 'edition = "2023";', 'syntax = "proto3";', 'message Order {}', 'option a = 1e+3;'],
]

export function pairOf(random: Random): Pair {
  const choices = new Map<string, number>()
  const older = new Author(choices, random).source()
  // Most choices are about spelling, and few of those about structure change a verdict.
  const names = [...choices.keys()]
  const preferred = names.filter(name =>
    /(?:has|type|label|number|oneof|package|kind|descriptor)$/.test(name),
  )
  for (let edits = random.below(7); edits > 0; edits--) {
    const list = random.below(5) === 0 ? names : preferred
    choices.set(list[random.below(list.length)]!, random.u32())
  }
  return { older, newer: new Author(choices, random).source() }
}

class Author {
  readonly #choices: Map<string, number>
  readonly #random: Random
  #isProto3 = false
  /** The names by which the current file can refer to types. */
  #types: string[] = []

  constructor(choices: Map<string, number>, random: Random) {
    this.#choices = choices
    this.#random = random
  }

  source(): Source {
    const dependencies = this.#chance('references', 35) ? [this.#library('base'), this.#library('lib')] : []
    const name = this.#pick('package', ['shop', 'shop', 'shop', 'acme.shop', ''])
    const messages = ['Order', 'Item', 'Note'].filter(
      one => one === 'Order' || this.#chance(`${one}/has`, 50),
    )
    this.#types = [...messages, `.${name}${name && '.'}Order`, 'State', this.#pick('built-in/type', BUILT_IN)]
    if (dependencies.length > 0)
      this.#types.push('lib.Item', 'lib.Item', '.lib.Item', 'base.Item', 'lib.State')
    const head = this.#head('main', name)
    const body = [
      ...dependencies.map(
        one => `import ${this.#pick(`${one.name}/import`, ['', '', 'public '])}"${one.name}";`,
      ),
      ...this.#some(
        'import',
        30,
        at => `import ${this.#pick(`${at}/how`, ['', '', 'public ', 'weak '])}"${this.#pick(at, IMPORTS)}";`,
      ),
      ...(this.#chance('built-in/imports', 70)
        ? BUILT_IN_IMPORTS.map(path => `import "${path}.proto";`)
        : []),
      ...this.#statements('main', 'file'),
      ...messages.map(one => this.#message(one, one, 0)),
      this.#enum('State', 'State'),
      ...this.#some('extend', 25, at => this.#extend(at)),
      ...this.#some('service', 10, at => this.#service(at)),
    ]
    const text = this.#damaged(head + this.#join('main', body))
    return {
      text: this.#chance('descriptor', 20) ? asDescriptor({ text, dependencies }) : text,
      dependencies,
    }
  }

  #library(name: string): { name: string; text: string } {
    this.#types = ['Item', 'State', 'base.Item', 'base.Item']
    const head = this.#head(name, name) + (name === 'lib' ? 'import "base.proto";' : '')
    const text = `${head} ${this.#message(`${name}/Item`, 'Item', 1)} ${this.#enum(`${name}/State`, 'State')}`
    return { name: `${name}.proto`, text }
  }

  #head(at: string, name: string): string {
    const syntax = this.#pick(`${at}/syntax`, ['proto3', 'proto3', 'proto3', 'proto2', 'proto2', ''])
    this.#isProto3 = syntax === 'proto3'
    return (syntax && `// A file.\nsyntax = '${syntax}';\n`) + (name && `package ${name};\n`)
  }

  #message(at: string, name: string, depth: number): string {
    const outerTypes = this.#types
    const hasInner = depth < 2 && this.#chance(`${at}/Inner/has`, 30)
    const hasKind = this.#chance(`${at}/Kind/has`, 15)
    this.#types = [
      ...outerTypes,
      ...(hasInner ? ['Inner', `${name}.Inner`] : []),
      ...(hasKind ? ['Kind'] : []),
    ]
    const members = Map.groupBy(
      ['a', 'b_c', 'dE', 'f_1'].filter(field => this.#chance(`${at}/${field}/has`, 70)),
      field => this.#pick(`${at}/${field}/oneof`, ['', '', '', '', '', 'choice', 'choice', 'other']),
    )
    const body = [...members].flatMap(([oneof, names]) => {
      const fields = names.map(field => this.#field(`${at}/${field}`, field, oneof !== ''))
      if (oneof === '') return fields
      return `oneof ${oneof} { ${[...this.#statements(`${at}/${oneof}`, 'oneof'), ...fields].join(' ')} }`
    })
    body.push(...this.#statements(at, 'message'), ...this.#reserved(at))
    if (hasInner) body.push(this.#message(`${at}/Inner`, 'Inner', depth + 1))
    if (hasKind) body.push(this.#enum(`${at}/Kind`, 'Kind'))
    if (!this.#isProto3) {
      const ranges = ['100 to 199', '300, 200 to 200', '1000 to max']
      body.push(
        ...this.#some(
          `${at}/range`,
          15,
          one => `extensions ${this.#pick(one, ranges)}${this.#list(one, 'range')};`,
        ),
        ...this.#some(
          `${at}/group`,
          6,
          (one, n) => `repeated group G${n} = ${30 - n} { ${this.#field(one, 'g', false)} }`,
        ),
        ...this.#some(`${at}/extend`, 4, one => this.#extend(one)),
      )
    }
    this.#types = outerTypes
    return `message ${name} {${this.#join(at, body)}}`
  }

  #field(at: string, name: string, isInOneof: boolean): string {
    const usual = name.charCodeAt(0) - 96
    const number = this.#chance(`${at}/number`, 85)
      ? usual
      : this.#pick(`${at}/other`, [usual + 10, `0x2${usual}`])
    const kind = this.#pick(`${at}/kind`, words('scalar scalar scalar scalar named named named map entry'))
    const isNamed = kind === 'named' || (kind !== 'scalar' && this.#chance(`${at}/value/kind`, 50))
    const type = this.#pick(`${at}/type`, isNamed ? this.#types : SCALARS)
    const labels = words(this.#isProto3 ? '- - - optional repeated' : 'optional optional repeated required')
    const label = isInOneof ? '' : this.#pick(`${at}/label`, labels).replace('-', '')
    const hasDefault = !this.#isProto3 && kind === 'scalar' && this.#chance(`${at}/default`, 25)
    const values = type === 'string' ? STRINGS : type === 'bytes' ? ['"ab"', '"010"', '"ab"', '""'] : NUMBERS
    const defaults = hasDefault
      ? [`default = ${type === 'bool' ? 'true' : this.#pick(`${at}/value`, values)}`]
      : []
    const rest = `${name} = ${number}${this.#list(at, 'field', defaults)};`
    if (isInOneof || kind === 'scalar' || kind === 'named') return `${label} ${type} ${rest}`
    const key = this.#pick(`${at}/key/type`, KEYS)
    if (kind === 'map' || name === 'g')
      return `map< ${key},${this.#chance(`${at}/lost`, 3) ? 'Lost' : type}> ${rest}`
    const [entry, optional] = [`${name.toUpperCase()}Entry`, this.#isProto3 ? '' : 'optional']
    return `repeated ${entry} ${rest}
      message ${entry} { option map_entry = true; ${optional} ${key} key = 1; ${optional} ${type} value = 2; }`
  }

  #enum(at: string, name: string): string {
    const value = (one: string, n: number) =>
      `V${n} = ${this.#pick(one, [1, 2, -1, '0x10'])}${this.#list(one, 'enum_value')};`
    const body = [
      ...this.#some(`${at}/value`, 60, value),
      ...this.#statements(at, 'enum'),
      ...this.#reserved(at),
    ]
    return `enum ${name} { ${name}_ZERO = 0; ${this.#join(at, body)} }`
  }

  #extend(at: string): string {
    const extendee = this.#pick(at, ['google.protobuf.FieldOptions', '.google.protobuf.FieldOptions'])
    const name = this.#pick(`${at}/name`, ['one', 'one', 'many', 'two'])
    const label = name === 'many' ? 'repeated' : 'optional'
    return `extend ${extendee} { ${label} ${this.#pick(`${at}/of`, this.#types)} ${name} = ${5000 + name.charCodeAt(0)}; }`
  }

  #service(at: string): string {
    const type = (one: string) => `(${this.#pick(one, ['Order', 'stream Order', 'google.protobuf.Empty'])})`
    const method = (one: string, n: number) => {
      const options = this.#statements(one, 'method').join(' ')
      return `rpc Call${n}${type(`${one}/in`)} returns ${type(`${one}/out`)}${options ? `{ ${options} }` : ';'}`
    }
    const body = [...this.#some(`${at}/rpc`, 70, method), ...this.#statements(at, 'service')]
    return `service S${at.at(-1)} { ${this.#join(at, body)} }`
  }

  #reserved(at: string): string[] {
    const items = ['50', '60 to 60, 52 to 55', '"z", \'y\'', '"x"', '70 to max', '61,51']
    return this.#some(`${at}/reserved`, 12, one => `reserved ${this.#pick(one, items)};`)
  }

  #statements(at: string, kind: string): string[] {
    return this.#options(at, kind).map(option => `option ${option};`)
  }

  #list(at: string, kind: string, first: string[] = []): string {
    const options = [...first, ...this.#options(at, kind)]
    return options.length > 0 ? ` [${options}]` : ''
  }

  #options(at: string, kind: string): string[] {
    const option = (one: string) => {
      const origin = this.#pick(`${one}/origin`, ['built-in', 'built-in', 'custom', 'custom', 'confluent'])
      if (origin === 'built-in' && BUILT_IN_OPTIONS[kind]) return this.#pick(one, BUILT_IN_OPTIONS[kind])
      if (origin === 'confluent') {
        const text = this.#pick(one, STRINGS)
        const members = [`.tags = ${text}`, `.doc = ${text}`, ` = { params: [{ value: "2", key: ${text} }] }`]
        members.push(` = { tags: ["a", ${text}] rules { expr: "1" name: ${text} } }`)
        return `(confluent.${kind}_meta)${this.#pick(`${one}/member`, members)}`
      }
      const name = this.#pick(
        one,
        words('(one) (one) (one).a (one).a.b (many) (many).(two).c (.shop.one) (x.y).z'),
      )
      return `${name} = ${this.#value(`${one}/value`, 0)}`
    }
    return this.#chance(`${at}/options`, 20) ? this.#some(`${at}/option`, 75, option) : []
  }

  #value(at: string, depth: number): string {
    const shape = this.#pick(
      `${at}/shape`,
      words(depth < 3 ? 'number string word list message message' : 'word'),
    )
    const inner = (one: string) => this.#value(one, depth + 1)
    const member = (one: string) => `${this.#pick(`${one}/key`, words('a b a [two] [x.y]'))}: ${inner(one)}`
    if (shape === 'list') return `[${this.#some(`${at}/item`, 60, inner)}]`
    if (shape === 'message')
      return `{${this.#some(`${at}/member`, 70, member).join(this.#pick(at, [' ', ',', ';']))}}`
    return this.#pick(at, shape === 'number' ? NUMBERS : shape === 'string' ? STRINGS : ['true', 'RED'])
  }

  /** Returns statements in some order, with some kind of white space between them. */
  #join(at: string, statements: string[]): string {
    const start = this.#number(`${at}/order`) % (statements.length + 1)
    const space = this.#pick(`${at}/space`, [
      '\n',
      ' ',
      '\r\n\t',
      ' // c\n',
      '\n/* c\n */ ',
      ';',
      ' /* c */\n',
    ])
    return [...statements.slice(start), ...statements.slice(0, start)].join(space)
  }

  /** Sometimes inserts a token, or removes a word. */
  #damaged(text: string): string {
    if (!this.#chance('damage', 10)) return text
    const parts = text.split(' ')
    const at = this.#number('damage/place') % parts.length
    const isRemoval = this.#chance('damage/removal', 40)
    return (
      isRemoval ? parts.toSpliced(at, 1) : parts.toSpliced(at, 0, this.#pick('damage/token', FAULTS))
    ).join(' ')
  }

  /** Returns up to three texts. Each further one has the same chance. */
  #some(at: string, percent: number, make: (at: string, index: number) => string): string[] {
    const texts: string[] = []
    for (let n = 0; n < 3 && this.#chance(`${at}${n}/exists`, percent); n++) texts.push(make(`${at}${n}`, n))
    return texts
  }

  #chance(name: string, percent: number): boolean {
    return this.#number(name) % 100 < percent
  }

  #pick<T>(name: string, values: readonly T[]): T {
    return values[this.#number(name) % values.length]!
  }

  #number(name: string): number {
    if (!this.#choices.has(name)) this.#choices.set(name, this.#random.u32())
    return this.#choices.get(name)!
  }
}

/** Returns the descriptor that generated code would send, or the text if it has none. */
function asDescriptor(source: Source): string {
  try {
    const { file, symbols } = protobuf.parse(source, new Budget())
    const descriptor = new DescriptorBuilder(symbols, 'protoc', new Budget()).build(
      file,
      'a.proto',
      () => true,
    )
    return Buffer.from(toBinary(FileDescriptorProtoSchema, descriptor)).toString('base64')
  } catch (error) {
    if (error instanceof SchemaError) return source.text
    throw error
  }
}
