/**
 * Runs the contract of tiered storage's S3 client against our own S3 API, with real sockets and signatures.
 *
 * @module-tag system
 */
import { CreateBucketCommand, S3Client } from '@aws-sdk/client-s3'
import { afterAll, beforeAll } from 'vitest'
import { openBucket } from '../../src/base/node/s3/open-bucket.ts'
import { describeObjectStore } from '../../src/base/objects/object-store.contract.ts'
import { createBroker, type EmbeddedBroker } from '../../src/index.ts'
import { freePort } from '../support/harness/process.ts'

const bucket = 'tiered'
const credentials = { accessKeyId: 'broker', secretAccessKey: 'secret-of-the-broker' }
let endpoint: string
let broker: EmbeddedBroker

beforeAll(async () => {
  endpoint = `http://127.0.0.1:${await freePort()}`
  const config = {
    'loggerhead.s3.listeners': endpoint,
    'loggerhead.s3.access.key.id': credentials.accessKeyId,
    'loggerhead.s3.secret.access.key': credentials.secretAccessKey,
  }
  broker = await createBroker({ config })
  const client = new S3Client({ endpoint, region: 'us-east-1', credentials: { ...credentials } })
  await client.send(new CreateBucketCommand({ Bucket: bucket })).finally(() => client.destroy())
})
afterAll(() => broker?.close())

describeObjectStore('a bucket of Loggerhead', prefix =>
  openBucket({ bucket, endpoint, credentials, prefix, isPathStyle: true, timeoutMs: 30_000 }),
)
