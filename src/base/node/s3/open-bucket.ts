/** Implements `World.openBucket`. The S3 library is large, so it is loaded only when a bucket is opened. */
import type { Clock } from '../../clock.ts'
import { type BucketOptions, bucketUrlOf } from '../../objects/bucket.ts'
import { type ObjectStore, ObjectStoreError } from '../../objects/object-store.ts'

export function openBucket(options: BucketOptions, clock?: Clock): ObjectStore {
  const opened = import('./s3-object-store.ts')
    .then(({ S3ObjectStore }) => new S3ObjectStore(options, clock))
    .catch((error: Error) => {
      throw new ObjectStoreError('refused', `${bucketUrlOf(options)} cannot be opened: ${error.message}`)
    })
  // Each call reports that error.
  const ignore = () => {}
  return {
    url: bucketUrlOf(options),
    loaded: opened.then(ignore, ignore),
    put: async (name, parts) => (await opened).put(name, parts),
    get: async (name, range) => (await opened).get(name, range),
    list: async (prefix, limit, after) => (await opened).list(prefix, limit, after),
    delete: async name => (await opened).delete(name),
    close: () => void opened.then(store => store.close(), ignore),
  }
}
