/**
 * Decides what the user of an access key may do with a bucket: what the access rules allow on the bucket's
 * topic. Without an authorizer that is everything, so the caller must not ask for an unsigned request, unless
 * the port is open.
 */
import { AclOperation } from '../../../../security/acl.ts'
import type { Principal } from '../../../../security/authorizer.ts'
import { onBlobLog, onCluster } from '../../../api/rights.ts'
import type { BucketRight, S3Context } from '../operation.ts'

/** Logs a refusal, unless `isQuiet` is set: what a list hides from its reader is no refusal. */
export function allows(
  host: S3Context['host'],
  principal: Principal,
  right: BucketRight,
  bucketName: string,
  isQuiet = false,
): boolean {
  // As for topics, the right to create on the cluster covers all names.
  if (right === 'CREATE' && host.auth.allows(principal, onCluster(AclOperation.CREATE))) return true
  const required = onBlobLog(`__bucket.${bucketName}`, AclOperation[right])
  return isQuiet ? host.auth.allows(principal, required) : host.auth.authorize(principal, required)
}
