/** The schemas of the demo's shop, in all three formats. Their later versions add optional fields. */
import { Registration } from '../../apply/schemas/registry-api.ts'
import type { SchemaType } from '../../schemas/format.ts'
import { budgetFor, parseStored } from '../../schemas/schema-record-decoder.ts'
import { writePrefix } from '../../schemas/wire-format.ts'
import { UsageError } from '../failure.ts'
import { RegistryClient } from '../schemas/registry-client.ts'
import { DEMO_TIMEOUT_MS, type DemoActor } from './actors.ts'
import { toJson } from './shop.ts'

export type Encoders = Readonly<Record<'payment' | 'shipment' | 'customer', (value: object) => Buffer>>

const PAYMENT_FIELDS = [
  { name: 'orderId', type: 'long' },
  { name: 'cents', type: 'int' },
  { name: 'currency', type: 'string' },
  {
    name: 'method',
    type: { type: 'enum', name: 'Method', symbols: ['CARD', 'TRANSFER', 'WALLET'] },
    default: 'CARD',
  },
  { name: 'riskScore', type: 'int', default: 0, doc: 'From 0 to 100. Above 90, the payment is rolled back.' },
]
const PAYMENTS = [3, 4, 5].map(count =>
  JSON.stringify({
    type: 'record',
    name: 'Payment',
    namespace: 'shop',
    fields: PAYMENT_FIELDS.slice(0, count),
  }),
)

const ADDRESS = {
  name: 'address.proto',
  text: 'syntax = "proto3"; package shop; message Address { string city = 1; string country = 2; }',
}
const SHIPMENTS = ['', 'int32 grams = 4; bool express = 5;'].map(
  added => `syntax = "proto3"; package shop; import "address.proto";
    message Shipment { int64 order_id = 1; string carrier = 2; Address to = 3; ${added} }`,
)

const CUSTOMERS = [{}, { tier: { enum: ['new', 'regular', 'gold'] } }].map(added =>
  JSON.stringify({
    title: 'Customer',
    type: 'object',
    properties: { name: { type: 'string' }, email: { type: 'string' }, city: { type: 'string' }, ...added },
    required: ['name', 'email'],
    additionalProperties: false,
  }),
)

export function registryOf({ urlsOf }: DemoActor): RegistryClient {
  const urls = urlsOf('schemas').map(url => new URL(url))
  if (urls.length === 0)
    throw new UsageError(
      'the demo requires the schema registry: do not disable it with loggerhead.schemas.enable',
    )
  return new RegistryClient({
    urls,
    timeoutMs: 6 * DEMO_TIMEOUT_MS,
    tls: undefined,
    authorization: undefined,
  })
}

/** Registers all versions, and returns functions that encode values with the latest ones. */
export async function registerSchemas(actor: DemoActor): Promise<Encoders> {
  const registry = registryOf(actor)
  async function register(
    subject: string,
    type: SchemaType,
    versions: string[],
    dependencies: (typeof ADDRESS)[] = [],
  ) {
    const references = dependencies.map(({ name }) => ({ name, subject: name, version: 1 }))
    let id = 0
    for (const schema of versions) {
      const request = { schemaType: type, schema, references }
      id = (await registry.read(Registration, 'POST', `/subjects/${subject}/versions`, request)).id
    }
    const schema = await parseStored({ type, text: versions.at(-1)!, dependencies })
    return (value: object) => {
      const json = toJson(value)
      return Buffer.concat([writePrefix(id, type, []), schema.encode(json, [], budgetFor(json))])
    }
  }
  await register(ADDRESS.name, 'PROTOBUF', [ADDRESS.text])
  return {
    payment: await register('payments-value', 'AVRO', PAYMENTS),
    shipment: await register('shipments-value', 'PROTOBUF', SHIPMENTS, [ADDRESS]),
    customer: await register('customers-value', 'JSON', CUSTOMERS),
  }
}
