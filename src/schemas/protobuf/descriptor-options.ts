/**
 * Translates options between descriptors and text.
 *
 * Only the options in `KEPT` pass, and Confluent's own, whose tags and rules serializers act on. Confluent's
 * registry drops all others in both directions. If we kept them, a descriptor would get another text here.
 */
import { create, type DescField, type DescMessage, type MessageShape, ScalarType } from '@bufbuild/protobuf'
import { isReflectMessage, type ReflectList, type ReflectMessage, reflect } from '@bufbuild/protobuf/reflect'
import { BinaryWriter, WireType } from '@bufbuild/protobuf/wire'
import { ProtobufReader } from '../../protocol/protobuf/protobuf-reader.ts'
import { mergeOptions } from './option-normalizer.ts'
import { quoteProto } from './printer.ts'
import { type OptionValue, optionItemsOf, type ProtoOption } from './syntax-tree.ts'

/** The fields of each message of options, in the order of the text. Messages that are not here keep all. */
const KEPT: Record<string, string> = {
  FileOptions: `java_package java_outer_classname java_multiple_files java_generate_equals_and_hash
    java_string_check_utf8 optimize_for go_package cc_generic_services java_generic_services py_generic_services
    deprecated cc_enable_arenas objc_class_prefix csharp_namespace swift_prefix php_class_prefix php_namespace
    php_metadata_namespace ruby_package features`,
  MessageOptions: 'no_standard_descriptor_accessor deprecated map_entry features',
  FieldOptions: `ctype packed jstype deprecated debug_redact retention targets edition_defaults features
    feature_support`,
  OneofOptions: 'features',
  EnumOptions: 'allow_alias deprecated features',
  EnumValueOptions: 'deprecated debug_redact features feature_support',
  ServiceOptions: 'deprecated features',
  MethodOptions: 'deprecated idempotency_level features',
  ExtensionRangeOptions: 'declaration features verification',
  FeatureSupport: 'edition_introduced edition_deprecated deprecation_warning edition_removed',
  FeatureSet: 'field_presence enum_type repeated_field_encoding utf8_validation message_encoding json_format',
}

/** The extensions of `confluent/meta.proto`. All have the same number. */
const META_NAMES: Record<string, string> = {
  FileOptions: 'confluent.file_meta',
  MessageOptions: 'confluent.message_meta',
  FieldOptions: 'confluent.field_meta',
  EnumOptions: 'confluent.enum_meta',
  EnumValueOptions: 'confluent.enum_value_meta',
}
const META_NUMBER = 1088
/** The fields of `confluent.Meta` and of the messages in it. Their numbers are 1, 2, 3 and so on. */
const META_FIELDS = ['doc', 'params', 'tags', 'rules']
const PARAM_FIELDS = ['key', 'value']
const RULE_FIELDS = ['name', 'doc', 'expr', 'sql']

const keptFields = new Map<DescMessage, DescField[]>()

function fieldsOf(schema: DescMessage): DescField[] {
  if (!keptFields.has(schema)) {
    const names = KEPT[schema.name]?.split(/\s+/)
    keptFields.set(schema, names?.map(name => schema.fields.find(one => one.name === name)!) ?? schema.fields)
  }
  return keptFields.get(schema)!
}

/** Returns each option of a descriptor as `name = value`. */
export function optionsToText<Desc extends DescMessage>(
  schema: Desc,
  options?: MessageShape<Desc>,
): string[] {
  if (options === undefined) return []
  const texts = membersToText(reflect(schema, options), ' =')
  const parts = options.$unknown?.filter(
    one => one.no === META_NUMBER && one.wireType === WireType.LengthDelimited,
  )
  const name = META_NAMES[schema.name]
  const meta =
    name &&
    parts &&
    metaToText(Buffer.concat(parts.map(({ data }) => new ProtobufReader(Buffer.from(data)).bytes())))
  return meta ? [...texts, `(${name}) = { ${meta} }`] : texts
}

function membersToText(message: ReflectMessage, sign: string): string[] {
  const print = (field: DescField, value: unknown) => {
    if (isReflectMessage(value)) return `{ ${membersToText(value, ':').join(' ')} }`
    return typeof value === 'string' ? quoteProto(value) : (field.enum?.value[value as number]?.name ?? value)
  }
  return fieldsOf(message.desc)
    .filter(field => message.isSet(field))
    .flatMap(field => {
      const values =
        field.fieldKind === 'list' ? [...(message.get(field) as ReflectList)] : [message.get(field)]
      return values.map(value => `${field.name}${sign} ${print(field, value)}`)
    })
}

function metaToText(bytes: Buffer): string {
  const [docs, params, tags, rules] = readParts(bytes, META_FIELDS)
  const textsOf = (part: Buffer, names: string[]) => readParts(part, names).map(all => `${all.at(-1) ?? ''}`)
  const member = (name: string, text: string) => (text ? `${name}: ${quoteProto(text)} ` : '')
  const list = (name: string, items: string[]) => (items.length > 0 ? `${name}: [${items}] ` : '')
  const entries = new Map(params!.map(part => textsOf(part, PARAM_FIELDS) as [string, string]))
  const paramTexts = Array.from(entries, ([key, value]) => {
    const members = [`key: ${quoteProto(key)}`, `value: ${quoteProto(value)}`]
    // The parameters of a decimal have the other order in Confluent's text.
    return `{ ${key === 'precision' || key === 'scale' ? members.reverse() : members} }`
  })
  const ruleTexts = rules!
    .map(part =>
      textsOf(part, RULE_FIELDS)
        .map((text, index) => member(RULE_FIELDS[index]!, text))
        .join(''),
    )
    .flatMap(members => (members ? [`{ ${members} }`] : []))
  const tagTexts = tags!.map(tag => quoteProto(`${tag}`))
  return (
    member('doc', `${docs!.at(-1) ?? ''}`) +
    list('params', paramTexts) +
    list('tags', tagTexts) +
    list('rules', ruleTexts)
  )
}

/** Returns the values of each field of a message that has only strings and messages. */
function readParts(bytes: Buffer, names: string[]): Buffer[][] {
  const parts = names.map((): Buffer[] => [])
  for (const reader = new ProtobufReader(bytes); !reader.isAtEnd;) {
    const tag = reader.tag()
    if ((tag & 7) !== WireType.LengthDelimited) reader.skip(tag)
    else {
      const value = reader.bytes()
      parts[(tag >>> 3) - 1]?.push(value)
    }
  }
  return parts
}

/** Returns the options for a descriptor, or undefined if it has none. Values that do not fit are left out. */
export function optionsToDescriptor<Desc extends DescMessage>(
  schema: Desc,
  options: readonly ProtoOption[],
): MessageShape<Desc> | undefined {
  if (options.length === 0) return undefined
  const byName = Map.groupBy(options, ({ name }) => name.replace(/^\./, ''))
  const message = toMessage(schema, field => {
    const group = byName.get(field.name)
    return group && (field.fieldKind === 'list' ? group.map(({ value }) => value) : [mergeOptions(group)])
  })
  const meta = byName.get(META_NAMES[schema.name] ?? '')
  const bytes = meta && writeParts(mergeOptions(meta), META_FIELDS)
  if (bytes) {
    const data = new BinaryWriter().bytes(bytes).finish()
    message.setUnknown([{ no: META_NUMBER, wireType: WireType.LengthDelimited, data }])
  } else if (!fieldsOf(schema).some(field => message.isSet(field))) return undefined
  return message.message as MessageShape<Desc>
}

function toMessage(
  schema: DescMessage,
  valuesOf: (field: DescField) => OptionValue[] | undefined,
): ReflectMessage {
  const message = reflect(schema, create(schema))
  for (const field of fieldsOf(schema)) {
    for (const written of valuesOf(field) ?? []) {
      const value = toValue(field, written)
      if (value === undefined) continue
      if (field.fieldKind === 'list') message.get(field).add(value)
      else message.set(field, value)
    }
  }
  return message
}

function toValue(field: DescField, value: OptionValue): unknown {
  if (value.kind === 'message')
    return field.message && toMessage(field.message, ({ name }) => optionItemsOf(value.members.get(name)))
  if (value.kind === 'list' || field.message) return undefined
  if (field.enum) return field.enum.values.find(({ name }) => name === value.text)?.number
  if (field.scalar === ScalarType.BOOL) return value.text.toLowerCase() === 'true'
  return field.scalar === ScalarType.STRING ? value.text.toWellFormed() : Number(value.text) | 0
}

/** Encodes a `confluent.Meta`, or a message in it. */
function writeParts(value: OptionValue, names: string[]): Uint8Array {
  const writer = new BinaryWriter()
  for (const [index, name] of names.entries()) {
    const inner = name === 'params' ? PARAM_FIELDS : name === 'rules' ? RULE_FIELDS : undefined
    for (const item of optionItemsOf(value.kind === 'message' ? value.members.get(name) : undefined)) {
      const bytes = inner ? writeParts(item, inner) : Buffer.from('text' in item ? item.text : '')
      const isDefault = bytes.length === 0 && name !== 'tags' && names !== PARAM_FIELDS
      if (!isDefault) writer.tag(index + 1, WireType.LengthDelimited).bytes(bytes)
    }
  }
  return writer.finish()
}
