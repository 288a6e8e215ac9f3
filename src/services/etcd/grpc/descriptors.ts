/**
 * Describes services as `.proto` files do, in the encoded form that tools such as grpcurl read.
 *
 * Everything comes from the schemas by which messages are encoded, so it is never out of date. There is one
 * file for each package. A message belongs to the first package that uses it, and later files import it.
 */
import { Compare, Event, KeyValue, RequestOp, ResponseHeader, ResponseOp } from '../../../kv/messages.ts'
import { fieldNameOf } from '../../../protocol/protobuf/json-message.ts'
import {
  bool,
  encodeMessage,
  int64,
  message,
  type ProtobufField,
  type ProtobufFields,
  repeated,
  string,
} from '../../../protocol/protobuf/protobuf-message.ts'
import type { EtcdMethod, EtcdMethods, EtcdServices } from './method.ts'

const FieldDescriptor = {
  name: string(1),
  number: int64(3),
  label: int64(4),
  type: int64(5),
  typeName: string(6),
}
/** The number must be there even if it is 0. Only elements of repeated fields are always encoded. */
const EnumValueDescriptor = { name: string(1), number: repeated(int64(2)) }
const EnumDescriptor = { name: string(1), values: repeated(message(2, EnumValueDescriptor)) }
const MessageDescriptor = {
  name: string(1),
  fields: repeated(message(2, FieldDescriptor)),
  enums: repeated(message(4, EnumDescriptor)),
}
const MethodDescriptor = {
  name: string(1),
  inputType: string(2),
  outputType: string(3),
  clientStreaming: bool(5),
  serverStreaming: bool(6),
}
const ServiceDescriptor = { name: string(1), methods: repeated(message(2, MethodDescriptor)) }
const FileDescriptor = {
  name: string(1),
  package: string(2),
  dependencies: repeated(string(3)),
  messages: repeated(message(4, MessageDescriptor)),
  services: repeated(message(6, ServiceDescriptor)),
  syntax: string(12),
}

const Label = { OPTIONAL: 1, REPEATED: 3 } as const
const Type = {
  INT64: 3,
  UINT64: 4,
  BOOL: 8,
  STRING: 9,
  MESSAGE: 11,
  BYTES: 12,
  UINT32: 13,
  ENUM: 14,
} as const
const scalars = {
  int64: Type.INT64,
  id64: Type.INT64,
  unsignedId64: Type.UINT64,
  bool: Type.BOOL,
  string: Type.STRING,
  bytes: Type.BYTES,
  encoded: Type.BYTES,
} as const

/** The names of messages that are neither the request nor the response of a procedure. */
const shared = new Map<ProtobufFields, string>(
  Object.entries({ ResponseHeader, KeyValue, Event, Compare, RequestOp, ResponseOp }).map(
    ([name, fields]) => [fields, name] as const,
  ),
)

export interface DescribedFile {
  readonly name: string
  readonly encoded: Buffer
  readonly dependencies: readonly string[]
  /** The full names of the messages and services. */
  readonly symbols: ReadonlySet<string>
}

/** Returns a file for each package. A file imports only files that come before it. */
export function describeServices(services: EtcdServices): DescribedFile[] {
  const types = new Map<ProtobufFields, string>()
  const packages = Map.groupBy(Object.entries(services), ([name]) => name.slice(0, name.lastIndexOf('.')))
  return Array.from(packages, ([name, members]) => new FileWriter(name, types).write(members))
}

class FileWriter {
  readonly #package: string
  /** The full names of all messages that are described already, also in other files. */
  readonly #types: Map<ProtobufFields, string>
  readonly #messages: { readonly name: string; readonly fields: ProtobufFields }[] = []
  readonly #dependencies = new Set<string>()
  readonly #symbols = new Set<string>()

  constructor(name: string, types: Map<ProtobufFields, string>) {
    this.#package = name
    this.#types = types
  }

  write(services: readonly (readonly [name: string, methods: EtcdMethods])[]): DescribedFile {
    const all = services.flatMap(([, methods]) => Object.entries(methods))
    // The requests and responses get their names first, because other messages may contain them.
    for (const [name, { request, response }] of all) {
      this.#define(request, `${name}Request`)
      this.#define(response, `${name}Response`)
    }
    const described = services.map(([name, methods]) => {
      this.#symbols.add(name)
      const entries = Object.entries(methods)
      return {
        name: name.slice(this.#package.length + 1),
        methods: entries.map(([method, one]) => this.#describeMethod(method, one)),
      }
    })
    // This list grows while the messages are described.
    const messages = []
    for (const one of this.#messages) messages.push(this.#describeMessage(one.name, one.fields))
    const [name, dependencies] = [`${this.#package}.proto`, [...this.#dependencies]]
    const file = {
      name,
      package: this.#package,
      dependencies,
      messages,
      services: described,
      syntax: 'proto3',
    }
    return { name, dependencies, encoded: encodeMessage(FileDescriptor, file), symbols: this.#symbols }
  }

  /** Returns the full name of a message, and describes it later if no file does so yet. */
  #typeOf(fields: ProtobufFields, wanted: string): string {
    const known = this.#types.get(fields)
    if (known !== undefined) {
      const home = known.slice(1, known.lastIndexOf('.'))
      if (home !== this.#package) this.#dependencies.add(`${home}.proto`)
      return known
    }
    let name = shared.get(fields) ?? wanted
    while (this.#symbols.has(`${this.#package}.${name}`)) name += '_'
    return this.#define(fields, name)
  }

  /** Adds a message to the file, and returns its full name. */
  #define(fields: ProtobufFields, name: string): string {
    const full = `${this.#package}.${name}`
    this.#symbols.add(full)
    if (!this.#types.has(fields)) this.#types.set(fields, `.${full}`)
    this.#messages.push({ name, fields })
    return `.${full}`
  }

  #describeMethod(name: string, method: EtcdMethod) {
    return {
      name,
      inputType: `.${this.#package}.${name}Request`,
      outputType: `.${this.#package}.${name}Response`,
      clientStreaming: 'stream' in method && !method.hasOneRequest,
      serverStreaming: 'stream' in method,
    }
  }

  #describeMessage(name: string, fields: ProtobufFields) {
    const entries = Object.entries(fields).map(
      ([property, field]) => [fieldNameOf(property, field), field] as const,
    )
    return {
      name,
      fields: entries.map(([own, field]) => {
        const label = field.isRepeated ? Label.REPEATED : Label.OPTIONAL
        return { name: own, number: field.number, label, ...this.#describeType(name, own, field) }
      }),
      enums: entries.flatMap(([own, { json }]) =>
        json?.values ? { name: pascalCase(own), values: valuesOf(json.values) } : [],
      ),
    }
  }

  #describeType(parent: string, name: string, { kind, fields, json }: ProtobufField) {
    const inner = fields ?? json?.fields?.()
    if (inner) return { type: Type.MESSAGE, typeName: this.#typeOf(inner, pascalCase(name)) }
    if (kind === 'message') throw new Error(`${parent}.${name} has no fields`)
    if (!json?.values) return { type: json?.isUint32 ? Type.UINT32 : scalars[kind] }
    return { type: Type.ENUM, typeName: `.${this.#package}.${parent}.${pascalCase(name)}` }
  }
}

function valuesOf(values: Readonly<Record<string, number>>) {
  return Object.entries(values).map(([name, number]) => ({ name, number: [number] }))
}

function pascalCase(name: string): string {
  return name.replace(/(?:^|_)([a-z])/g, (_, letter: string) => letter.toUpperCase())
}
