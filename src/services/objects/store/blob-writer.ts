/**
 * Writes a stream into a bucket, chunk by chunk. The memory of an upload does not depend on its size.
 *
 * Invariants:
 * - The last chunk travels with the command that names the blob. So a small object needs only that command.
 * - A part of the stream is copied before the next one is asked for, so the stream may free it then.
 * - That command runs only if the stream has ended without an error, and all other chunks are committed.
 */

import { assert } from '../../../base/assert.ts'
import { BufferPool, type BufferRef } from '../../../base/buffer-pool.ts'
import { OwnerQuota, type QuotaOwner } from '../../../base/owner-quota.ts'
import type { Random } from '../../../base/random.ts'
import { Semaphore } from '../../../base/semaphore.ts'
import { s3Error } from '../state/errors.ts'
import { ID_BYTES } from '../state/keys.ts'
import type { BucketLog } from '../state/machine.ts'
import { CHUNK_BYTES } from '../state/model.ts'

/** Number of chunks that one upload, and all together, may have sent without an answer. */
const UPLOAD_CHUNKS = 4
const BROKER_CHUNKS = 32
/** Each upload may hold a chunk that is not full yet. With HTTP/2, no limit of connections bounds them. */
const UPLOADS_MAX = 1_000

/** A blob whose stream has ended. `data` is its last chunk. */
export interface WrittenBlob {
  readonly id: string
  readonly size: number
  readonly data: Buffer | undefined
}

export class BlobWriter {
  readonly #random: Random
  readonly #inFlight = new Semaphore(BROKER_CHUNKS)
  /** V8 collects its whole heap after every few megabytes of new buffers. */
  readonly #pool = new BufferPool(BROKER_CHUNKS * CHUNK_BYTES)
  readonly #uploads = new OwnerQuota()

  constructor(random: Random) {
    this.#random = random
  }

  /**
   * Stores a stream, and then calls `finish`, which must write the command that takes the blob into use. If
   * anything throws, the blob becomes garbage. A stream that has a wrong checksum throws instead of ending.
   *
   * @example
   * await writer.write(user, bucket, body, ({ id, size, data }) =>
   *   bucket.write('putPart', { key, uploadId, partNumber, data, content: { id, size, etag: body.etag } }))
   */
  async write<Result>(
    owner: QuotaOwner,
    bucket: BucketLog,
    body: (AsyncIterable<Buffer> | Iterable<Buffer>) & { readonly size?: number | undefined },
    finish: (blob: WrittenBlob) => Promise<Result>,
  ): Promise<Result> {
    const release = this.#uploads.tryTake(owner, UPLOADS_MAX)
    if (!release) throw s3Error('SlowDown', 'This broker or this user has too many uploads.')
    const id = this.#random.bytes(ID_BYTES).toString('hex')
    const sent: Promise<void>[] = []
    let chunk = 0
    let ref = this.#pool.acquire(Math.min(CHUNK_BYTES, body.size ?? CHUNK_BYTES))
    let bytes = 0
    try {
      for await (const part of body) {
        for (let copied = 0; copied < part.length;) {
          if (bytes === CHUNK_BYTES) {
            if (sent.length === UPLOAD_CHUNKS) await sent.shift()
            await this.#inFlight.acquire()
            sent.push(this.#send(bucket, id, chunk++, ref))
            ref = this.#pool.acquire(CHUNK_BYTES)
            bytes = 0
          }
          assert(bytes < ref.buffer.length, 'a body is not longer than its size')
          const count = part.copy(ref.buffer, bytes, copied)
          copied += count
          bytes += count
        }
      }
      if (sent.length > 0) await Promise.all(sent)
      const data = bytes === 0 ? undefined : ref.buffer.subarray(0, bytes)
      const result = await finish({ id, size: chunk * CHUNK_BYTES + bytes, data })
      ref.release()
      return result
    } catch (error) {
      // If this fails too, the leader finds the blob after some minutes.
      if (chunk > 0)
        Promise.allSettled(sent)
          .then(() => bucket.write('discardBlob', { id }))
          .catch(() => {})
      throw error
    } finally {
      release()
    }
  }

  /** Sends a full chunk. The caller has a permit of `#inFlight`. */
  #send(bucket: BucketLog, id: string, chunk: number, ref: BufferRef): Promise<void> {
    const sending = bucket.write('writeChunk', { id, chunk, data: ref.buffer })
    // After a failure, the command may still wait for its turn, so its buffer is not used again.
    sending
      .then(() => ref.release())
      .catch(() => {})
      .finally(() => this.#inFlight.release())
    return sending
  }
}
