/**
 * Defines what the suite asks of each client: to turn an order into a record, and a record into an order. In
 * every format, the schema of an order refers to that of an amount of money.
 */
import { create, toBinary } from '@bufbuild/protobuf'
import {
  FieldDescriptorProto_Label,
  FieldDescriptorProto_Type,
  FileDescriptorSetSchema,
} from '@bufbuild/protobuf/wkt'

export const formats = ['AVRO', 'JSON', 'PROTOBUF'] as const
export type Format = (typeof formats)[number]

export interface Order {
  readonly item: string
  readonly price: { readonly cents: number }
}

/** A schema as the REST API takes it. */
export interface Schema {
  readonly schemaType: Format
  readonly schema: string
  readonly references: { name: string; subject: string; version: number }[]
}

export interface Job {
  readonly url: string
  readonly username: string
  readonly password: string
  readonly topic: string
  readonly format: Format
}

export interface Writing extends Job {
  readonly order: Order
  readonly autoRegister: boolean
  /** Whether the record names its schema by a GUID in a header, and not by an id before the payload. */
  readonly useHeader: boolean
}

/** The value of a record and its header `__value_schema_id`, both in base64. */
export interface Serialized {
  readonly value: string
  readonly header?: string | undefined
}

export interface Client {
  serialize(job: Writing): Promise<Serialized>
  deserialize(job: Job & Serialized): Promise<Order>
}

export const ID_HEADER = '__value_schema_id'

const text = JSON.stringify

/** The schemas of money, and the names by which the schemas of orders refer to them. */
export const money = {
  AVRO: {
    name: 'shop.Money',
    schema: text({ type: 'record', name: 'shop.Money', fields: [{ name: 'cents', type: 'int' }] }),
  },
  JSON: {
    name: 'money.json',
    schema: text({ $id: 'money.json', type: 'object', properties: { cents: { type: 'integer' } } }),
  },
  PROTOBUF: {
    name: 'money.proto',
    schema: 'syntax = "proto3"; package shop; message Money { int32 cents = 1; }',
  },
}

const orders = {
  AVRO: text({
    type: 'record',
    name: 'shop.Order',
    fields: [
      { name: 'item', type: 'string' },
      { name: 'price', type: 'shop.Money' },
    ],
  }),
  JSON: text({
    title: 'Order',
    type: 'object',
    properties: { item: { type: 'string' }, price: { $ref: 'money.json' } },
  }),
  PROTOBUF: `syntax = "proto3"; package shop; import "money.proto";
    message Order { string item = 1; .shop.Money price = 2; }`,
}

export function schemaOfOrders(format: Format): Schema {
  const { name } = money[format]
  return { schemaType: format, schema: orders[format], references: [{ name, subject: name, version: 1 }] }
}

const { INT32, STRING, MESSAGE } = FieldDescriptorProto_Type
const field = (name: string, number: number, type: FieldDescriptorProto_Type) => ({
  name,
  number,
  type,
  label: FieldDescriptorProto_Label.OPTIONAL,
})
const file = { syntax: 'proto3', package: 'shop' }

/** The descriptors in the code that protoc generates. Confluent's serializers send these. */
export const descriptors = create(FileDescriptorSetSchema, {
  file: [
    { ...file, name: 'money.proto', messageType: [{ name: 'Money', field: [field('cents', 1, INT32)] }] },
    {
      ...file,
      name: 'order.proto',
      dependency: ['money.proto'],
      messageType: [
        {
          name: 'Order',
          field: [field('item', 1, STRING), { ...field('price', 2, MESSAGE), typeName: '.shop.Money' }],
        },
      ],
    },
  ],
})

export const encodedDescriptors = Buffer.from(toBinary(FileDescriptorSetSchema, descriptors)).toString(
  'base64',
)
