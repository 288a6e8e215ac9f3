/**
 * Checks, decodes and encodes the payloads of one schema. Values have the JSON mapping of Protocol Buffers.
 *
 * The library does the decoding and encoding. It has no budget, so the steps are taken before it runs, and
 * whatever it throws becomes a `SchemaError`.
 */
import {
  create,
  createFileRegistry,
  type DescMessage,
  type FileRegistry,
  fromBinary,
  fromJson,
  type JsonValue,
  toBinary,
  toJson,
} from '@bufbuild/protobuf'
import { FileDescriptorSetSchema } from '@bufbuild/protobuf/wkt'
import {
  isJsonArray,
  isJsonObject,
  type Json,
  JsonNumber,
  parseLosslessJson,
} from '../../base/json/json-parser.ts'
import { type SchemaBudget, SchemaError } from '../format.ts'
import { builtInFiles, isBuiltIn } from './built-in-files.ts'
import { DescriptorBuilder } from './descriptor-builder.ts'
import { PayloadChecker } from './payload-checker.ts'
import type { SymbolTable } from './symbol-table.ts'
import type { ProtoFile } from './syntax-tree.ts'

export class PayloadCodec {
  /**
   * Whether the library has run out of stack. It follows the types of fields by recursion, and keeps what it
   * has half compiled. So this codec would decode wrongly from now on.
   */
  isBroken = false
  readonly #registry: FileRegistry
  readonly #checker: PayloadChecker
  /** The steps that the library takes for an object in JSON, if it is the message with the most fields. */
  readonly #objectSteps: number

  /** `files` are the schema and its dependencies, each after those that it needs. */
  constructor(files: ProtoFile[], symbols: SymbolTable, budget: SchemaBudget) {
    const builder = new DescriptorBuilder(symbols, 'protoc', budget)
    const build = (file: ProtoFile) => builder.build(file, 'schema', () => false)
    const descriptors = files.map(build)
    // An `Any` may have a type of a file that is imported, but that no field uses.
    const imported = new Set(
      files.flatMap(file => [...file.imports, ...file.publicImports]).filter(isBuiltIn),
    )
    if (imported.size > 0 || !builder.usedFiles.isSubsetOf(new Set(files))) {
      for (const [path, file] of [...builtInFiles()].reverse())
        if (imported.has(path) || builder.usedFiles.has(file)) descriptors.unshift(build(file))
    }
    this.#registry = this.#guarded(() =>
      createFileRegistry(create(FileDescriptorSetSchema, { file: descriptors })),
    )
    this.#checker = new PayloadChecker(this.#registry)
    const sizes = Array.from(this.#registry, type => (type.kind === 'message' ? type.fields.length : 0))
    this.#objectSteps = 2 + (sizes.reduce((a, b) => Math.max(a, b), 0) >> 3)
  }

  check(payload: Buffer, typeName: string, budget: SchemaBudget): void {
    this.#checker.check(payload, this.#type(typeName), budget, false)
  }

  decode(payload: Buffer, typeName: string, budget: SchemaBudget): JsonValue {
    const type = this.#type(typeName)
    this.#checker.check(payload, type, budget, true)
    return this.#guarded(() => {
      const message = fromBinary(type, payload, { recursionLimit: budget.limits.depthMax })
      return toJson(type, message, { registry: this.#registry, alwaysEmitImplicit: true })
    })
  }

  encode(json: string, typeName: string, budget: SchemaBudget): Buffer {
    const type = this.#type(typeName)
    const { depthMax, stepsMax } = budget.limits
    return this.#guarded(() => {
      // A list in a message adds a level in JSON, but none in the payload.
      const value = this.#plain(
        parseLosslessJson(json, { valuesMax: stepsMax, depthMax: 2 * depthMax }),
        budget,
      )
      const bytes = toBinary(
        type,
        fromJson(type, value, { registry: this.#registry, recursionLimit: depthMax }),
      )
      return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
    })
  }

  #plain(value: Json, budget: SchemaBudget): JsonValue {
    budget.spend(isJsonObject(value) ? this.#objectSteps : 1)
    if (isJsonArray(value)) return value.map(item => this.#plain(item, budget))
    if (isJsonObject(value))
      return Object.fromEntries(Array.from(value, ([name, member]) => [name, this.#plain(member, budget)]))
    if (!(value instanceof JsonNumber)) return value
    // An integer of 64 bits goes on as a string if a number would round it.
    const number = Number(value.text)
    return /^-?\d{16,20}$/.test(value.text) && BigInt(number) !== BigInt(value.text) ? value.text : number
  }

  #type(name: string): DescMessage {
    const type = this.#registry.getMessage(name)
    if (type === undefined) throw new SchemaError(`\`${name}\` cannot be the type of a record`)
    return type
  }

  #guarded<T>(call: () => T): T {
    try {
      return call()
    } catch (error) {
      if (error instanceof SchemaError) throw error
      const { message } = error as Error
      if (!message.includes('call stack')) throw new SchemaError(message, { cause: error })
      this.isBroken = true
      throw new SchemaError('its messages refer to each other in a chain that is too long', { cause: error })
    }
  }
}
