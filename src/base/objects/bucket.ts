/** Describes where an object store is, and what a client needs to reach a bucket of S3. */

/** A key, or the file that has it. */
export type BucketSecret = string | { readonly file: string }

export interface BucketOptions {
  readonly bucket: string
  /** The beginning of all keys, without a slash at either end. It may be empty. */
  readonly prefix: string
  readonly endpoint?: string | undefined
  readonly region?: string | undefined
  readonly isPathStyle: boolean
  /** Without them, the client looks in the usual sources of AWS. */
  readonly credentials?:
    | { readonly accessKeyId: BucketSecret; readonly secretAccessKey: BucketSecret }
    | undefined
  /** A PEM file with the certificates to trust in place of the usual ones. */
  readonly caFile?: string | undefined
  /** The longest time for which a request may make no progress. */
  readonly timeoutMs: number
}

export type ObjectStoreLocation = { readonly folder: string } | Pick<BucketOptions, 'bucket' | 'prefix'>

export const OBJECT_STORE_URL_FORMS =
  's3://BUCKET/PREFIX or file:///DIRECTORY with an absolute path, and have no credentials or query'

/** Returns the place that a URL names, or undefined if it is not one of `OBJECT_STORE_URL_FORMS`. */
export function parseObjectStoreUrl(url: string): ObjectStoreLocation | undefined {
  const [, bucket, path = ''] = /^(?:s3:\/\/(\w[\w.-]*)|file:\/\/)(\/[^?#\\]*)?$/.exec(url) ?? []
  const parts = (bucket ? path : decoded(path)).split('/').filter(part => part !== '')
  if (parts.some(part => part === '.' || part === '..')) return undefined
  if (bucket) return { bucket, prefix: parts.join('/') }
  if (parts.length === 0) return undefined
  // On Windows, the URL is file:///C:/archive.
  return { folder: (/^[a-z]:$/i.test(parts[0]!) ? '' : '/') + parts.join('/') }
}

/** Decodes the path of a file URL. A percent sign that begins no escape stands for itself. */
function decoded(path: string): string {
  try {
    return decodeURIComponent(path)
  } catch {
    return path
  }
}

export function bucketUrlOf({ bucket, prefix }: BucketOptions): string {
  return `s3://${bucket}${prefix && `/${prefix}`}`
}
