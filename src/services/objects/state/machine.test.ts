import { deepStrictEqual as same } from 'node:assert'
import * as fc from 'fast-check'
import { test } from 'vitest'
import { MemoryBucket } from '../../../../test/support/fakes/memory-bucket.ts'
import { byEffort } from '../../../../test/support/harness/effort.ts'
import { seed } from '../../../../test/support/harness/seeds.ts'
import { readExtents } from '../store/blob-reader.ts'
import { PENDING_MS } from './blobs.ts'
import type { ListingPage, ListingQuery } from './listing.ts'
import { CHUNK_BYTES, chunkCountOf, versionIdOf } from './model.ts'

/** JavaScript's `<` puts U+10000 before U+FFFF, and UTF-8 does not. */
const NAMES = ['a', 'a\0', 'a\0\0b', 'a\x01', 'a/', 'a//b', 'a/b', 'a/\uffff', 'a/\u{10000}', 'b/c', 'ÿ']
const PREFIXES = ['', '', 'a', 'a/', 'a\0']
const DELIMITERS = [undefined, '/', '\0', '//', '\u{10000}']
/** The last size is too large to get its tombstones at once. */
const CHUNKS = [0, 1, 1, 2, 3, 34]
const cause = { user: 'ann' }

type Choose = <T>(all: readonly T[]) => T
/** The machine never looks into a chunk. So each holds only its own name, which `chunks` lists. */
type Blob = { id: string; chunks: string[] }
type Version = { id: string; blob?: Blob | undefined }
type Upload = { key: string; uploadId: string; parts: Blob[]; isOpen: boolean }

const codeOf = (call: Promise<unknown>) =>
  call.then(
    () => 'ok',
    error => error.code ?? Promise.reject(error),
  )

/** A bucket, and a model that has the versions of each name in a list, newest first. */
class Pair {
  readonly bucket = new MemoryBucket()
  readonly versions = new Map(NAMES.map(name => [name, [] as Version[]]))
  readonly uploads: Upload[] = []
  readonly sent: { id: string; chunk: number; data: Buffer }[] = []
  versioning: 'Enabled' | 'Suspended' | undefined
  #ids = 0

  newId = () => (++this.#ids).toString(16).padStart(32, '0')

  /** Sends the chunks backwards, and the first one twice. */
  async sendBlob(count: number) {
    const id = this.newId()
    const chunks = Array.from({ length: count }, (_, chunk) => `${id} ${chunk}`)
    const early = chunks.slice(0, -1).map((text, chunk) => ({ id, chunk, data: Buffer.from(text) }))
    for (const one of [...early.toReversed(), ...early.slice(0, 1)])
      await this.bucket.write('writeChunk', one)
    this.sent.push(...early.slice(0, 2))
    const content = { id, size: count * CHUNK_BYTES, etag: id }
    return { blob: { id, chunks }, input: { content, data: count ? Buffer.from(chunks.at(-1)!) : undefined } }
  }

  add(key: string, versionId = 'null', blob?: Blob): void {
    same(versionId !== 'null', this.versioning === 'Enabled')
    const others = this.versions.get(key)!.filter(({ id }) => id !== 'null' || versionId !== 'null')
    this.versions.set(key, [{ id: versionId, blob }, ...others])
  }

  async remove(key: string, versionId?: string): Promise<void> {
    const deleted = await this.bucket.write('deleteObject', { key, versionId, cause })
    if (versionId === undefined && this.versioning) return this.add(key, deleted.versionId)
    const all = this.versions.get(key)!
    const at = all.findIndex(({ id }) => id === (versionId ?? 'null'))
    same(deleted.isMarker, at >= 0 && !all.splice(at, 1)[0]!.blob)
  }

  async checkRead(key: string, versionId: string | undefined, blob: Blob | undefined): Promise<void> {
    const heading = this.bucket.read('headObject', { key, versionId })
    if (!blob) return same(await codeOf(heading), versionId ? 'MethodNotAllowed' : 'NoSuchKey')
    const chunks = []
    for (const { id, size } of await readExtents(this.bucket, (await heading).version.content))
      for (let chunk = 0; chunk < chunkCountOf(size); chunk++)
        chunks.push(String((await this.bucket.read('readChunk', { id, chunk })).data))
    same(chunks, blob.chunks)
  }

  async sweepAll(): Promise<void> {
    while (!(await this.bucket.write('sweep', {})).isDone);
  }

  async abandon(): Promise<void> {
    this.bucket.nowMs += PENDING_MS
    await this.bucket.write('discardAbandoned', {})
  }
}

const STEPS: Record<string, (pair: Pair, key: string, choose: Choose) => Promise<unknown>> = {
  async put(pair, key, choose) {
    const { blob, input } = await pair.sendBlob(choose(CHUNKS))
    const current = pair.versions.get(key)![0]?.blob
    const [conditions, expected] = choose([
      [undefined, 'ok'],
      [{ ifNoneMatch: '*' }, current ? 'PreconditionFailed' : 'ok'],
      [{ ifMatch: `"${current?.id}"` }, current ? 'ok' : 'NoSuchKey'],
      [{ ifMatch: 'other' }, current ? 'PreconditionFailed' : 'NoSuchKey'],
    ] as const)
    const put = pair.bucket.write('putObject', { ...input, key, conditions, cause, headers: {}, via: 'Put' })
    same(await codeOf(put), expected)
    if (expected === 'ok') pair.add(key, (await put).versionId, blob)
  },
  async putTooLate(pair, key, choose) {
    const { input } = await pair.sendBlob(3)
    await pair.abandon()
    if (choose([true, false])) await pair.sweepAll()
    await codeOf(pair.bucket.write('writeChunk', pair.sent.at(-1)!))
    const put = pair.bucket.write('putObject', { ...input, key, cause, headers: {}, via: 'Put' })
    same(await codeOf(put), 'RequestTimeout')
  },
  async copy(pair, key, choose) {
    const all = [...pair.versions].flatMap(([from, all]) => all.map(one => ({ from, ...one })))
    const { from, id, blob } = choose(all.filter(one => one.blob)) ?? {}
    const source = { key: from, versionId: id, conditions: {} }
    if (blob) pair.add(key, (await pair.bucket.write('copyObject', { key, source, cause })).versionId, blob)
  },
  delete: (pair, key) => pair.remove(key),
  deleteVersion: (pair, key, choose) => pair.remove(key, choose(pair.versions.get(key)!)?.id ?? 'null'),
  version(pair, _, choose) {
    pair.versioning = choose(['Enabled', 'Suspended'] as const)
    return pair.bucket.write('configure', { kind: 'versioning', value: pair.versioning })
  },
  async part(pair, key, choose) {
    const upload = choose([
      ...pair.uploads.slice(-2),
      { key, uploadId: pair.newId(), parts: [], isOpen: true },
    ])
    const address = { key: upload.key, uploadId: upload.uploadId }
    if (!pair.uploads.includes(upload) && pair.uploads.push(upload))
      await pair.bucket.write('createUpload', { ...address, headers: {}, initiator: 'ann' })
    for (const partNumber of choose([[1], [2, 1], [3, 256, 3]])) {
      const { blob, input } = await pair.sendBlob(choose(CHUNKS))
      const code = await codeOf(pair.bucket.write('putPart', { ...address, ...input, partNumber }))
      same(code, upload.isOpen ? 'ok' : 'NoSuchUpload')
      upload.parts[partNumber] = blob
    }
  },
  async complete(pair, _, choose) {
    const upload = choose(pair.uploads.filter(({ isOpen }) => isOpen))
    if (!upload) return
    const { key, uploadId } = upload
    const parts = upload.parts.flat().filter((_, at) => at === 0 || choose([true, false]))
    const input = { key, uploadId, cause, etag: uploadId, blobIds: parts.map(({ id }) => id) }
    same(await codeOf(pair.bucket.write('completeUpload', { ...input, blobIds: [uploadId] })), 'InvalidPart')
    const found = await pair.bucket.write('completeUpload', input)
    same({ ...(await pair.bucket.write('completeUpload', input)), key }, { ...found, key })
    same(await codeOf(pair.bucket.write('abortUpload', input)), 'NoSuchUpload')
    upload.isOpen = false
    pair.add(key, found.versionId, { id: uploadId, chunks: parts.flatMap(({ chunks }) => chunks) })
  },
  async abort(pair, _, choose) {
    const upload = choose(pair.uploads)
    if (!upload) return
    const aborting = pair.bucket.write('abortUpload', { key: upload.key, uploadId: upload.uploadId })
    same(await codeOf(aborting), upload.isOpen ? 'ok' : 'NoSuchUpload')
    upload.isOpen = false
  },
  async lateChunk({ bucket, sent }, _, choose) {
    const chunk = choose(sent)
    if (chunk) await codeOf(bucket.write('writeChunk', { ...chunk, data: Buffer.from('late') }))
    if (chunk && choose([true, false])) await bucket.write('discardBlob', { id: chunk.id })
  },
  sweep: pair => pair.bucket.write('sweep', {}),
  list: checkListings,
}

async function checkListings({ bucket, versions, uploads }: Pair, start: string, choose: Choose) {
  const [prefix, delimiter, max] = [choose(PREFIXES), choose(DELIMITERS), choose([1, 2, 3, 1_000])]
  const first = choose([undefined, undefined, start])
  const compare = (a: string, b: string) => Buffer.compare(Buffer.from(a), Buffer.from(b))
  async function check<Item extends { key: string }>(
    rows: string[][],
    list: (listing: ListingQuery & { afterId?: string | undefined }) => Promise<ListingPage<Item>>,
    rowOf: (item: Item) => string[],
  ) {
    const expected = rows
      .filter(([key]) => key!.startsWith(prefix))
      .map(row => {
        const at = delimiter ? row[0]!.indexOf(delimiter, prefix.length) : -1
        return at < 0 ? row : [row[0]!.slice(0, at) + delimiter]
      })
      .filter(([name]) => first === undefined || compare(name!, first) > 0)
      .sort((a, b) => compare(a[0]!, b[0]!))
      .filter((row, at, all) => row.length > 1 || row[0] !== all[at - 1]?.[0])
    for (let at = 0; at === 0 || at < expected.length; at += max) {
      const [after = first, afterId] = expected[at - 1] ?? []
      const page = await list({ prefix, delimiter, max, after, afterId })
      const found = [...page.items.map(rowOf), ...page.prefixes.map(one => [one])]
      const wanted = expected.slice(at, at + max)
      same(found, [...wanted.filter(row => row[1]), ...wanted.filter(row => !row[1])])
      same(page.last, at + max < expected.length ? wanted.at(-1)![0] : undefined)
    }
  }
  await check(
    [...versions].flatMap(([key, [newest]]) => (newest?.blob ? [[key, newest.blob.id]] : [])),
    listing => bucket.read('listObjects', listing),
    ({ key, content }) => [key, content.etag],
  )
  await check(
    [...versions].flatMap(([key, all]) =>
      all.map(({ id, blob }, at) => [key, id, `${blob?.id} ${at === 0}`]),
    ),
    listing => bucket.read('listVersions', listing),
    item => [item.key, versionIdOf(item), `${item.content?.etag} ${item.isLatest}`],
  )
  await check(
    uploads.filter(({ isOpen }) => isOpen).map(({ key, uploadId }) => [key, uploadId]),
    listing => bucket.read('listUploads', listing),
    ({ key, uploadId }) => [key, uploadId],
  )
}

const steps = fc.array(
  fc.tuple(fc.constantFrom('put', 'put', ...Object.keys(STEPS)), fc.noBias(fc.nat({ max: 2 ** 30 }))),
  { maxLength: 60, size: 'max' },
)

test(`a bucket answers like a model, and keeps no record of what is deleted (seed ${seed})`, () =>
  fc.assert(
    fc.asyncProperty(fc.subarray(NAMES, { minLength: 1 }), steps, async (names, steps) => {
      const pair = new Pair()
      for (let [step, choices] of [...steps, ['list', steps.length] as const]) {
        const choose: Choose = all => {
          const one = all[choices % all.length]!
          choices = Math.floor(choices / (all.length || 1))
          return one
        }
        const key = choose(names)
        await STEPS[step]!(pair, key, choose)
        await pair.checkRead(key, undefined, pair.versions.get(key)![0]?.blob)
      }
      await pair.abandon()
      for (const [key, all] of pair.versions)
        for (const { id, blob } of all.filter((_, at) => at % 2).concat(all.filter((_, at) => !(at % 2)))) {
          await pair.sweepAll()
          await pair.checkRead(key, id, blob)
          same(await codeOf(pair.bucket.write('close', {})), 'BucketNotEmpty')
          await pair.remove(key, id)
        }
      for (const { key, uploadId } of pair.uploads)
        await codeOf(pair.bucket.write('abortUpload', { key, uploadId }))
      await pair.sweepAll()
      same(pair.bucket.keys, pair.versioning ? ['sversioning'] : [])
    }),
    { seed, numRuns: byEffort({ quick: 15, ci: 200, long: 5_000 }) },
  ))
