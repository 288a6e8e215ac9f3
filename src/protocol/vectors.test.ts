/**
 * Tests messages that Kafka's own classes have encoded. We must be able to decode them, and to encode them to
 * the same bytes again.
 */
import { expect, test } from 'vitest'
import { type Vector, vectors } from '../../test/support/fixtures/kafka-reference.ts'
import { findAnyMessage } from './catalogue.ts'
import { decode, encode } from './codec.ts'
import { type MessageJson, messageFromJson, messageToJson } from './json.ts'
import type { Fields } from './schema.ts'

const byName = Map.groupBy(vectors(), vector => vector.name)

test.each([...byName])('%s is decoded and encoded as in Kafka', (_name, group) => {
  for (const vector of group) {
    const message = findAnyMessage(vector.name)!
    const bytes = Buffer.from(vector.hex, 'hex')
    const decoded = decode(message, vector.version, bytes)
    expect(messageToJson(message, vector.version, decoded)).toEqual(withoutDefaults(vector))
    expect(encode(message, vector.version, decoded).toString('hex')).toBe(vector.hex)
    const parsed = messageFromJson(message, vector.version, vector.message)
    expect(encode(message, vector.version, parsed).toString('hex')).toBe(vector.hex)
  }
})

/**
 * Returns the message of a test vector without the tagged fields that have their default values, because
 * `messageToJson` leaves out such fields.
 */
function withoutDefaults({ name, message }: Vector): MessageJson {
  const strip = (fields: Fields, json: MessageJson): MessageJson => {
    if (Array.isArray(json)) return json.map((each: MessageJson) => strip(fields, each))
    if (typeof json !== 'object' || json === null) return json
    const entries = Object.entries(json as Record<string, MessageJson>).flatMap(([key, value]) => {
      const field = fields[key]!
      if (field.tag !== undefined && isDefault(value, field.fallback)) return []
      const inner = field.fields ?? field.element?.fields
      return [[key, inner ? strip(inner, value) : value] as const]
    })
    return Object.fromEntries(entries)
  }
  return strip(findAnyMessage(name)!.fields, message)
}

function isDefault(value: MessageJson, fallback: unknown): boolean {
  return JSON.stringify(value) === JSON.stringify(fallback)
}

test('the vectors cover every version of the messages in them', () => {
  const covered = new Set(vectors().map(vector => `${vector.name} ${vector.version}`))
  const missing = [...byName.keys()].flatMap(name => {
    const [first, last] = findAnyMessage(name)!.versions
    const versions = Array.from({ length: last - first + 1 }, (_, i) => first + i)
    return versions.filter(version => !covered.has(`${name} ${version}`)).map(version => `${name} ${version}`)
  })
  expect(missing).toEqual([])
})
