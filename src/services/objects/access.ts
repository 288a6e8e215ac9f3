/** Implements `ObjectAccess` and `BucketControl`: the object store for the console and for tests. */
import { CommandError } from '../../blob-log/blob-log.ts'
import { apiError } from '../api/failure.ts'
import type { BucketControl, ObjectAccess, ObjectCaller } from './contract.ts'
import { keyLookupFor } from './s3/auth/access-keys.ts'
import { allows } from './s3/auth/rights.ts'
import type { BucketRight, S3Context } from './s3/operation.ts'
import { isS3Error, S3_ERROR_TABLE, type S3ErrorCode } from './state/errors.ts'
import type { BucketLog } from './state/machine.ts'
import { readContent } from './store/blob-reader.ts'
import { createBucket, requireBucket, requireBucketName } from './store/buckets.ts'
import { awaitEvents } from './store/relay.ts'

const NEEDS_KEY_TEXT =
  'the object store requires an access key, and you are not authenticated: use an S3 client with a ' +
  'key, or enable authentication on the listeners'

export function accessFor({ host, buckets }: S3Context, { principal, request }: ObjectCaller): ObjectAccess {
  // The demo has ACLs but no logins, and only invented data. Its ACLs still apply.
  if (principal.proof === 'none' && !keyLookupFor(host, request).isOpen && !host.testing.isDemo)
    throw apiError(403, 'PORT_NOT_REACHABLE', NEEDS_KEY_TEXT)
  const require = (right: BucketRight, name: string) => {
    if (!allows(host, principal, right, name))
      throw apiError(
        403,
        'AccessDenied',
        `the user ${principal.user} needs the permission ${right} on the topic __bucket.${name}`,
      )
  }
  const using = async <Result>(
    right: BucketRight,
    name: string,
    run: (bucket: BucketLog) => Promise<Result>,
  ) => {
    require(right, name)
    return requireBucket(buckets, name).then(run).catch(asHttpError)
  }
  return {
    bucketNames: async () =>
      (await buckets.list(false))
        .map(({ name }) => name)
        .filter(name => allows(host, principal, 'DESCRIBE', name, true)),
    describeBucket: name =>
      using('DESCRIBE', name, async bucket => ({
        ...(await bucket.usage()),
        ...(allows(host, principal, 'DESCRIBE_CONFIGS', name, true) && {
          configuration: await summaryOf(bucket),
        }),
      })),
    list: (name, page) =>
      using('DESCRIBE', name, async bucket => {
        const { items, ...rest } = await bucket.read('listObjects', { ...page, delimiter: '/' })
        const objects = items.map(({ key, content, modifiedMs }) => ({ key, size: content.size, modifiedMs }))
        return { objects, ...rest }
      }),
    describe: (name, key) =>
      using('READ', name, async bucket => {
        const { version, versionId } = await bucket.read('headObject', { key })
        const { modifiedMs, headers, tags = [] } = version
        const { size, etag, partCount, checksum: sum } = version.content
        const checksum = sum && `${sum.algorithm} ${sum.value}`
        return { key, size, modifiedMs, etag, versionId, partCount, checksum, headers, tags }
      }),
    async *read(name, key) {
      const reader = await using('READ', name, bucket => bucket.open())
      try {
        yield* readContent(reader, (await reader.read('headObject', { key })).version.content)
      } catch (error) {
        asHttpError(error)
      } finally {
        reader.close()
      }
    },
  }
}

async function summaryOf(bucket: BucketLog) {
  const found = await bucket.read('configuration', { kinds: ['versioning', 'notifications'] })
  const topics = (found.notifications?.rules ?? []).map(({ topic }) => topic)
  return { versioning: found.versioning ?? 'Off', notifiedTopics: [...new Set(topics)] }
}

function asHttpError(error: unknown): never {
  if (!(error instanceof CommandError)) throw error
  throw apiError(S3_ERROR_TABLE[error.code as S3ErrorCode][0], error.code, error.message)
}

export function controlOf({ buckets, host }: S3Context): BucketControl {
  return {
    async create(names) {
      for (const name of names)
        try {
          requireBucketName(name)
          await createBucket(buckets, name, 'ANONYMOUS')
        } catch (error) {
          throw isS3Error(error, 'InvalidBucketName')
            ? new TypeError(`the bucket '${name}': ${error.message}`)
            : error
        }
    },
    async empty() {
      for (const bucket of await buckets.list())
        try {
          // An event that is on its way would reach its topic in the next test.
          await awaitEvents(bucket, host.clock)
          while (!(await bucket.write('clear', {})).isEmpty);
        } catch (error) {
          if (!(error instanceof CommandError) && (await buckets.find(bucket.name, true))) throw error // or it is deleted
        }
    },
  }
}
