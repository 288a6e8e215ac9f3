/**
 * Reads and changes the settings of a bucket: tags, versioning, CORS and policy. Tools also ask for settings
 * that we lack, and get the answer that Amazon has for a bucket without them. Setting those is refused.
 */
import type { HttpResponse } from '../../../../base/http/http.ts'
import type { BucketConfiguration, ConfigurationChange } from '../../state/configuration.ts'
import { type S3ErrorCode, s3Error } from '../../state/errors.ts'
import { corsFields, readCors } from '../cors.ts'
import { readLifecycle, ruleFields } from '../lifecycle.ts'
import type { S3Call, S3Operation } from '../operation.ts'
import { readPolicy } from '../policy.ts'
import { malformedXml, parseDocument, readXml, type XmlFields, xmlResponse } from '../xml.ts'
import { tagFields, tagsIn } from './attributes.ts'
import { OWNER, requireOpenBucket } from './buckets.ts'
import { objectAddressOf, onSetting, onVersion } from './calls.ts'

const BUCKET_TAGS_MAX = 50
const USER_GRANTEE = 'Grantee xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type="CanonicalUser"'
const ACL = {
  Owner: OWNER,
  AccessControlList: { Grant: { [USER_GRANTEE]: OWNER, Permission: 'FULL_CONTROL' } },
}

export const bucketSettingOperations: readonly S3Operation[] = [
  onSetting('GetBucketTagging', 'GET', 'tagging', async call =>
    xmlResponse('Tagging', { TagSet: tagFields(await requireSetting(call, 'tags', 'NoSuchTagSet')) }),
  ),
  setter('PutBucketTagging', 'tagging', 204, async call => ({
    kind: 'tags',
    value: tagsIn((await readXml(call, 'Tagging')).require('TagSet'), BUCKET_TAGS_MAX),
  })),
  deleter('DeleteBucketTagging', 'tagging', 'tags'),
  onSetting('GetBucketVersioning', 'GET', 'versioning', async call =>
    xmlResponse('VersioningConfiguration', { Status: await settingOf(call, 'versioning') }),
  ),
  setter('PutBucketVersioning', 'versioning', 200, readVersioning),
  onSetting('GetBucketCors', 'GET', 'cors', async call =>
    xmlResponse(
      'CORSConfiguration',
      corsFields(await requireSetting(call, 'cors', 'NoSuchCORSConfiguration')),
    ),
  ),
  setter('PutBucketCors', 'cors', 200, async call => ({ kind: 'cors', value: await readCors(call) })),
  deleter('DeleteBucketCors', 'cors', 'cors'),
  onSetting('GetBucketLifecycleConfiguration', 'GET', 'lifecycle', async call => {
    const rules = await requireSetting(call, 'lifecycle', 'NoSuchLifecycleConfiguration')
    return xmlResponse('LifecycleConfiguration', { Rule: rules.map(ruleFields) })
  }),
  setter('PutBucketLifecycleConfiguration', 'lifecycle', 200, async call => {
    await call.authorize('DELETE', call.bucketName) // the rules delete on behalf of their author
    return { kind: 'lifecycle', value: await readLifecycle(call) }
  }),
  deleter('DeleteBucketLifecycle', 'lifecycle', 'lifecycle'),
  onSetting('GetBucketPolicy', 'GET', 'policy', async call => ({
    status: 200,
    headers: { 'content-type': 'application/json' },
    body: (await requireSetting(call, 'policy', 'NoSuchBucketPolicy')).text,
  })),
  setter('PutBucketPolicy', 'policy', 204, async call => {
    // Otherwise a user could get at objects that the access rules keep from it.
    await call.authorize('READ', call.bucketName)
    return { kind: 'policy', value: await readPolicy(call) }
  }),
  deleter('DeleteBucketPolicy', 'policy', 'policy'),
  onSetting('GetBucketPolicyStatus', 'GET', 'policyStatus', async call =>
    xmlResponse('PolicyStatus', { IsPublic: (await settingOf(call, 'policy')) !== undefined }),
  ),
  fixed('GetBucketAcl', 'acl', 'AccessControlPolicy', ACL),
  onSetting('PutBucketAcl', 'PUT', 'acl', putAcl),
  onVersion('GetObjectAcl', 'GET', 'acl', async call => {
    await requireTarget(call)
    return xmlResponse('AccessControlPolicy', ACL)
  }),
  onVersion('PutObjectAcl', 'PUT', 'acl', putAcl),
  { ...fixed('GetBucketLocation', 'location', 'LocationConstraint', {}), right: 'DESCRIBE' },
  fixed('GetBucketAccelerateConfiguration', 'accelerate', 'AccelerateConfiguration', {}),
  fixed('GetBucketLogging', 'logging', 'BucketLoggingStatus', {}),
  fixed('GetBucketRequestPayment', 'requestPayment', 'RequestPaymentConfiguration', { Payer: 'BucketOwner' }),
  fixed('GetBucketOwnershipControls', 'ownershipControls', 'OwnershipControls', {
    Rule: { ObjectOwnership: 'BucketOwnerEnforced' },
  }),
  absent('GetBucketEncryption', 'encryption', 'ServerSideEncryptionConfigurationNotFoundError'),
  absent('GetBucketReplication', 'replication', 'ReplicationConfigurationNotFoundError'),
  absent('GetBucketWebsite', 'website', 'NoSuchWebsiteConfiguration'),
  absent('GetObjectLockConfiguration', 'object-lock', 'ObjectLockConfigurationNotFoundError'),
  absent('GetPublicAccessBlock', 'publicAccessBlock', 'NoSuchPublicAccessBlockConfiguration'),
]

function setter(
  name: string,
  subresource: string,
  status: number,
  read: (call: S3Call) => Promise<ConfigurationChange>,
): S3Operation {
  const handle = async (call: S3Call) => {
    const [bucket, change] = [await call.bucket(), await read(call)]
    await bucket.write('configure', change)
    if (change.kind === 'lifecycle' || change.kind === 'versioning')
      call.audit({ detail: JSON.stringify(change.value) })
    return { status }
  }
  return onSetting(name, 'PUT', subresource, handle)
}

function deleter(name: string, subresource: string, kind: ConfigurationChange['kind']): S3Operation {
  return { ...setter(name, subresource, 204, async () => ({ kind, value: undefined })), method: 'DELETE' }
}

function fixed(name: string, subresource: string, root: string, fields: XmlFields): S3Operation {
  return onSetting(name, 'GET', subresource, call =>
    requireOpenBucket(call).then(() => xmlResponse(root, fields)),
  )
}

function absent(name: string, subresource: string, code: S3ErrorCode): S3Operation {
  return onSetting(name, 'GET', subresource, async call => {
    await requireOpenBucket(call)
    throw s3Error(code, undefined, { BucketName: call.bucketName })
  })
}

async function settingOf<K extends keyof BucketConfiguration>(
  call: S3Call,
  kind: K,
): Promise<BucketConfiguration[K]> {
  return (await (await call.bucket()).read('configuration', { kinds: [kind] }))[kind]
}

async function requireSetting<K extends keyof BucketConfiguration>(call: S3Call, kind: K, code: S3ErrorCode) {
  const value = await settingOf(call, kind)
  if (value === undefined) throw s3Error(code, undefined, { BucketName: call.bucketName })
  return value
}

async function readVersioning(call: S3Call): Promise<ConfigurationChange> {
  const root = (await readXml(call, 'VersioningConfiguration')).only('Status', 'MfaDelete')
  if ((root.find('MfaDelete')?.text ?? 'Disabled') !== 'Disabled')
    throw s3Error('NotImplemented', 'Loggerhead does not implement MfaDelete.')
  const value = root.require('Status').text
  if (value !== 'Enabled' && value !== 'Suspended') throw malformedXml('Status must be Enabled or Suspended.')
  return { kind: 'versioning', value }
}

async function requireTarget(call: S3Call): Promise<void> {
  if (call.key === '') return requireOpenBucket(call)
  await (await call.bucket()).read('headObject', objectAddressOf(call))
}

/** Takes the one ACL that everything has. The routing has refused the headers for all others. */
async function putAcl(call: S3Call): Promise<HttpResponse> {
  await requireTarget(call)
  const body = await call.readBody(64 << 10)
  if (body.length === 0 && call.headers.get('x-amz-acl')) return { status: 200 }
  const root = await parseDocument(body, 'AccessControlPolicy', call.host.backgroundWork)
  const [grant, ...others] = root.require('AccessControlList').children
  const isOwners = grant?.require('Grantee').find('ID')?.text === OWNER.ID
  if (!isOwners || others[0] || grant.require('Permission').text !== 'FULL_CONTROL')
    throw s3Error('AccessControlListNotSupported')
  return { status: 200 }
}
