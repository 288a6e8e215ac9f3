/**
 * Tests the object store of embedded brokers and clusters with Amazon's SDK.
 *
 * @module-tag system
 */
import * as sdk from '@aws-sdk/client-s3'
import { expect, test } from 'vitest'
import { readPrometheusText } from '../../test/support/checkers/prometheus-text.ts'
import { runCommand } from '../../test/support/clients/command-line.ts'
import { S3_ERRORS, S3_OPERATIONS } from '../broker/faults/s3-fault.ts'
import { createBroker, createCluster, type S3Options } from '../index.ts'
import { OPERATIONS } from '../services/objects/s3/operations/index.ts'
import { S3_ERROR_TABLE } from '../services/objects/state/errors.ts'

const Bucket = 'uploads'
const buckets = [Bucket]
const clientOf = ({ s3 }: { s3: S3Options }) => new sdk.S3({ ...s3, maxAttempts: 1 })
const keysIn = async (s3: sdk.S3) =>
  (await s3.listObjectsV2({ Bucket })).Contents?.map(({ Key }) => Key) ?? []
const bucketsIn = async (s3: sdk.S3) => (await s3.listBuckets()).Buckets!.map(({ Name }) => Name)

test.each([
  ['a broker', () => createBroker({ buckets })],
  [
    'a broker with users, in a thread',
    () => createBroker({ buckets, users: { app: 'secret' }, thread: true }),
  ],
  ['a cluster', () => createCluster({ buckets })],
])('%s has the buckets of its options, and a reset empties them', async (_, start) => {
  await using started = await start()
  const s3 = clientOf(started)
  expect(started.env).toMatchObject({ AWS_ENDPOINT_URL_S3: started.s3.endpoint, AWS_REGION: 'us-east-1' })
  await s3.createBucket({ Bucket: 'other' })
  for (const keepClients of [true, false]) {
    await s3.putObject({ Bucket, Key: 'a', Body: Buffer.alloc(600_000) })
    expect(await keysIn(s3)).toEqual(['a'])
    await started.reset({ keepClients })
    expect(await keysIn(s3)).toEqual([])
    expect(await bucketsIn(s3)).toEqual(keepClients ? ['other', Bucket] : buckets)
  }
})

test.each([true, false])('no event of a bucket outlives a reset (keepClients: %s)', async keepClients => {
  const config = { 'offsets.topic.num.partitions': 1, 'transaction.state.log.num.partitions': 1 }
  await using broker = await createBroker({ buckets, topics: ['uploaded'], config })
  const s3 = clientOf(broker)
  const QueueConfigurations = [
    { QueueArn: 'arn:loggerhead:kafka:::uploaded', Events: ['s3:ObjectCreated:*' as const] },
  ]
  for (const Key of ['old', 'new']) {
    await broker.reset({ keepClients })
    await s3.putBucketNotificationConfiguration({
      Bucket,
      NotificationConfiguration: { QueueConfigurations },
    })
    await s3.putObject({ Bucket, Key, Body: 'tea' })
  }
  await expect
    .poll(() => broker.records('uploaded'), { timeout: 10_000 })
    .toMatchObject([{ key: 'uploads/new' }])
})

test('a broker of a cluster starts again on its port for S3', async () => {
  await using cluster = await createCluster({ buckets })
  const s3 = clientOf(cluster.node(2))
  await cluster.kill(2)
  await cluster.start(2)
  expect(await bucketsIn(s3)).toEqual(buckets)
})

test('S3 is served only on request, and wrong buckets are refused', async () => {
  await using broker = await createBroker()
  expect(() => broker.s3).toThrow('start the broker with the option `s3: true`')
  expect(broker.env).not.toHaveProperty('AWS_ACCESS_KEY_ID')
  await broker.reset({ keepClients: true })
  expect(await broker.metrics()).not.toContain('loggerhead_s3_')
  await using bare = await createBroker({ s3: true })
  expect(await bucketsIn(clientOf(bare))).toEqual([])
  await expect(createBroker({ buckets: ['Uploads'] })).rejects.toThrow("the bucket 'Uploads'")
  await expect(createBroker({ buckets: 'uploads' as never })).rejects.toThrow('an array of names')
})

test('faults fail, drop and delay the requests that they name', async () => {
  await using broker = await createBroker({ buckets })
  const [s3, { faults }] = [clientOf(broker), broker]
  const put = (Key: string) => s3.putObject({ Bucket, Key, Body: 'tea' })
  const spared = faults.error('PutObject', 'AccessDenied', { bucket: 'other' })
  faults.error('PutObject', 'SlowDown', { skip: 1, times: 1 })
  await put('first')
  await expect(put('refused')).rejects.toMatchObject({ name: 'SlowDown', $metadata: { httpStatusCode: 503 } })
  for (const when of ['before', 'after'] as const) {
    faults.disconnect('PutObject', { when, times: 1 })
    await expect(put(when)).rejects.toMatchObject({ code: 'ECONNRESET' })
  }
  const slow = faults.delay('PutObject', 60_000)
  const late = put('late')
  await expect.poll(() => slow.hits).toBe(1)
  expect([await keysIn(s3), spared.hits]).toEqual([['after', 'first'], 0])
  faults.clear()
  await late
  expect(() => faults.error('PutObject', 'NOT_CONTROLLER' as never)).toThrow('only InternalError')
  expect(() => faults.delay('PutObject', 1, { topic: 't' })).toThrow('has no topic')
  expect(() => faults.delay('Produce', 1, { bucket: Bucket })).toThrow('not an S3 operation')
})

test('faults name only operations and errors that the object store has', () => {
  expect(OPERATIONS.map(({ name }) => name)).toEqual(expect.arrayContaining([...S3_OPERATIONS]))
  expect(Object.keys(S3_ERROR_TABLE)).toEqual(expect.arrayContaining([...S3_ERRORS]))
})

test('the topic of a bucket is described without a count of its keys', async () => {
  await using broker = await createBroker({ buckets })
  const { lines } = await runCommand([
    'topic',
    'describe',
    '__bucket.uploads',
    '--json',
    '-b',
    broker.address,
  ])
  expect(lines.join('')).toMatch(/"keys": ?null/)
})

test('metrics count requests, bytes and the size of each bucket', async () => {
  await using broker = await createBroker({ buckets })
  const s3 = clientOf(broker)
  for (const _ of [1, 2]) await s3.putObject({ Bucket, Key: 'a', Body: Buffer.alloc(100_000) })
  await (await s3.getObject({ Bucket, Key: 'a' })).Body!.transformToByteArray()
  await s3.headObject({ Bucket, Key: 'b' }).catch(() => {})
  const text = await broker.metrics()
  expect(text.match(/(?<=^loggerhead_s3_requests_total).*/gm)).toEqual([
    '{operation="PutObject",status="200"} 2',
    '{operation="GetObject",status="200"} 1',
    '{operation="HeadObject",status="404"} 1',
  ])
  expect(text).toContain('loggerhead_s3_request_seconds_count{operation="PutObject"} 2')
  const metrics = readPrometheusText(text)
  const names = ['received_bytes_total', 'sent_bytes_total', 'bucket_log_bytes', 'bucket_live_bytes']
  const values = names.map(name => metrics.get(`loggerhead_s3_${name}`)!.samples[0]!.value)
  expect(values.map(value => Math.round(value / 10_000))).toEqual([20, 10, 20, 10])
})
