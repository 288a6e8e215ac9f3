/** Reads the bytes of an object from an open view of its bucket. It yields the right bytes, or it throws. */
import type { BufferPool, BufferRef } from '../../../base/buffer-pool.ts'
import { s3Error } from '../state/errors.ts'
import type { BucketLogReader } from '../state/machine.ts'
import { type ContentExtent, extentsOf } from '../state/manifest.ts'
import { CHUNK_BYTES, type ObjectContent } from '../state/model.ts'

/** Number of chunks that are read before the client wants them. */
const READ_AHEAD = 2
/** A chunk is read together with the bytes around it in the log. */
const CHUNK_ROOM_BYTES = CHUNK_BYTES + (8 << 10)

/** Bytes of an object. Release `memory` when nothing reads them any more, or never. */
export interface ContentPart {
  readonly bytes: Buffer
  readonly memory: BufferRef | undefined
}

/** Returns the parts of a content from a position on. One that was put as a whole is a single part. */
export async function readExtents(
  reader: BucketLogReader,
  content: ObjectContent,
  from = 0,
): Promise<Iterable<ContentExtent>> {
  const { id, size, partCount } = content
  if (partCount === undefined) return [{ id, size, partNumber: 1, start: 0 }]
  return extentsOf((await reader.read('readManifest', { id })).data, from)
}

/** Yields the bytes from `start` up to, but without, `end`. */
export async function* readContent(
  reader: BucketLogReader,
  content: ObjectContent,
  start = 0,
  end = content.size,
): AsyncGenerator<Buffer> {
  for await (const { bytes } of readContentParts(reader, content, { start, end })) yield bytes
}

/** Works like `readContent`, but can read into the buffers of a pool. */
export async function* readContentParts(
  reader: BucketLogReader,
  content: ObjectContent,
  options: Record<'start' | 'end', number> & { pool?: BufferPool | undefined; mayReadAhead?: () => boolean },
): AsyncGenerator<ContentPart> {
  const { start, end, pool, mayReadAhead = () => true } = options
  const ahead: Promise<ContentPart>[] = []
  for (const extent of await readExtents(reader, content, start)) {
    if (extent.start >= end) break
    const to = Math.min(extent.size, end - extent.start)
    for (
      let from = Math.max(0, start - extent.start);
      from < to;
      from += CHUNK_BYTES - (from % CHUNK_BYTES)
    ) {
      const reading = readWithinChunk(reader, extent.id, from, to, pool?.acquire(CHUNK_ROOM_BYTES))
      reading.catch(() => {}) // the client may go before its turn
      ahead.push(reading)
      while (ahead.length > (mayReadAhead() ? READ_AHEAD : 0)) yield await ahead.shift()!
    }
  }
  for (const reading of ahead) yield await reading
}

async function readWithinChunk(
  reader: BucketLogReader,
  id: string,
  from: number,
  to: number,
  memory: BufferRef | undefined,
): Promise<ContentPart> {
  const chunk = Math.floor(from / CHUNK_BYTES)
  const { data } = await reader.read('readChunk', { id, chunk, into: memory?.buffer })
  const end = Math.min(CHUNK_BYTES, to - chunk * CHUNK_BYTES)
  if (data.length < end) throw s3Error('InternalError', 'A chunk of the object is too short.')
  const bytes = data.subarray(from % CHUNK_BYTES, end)
  if (bytes.buffer === memory?.buffer.buffer) return { bytes, memory }
  // The answer of another broker has its own memory.
  memory?.release()
  return { bytes, memory: undefined }
}
