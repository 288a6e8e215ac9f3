/** The state machine of a bucket: the one list of its commands and queries. All of them are pure. */
import type { BlobLog, BlobMachine, BlobReader, BlobView } from '../../../blob-log/blob-log.ts'
import { hasLetter } from '../../../blob-log/records.ts'
import { discardAbandoned, discardBlob, readChunk, writeChunk } from './blobs.ts'
import {
  close,
  configuration,
  configurationOf,
  configure,
  initialize,
  requireNotClosed,
} from './configuration.ts'
import { listEvents, settleEvents } from './events.ts'
import { clear, sweep } from './garbage.ts'
import { expire } from './lifecycle.ts'
import { listObjects, listUploads, listVersions } from './listing.ts'
import { copyObject, deleteObject, headObject, putObject, tagObject } from './objects.ts'
import {
  abortUpload,
  completeUpload,
  createUpload,
  findCompletion,
  findParts,
  headUpload,
  listParts,
  putPart,
  readManifest,
} from './uploads.ts'

export const bucketMachine = {
  isData: key => hasLetter(key, 'd'),
  commands: whileOpen({
    initialize,
    configure,
    close,
    writeChunk,
    discardBlob,
    discardAbandoned,
    sweep,
    clear,
    putObject,
    copyObject,
    deleteObject,
    tagObject,
    createUpload,
    putPart,
    completeUpload,
    abortUpload,
    expire,
    settleEvents,
  }),
  idempotent: new Set(['initialize', 'writeChunk', 'discardBlob', 'settleEvents', 'clear']),
  anyView: new Set(['readChunk', 'readManifest']),
  listings: new Set(['findParts', 'listObjects', 'listVersions', 'listUploads', 'listParts']),
  despiteLoss: new Set(['configuration', 'isClosed']),
  queries: {
    ...whileOpen({
      configuration,
      headObject,
      headUpload,
      findCompletion,
      findParts,
      listObjects,
      listVersions,
      listUploads,
      listParts,
      listEvents,
    }),
    readChunk,
    readManifest,
    isClosed: async (view: BlobView, _: object) => (await configurationOf(view, 'closed')) === true,
  },
} satisfies BlobMachine

export type BucketMachine = typeof bucketMachine
export type BucketLog = BlobLog<BucketMachine>
export type BucketLogReader = BlobReader<BucketMachine>

/** Lets operations answer NoSuchBucket from the moment at which the bucket is closed. */
function whileOpen<Table extends Record<string, (source: never, input: never) => Promise<unknown>>>(
  table: Table,
): Table {
  const guard = (run: Table[string]) => async (source: BlobView, input: never) => {
    await requireNotClosed(source)
    return run(source as never, input)
  }
  return Object.fromEntries(
    Object.entries(table).map(([name, run]) => [name, guard(run as Table[string])]),
  ) as unknown as Table
}
