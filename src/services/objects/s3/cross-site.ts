/**
 * Decides what the pages of web sites may do. A page that has a signature may use it. But an open port trusts
 * every request from this machine, also one that a foreign page sends through a browser.
 *
 * Invariants:
 * - On an open port, such a page can use only a bucket whose CORS rules allow it, and public objects.
 * - A stored page is foreign too, and runs no scripts.
 */
import type { HttpResponse } from '../../../base/http/http.ts'
import { isOfOtherSite } from '../../port.ts'
import type { BucketRight } from './operation.ts'
import type { S3Request } from './request.ts'

const LOCAL_PAGE = /^https?:\/\/(localhost|127\.0\.0\.1|\[::1\])(:\d+)?\//

export function isCrossSite({ headers }: S3Request): boolean {
  return isOfOtherSite(name => headers.get(name), headers.get('host')!)
}

/** Returns whether a request to an open port may use a right on a bucket. */
export function mayUseOpenPort(
  request: S3Request,
  hasCorsRule: boolean,
  right: BucketRight,
  bucketName: string,
): boolean {
  const { headers, query, method, key } = request
  if (!isCrossSite(request)) return true
  if (bucketName !== request.bucketName) return false
  if (hasCorsRule) return right !== 'ALTER_CONFIGS'
  // Anybody can presign for an open port. A link shows its object only to the user, and a page on another
  // port of this machine is the user's own. For a browser, localhost and 127.0.0.1 are two sites.
  const isPresigned = query.has('X-Amz-Signature') || query.has('Signature')
  const isHarmless =
    headers.get('sec-fetch-dest') === 'document' ||
    headers.get('sec-fetch-site') === 'same-site' ||
    LOCAL_PAGE.test(headers.get('referer') ?? '')
  return method === 'GET' && key !== '' && isPresigned && isHarmless
}

/** Adds the headers that tell a browser what it may do with a stored object. */
export function withSandboxHeaders(response: HttpResponse, isEmbeddable: boolean): HttpResponse {
  const headers = { ...response.headers }
  // Browsers show no PDF in a sandbox, and keep its scripts away from the origin anyway.
  if (response.status !== 304 && headers['content-type'] !== 'application/pdf')
    headers['content-security-policy'] = 'sandbox allow-downloads'
  if (isEmbeddable) headers['cross-origin-resource-policy'] = 'cross-origin'
  return { ...response, headers }
}
