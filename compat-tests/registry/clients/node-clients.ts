/** Wraps the two clients for Node. Each job gets a new client, so that no cache answers for the registry. */
import { createRequire } from 'node:module'
import * as confluent from '@confluentinc/schemaregistry'
import { SchemaRegistry, type SchemaType } from '@kafkajs/confluent-schema-registry'
import { type Client, descriptors, ID_HEADER, type Job, type Order, schemaOfOrders } from './client.ts'

// Confluent's client loads the CommonJS build of this library, and takes only objects of that build.
const protobuf: typeof import('@bufbuild/protobuf') = createRequire(import.meta.url)('@bufbuild/protobuf')
const orderType = protobuf.createFileRegistry(descriptors).getMessage('shop.Order')!

/** Returns an order without the classes and the hidden fields that decoders add. */
const plain = ({ item, price }: Order): Order => ({ item, price: { cents: price.cents } })

const kafkajsClient = ({ url, username, password }: Job) =>
  new SchemaRegistry({ host: url, auth: { username, password }, retry: { retries: 0 } })

export const kafkajs: Client = {
  async serialize(job) {
    const registry = kafkajsClient(job)
    const subject = `${job.topic}-value`
    const { schemaType, ...schema } = schemaOfOrders(job.format)
    const typed = { ...schema, type: schemaType as SchemaType.AVRO }
    // The client sends no references with a look-up, so its users ask for the latest version.
    const id = job.autoRegister
      ? (await registry.register(typed, { subject })).id
      : await registry.getLatestSchemaId(subject)
    return { value: (await registry.encode(id, job.order)).toString('base64') }
  },

  deserialize: async job => plain(await kafkajsClient(job).decode(Buffer.from(job.value, 'base64'))),
}

const confluentClient = ({ url, username, password }: Job) =>
  new confluent.SchemaRegistryClient({
    baseURLs: [url],
    basicAuthCredentials: { credentialsSource: 'USER_INFO', userInfo: `${username}:${password}` },
  })

export const confluentJavaScript: Client = {
  async serialize(job) {
    const { format, topic, order, autoRegister } = job
    const client = confluentClient(job)
    const config = job.useHeader ? { schemaIdSerializer: confluent.HeaderSchemaIdSerializer } : {}
    const headers: Record<string, Buffer> = {}
    let value: Buffer
    if (format === 'PROTOBUF') {
      const registry = protobuf.createMutableRegistry(orderType)
      const all = { ...config, registry, autoRegisterSchemas: autoRegister }
      const serializer = new confluent.ProtobufSerializer(client, confluent.SerdeType.VALUE, all)
      value = await serializer.serialize(topic, protobuf.fromJson(orderType, { ...order }), headers)
    } else {
      // These two serializers derive a schema from the value, which has no references.
      if (autoRegister) await client.register(`${topic}-value`, schemaOfOrders(format))
      const Serializer = format === 'AVRO' ? confluent.AvroSerializer : confluent.JsonSerializer
      const serializer = new Serializer(client, confluent.SerdeType.VALUE, {
        ...config,
        useLatestVersion: true,
      })
      value = await serializer.serialize(topic, order, headers)
    }
    return { value: value.toString('base64'), header: headers[ID_HEADER]?.toString('base64') }
  },

  async deserialize(job) {
    const Deserializer = {
      AVRO: confluent.AvroDeserializer,
      JSON: confluent.JsonDeserializer,
      PROTOBUF: confluent.ProtobufDeserializer,
    }[job.format]
    const deserializer = new Deserializer(confluentClient(job), confluent.SerdeType.VALUE, {})
    const headers = job.header ? { [ID_HEADER]: Buffer.from(job.header, 'base64') } : {}
    return plain(await deserializer.deserialize(job.topic, Buffer.from(job.value, 'base64'), headers))
  },
}
