/**
 * Tests the S3 client, and a broker with tiered storage, against SeaweedFS.
 *
 * @module-tag system
 */
import { readdirSync } from 'node:fs'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { openBucket } from '../../src/base/node/s3/open-bucket.ts'
import type { BucketOptions } from '../../src/base/objects/bucket.ts'
import { describeObjectStore } from '../../src/base/objects/object-store.contract.ts'
import { probeObjectStore } from '../../src/base/objects/probe-object-store.ts'
import {
  createTopic,
  fetchAll,
  produce,
  startLiveBroker,
  temporaryFolder,
} from '../support/fixtures/live-broker.ts'
import { hasSeaweed, type Seaweed, startSeaweed } from '../support/harness/seaweed.ts'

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
    const probe = (changes: Partial<BucketOptions>) => probeObjectStore(open(changes), 'probes/1')
    expect(await probe({ credentials: seaweed.reader })).toMatch(/cannot put, delete objects .* s3:PutObject/)
    const wrong = await probe({ credentials: { ...seaweed.credentials, secretAccessKey: 'guessed' } })
    expect(wrong).toMatch(/cannot put, get, list, delete .* check loggerhead.remote.access.key.id/)
    expect(wrong).not.toContain('guessed')
    await expect(open({ bucket: 'other' }).get('x')).rejects.toThrow('create the bucket')
  })

  test('a broker serves its history from the bucket, and takes records while the store fails', async () => {
    const dataDir = await temporaryFolder()
    const written: string[] = []
    const start = async (changes = {}) => {
      const config = {
        ...seaweed.settings,
        'loggerhead.remote.upload.interval.ms': 0,
        'remote.log.manager.task.interval.ms': 20,
        'log.retention.check.interval.ms': 20,
        'log.segment.delete.delay.ms': 0,
        ...changes,
      }
      const { broker, client } = await startLiveBroker({ dataDir, httpPort: 0, logLevel: 'silent', config })
      const health = async () => {
        const response = await fetch(`${broker.httpUrl}/health/ready`)
        return `${response.status} ${await response.text()}`
      }
      const write = async (value: string) => {
        expect(await produce(client, 't', [value])).toMatchObject({ errorCode: 0 })
        written.push(value)
      }
      return { broker, client, health, write }
    }
    const untilRemote = () => {
      const segments = () => readdirSync(`${dataDir}/t-0`).filter(name => name.endsWith('.log'))
      return expect.poll(() => segments().map(Number.parseFloat)).toEqual([written.length])
    }

    const first = await start({ 'loggerhead.remote.request.timeout.ms': 300 })
    await createTopic(first.client, 't', {
      configs: { 'remote.storage.enable': 'true', 'local.retention.ms': '1' },
    })
    await first.write('uploaded')
    await untilRemote()
    seaweed.freeze()
    await first.write('while the store hangs')
    await expect.poll(first.health).toMatch(/^200 .*no progress for 300 ms/s)
    await first.broker.close()
    seaweed.resume()

    const second = await start({ 'loggerhead.remote.secret.access.key': 'guessed' })
    await second.write('with a wrong key')
    await expect.poll(second.health).toMatch(/^200 .*SignatureDoesNotMatch/s)
    expect(await fetchAll(second.client, 't', 1)).toEqual(written.slice(1))
    await second.broker.close()

    const third = await start()
    await untilRemote()
    await expect.poll(() => fetchAll(third.client, 't')).toEqual(written)
    expect(await third.health()).not.toContain('s3://')
  })
})
