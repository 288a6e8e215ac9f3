/**
 * The list of the formats. Each is loaded when it is first needed, because its libraries take long to load.
 */
import type { SchemaFormat, SchemaType } from './format.ts'

const LOADERS: Readonly<Record<SchemaType, () => Promise<SchemaFormat>>> = {
  AVRO: async () => (await import('./avro/avro.ts')).avro,
  JSON: async () => (await import('./json/json-schema.ts')).jsonSchema,
  PROTOBUF: async () => (await import('./protobuf/protobuf.ts')).protobuf,
}

export const SCHEMA_TYPES = Object.keys(LOADERS) as readonly SchemaType[]

const loaded: Partial<Record<SchemaType, Promise<SchemaFormat>>> = {}

export function loadFormat(type: SchemaType): Promise<SchemaFormat> {
  loaded[type] ??= LOADERS[type]()
  return loaded[type]
}

export function isSchemaType(name: string): name is SchemaType {
  return Object.hasOwn(LOADERS, name)
}
