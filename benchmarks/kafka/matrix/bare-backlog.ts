/**
 * The bare server in Node for a real consumer. Like the reader of `../node-server.ts`, it reads ahead,
 * computes one checksum for each piece, and sends it. It knows where all batches begin before it listens, and
 * answers just enough of the protocol for a consumer without a group.
 *
 *     node bare-backlog.ts PORT FOLDER/TOPIC      serves the first segment of each FOLDER/TOPIC-N
 */

import { existsSync, openSync, read, readFileSync } from 'node:fs'
import { basename } from 'node:path'
import { crc32c } from '../../../src/base/crc32c.ts'
import { NodeNetwork } from '../../../src/base/node/node-network.ts'
import { decodeLeading } from '../../../src/protocol/codec.ts'
import { FrameAssembler } from '../../../src/protocol/frame.ts'
import { encodeResponse, readRequestHeader } from '../../../src/protocol/header.ts'
import { ApiVersions } from '../../../src/protocol/messages/api-versions.ts'
import { Fetch } from '../../../src/protocol/messages/fetch.ts'
import { ListOffsets } from '../../../src/protocol/messages/list-offsets.ts'
import { Metadata } from '../../../src/protocol/messages/metadata.ts'
import { Reader } from '../../../src/protocol/reader.ts'
import {
  baseOffsetOf,
  batchBytesOf,
  batchPositions,
  lastOffsetOf,
} from '../../../src/protocol/record-batch.ts'
import { segmentName } from '../../../src/storage/log/segment-names.ts'

const PIECE_BYTES_MAX = 1 << 20

const [port, prefix] = process.argv.slice(2)
const address = { host: '127.0.0.1', port: Number(port) }
const name = basename(prefix!)

class BarePartition {
  readonly #descriptor: number
  readonly #pieces = new Map<number, { position: number; bytes: number; endOffset: number }>()
  readonly #buffers = [Buffer.alloc(PIECE_BYTES_MAX), Buffer.alloc(PIECE_BYTES_MAX)]
  #ahead: { offset: number; records: Promise<Buffer> } | undefined

  constructor(path: string) {
    this.#descriptor = openSync(path, 'r')
    const log = readFileSync(path)
    let piece = { position: 0, bytes: Infinity, endOffset: 0 }
    for (const position of batchPositions(log)) {
      if (piece.bytes + batchBytesOf(log, position) > PIECE_BYTES_MAX) {
        piece = { position, bytes: 0, endOffset: 0 }
        this.#pieces.set(baseOffsetOf(log, position), piece)
      }
      piece.bytes += batchBytesOf(log, position)
      piece.endOffset = lastOffsetOf(log, position) + 1
    }
  }

  fetch(offset: number): Promise<Buffer> {
    const records = this.#ahead?.offset === offset ? this.#ahead.records : this.#read(offset)
    const next = this.#pieces.get(offset)?.endOffset ?? offset
    this.#ahead = { offset: next, records: this.#read(next) }
    return records
  }

  #read(offset: number): Promise<Buffer> {
    const { position = 0, bytes = 0 } = this.#pieces.get(offset) ?? {}
    const records = this.#buffers.reverse()[0]!.subarray(0, bytes)
    return new Promise(resolve =>
      read(this.#descriptor, records, 0, bytes, position, error => {
        if (error) throw error
        crc32c(records, 0, bytes)
        resolve(records)
      }),
    )
  }
}

const logs: BarePartition[] = []
const nextPath = () => `${prefix}-${logs.length}/${segmentName(0, '.log')}`
while (existsSync(nextPath())) logs.push(new BarePartition(nextPath()))

/** In version 4, only ApiVersions is flexible, and its request is not read. */
const apiKeys = [ApiVersions, Metadata, ListOffsets, Fetch].map(({ key }) => ({
  apiKey: key,
  minVersion: 0,
  maxVersion: 4,
}))

async function answer(frame: Buffer): Promise<Buffer[]> {
  const reader = new Reader(frame, 0, frame.length)
  const { apiKey, apiVersion: version, correlationId } = readRequestHeader(reader, [])
  if (apiKey === ApiVersions.key)
    return encodeResponse(ApiVersions, Math.min(version, 4), correlationId, { errorCode: 0, apiKeys })
  if (apiKey === Metadata.key) {
    const partitions = logs.map((_, partitionIndex) => ({
      errorCode: 0,
      partitionIndex,
      leaderId: 1,
      replicaNodes: [1],
      isrNodes: [1],
    }))
    const response = { brokers: [{ nodeId: 1, ...address }], topics: [{ errorCode: 0, name, partitions }] }
    return encodeResponse(Metadata, version, correlationId, response)
  }
  if (apiKey === ListOffsets.key) {
    const partitions = logs.map((_, partitionIndex) => ({ errorCode: 0, partitionIndex, offset: 0 }))
    return encodeResponse(ListOffsets, version, correlationId, { topics: [{ name, partitions }] })
  }
  const wanted = decodeLeading(reader, Fetch.request, version).topics[0]!.partitions
  const partitions = await Promise.all(
    wanted.map(async ({ partition, fetchOffset }) => ({
      errorCode: 0,
      partitionIndex: partition,
      highWatermark: 2 ** 30,
      abortedTransactions: null,
      records: await logs[partition]!.fetch(fetchOffset),
    })),
  )
  return encodeResponse(Fetch, version, correlationId, { responses: [{ topic: name, partitions }] })
}

await new NodeNetwork().listen(address, connection => {
  const deliver = (frame: Buffer) => void answer(frame).then(parts => connection.send(parts))
  const assembler = new FrameAssembler({ frameBytesMax: 1 << 20, deliver })
  return { data: chunk => void assembler.push(Buffer.from(chunk)), drain() {}, close() {} }
})
