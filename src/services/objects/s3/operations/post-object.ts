/**
 * PostObject: a browser uploads a file with a form. The signature is in the fields of the form.
 *
 * Invariant: no byte is stored before the signature, the policy and the right of the signer are checked.
 */
import type { HttpResponse } from '../../../../base/http/http.ts'
import { s3Error } from '../../state/errors.ts'
import type { FoundObject } from '../../state/objects.ts'
import { authenticateForm, checkPolicy } from '../auth/form-policy.ts'
import { allows } from '../auth/rights.ts'
import type { S3Call, S3Operation } from '../operation.ts'
import { type UploadForm, withForm } from '../payload/form.ts'
import { openPayload } from '../payload/payload.ts'
import { requireObjectKey } from '../request.ts'
import { refuseUnsupported } from '../routing.ts'
import { parseDocument, xmlResponse } from '../xml.ts'
import { checksumHeaders, objectAttributesOf, tagsIn, versionHeaders } from './attributes.ts'
import { storePayload, withinSize } from './calls.ts'

export const formOperations: readonly S3Operation[] = [
  {
    name: 'PostObject',
    method: 'POST',
    target: 'bucket',
    right: 'form',
    handle: call =>
      withForm(call.payload(), call.headers.get('content-type') ?? '', form => post(call, form)),
  },
]

async function post(call: S3Call, { fields, filename, file }: UploadForm): Promise<HttpResponse> {
  const { host, bucketName, keys } = call
  const key = requireObjectKey((fields.get('key') ?? '').replace(/\$\{filename\}/g, () => filename))
  if (key === '') throw s3Error('InvalidArgument', 'The form requires a "key" field before its file.')
  const signer = authenticateForm(fields, keys)
  const principal =
    signer === undefined
      ? call.principal
      : { ...call.principal, user: signer, userId: call.host.auth.userIdOf(signer) }
  if (signer === undefined || keys.isOpen) await call.authorize('WRITE', bucketName)
  else if (!allows(host, principal, 'WRITE', bucketName)) throw s3Error('AccessDenied')
  const { bytesMin, bytesMax } = checkPolicy(
    fields.set('key', key).set('bucket', bucketName),
    host.clock.wall(),
  )
  refuseUnsupported(new Map([...fields].map(([name, value]) => [name === 'acl' ? 'x-amz-acl' : name, value])))
  const tagging = fields.get('tagging')
  const document = tagging && (await parseDocument(Buffer.from(tagging), 'Tagging', host.backgroundWork))
  const attributes = {
    ...objectAttributesOf(fields),
    ...(document && { tags: tagsIn(document.require('TagSet')) }),
  }
  const named = fields.get('x-amz-checksum-algorithm')
  if (named) fields.set('x-amz-sdk-checksum-algorithm', named)
  const limited = withinSize(file, bytesMin, bytesMax)
  const payload = openPayload(limited, fields, undefined, { budget: host.backgroundWork })
  const cause = { ...call.cause, user: principal.user }
  const found = await storePayload(call, payload, (bucket, blob) =>
    bucket.write('putObject', { key, cause, via: 'Post', ...attributes, ...blob }),
  )
  return responseFor(call, fields, key, found)
}

function responseFor(
  call: S3Call,
  fields: UploadForm['fields'],
  key: string,
  found: FoundObject,
): HttpResponse {
  const { content } = found.version
  const [bucket, etag] = [call.bucketName, `"${content.etag}"`]
  const location = `/${bucket}/${encodeURIComponent(key)}`
  const headers = { etag, location, ...versionHeaders(found), ...checksumHeaders(content.checksum) }
  const redirect = URL.parse(fields.get('success_action_redirect') ?? fields.get('redirect') ?? '')
  if (redirect && /^https?:$/.test(redirect.protocol)) {
    redirect.search += `${redirect.search && '&'}${new URLSearchParams({ bucket, key, etag })}`
    return { status: 303, headers: { ...headers, location: redirect.href } }
  }
  const status = fields.get('success_action_status')
  if (status !== '201') return { status: status === '200' ? 200 : 204, headers }
  const result = { Location: location, Bucket: bucket, Key: key, ETag: etag }
  return { ...xmlResponse('PostResponse', result, headers), status: 201 }
}
