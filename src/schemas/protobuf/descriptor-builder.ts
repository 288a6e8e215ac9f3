/**
 * Translates a syntax tree into a `FileDescriptorProto`, in one of two dialects.
 *
 * - `confluent` is the answer to `format=serialized`. It says only what the text says: names are as they were
 *   written, and labels and JSON names are absent unless they were written. It has no groups.
 * - `protoc` is what a compiler makes, and what the library needs for payloads: names are resolved, and all
 *   that the text implies is filled in.
 *
 * In both, the fields of oneofs come first, and the entry messages of maps come last.
 */
import { create, type MessageInitShape } from '@bufbuild/protobuf'
import * as wkt from '@bufbuild/protobuf/wkt'
import { type SchemaBudget, SchemaError } from '../format.ts'
import { optionsToDescriptor } from './descriptor-options.ts'
import type { SymbolTable, TypeDeclaration } from './symbol-table.ts'
import {
  optionText,
  type ProtoEnum,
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

type FieldInit = MessageInitShape<typeof wkt.FieldDescriptorProtoSchema>
type MessageInit = MessageInitShape<typeof wkt.DescriptorProtoSchema>

const Type = wkt.FieldDescriptorProto_Type
const { OPTIONAL, REQUIRED, REPEATED } = wkt.FieldDescriptorProto_Label
const LABELS = { optional: OPTIONAL, required: REQUIRED, repeated: REPEATED }

export class DescriptorBuilder {
  /** The files that declare the types which were used so far. */
  readonly usedFiles = new Set<ProtoFile>()
  readonly #symbols: SymbolTable
  readonly #isProtoc: boolean
  readonly #budget: SchemaBudget
  #isProto3 = false

  constructor(symbols: SymbolTable, dialect: 'confluent' | 'protoc', budget: SchemaBudget) {
    this.#symbols = symbols
    this.#isProtoc = dialect === 'protoc'
    this.#budget = budget
  }

  /** Returns the descriptor of a file. It lists the imports for which `isKnown` is true. */
  build(file: ProtoFile, name: string, isKnown: (path: string) => boolean): wkt.FileDescriptorProto {
    this.#isProto3 = file.syntax === 'proto3'
    const publics = new Set(file.publicImports)
    const dependency = [...new Set([...file.imports, ...publics])].filter(isKnown)
    return create(wkt.FileDescriptorProtoSchema, {
      name,
      package: file.package || undefined,
      syntax: this.#isProtoc && !this.#isProto3 ? undefined : file.syntax,
      dependency,
      publicDependency: dependency.flatMap((path, index) => (publics.has(path) ? index : [])),
      options: optionsToDescriptor(wkt.FileOptionsSchema, file.options),
      messageType: file.messages.map(message => this.#message(message, file.package)),
      enumType: file.enums.map(node => this.#enum(node)),
      extension: this.#extensions(file, file.package),
      service: file.services.map(service => this.#service(service, file.package)),
    })
  }

  #message(message: ProtoMessage, outer: string): MessageInit {
    const { oneofs, extensions, reserved, options } = message
    const ranges = extensions.flatMap(one => one.ranges)
    this.#budget.spend(10 + 2 * (oneofs.length + options.length) + ranges.length + reserved.flat().length)
    const scope = qualify(outer, message.name)
    const nestedType = message.messages.map(nested => this.#message(nested, scope))
    // Confluent's oneofs and ranges always have a message of options, if only an empty one.
    const noOptions = this.#isProtoc ? undefined : {}
    const oneofDecl = message.oneofs.map(({ name, options }) => ({
      name,
      options: optionsToDescriptor(wkt.OneofOptionsSchema, options) ?? noOptions,
    }))
    const members = ({ fields, groups }: Pick<ProtoMessage, 'fields' | 'groups'>, oneofIndex?: number) => [
      ...fields.map(field => {
        const init = field.keyType ? this.#map(field, scope, nestedType) : this.#field(field, scope)
        if (oneofIndex !== undefined) return { ...init, label: OPTIONAL, oneofIndex }
        if (!this.#isProto3 || field.label !== 'optional') return init
        const index = oneofDecl.push({ name: `_${field.name}`, options: noOptions }) - 1
        return { ...init, proto3Optional: true, oneofIndex: index }
      }),
      ...(this.#isProtoc ? groups : []).map(group => ({
        ...this.#group(group, scope, nestedType),
        oneofIndex,
      })),
    ]
    return {
      name: message.name,
      field: [...message.oneofs.flatMap(members), ...members(message)],
      oneofDecl,
      nestedType,
      enumType: message.enums.map(node => this.#enum(node)),
      extension: this.#extensions(message, scope),
      extensionRange: message.extensions.flatMap(({ ranges, options }) => {
        const shared = optionsToDescriptor(wkt.ExtensionRangeOptionsSchema, options) ?? noOptions
        return ranges.map(range => ({ ...boundsOf(range, 1), options: shared }))
      }),
      ...reservedOf(message.reserved, 1),
      options: optionsToDescriptor(wkt.MessageOptionsSchema, message.options),
    } as MessageInit
  }

  #field({ label, type, name, number, options }: ProtoField, scope: string): FieldInit {
    this.#budget.spend(4 + 4 * options.length + ((scope.length + name.length) >> 5))
    return {
      name,
      number,
      label: label ? LABELS[label] : this.#isProtoc ? OPTIONAL : undefined,
      ...this.#type(type, scope),
      defaultValue: optionText(options, 'default'),
      jsonName: optionText(options, 'json_name') ?? (this.#isProtoc ? camelCase(name) : undefined),
      options: optionsToDescriptor(wkt.FieldOptionsSchema, options),
    }
  }

  /** Returns the field for a map, and adds its entry message to `nested`. */
  #map(field: ProtoField, scope: string, nested: MessageInit[]): FieldInit {
    const name = `${this.#isProtoc ? camelCase(`_${field.name}`) : confluentEntryName(field.name)}Entry`
    const member = (name: string, number: number, type: string) =>
      this.#field({ label: undefined, keyType: undefined, type, name, number, options: [] }, scope)
    const members = [member('key', 1, field.keyType!), member('value', 2, field.type)]
    nested.push({ name, field: members, options: { mapEntry: true } } as MessageInit)
    const init = this.#field({ ...field, label: 'repeated', type: 'bytes' }, scope)
    if (!this.#isProtoc) return { ...init, type: undefined, typeName: name } as FieldInit
    return { ...init, type: Type.MESSAGE, typeName: `.${scope}.${name}` }
  }

  /** Returns the field for a group, and adds its message to `nested`. */
  #group({ label, name, number, fields }: ProtoGroup, scope: string, nested: MessageInit[]): FieldInit {
    const message = { name, field: fields.map(field => this.#field(field, scope)) } as MessageInit
    nested.push(message)
    const field = { label, keyType: undefined, type: 'bytes', name: name.toLowerCase(), number, options: [] }
    return { ...this.#field(field, scope), type: Type.GROUP, typeName: `.${scope}.${name}` }
  }

  #extensions(parent: ProtoFile | ProtoMessage, scope: string): FieldInit[] {
    return parent.extends.flatMap(({ extendee, fields }) =>
      fields.map(
        field =>
          ({
            ...this.#field(field, scope),
            extendee: this.#type(extendee, scope).typeName,
            proto3Optional: (this.#isProtoc && this.#isProto3 && field.label === 'optional') || undefined,
          }) as FieldInit,
      ),
    )
  }

  #enum({
    name,
    values,
    reserved,
    options,
  }: ProtoEnum): MessageInitShape<typeof wkt.EnumDescriptorProtoSchema> {
    this.#budget.spend(5 + 2 * values.length + reserved.flat().length)
    return {
      name,
      value: values.map(one => ({
        ...one,
        options: optionsToDescriptor(wkt.EnumValueOptionsSchema, one.options),
      })),
      ...reservedOf(reserved, 0),
      options: optionsToDescriptor(wkt.EnumOptionsSchema, options),
    }
  }

  #service(service: ProtoService, scope: string): MessageInitShape<typeof wkt.ServiceDescriptorProtoSchema> {
    this.#budget.spend(2 + 2 * service.methods.length)
    const streaming = (isStream: boolean) => (this.#isProtoc ? isStream || undefined : isStream)
    return {
      name: service.name,
      method: service.methods.map(({ name, input, output, options }) => ({
        name,
        inputType: this.#type(input.type, scope).typeName,
        outputType: this.#type(output.type, scope).typeName,
        clientStreaming: streaming(input.isStream),
        serverStreaming: streaming(output.isStream),
        options: optionsToDescriptor(wkt.MethodOptionsSchema, options),
      })),
      options: optionsToDescriptor(wkt.ServiceOptionsSchema, service.options),
    }
  }

  #type(name: string, scope: string): { type?: wkt.FieldDescriptorProto_Type; typeName?: string } {
    if (SCALARS.has(name)) return { type: Type[name.toUpperCase() as keyof typeof Type] }
    const found: TypeDeclaration | undefined = this.#symbols.type(name, scope, this.#budget)
    if (!found && this.#isProtoc) throw new SchemaError(`\`${scope}\` uses the unknown type \`${name}\``)
    if (!found) return { typeName: name }
    this.usedFiles.add(found.file)
    const type = found.node.kind === 'enum' ? Type.ENUM : Type.MESSAGE
    return { type, typeName: this.#isProtoc ? `.${found.fullName}` : name }
  }
}

/** The end of a range is its last number in an enum, and the next one in a message. `gap` is 0 or 1. */
function boundsOf({ first, last }: ProtoRange, gap: number): { start: number; end: number } {
  return { start: first, end: ((last ?? first) + gap) | 0 }
}

function reservedOf(statements: ProtoReserved[][], gap: number) {
  const items = statements.flat()
  return {
    reservedRange: items.flatMap(item => (typeof item === 'string' ? [] : boundsOf(item, gap))),
    reservedName: items.filter(item => typeof item === 'string'),
  }
}

function camelCase(name: string): string {
  return name.replace(/_+(.?)/g, (_, letter: string) => letter.toUpperCase())
}

/** Confluent's registry changes the case of a name only if it has an underscore. */
function confluentEntryName(name: string): string {
  return name.includes('_') ? camelCase(`_${name.toLowerCase()}`) : name
}
