/**
 * Tests the addresses of a cluster's services, which outlive each broker.
 *
 * @module-tag system
 */
import { randomBytes } from 'node:crypto'
import { GetObjectCommand, PutObjectCommand, S3Client } from '@aws-sdk/client-s3'
import { expect, test } from 'vitest'
import { createCluster } from '../index.ts'

test('each service keeps its address while brokers end and start, until the cluster closes', async () => {
  await using cluster = await createCluster({
    schemaRegistry: true,
    events: true,
    kv: true,
    buckets: ['box'],
  })
  const { env } = cluster
  expect(env).toMatchObject({
    SCHEMA_REGISTRY_URL: cluster.schemaRegistryUrl,
    LOGGERHEAD_EVENTS_URL: cluster.eventsUrl,
    ETCDCTL_ENDPOINTS: cluster.kvUrl,
    AWS_ENDPOINT_URL_S3: cluster.s3.endpoint,
  })
  const urls = [
    `${cluster.schemaRegistryUrl}/subjects`,
    `${cluster.eventsUrl}/events/v1/subscriptions`,
    `${cluster.kvUrl}/kv/v1/keys?prefix=a`,
  ]
  const s3 = new S3Client({ ...cluster.s3, maxAttempts: 1 })
  const object = { Bucket: 'box', Key: 'large' }
  const bytes = randomBytes(1 << 20)
  await s3.send(new PutObjectCommand({ ...object, Body: bytes }))
  const useAll = async () => {
    for (const url of urls) expect((await fetch(url)).status, url).toBe(200)
    const { Body } = await s3.send(new GetObjectCommand(object))
    expect(bytes.equals(await Body!.transformToByteArray())).toBe(true)
  }

  await useAll()
  await cluster.kill(1)
  await useAll()
  await cluster.start(1)
  await cluster.stop(2)
  await useAll()
  expect((await fetch(`${cluster.node(1).schemaRegistryUrl}/subjects`)).status).toBe(200)

  await cluster.kill(1)
  await cluster.kill(3)
  await expect(fetch(urls[0]!)).rejects.toThrow('fetch failed')
  await cluster.close()
  await expect(fetch(urls[0]!)).rejects.toMatchObject({ cause: { code: 'ECONNREFUSED' } })
})
