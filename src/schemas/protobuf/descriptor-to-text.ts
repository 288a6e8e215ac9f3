/**
 * Translates a `FileDescriptorProto` into the text of a `.proto` file. The text has no layout and is not
 * checked: it goes through the parser like any other, so a descriptor cannot bring in what a text could not.
 *
 * As in Confluent's registry, a map stays a repeated field with its entry message.
 */
import { isFieldSet } from '@bufbuild/protobuf'
import * as wkt from '@bufbuild/protobuf/wkt'
import { optionsToText } from './descriptor-options.ts'
import { NO_EDITIONS } from './parser.ts'
import { quoteProto } from './printer.ts'

const FIELD = wkt.FieldDescriptorProtoSchema.field

/** Throws an `Error` if the descriptor contradicts itself, or is of an edition. */
export function descriptorToText(file: wkt.FileDescriptorProto): string {
  if (file.syntax === 'editions' || file.edition >= wkt.Edition.EDITION_2023) throw new Error(NO_EDITIONS)
  const isProto3 = file.syntax === 'proto3'
  const [publics, weaks] = [new Set(file.publicDependency), new Set(file.weakDependency)]
  const importKind = (index: number) => (publics.has(index) ? 'public' : weaks.has(index) ? 'weak' : '')
  return [
    file.syntax && `syntax = ${quoteProto(file.syntax)};`,
    file.package && `package ${file.package};`,
    ...file.dependency.map((path, index) => `import ${importKind(index)} ${quoteProto(path)};`),
    ...statements(optionsToText(wkt.FileOptionsSchema, file.options)),
    ...file.messageType.map(message => messageText(message, isProto3)),
    ...file.enumType.map(enumText),
    ...extendTexts(file.extension, isProto3),
    ...file.service.map(serviceText),
  ].join('\n')
}

function messageText(message: wkt.DescriptorProto, isProto3: boolean): string {
  const oneofs = message.oneofDecl.map((): string[] => [])
  const fields: string[] = []
  for (const field of message.field) {
    const isInOneof = isFieldSet(field, FIELD.oneofIndex) && !field.proto3Optional
    const list = isInOneof ? oneofs[field.oneofIndex] : fields
    if (list === undefined) throw new Error(`the oneof of the field \`${field.name}\` does not exist`)
    list.push(fieldText(field, isInOneof ? '' : labelOf(field, isProto3), isProto3))
  }
  return block(`message ${message.name}`, [
    ...message.reservedRange.map(({ start, end }) => `reserved ${rangeText(start, end - 1)};`),
    ...message.reservedName.map(name => `reserved ${quoteProto(name)};`),
    ...statements(optionsToText(wkt.MessageOptionsSchema, message.options)),
    ...fields,
    ...message.oneofDecl.flatMap(({ name, options }, index) => {
      const head = statements(optionsToText(wkt.OneofOptionsSchema, options))
      return oneofs[index]!.length > 0 ? block(`oneof ${name}`, [...head, ...oneofs[index]!]) : []
    }),
    ...message.extensionRange.map(({ start, end, options }) => {
      const list = bracketed(optionsToText(wkt.ExtensionRangeOptionsSchema, options))
      return `extensions ${rangeText(start, end - 1)}${list};`
    }),
    ...extendTexts(message.extension, isProto3),
    ...message.nestedType.map(nested => messageText(nested, isProto3)),
    ...message.enumType.map(enumText),
  ])
}

function labelOf(field: wkt.FieldDescriptorProto, isProto3: boolean): string {
  if (field.proto3Optional) return 'optional'
  if (field.label === wkt.FieldDescriptorProto_Label.REPEATED) return 'repeated'
  if (isProto3) return ''
  return field.label === wkt.FieldDescriptorProto_Label.REQUIRED ? 'required' : 'optional'
}

function fieldText(field: wkt.FieldDescriptorProto, label: string, isProto3: boolean): string {
  const options = optionsToText(wkt.FieldOptionsSchema, field.options)
  if (!isProto3 && isFieldSet(field, FIELD.defaultValue))
    options.push(`default = ${quoteProto(field.defaultValue)}`)
  if (isFieldSet(field, FIELD.jsonName)) options.push(`json_name = ${quoteProto(field.jsonName)}`)
  const type = field.typeName || wkt.FieldDescriptorProto_Type[field.type].toLowerCase()
  return `${label} ${type} ${field.name} = ${field.number}${bracketed(options)};`
}

function extendTexts(fields: wkt.FieldDescriptorProto[], isProto3: boolean): string[] {
  return Array.from(
    Map.groupBy(fields, ({ extendee }) => extendee),
    ([extendee, group]) =>
      block(
        `extend ${extendee}`,
        group.map(one => fieldText(one, labelOf(one, isProto3), isProto3)),
      ),
  )
}

function enumText(node: wkt.EnumDescriptorProto): string {
  return block(`enum ${node.name}`, [
    ...node.reservedRange.map(({ start, end }) => `reserved ${rangeText(start, end)};`),
    ...node.reservedName.map(name => `reserved ${quoteProto(name)};`),
    ...statements(optionsToText(wkt.EnumOptionsSchema, node.options)),
    ...node.value.map(
      ({ name, number, options }) =>
        `${name} = ${number}${bracketed(optionsToText(wkt.EnumValueOptionsSchema, options))};`,
    ),
  ])
}

function serviceText(service: wkt.ServiceDescriptorProto): string {
  const typeText = (type: string, isStream: boolean) => `(${isStream ? 'stream ' : ''}${type})`
  const methods = service.method.map(method => {
    const input = typeText(method.inputType, method.clientStreaming)
    const output = typeText(method.outputType, method.serverStreaming)
    const options = statements(optionsToText(wkt.MethodOptionsSchema, method.options))
    return block(`rpc ${method.name} ${input} returns ${output}`, options)
  })
  const options = statements(optionsToText(wkt.ServiceOptionsSchema, service.options))
  return block(`service ${service.name}`, [...options, ...methods])
}

function rangeText(first: number, last: number): string {
  return first === last ? `${first}` : `${first} to ${last}`
}

function statements(options: string[]): string[] {
  return options.map(option => `option ${option};`)
}

function bracketed(options: string[]): string {
  return options.length > 0 ? ` [${options}]` : ''
}

function block(head: string, lines: string[]): string {
  return `${head} {\n${lines.join('\n')}\n}`
}
