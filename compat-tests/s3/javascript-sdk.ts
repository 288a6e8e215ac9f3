/** Plays the scenario of `libraries.ts` with the SDK for JavaScript, and what browsers do with its URLs. */
import { Readable } from 'node:stream'
import * as sdk from '@aws-sdk/client-s3'
import { Upload } from '@aws-sdk/lib-storage'
import { createPresignedPost } from '@aws-sdk/s3-presigned-post'
import { getSignedUrl } from '@aws-sdk/s3-request-presigner'
import { libraryOutcome } from './libraries.ts'
import type { Client, Scene } from './s3-suite.ts'

const codeOf = (call: Promise<unknown>) =>
  call.then(
    () => 'no error',
    (error: Error) => error.name,
  )

async function namesIn(client: sdk.S3, Bucket: string): Promise<string[]> {
  const pages = await Array.fromAsync(sdk.paginateListObjectsV2({ client, pageSize: 2 }, { Bucket }))
  return pages.flatMap(({ Contents = [] }) => Contents.map(({ Key }) => Key!))
}

async function play({ endpoint, credentials, bucket: Bucket }: Scene) {
  const options = { endpoint, region: 'us-east-1', credentials: { ...credentials } }
  const s3 = new sdk.S3(options)
  const stranger = new sdk.S3({ ...options, credentials: { ...credentials, secretAccessKey: 'guessed' } })
  const read = async (Key: string, Range?: string) =>
    (await s3.getObject({ Bucket, Key, Range })).Body!.transformToString('latin1')
  await s3.createBucket({ Bucket })
  for (const Key of ['e%2F', 'dir/ü&<', 'dir/sub/x', 'a b+c']) {
    // The SDK sends a stream as aws-chunked, with a checksum in the trailer.
    const body = { Body: Readable.from([Buffer.from('01234'), Buffer.from('56789')]), ContentLength: 10 }
    await s3.putObject({ Bucket, Key, ...body, ContentType: 'text/plain', Metadata: { owner: 'ann' } })
  }
  const names = await namesIn(s3, Bucket)
  const head = await s3.headObject({ Bucket, Key: 'a b+c' })
  const large = Buffer.alloc(11 << 20, Buffer.from(Array.from({ length: 251 }, (_, at) => at)))
  const upload = new Upload({ client: s3, params: { Bucket, Key: 'large', Body: Readable.from([large]) } })
  await s3.copyObject({ Bucket, Key: 'copy', CopySource: `${Bucket}/${encodeURIComponent('dir/ü&<')}` })
  const got = await fetch(await getSignedUrl(s3, new sdk.GetObjectCommand({ Bucket, Key: 'a b+c' })))
  const { CommonPrefixes } = await s3.listObjectsV2({ Bucket, Delimiter: '/' })
  const outcome = {
    'names in pages of two': names.join('|'),
    prefixes: CommonPrefixes!.map(({ Prefix }) => Prefix).join('|'),
    range: await read('a b+c', 'bytes=2-5'),
    metadata: `${head.ContentType} ${head.Metadata?.owner}`,
    'missing object': await codeOf(read('missing')),
    'second creation': await codeOf(s3.putObject({ Bucket, Key: 'copy', Body: 'x', IfNoneMatch: '*' })),
    multipart: (await upload.done()).ETag!.replaceAll('"', ''),
    'multipart is read back': String((await read('large')) === large.toString('latin1')),
    copy: await read('copy'),
    'presigned GET': `${got.status} ${await got.text()}`,
    ...(await uploadAsBrowser(s3, Bucket)),
    'wrong secret': await codeOf(stranger.putObject({ Bucket, Key: 'stranger', Body: 'x' })),
  }
  await s3.deleteObjects({ Bucket, Delete: { Objects: (await namesIn(s3, Bucket)).map(Key => ({ Key })) } })
  const left = await namesIn(s3, Bucket)
  await s3.deleteBucket({ Bucket })
  return { ...outcome, 'objects after deletion': String(left.length) }
}

async function uploadAsBrowser(s3: sdk.S3, Bucket: string) {
  const stored = (Key: string) =>
    s3.getObject({ Bucket, Key }).then(
      ({ Body }) => Body!.transformToString(),
      (error: Error) => error.name,
    )
  const url = await getSignedUrl(s3, new sdk.PutObjectCommand({ Bucket, Key: 'put' }))
  const put = await fetch(url, { method: 'PUT', body: 'sent' })
  const post = async (Key: string, text: string) => {
    const form = await createPresignedPost(s3, { Bucket, Key, Conditions: [['content-length-range', 1, 6]] })
    const body = new FormData()
    for (const [name, value] of Object.entries(form.fields)) body.append(name, value)
    body.append('file', new Blob([text]), 'note.txt')
    return `${(await fetch(form.url, { method: 'POST', body })).status} ${await stored(Key)}`
  }
  return {
    'presigned PUT': `${put.status} ${await stored('put')}`,
    'presigned POST': await post('form', 'posted'),
    'presigned POST above its limit': await post('long', 'too long'),
  }
}

export const javascriptSdk: Client = {
  name: 'the SDK for JavaScript',
  outcome: {
    ...libraryOutcome,
    'presigned PUT': '200 sent',
    'presigned POST': '204 posted',
    'presigned POST above its limit': '400 NoSuchKey',
  },
  play,
}
