/**
 * Tests the S3 client, and a broker with tiered storage, against SeaweedFS.
 *
 * @module-tag system
 */
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { openBucket } from '../src/base/node/s3/open-bucket.ts'
import type { BucketOptions } from '../src/base/objects/bucket.ts'
import { describeObjectStore } from '../src/base/objects/object-store.contract.ts'
import { probeStore } from '../src/base/objects/probe-store.ts'
import { hasSeaweed, type Seaweed, startSeaweed } from './support/seaweed.ts'

describe.skipIf(!hasSeaweed)('with the program weed', () => {
  let seaweed: Seaweed
  beforeAll(async () => {
    seaweed = await startSeaweed()
  })
  afterAll(() => seaweed?.stop())

  const open = (changes: Partial<BucketOptions>) => {
    const { bucket, endpoint, credentials } = seaweed
    return openBucket({
      bucket,
      endpoint,
      credentials,
      prefix: '',
      isPathStyle: true,
      timeoutMs: 30_000,
      ...changes,
    })
  }

  describeObjectStore('SeaweedFS', prefix => open({ prefix }))

  test('the probe names the rights that a user lacks, a wrong key, and a wrong bucket', async () => {
    const probe = (changes: Partial<BucketOptions>) => probeStore(open(changes), 'probes/1')
    expect(await probe({ credentials: seaweed.reader })).toMatch(/cannot put, delete objects .* s3:PutObject/)
    const wrong = await probe({ credentials: { ...seaweed.credentials, secretAccessKey: 'guessed' } })
    expect(wrong).toMatch(/cannot put, get, list, delete .* check loggerhead.remote.access.key.id/)
    expect(wrong).not.toContain('guessed')
    await expect(open({ bucket: 'other' }).get('x')).rejects.toThrow('create the bucket')
  })
})
