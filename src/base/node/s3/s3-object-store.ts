/**
 * Keeps objects in a bucket of Amazon S3, or of any store with its API.
 *
 * The AWS SDK finds the credentials, and signs and sends the requests. Deadlines and retries are ours: the
 * SDK's deadline does not cover the body of a response, and it cannot send a stream twice. Its own checksums
 * are off, because many stores mishandle the trailers that carry them. A PUT has a `Content-MD5` instead.
 */

import { createHash } from 'node:crypto'
import { promises, readFileSync } from 'node:fs'
import { Agent as HttpAgent, type IncomingMessage } from 'node:http'
import { Agent as HttpsAgent } from 'node:https'
import { Readable } from 'node:stream'
import {
  DeleteObjectCommand,
  GetObjectCommand,
  ListObjectsV2Command,
  PutObjectCommand,
  S3Client,
} from '@aws-sdk/client-s3'
import { backoffMs } from '../../backoff.ts'
import { freeNow } from '../../buffer-pool.ts'
import type { Clock } from '../../clock.ts'
import { type BucketOptions, type BucketSecret, bucketUrlOf } from '../../objects/bucket.ts'
import {
  type ByteRange,
  isObjectMissing,
  type ListedObject,
  type ObjectStore,
  ObjectStoreError,
} from '../../objects/object-store.ts'
import {
  groupBuffers,
  type ObjectStoreCall,
  ObjectStoreCalls,
  sliceBuffers,
} from '../../objects/object-store-calls.ts'
import { SchedulingGroup } from '../../scheduling/scheduling-group.ts'
import { DIAL_OPTIONS } from '../dns-cache.ts'
import { nodeClock } from '../node-clock.ts'
import { notS3Error, type S3Failure, translateS3Error } from './s3-errors.ts'

const ATTEMPTS_MAX = 3
/** The mean wait before the second attempt. It is longer if the store asks us to slow down. */
const BACK_OFF_MS = 100
const THROTTLED_BACK_OFF_MS = 500
const SOCKETS_MAX = 64
const SLICE_BYTES = 256 << 10
/** Bytes that are sent between two pauses. With fewer, uploads fall further behind busy producers. */
const STEP_BYTES = 1 << 20
/** The SDK parses a listing in one turn of the event loop. */
const PAGE_OBJECTS = 100
/** The SDK asks for keys again five minutes before they expire. */
const KEYS_EXPIRE_MS = 6 * 60_000

export class S3ObjectStore implements ObjectStore {
  readonly url: string
  readonly #bucket: string
  readonly #root: string
  readonly #client: S3Client
  readonly #calls: ObjectStoreCalls
  readonly #budget: SchedulingGroup
  #region: string

  constructor(options: BucketOptions, clock: Clock = nodeClock) {
    const { endpoint, credentials, caFile } = options
    this.url = bucketUrlOf(options)
    this.#bucket = options.bucket
    this.#root = options.prefix && `${options.prefix}/`
    this.#calls = new ObjectStoreCalls(clock, options.timeoutMs)
    this.#budget = new SchedulingGroup(clock, 'background')
    this.#region = options.region || process.env.AWS_REGION || 'us-east-1'
    // Node lets a process end although an agent has idle connections.
    const agent = { keepAlive: true, maxSockets: SOCKETS_MAX, ...DIAL_OPTIONS }
    const ignore = () => {}
    this.#client = new S3Client({
      ...(endpoint && { endpoint }),
      ...(credentials && { credentials: () => readKeys(credentials, clock) }),
      region: async () => this.#region,
      forcePathStyle: options.isPathStyle,
      maxAttempts: 1,
      requestChecksumCalculation: 'WHEN_REQUIRED',
      responseChecksumValidation: 'WHEN_REQUIRED',
      expectContinueHeader: false,
      requestHandler: {
        httpAgent: new HttpAgent(agent),
        httpsAgent: new HttpsAgent({ ...agent, ca: caFile && readFileSync(caFile) }),
      },
      // Without a logger, the SDK prints warnings between the lines of the broker's log.
      logger: { debug: ignore, info: ignore, warn: ignore, error: ignore },
    })
  }

  async put(name: string, parts: readonly Buffer[]): Promise<void> {
    const ContentLength = parts.reduce((sum, { length }) => sum + length, 0)
    const input = { ...this.#locate(name), ContentLength, ContentMD5: await this.#md5Of(parts) }
    await this.#send('PUT', name, async ({ signal, progress }, what) => {
      const Body = Readable.from(this.#bodyOf(parts, progress), { objectMode: false })
      const command = new PutObjectCommand({ ...input, Body })
      const { ETag } = await this.#client.send(command, { abortSignal: signal })
      if (ETag === undefined) throw notS3Error(what)
    })
  }

  get(name: string, range?: ByteRange): Promise<Buffer> {
    const { position, length } = range ?? { position: 0, length: Infinity }
    // HTTP has no empty range.
    const Range = range && `bytes=${position}-${position + Math.max(length, 1) - 1}`
    return this.#send('GET', name, async ({ signal, progress }) => {
      const command = new GetObjectCommand({ ...this.#locate(name), Range })
      const response = await this.#client.send(command, { abortSignal: signal }).catch((error: S3Failure) => {
        if (error.$metadata?.httpStatusCode !== 416) throw error
      })
      if (!response) return Buffer.alloc(0) // the object ends before the range
      // A store that ignores the range sends the whole object.
      const [, first = 0, size = response.ContentLength] =
        /^bytes (\d+)-\d+\/(\d+|\*)$/.exec(response.ContentRange ?? '') ?? []
      if (Number(first) > position)
        throw new Error(`the object store returned ${response.ContentRange} for ${Range}`)
      const body = partOf(response.Body as IncomingMessage, position - Number(first), length, progress)
      const bytes = Math.max(0, Math.min(length, Number(size) - position))
      return Number.isNaN(bytes)
        ? Buffer.concat(await Array.fromAsync(body))
        : readExactly(body, bytes, range?.into)
    })
  }

  async list(prefix: string, limit: number, after = ''): Promise<ListedObject[]> {
    const found: ListedObject[] = []
    const input = { Bucket: this.#bucket, Prefix: this.#root + prefix }
    let next: { StartAfter?: string; ContinuationToken?: string } | undefined = after
      ? { StartAfter: this.#root + after }
      : {}
    // A page may be short or empty although more follow.
    while (next && found.length < limit) {
      const MaxKeys = Math.min(limit - found.length, PAGE_OBJECTS)
      const command: ListObjectsV2Command = new ListObjectsV2Command({ ...input, ...next, MaxKeys })
      next = await this.#send('LIST', prefix, async ({ signal }, what) => {
        const page = await this.#client.send(command, { abortSignal: signal })
        const token = page.NextContinuationToken
        if (page.IsTruncated === undefined) throw notS3Error(what)
        if (page.IsTruncated && (!token || token === command.input.ContinuationToken)) throw notS3Error(what)
        for (const { Key = '', Size = 0 } of page.Contents ?? []) {
          const name = Key.slice(this.#root.length)
          // Consoles create empty objects that stand for folders.
          if (follows(name, after) && !name.endsWith('/')) found.push({ name, bytes: Size })
        }
        return page.IsTruncated ? { ContinuationToken: token! } : undefined
      })
    }
    return found.slice(0, limit)
  }

  async delete(name: string): Promise<void> {
    await this.#send('DELETE', name, ({ signal }) =>
      this.#client.send(new DeleteObjectCommand(this.#locate(name)), { abortSignal: signal }),
    ).catch(error => {
      if (!isObjectMissing(error)) throw error
    })
  }

  close(): void {
    this.#calls.close()
    this.#client.destroy()
  }

  #locate(name: string) {
    return { Bucket: this.#bucket, Key: this.#root + name }
  }

  /**
   * The socket asks for the next slice when it has sent the last one. If the store keeps up, it does so at
   * once, and would send the whole object in one turn of the event loop.
   */
  async *#bodyOf(parts: readonly Buffer[], progress: () => void): AsyncGenerator<Buffer> {
    for (const step of groupBuffers(parts, STEP_BYTES)) {
      await this.#budget.pause()
      for (const slice of sliceBuffers(step, SLICE_BYTES)) {
        progress()
        yield slice
      }
    }
  }

  async #md5Of(parts: readonly Buffer[]): Promise<string> {
    const hash = createHash('md5')
    for (const slice of sliceBuffers(parts, SLICE_BYTES)) {
      hash.update(slice)
      const pause = this.#budget.pause()
      if (pause) await pause
    }
    return hash.digest('base64')
  }

  /** Runs a request until it succeeds, a few times at most. Every request of this class can be repeated. */
  async #send<T>(method: string, name: string, request: (call: ObjectStoreCall, what: string) => Promise<T>) {
    const what = `${method} ${this.url}/${name}`
    for (let attempt = 1; ; attempt++) {
      const signedFor = this.#region
      try {
        return await this.#calls.run(what, call => request(call, what))
      } catch (caught) {
        const failure = caught as S3Failure
        const error = translateS3Error(what, failure)
        const region = failure.$response?.headers?.['x-amz-bucket-region'] ?? failure.Region
        if (region && /^[\w-]+$/.test(region)) this.#region = region
        // The SDK notes how far our clock is off, and signs the next request with the store's time.
        const isCorrected = this.#region !== signedFor || failure.$metadata?.clockSkewCorrected === true
        const mayPass = error.kind === 'unavailable' || (error.kind === 'refused' && isCorrected)
        if (!mayPass || attempt === ATTEMPTS_MAX || this.#calls.isClosed) throw error
        const isThrottled = failure.name === 'SlowDown' || failure.$metadata?.httpStatusCode === 429
        const minMs = isThrottled ? THROTTLED_BACK_OFF_MS : BACK_OFF_MS
        const meanMs = backoffMs(attempt - 1, { minMs, maxMs: Infinity, factor: 4 })
        if (!isCorrected) await this.#calls.pause(meanMs * (0.5 + Math.random()))
      }
    }
  }
}

/** Returns whether `name` follows `after` in the order of Amazon, or folder by folder as in SeaweedFS. */
function follows(name: string, after: string): boolean {
  return name > after || name.replaceAll('/', '\0') > after.replaceAll('/', '\0')
}

/** Returns the keys for the next minute. So a new key in a file needs no restart. */
async function readKeys(keys: NonNullable<BucketOptions['credentials']>, clock: Clock) {
  const read = async (key: BucketSecret) =>
    typeof key === 'string' ? key : (await promises.readFile(key.file, 'utf8')).trim()
  try {
    const [accessKeyId, secretAccessKey] = [await read(keys.accessKeyId), await read(keys.secretAccessKey)]
    return { accessKeyId, secretAccessKey, expiration: new Date(clock.wall() + KEYS_EXPIRE_MS) }
  } catch (error) {
    throw new ObjectStoreError(
      'refused',
      `cannot read the credentials for the bucket: ${(error as Error).message}`,
    )
  }
}

/** Yields `length` bytes of a body, after the first `skip`. If more follow, it ends the connection. */
async function* partOf(body: AsyncIterable<Buffer>, skip: number, length: number, progress: () => void) {
  let position = -skip
  for await (const chunk of body) {
    progress()
    const part = chunk.subarray(Math.max(0, -position), Math.max(0, length - position))
    position += chunk.length
    yield part
    if (position > length) return
  }
}

async function readExactly(chunks: AsyncIterable<Buffer>, length: number, into?: Buffer): Promise<Buffer> {
  const bytes = into?.subarray(0, length) ?? Buffer.allocUnsafeSlow(length)
  let filled = 0
  for await (const chunk of chunks) {
    filled += chunk.copy(bytes, filled)
    // Node allocates each chunk. Left to the garbage collector, they cause a full collection every few MB.
    if (chunk.length === chunk.buffer.byteLength) freeNow(chunk)
  }
  if (filled < length) throw new Error(`the response ended after ${filled} of ${length} bytes`)
  return bytes
}
