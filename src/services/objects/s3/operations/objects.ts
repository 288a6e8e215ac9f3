/** Writes, deletes and tags objects. Each change is one command, which also checks its condition. */
import type { HttpResponse } from '../../../../base/http/http.ts'
import { forEachConcurrently } from '../../../../base/semaphore.ts'
import { requireWriteConditions } from '../../state/conditions.ts'
import { isS3Error } from '../../state/errors.ts'
import { CHUNK_BYTES, type S3Tags } from '../../state/model.ts'
import { toS3Error } from '../error-response.ts'
import type { S3Call, S3Operation } from '../operation.ts'
import { requireObjectKey } from '../request.ts'
import { malformedXml, readXml, type XmlFields, xmlResponse } from '../xml.ts'
import {
  checksumHeaders,
  objectAttributesOf,
  tagFields,
  tagsIn,
  versionHeaders,
  writeConditionsOf,
} from './attributes.ts'
import { objectAddressOf, onVersion, storePayload } from './calls.ts'

const DELETIONS_MAX = 1_000
/** Number of deletions that one request has in progress. They share their syncs. */
const PARALLEL_DELETIONS = 100

const ofVersion = { target: 'object', parameters: ['versionId'] } as const

export const objectOperations: readonly S3Operation[] = [
  { name: 'PutObject', method: 'PUT', target: 'object', right: 'WRITE', handle: putObject },
  { name: 'DeleteObject', method: 'DELETE', ...ofVersion, right: 'DELETE', handle: deleteObject },
  {
    name: 'DeleteObjects',
    method: 'POST',
    target: 'bucket',
    subresources: ['delete'],
    right: 'DELETE',
    handle: deleteObjects,
  },
  onVersion('GetObjectTagging', 'GET', 'tagging', async call => {
    const { version, versionId } = await (await call.bucket()).read('headObject', objectAddressOf(call))
    return xmlResponse('Tagging', { TagSet: tagFields(version.tags) }, versionHeaders({ versionId }))
  }),
  onVersion('PutObjectTagging', 'PUT', 'tagging', async call =>
    tagObject(call, tagsIn((await readXml(call, 'Tagging')).require('TagSet').only('Tag'))),
  ),
  onVersion('DeleteObjectTagging', 'DELETE', 'tagging', call => tagObject(call)),
]

async function putObject(call: S3Call): Promise<HttpResponse> {
  const { key, headers, cause } = call
  const [attributes, conditions, payload] = [
    objectAttributesOf(headers),
    writeConditionsOf(headers),
    call.payload(),
  ]
  // This only spares the client a large body. The check that counts is that of the command.
  if (conditions && (payload.size ?? 0) > CHUNK_BYTES) {
    const found = await (await call.bucket()).read('headObject', { key }).catch(error => {
      if (!isS3Error(error, 'NoSuchKey')) throw error
    })
    requireWriteConditions(key, found?.version, conditions)
  }
  const found = await storePayload(call, payload, (bucket, blob) =>
    bucket.write('putObject', { key, conditions, cause, via: 'Put', ...attributes, ...blob }),
  )
  const { etag, checksum } = found.version.content
  return {
    status: 200,
    headers: { etag: `"${etag}"`, ...versionHeaders(found), ...checksumHeaders(checksum) },
  }
}

async function deleteObject(call: S3Call): Promise<HttpResponse> {
  const deletion = { ...objectAddressOf(call), ifMatch: call.headers.get('if-match'), cause: call.cause }
  const deleted = await (await call.bucket()).write('deleteObject', deletion)
  call.audit({ detail: deletion.versionId })
  return {
    status: 204,
    headers: { ...versionHeaders(deleted), ...(deleted.isMarker && { 'x-amz-delete-marker': 'true' }) },
  }
}

async function deleteObjects(call: S3Call): Promise<HttpResponse> {
  const bucket = await call.bucket()
  const request = (await readXml(call, 'Delete', 2 << 20)).only('Object', 'Quiet')
  const isQuiet = request.find('Quiet')?.text === 'true'
  const objects = request.all('Object').map(object => ({
    Key: object.only('Key', 'VersionId', 'ETag').require('Key').text,
    VersionId: object.find('VersionId')?.text || undefined,
    ifMatch: object.find('ETag')?.text,
  }))
  if (objects.length === 0 || objects.length > DELETIONS_MAX || objects.some(({ Key }) => Key === ''))
    throw malformedXml(`Delete requires 1 to ${DELETIONS_MAX} objects, each with a key.`)
  const results: XmlFields[] = []
  await forEachConcurrently(PARALLEL_DELETIONS, objects.entries(), async ([i, { ifMatch, ...names }]) => {
    try {
      const deletion = {
        key: requireObjectKey(names.Key),
        versionId: names.VersionId,
        ifMatch,
        cause: call.cause,
      }
      const { isMarker, versionId } = await bucket.write('deleteObject', deletion)
      call.audit({ key: deletion.key, detail: deletion.versionId })
      const marker = isMarker && { DeleteMarker: true, DeleteMarkerVersionId: versionId }
      results[i] = isQuiet ? {} : { Deleted: { ...names, ...marker } }
    } catch (error) {
      const { code, message } = toS3Error(error, call.host.logger)
      // These concern all keys. An SDK repeats a request that has failed, but not a key that has.
      if (code === 'NoSuchBucket' || code === 'ServiceUnavailable') throw error
      results[i] = { Error: { ...names, Code: code, Message: message } }
    }
  })
  return xmlResponse('DeleteResult', { '': results })
}

async function tagObject(call: S3Call, tags?: S3Tags): Promise<HttpResponse> {
  const { versionId } = await (await call.bucket()).write('tagObject', {
    ...objectAddressOf(call),
    tags,
    cause: call.cause,
  })
  return { status: tags ? 200 : 204, headers: versionHeaders({ versionId }) }
}
