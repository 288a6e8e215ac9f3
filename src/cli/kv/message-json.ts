/**
 * Turns messages into the JSON of etcdctl: names have underscores, bytes are in base64, and fields that have
 * their default are left out.
 */
import type { DecodedMessage, ProtobufFields } from '../../protocol/protobuf/protobuf-message.ts'

export function messageJson<Fields extends ProtobufFields>(
  fields: Fields,
  message: DecodedMessage<Fields> | undefined,
): Record<string, unknown> | undefined {
  if (message === undefined) return undefined
  return Object.fromEntries(
    Object.entries(fields).map(([name, field]) => {
      const value: unknown = message[name]
      const inner = (one: unknown) =>
        field.fields ? messageJson(field.fields, one as DecodedMessage<ProtobufFields>) : scalarJson(one)
      return [
        name.replaceAll(/[A-Z]/g, letter => `_${letter.toLowerCase()}`),
        Array.isArray(value) ? (value.length === 0 ? undefined : value.map(inner)) : inner(value),
      ]
    }),
  )
}

function scalarJson(value: unknown): unknown {
  if (Buffer.isBuffer(value)) return value.length === 0 ? undefined : value.toString('base64')
  return value || undefined
}
