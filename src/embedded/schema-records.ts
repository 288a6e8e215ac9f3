/**
 * Decodes records with the schemas of the brokers in this process. It needs no port and no login. Only
 * `as: 'schema'` loads this file.
 */
import { SchemaError } from '../schemas/format.ts'
import { SchemaRecordDecoder } from '../schemas/schema-record-decoder.ts'
import { findSchemaTag } from '../schemas/wire-format.ts'
import type { LiveNodes } from './live-nodes.ts'
import type { ReadDecoder } from './records.ts'

/** Returns how one call reads a topic. It keeps no schema for later calls, because a reset removes them. */
export function asSchema(nodes: LiveNodes, topic: string): ReadDecoder {
  const decoder = new SchemaRecordDecoder((id, subject) =>
    nodes.onRegistry(registry => registry.findSchema(id, subject)),
  )
  return {
    text: bytes => bytes.toString(),
    async parts(record, partition) {
      const { key, value, offset } = record
      // Most keys are plain, also where the values have a schema.
      const asText = (error: unknown) => {
        if (error instanceof SchemaError) return undefined
        throw error
      }
      const explain = (error: unknown) => {
        if (!(error instanceof SchemaError)) throw error
        const advice = error.message.endsWith('is not registered')
          ? 'a client may have cached it before a reset, so create the client in each test, or reset with ' +
            'keepClients'
          : "read it without as: 'schema', or skip it with partition and from"
        throw new SyntaxError(
          `the value in partition ${partition} at offset ${offset} ${error.message}: ${advice}`,
        )
      }
      const decodedKey =
        findSchemaTag(record, 'key') && (await decoder.decode(topic, record, 'key', 'decode').catch(asText))
      return {
        key: decodedKey ? decodedKey.value : (key?.toString() ?? null),
        value: value && (await decoder.decode(topic, record, 'value', 'decode').catch(explain)).value,
      }
    },
  }
}
