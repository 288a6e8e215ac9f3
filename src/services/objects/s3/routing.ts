/**
 * Finds the operation of a request.
 *
 * Invariant: a request for a feature that we lack is refused here, before any handler runs. Otherwise
 * `PUT /b/k?retention` would replace the object, and a client would take plain bytes for encrypted ones.
 */
import { s3Error } from '../state/errors.ts'
import type { S3Operation } from './operation.ts'
import type { S3Request } from './request.ts'

/** The parameters that Amazon leaves to clients, such as `x-id`. Those of a signature are gone by now. */
const COMMON_PARAMETER = /^x-(?!amz-)/i
const UNSUPPORTED_HEADER =
  /^x-amz-(?:(?:copy-source-)?server-side-encryption|(?:bucket-)?object-(?:lock|ownership)|storage-class|website-redirect|mfa|write-offset|if-match-|(?:source-)?expected-bucket-owner|bucket-namespace)/
/** Those of these headers that ask for what we do anyway. */
const DEFAULTS = new Set([
  'x-amz-storage-class: standard',
  'x-amz-bucket-object-lock-enabled: false',
  'x-amz-bucket-namespace: global',
  'x-amz-object-ownership: bucketownerenforced',
  'x-amz-acl: private',
  'x-amz-acl: bucket-owner-full-control',
])

/** Returns a function that finds the operation of a request in a table, or throws. */
export function routerOf(operations: readonly S3Operation[]) {
  const rankOf = ({ subresources = [], header }: S3Operation) => 2 * subresources.length + (header ? 1 : 0)
  const routes = Map.groupBy(
    operations.toSorted((a, b) => rankOf(b) - rankOf(a)),
    ({ method, target }) => `${method} ${target}`,
  )
  return ({ method, bucketName, key, query, headers }: S3Request): S3Operation => {
    const operation = routes
      .get(`${method} ${key ? 'object' : bucketName ? 'bucket' : 'service'}`)
      ?.find(
        ({ subresources = [], header }) =>
          subresources.every(name => query.has(name)) && (!header || headers.has(header)),
      )
    const { subresources, parameters } = operation ?? {}
    // Pages add parameters such as `v=2` to get past caches. A subresource has no value.
    const isDownload = key !== '' && !subresources && (method === 'GET' || method === 'HEAD')
    for (const [name, value] of query) {
      const isKnown =
        subresources?.includes(name) || parameters?.includes(name) || COMMON_PARAMETER.test(name)
      if (!isKnown && !(isDownload && value !== ''))
        throw s3Error('NotImplemented', `Loggerhead does not implement ${method} with ?${name} here.`)
    }
    if (!operation) throw s3Error('MethodNotAllowed', undefined, { Method: method })
    refuseUnsupported(headers)
    return operation
  }
}

/** Throws if a header, or a field of a form, asks for a feature that we lack. */
export function refuseUnsupported(headers: ReadonlyMap<string, string>): void {
  for (const [name, value] of headers) {
    const isAcl = name === 'x-amz-acl' || name.startsWith('x-amz-grant-')
    if (!isAcl && !UNSUPPORTED_HEADER.test(name)) continue
    if (value === '' || DEFAULTS.has(`${name}: ${value.toLowerCase()}`)) continue
    if (isAcl) throw s3Error('AccessControlListNotSupported')
    throw s3Error('NotImplemented', `Loggerhead does not implement the feature requested by ${name}.`, {
      Header: name,
    })
  }
}
