/** Tells from the first bytes of a request whether its client would notice that it was never served. */
import { readRequestHeader } from './header.ts'
import { Produce } from './messages/produce.ts'
import { DecodeError, Reader } from './reader.ts'

const FLEXIBLE_SINCE = Object.assign([], { [Produce.key]: Produce.flexibleSince })

/**
 * Returns false for Produce with acks=0, and if `beginning` is too short to rule that out. It is the
 * beginning of a frame, without the size.
 */
export function expectsResponse(beginning: Buffer): boolean {
  const reader = new Reader(beginning)
  try {
    const { apiKey, apiVersion } = readRequestHeader(reader, FLEXIBLE_SINCE)
    if (apiKey !== Produce.key || apiVersion < Produce.versions[0]) return true
    if (apiVersion >= Produce.flexibleSince) reader.compactNullableString('transactionalId')
    else reader.nullableString('transactionalId')
    return reader.int16('acks') !== 0
  } catch (error) {
    if (error instanceof DecodeError) return false
    throw error
  }
}
