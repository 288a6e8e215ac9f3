/**
 * Checks that bytes are a message of a type, without building the message. The library's decoder cannot do
 * this: it trusts wire types and lengths, ignores required fields, and counts no steps.
 *
 * Unknown fields and unknown values of enums pass, as they do in every consumer. A known field with another
 * wire type does not: some consumers would drop it, and others would read nonsense.
 */
import { isUtf8 } from 'node:buffer'
import type { DescExtension, DescField, DescMessage, Registry } from '@bufbuild/protobuf'
import { WireType } from '@bufbuild/protobuf/wire'
import { FieldDescriptorProto_Label, FieldDescriptorProto_Type as Type } from '@bufbuild/protobuf/wkt'
import { type SchemaBudget, SchemaError } from '../format.ts'

/** The facts about a message that the check needs. */
interface Layout {
  readonly type: DescMessage
  readonly slots: Map<number, Slot>
  readonly required: DescField[]
  /** The steps that the library takes to build the message and its JSON, even if it is empty. */
  readonly weight: number
  /** The steps for each field in the payload. The library goes through them again for each extension. */
  readonly fieldWeight: number
}

interface Slot {
  readonly name: string
  readonly wireType: WireType
  readonly isPackable: boolean
  readonly isRequired: boolean
  readonly isUtf8: boolean
  readonly message: DescMessage | undefined
  /** The steps that the library takes for one value. */
  readonly weight: number
  /** The layout of `message`, or of a map's entry. It is filled in on first use. */
  layout: Layout | undefined
}

const WIRE_TYPES = new Map<Type, WireType>([
  ...[Type.DOUBLE, Type.FIXED64, Type.SFIXED64].map(type => [type, WireType.Bit64] as const),
  ...[Type.FLOAT, Type.FIXED32, Type.SFIXED32].map(type => [type, WireType.Bit32] as const),
  ...[Type.STRING, Type.BYTES, Type.MESSAGE].map(type => [type, WireType.LengthDelimited] as const),
  [Type.GROUP, WireType.StartGroup],
])

export class PayloadChecker {
  readonly #registry: Registry
  readonly #layouts = new Map<DescMessage, Layout>()
  readonly #extensions: Map<DescMessage, DescExtension[]>
  #bytes: Buffer = Buffer.alloc(0)
  #position = 0
  #budget!: SchemaBudget
  #isForDecoding = false

  constructor(registry: Registry) {
    this.#registry = registry
    const extensions = [...registry].filter(one => one.kind === 'extension')
    this.#extensions = Map.groupBy(extensions, ({ extendee }) => extendee)
  }

  /**
   * Throws a `SchemaError` unless the payload is a message of the type. With `isForDecoding`, it also takes
   * the steps that the library will need, and looks into each `Any`, which the library unpacks.
   */
  check(payload: Buffer, type: DescMessage, budget: SchemaBudget, isForDecoding: boolean): void {
    const idle = this.#bytes
    this.#bytes = payload
    this.#position = 0
    this.#budget = budget
    this.#isForDecoding = isForDecoding
    try {
      this.#message(this.#layoutOf(type), payload.length, 1, 0)
    } finally {
      // A cached schema must not keep a batch in memory.
      this.#bytes = idle
    }
  }

  /** Reads fields up to `end`, or up to the end of the group with the number `group` if this is not 0. */
  #message(layout: Layout | undefined, end: number, depth: number, group: number): void {
    this.#budget.requireDepth(depth)
    if (layout && this.#isForDecoding) this.#budget.spend(layout.weight)
    const start = this.#position
    const present = layout?.required.length ? new Set<number>() : undefined
    while (group !== 0 || this.#position < end) {
      this.#budget.spend(this.#isForDecoding && layout ? layout.fieldWeight : 1)
      const start = this.#position
      const tag = this.#varint(end)
      // Decoders refuse a tag of more than five bytes, even if the others are only padding.
      if (tag < 8 || tag > 0xffff_ffff || this.#position - start > 5)
        this.#fail('a field has an invalid number')
      const [number, wireType] = [tag >>> 3, tag & 7]
      if (wireType === WireType.EndGroup && number === group) break
      const slot = layout?.slots.get(number)
      if (slot === undefined || slot.wireType === wireType) this.#value(slot, wireType, number, end, depth)
      else if (slot.isPackable && wireType === WireType.LengthDelimited) this.#packed(slot, end)
      else
        this.#fail(`\`${slot.name}\` has the wire type ${wireType}, but its type requires ${slot.wireType}`)
      if (slot?.isRequired) present!.add(number)
    }
    if (present && present.size < layout!.required.length) {
      const missing = layout!.required.find(({ number }) => !present.has(number))
      if (missing) this.#fail(`the required field \`${layout!.type.typeName}.${missing.name}\` is missing`)
    }
    if (this.#isForDecoding && layout?.type.typeName === 'google.protobuf.Any' && group === 0)
      this.#any(start, end, depth)
  }

  #value(slot: Slot | undefined, wireType: WireType, number: number, end: number, depth: number): void {
    if (slot && this.#isForDecoding) this.#budget.spend(slot.weight)
    if (slot?.message) slot.layout ??= this.#layoutOf(slot.message)
    if (wireType === WireType.Varint) this.#varint(end)
    else if (wireType === WireType.Bit32) this.#position = this.#endOf(4, end)
    else if (wireType === WireType.Bit64) this.#position = this.#endOf(8, end)
    else if (wireType === WireType.StartGroup) this.#message(slot?.layout, end, depth + 1, number)
    else if (wireType === WireType.LengthDelimited) {
      const valueEnd = this.#endOf(this.#varint(end), end)
      if (slot?.layout) this.#message(slot.layout, valueEnd, depth + 1, 0)
      else if (slot?.isUtf8 && !this.#isUtf8(valueEnd)) this.#fail(`\`${slot.name}\` is not valid UTF-8`)
      this.#position = valueEnd
    } else this.#fail(`no field can start with the wire type ${wireType}`)
  }

  #packed(slot: Slot, outerEnd: number): void {
    const end = this.#endOf(this.#varint(outerEnd), outerEnd)
    this.#budget.spend((end - this.#position) >> 4)
    while (this.#position < end) this.#value(slot, slot.wireType, 0, end, 0)
  }

  /** Reads an `Any` again, and checks its value against the type that it names. */
  #any(start: number, end: number, depth: number): void {
    let [url, valueStart, valueEnd] = ['', end, end]
    for (this.#position = start; this.#position < end;) {
      const tag = this.#varint(end)
      if (tag !== 0x0a && tag !== 0x12) this.#value(undefined, tag & 7, tag >>> 3, end, depth)
      else {
        const partEnd = this.#endOf(this.#varint(end), end)
        if (tag === 0x0a) url = this.#bytes.toString('utf8', this.#position, partEnd)
        else [valueStart, valueEnd] = [this.#position, partEnd]
        this.#position = partEnd
      }
    }
    if (start === end) return
    const name = url.slice(url.lastIndexOf('/') + 1)
    const type = this.#registry.getMessage(name)
    if (!type) this.#fail(`an Any has the type \`${name.slice(0, 200)}\`; import its file in the schema`)
    this.#position = valueStart
    this.#message(this.#layoutOf(type), valueEnd, depth + 1, 0)
    this.#position = end
  }

  /** Reads a varint. Above 2⁵³ it is rounded, which does no harm to a tag or a length. */
  #varint(end: number): number {
    let value = 0
    for (let factor = 1, count = 0; count < 10; count++, factor *= 128) {
      if (this.#position >= end) this.#fail('the message is truncated')
      const byte = this.#bytes[this.#position++]!
      value += (byte & 0x7f) * factor
      if (byte < 0x80) return value
    }
    this.#fail('a varint has more than 10 bytes')
  }

  #endOf(length: number, end: number): number {
    if (length > end - this.#position)
      this.#fail(`a value of ${length} bytes extends beyond the end of its message`)
    return this.#position + length
  }

  #isUtf8(end: number): boolean {
    // Hot path: for a short text in ASCII, a loop is faster than a view and a call into Node.
    let at = this.#position
    if (end - at < 128) while (at < end && this.#bytes[at]! < 0x80) at++
    return at === end || isUtf8(this.#bytes.subarray(at, end))
  }

  #fail(reason: string): never {
    throw new SchemaError(`at byte ${this.#position}: ${reason}`)
  }

  #layoutOf(type: DescMessage): Layout {
    let layout = this.#layouts.get(type)
    if (layout === undefined) {
      const fields = [...type.fields, ...(this.#extensions.get(type) ?? [])]
      layout = {
        type,
        slots: new Map(fields.map(field => [field.number, slotOf(field, type)])),
        required: type.fields.filter(isRequired),
        fieldWeight: 1 + ((fields.length - type.fields.length) >> 4),
        weight: 2 + (type.fields.reduce((sum, { jsonName }) => sum + 8 + jsonName.length, 0) >> 5),
      }
      this.#layouts.set(type, layout)
    }
    return layout
  }
}

function isRequired(field: DescField | DescExtension): boolean {
  return field.kind === 'field' && field.proto.label === FieldDescriptorProto_Label.REQUIRED
}

function slotOf(field: DescField | DescExtension, parent: DescMessage): Slot {
  const name = `${parent.typeName}.${field.name}`
  if (field.fieldKind !== 'map') return plainSlot(field, name, field.proto.type)
  const valueType = field.scalar ?? (field.enum ? Type.ENUM : Type.MESSAGE)
  const slots = new Map([
    [1, { ...plainSlot(field, `${name}.key`, field.mapKey as number), message: undefined }],
    [2, plainSlot(field, `${name}.value`, valueType as number)],
  ])
  const layout = {
    type: parent,
    slots,
    required: [],
    fieldWeight: 1,
    weight: 2 + ((field.message?.fields.length ?? 0) >> 1),
  }
  return { ...plainSlot(field, name, Type.MESSAGE), message: undefined, layout }
}

function plainSlot(field: DescField | DescExtension, name: string, type: Type): Slot {
  const wireType = WIRE_TYPES.get(type) ?? WireType.Varint
  return {
    name,
    wireType,
    isPackable: field.fieldKind === 'list' && wireType !== WireType.StartGroup,
    isRequired: isRequired(field),
    isUtf8: type === Type.STRING && field.utf8Validation,
    message: field.message,
    weight: 1 + (field.jsonName.length >> 6) + (field.enum ? weightOfEnum(field.enum) : 0),
    layout: undefined,
  }
}

const enumWeights = new WeakMap<object, number>()

/** The library searches the values of a closed enum one by one, and JSON has their names. */
function weightOfEnum(type: NonNullable<DescField['enum']>): number {
  if (!enumWeights.has(type)) {
    const longest = type.values.reduce((length, { name }) => Math.max(length, name.length), 0)
    enumWeights.set(type, (longest + (type.open ? 0 : type.values.length)) >> 5)
  }
  return enumWeights.get(type)!
}
