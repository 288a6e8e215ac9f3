/**
 * Implements the format Protobuf, for the syntaxes proto2 and proto3. A schema or a dependency is the text of
 * a `.proto` file, or a `FileDescriptorProto` in base64, which is what most serializers send.
 *
 * A schema keeps only its syntax trees and their symbols. Texts are made for each call, within the limits
 * that `parse` was given. The first payload pays for the codec.
 */
import { fromBinary, toBinary } from '@bufbuild/protobuf'
import { FileDescriptorProtoSchema } from '@bufbuild/protobuf/wkt'
import { CompiledCache } from '../compiled-cache.ts'
import {
  type MessageIndexes,
  type Schema,
  SchemaBudget,
  SchemaError,
  type SchemaFormat,
  SchemaLimitError,
  type SchemaLimits,
} from '../format.ts'
import { builtInFiles, builtInSymbols, isBuiltIn } from './built-in-files.ts'
import { compareProto, type LinkedFile } from './comparison.ts'
import { DescriptorBuilder } from './descriptor-builder.ts'
import { descriptorToText } from './descriptor-to-text.ts'
import { normalizeProto } from './normalizer.ts'
import { parseProto } from './parser.ts'
import { PayloadCodec } from './payload-codec.ts'
import { printProto } from './printer.ts'
import { SymbolTable } from './symbol-table.ts'
import { type ProtoFile, type ProtoMessage, qualify } from './syntax-tree.ts'

export const protobuf: SchemaFormat<ProtobufSchema> = {
  parse({ text, dependencies }, budget, checks) {
    const files = dependencies.map(({ name, text }) => {
      return [name, explained(`in the reference "${name}"`, () => readFile(text, budget))] as const
    })
    const schema = new ProtobufSchema(readFile(text, budget), new Map(files), budget)
    // A file is valid if it can be normalized, because this resolves its names.
    if (checks !== 'stored') normalizeProto(schema.file, schema.symbols, budget)
    return schema
  },
  differences: compareProto,
}

/**
 * Returns the imports of a file that need a reference: all but the built-in ones. Throws a `SchemaError` if
 * the syntax is wrong.
 *
 * @example
 * importsOf('import "google/type/date.proto"; import "shop/item.proto";') // ['shop/item.proto']
 */
export function importsOf(text: string): string[] {
  const { imports, publicImports } = readFile(text, new SchemaBudget())
  return [...new Set([...imports, ...publicImports])].filter(path => !isBuiltIn(path))
}

/**
 * Returns the indexes of a message, or undefined if the file has no such one. The name may have the package.
 * Throws a `SchemaError` if the syntax is wrong.
 *
 * @example
 * messageIndexesOf('package shop; message A {} message B { message C {} }', 'shop.B.C') // [1, 0]
 */
export function messageIndexesOf(text: string, name: string): MessageIndexes | undefined {
  const file = readFile(text, new SchemaBudget())
  const find = (path: string) => {
    let { messages } = file
    const indexes = path.split('.').map(part => {
      const index = messages.findIndex(message => message.name === part)
      messages = messages[index]?.messages ?? []
      return index
    })
    return indexes.includes(-1) ? undefined : indexes
  }
  const [bare, prefix] = [name.replace(/^\./, ''), `${file.package}.`]
  return (bare.startsWith(prefix) ? find(bare.slice(prefix.length)) : undefined) ?? find(bare)
}

/** The memory that a codec keeps for each step of its making, once payloads have reached all its types. */
const CODEC_BYTES_PER_STEP = 512

class ProtobufSchema implements Schema, LinkedFile {
  readonly file: ProtoFile
  readonly symbols: SymbolTable
  readonly #dependencies: ReadonlyMap<string, ProtoFile>
  readonly #limits: SchemaLimits
  readonly #codec = new CompiledCache<'codec', PayloadCodec>(CODEC_BYTES_PER_STEP)

  constructor(file: ProtoFile, dependencies: ReadonlyMap<string, ProtoFile>, budget: SchemaBudget) {
    this.file = file
    this.symbols = new SymbolTable([...dependencies.values(), file], budget, builtInSymbols)
    this.#dependencies = dependencies
    this.#limits = budget.limits
  }

  canonical(): string {
    return printProto(this.file)
  }

  normalized(): string {
    return printProto(normalizeProto(this.file, this.symbols, new SchemaBudget(this.#limits)))
  }

  identity(): string {
    return this.canonical()
  }

  formatted(format: string): string | undefined {
    if (format.toLowerCase() === 'ignore_extensions') return printProto(this.file, true)
    if (format.toLowerCase() !== 'serialized') return undefined
    const builder = new DescriptorBuilder(this.symbols, 'confluent', new SchemaBudget(this.#limits))
    const descriptor = builder.build(
      this.file,
      'default',
      path => this.#dependencies.has(path) || isBuiltIn(path),
    )
    return Buffer.from(toBinary(FileDescriptorProtoSchema, descriptor)).toString('base64')
  }

  recordName(indexes: MessageIndexes): string | undefined {
    const file = this.#fileOfRecords()
    if (indexes.length === 0) {
      const first = file.messages[0] ?? file.enums[0]
      return first && qualify(file.package, first.name)
    }
    let [name, parent]: [string, ProtoFile | ProtoMessage] = [file.package, file]
    for (const index of indexes) {
      const message: ProtoMessage | undefined = parent.messages[index]
      if (message === undefined) return undefined
      name = qualify(name, message.name)
      parent = message
    }
    return name
  }

  check(payload: Buffer, indexes: MessageIndexes, budget: SchemaBudget): void {
    this.#codecFor(budget).check(payload, this.#typeName(indexes), budget)
  }

  decode(payload: Buffer, indexes: MessageIndexes, budget: SchemaBudget): unknown {
    return this.#codecFor(budget).decode(payload, this.#typeName(indexes), budget)
  }

  toJson(payload: Buffer, indexes: MessageIndexes, budget: SchemaBudget): string {
    return JSON.stringify(this.decode(payload, indexes, budget))
  }

  encode(json: string, indexes: MessageIndexes, budget: SchemaBudget): Buffer {
    return this.#codecFor(budget).encode(json, this.#typeName(indexes), budget)
  }

  /** Returns the file whose messages the indexes mean. A file with only one public import passes them on. */
  #fileOfRecords(): ProtoFile {
    const { publicImports, imports, messages, enums, services, extends: extensions } = this.file
    if (messages.length > 0 || publicImports.length !== 1) return this.file
    if ([imports, enums, services, extensions].some(list => list.length > 0)) return this.file
    const path = publicImports[0]!
    return this.#dependencies.get(path) ?? builtInFiles().get(path) ?? this.file
  }

  #typeName(indexes: MessageIndexes): string {
    const name = this.recordName(indexes)
    if (name !== undefined) return name
    throw new SchemaError(`the schema has no message with the indexes [${indexes.slice(0, 20).join(', ')}]`)
  }

  #codecFor(budget: SchemaBudget): PayloadCodec {
    const make = () => new PayloadCodec([...this.#dependencies.values(), this.file], this.symbols, budget)
    const codec = this.#codec.get('codec', budget, make)
    if (!codec.isBroken) return codec
    this.#codec.clear()
    return this.#codec.get('codec', budget, make)
  }
}

function readFile(text: string, budget: SchemaBudget): ProtoFile {
  // A file in text has a brace or a semicolon, unless it is only a comment.
  if (!/^[A-Za-z\d+][A-Za-z\d+/]*={0,2}$/.test(text)) return parseProto(text, budget)
  budget.spend(text.length)
  return explained('it is neither a .proto file nor a valid descriptor in base64', () => {
    const descriptor = fromBinary(FileDescriptorProtoSchema, Buffer.from(text, 'base64'))
    return parseProto(descriptorToText(descriptor), budget)
  })
}

/** Calls a function, and puts `context` before the message of its error. */
function explained<T>(context: string, call: () => T): T {
  try {
    return call()
  } catch (error) {
    if (error instanceof SchemaLimitError) throw error
    throw new SchemaError(`${context}: ${(error as Error).message}`, { cause: error })
  }
}
