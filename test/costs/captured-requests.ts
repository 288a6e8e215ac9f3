/**
 * Reads the requests that `capture.ts` has taken from real clients. Each file in `testdata` has the frame of
 * a Produce request and that of a Fetch request, exactly as one client has sent them with one codec.
 */
import { readdirSync, readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { decodeFrom } from '../../src/protocol/codec.ts'
import { readRequestHeader } from '../../src/protocol/header.ts'
import { Fetch } from '../../src/protocol/messages/fetch.ts'
import { Produce } from '../../src/protocol/messages/produce.ts'
import { Reader } from '../../src/protocol/reader.ts'
import type { Api, Fields } from '../../src/protocol/schema.ts'

export const CAPTURED_PARTITIONS = 3
const SIZE_BYTES = 4
const folder = join(import.meta.dirname, 'testdata')

export const capturePath = (name: string) => join(folder, `${name}.bin`)
export const captureNames = () =>
  readdirSync(folder)
    .map(file => basename(file, '.bin'))
    .sort()

/** Decodes a frame without its size. */
export function decodeRequest<Request extends Fields, Response extends Fields>(
  api: Api<Request, Response>,
  frame: Buffer,
) {
  const reader = new Reader(frame)
  const flexibleSince: (number | undefined)[] = []
  flexibleSince[api.key] = api.request.flexibleSince
  const { apiVersion: version, clientId } = readRequestHeader(reader, flexibleSince)
  return { version, clientId, body: decodeFrom(reader, api.request, version) }
}

export function readCapture(name: string) {
  const bytes = readFileSync(capturePath(name))
  const fetchAt = SIZE_BYTES + bytes.readInt32BE(0)
  return {
    produce: decodeRequest(Produce, bytes.subarray(SIZE_BYTES, fetchAt)),
    fetch: decodeRequest(Fetch, bytes.subarray(fetchAt + SIZE_BYTES)),
  }
}
