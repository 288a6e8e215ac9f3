import { expect, onTestFinished, test, vi } from 'vitest'
import { PortClient } from '../../../../test/support/clients/port-client.ts'
import { SeededRandom } from '../../../../test/support/fakes/seeded-random.ts'
import { playS3, S3_PORT } from '../../../../test/support/fixtures/s3-fixture.ts'
import { bucketMachine } from '../state/machine.ts'
import { signV2 } from './auth/signing.ts'

test('a write to a deleted bucket finds none, and may be repeated if a new one has its name', () =>
  playS3(async (s3, { cluster }) => {
    const port = new PortClient(cluster.simulation.network.host('127.0.0.1'), {
      host: 'broker-1',
      port: S3_PORT,
    })
    const statusAfter = async (...lines: string[]) => {
      await s3('PUT /bucket')
      const exchange = await port.open('PUT /bucket/k', { 'content-length': '1' })
      await cluster.pause(10)
      for (const line of lines) await s3(line)
      await exchange.write(Buffer.from('a'), true)
      return (await exchange.whole()).status
    }
    expect(await statusAfter('DELETE /bucket')).toBe(404)
    expect(await statusAfter('DELETE /bucket', 'PUT /bucket')).toBe(503)
  }))

test('a user sees only the buckets that it may describe, and cannot publish what it may not read', () =>
  playS3(
    async s3 => {
      const asAnn = (line: string) => {
        const [method, resource] = line.split(' ') as [string, string]
        const signature = encodeURIComponent(
          signV2('a long secret', Buffer.from(`${method}\n\n\n9999999999\n${resource}`)),
        )
        return s3(
          `${line}${line.includes('?') ? '&' : '?'}AWSAccessKeyId=ann&Expires=9999999999&Signature=${signature}`,
        )
      }
      for (const name of ['one', 'two']) expect((await asAnn(`PUT /${name}`)).status).toBe(200)
      expect((await asAnn('GET /')).all('Name')).toEqual(['one'])
      expect((await asAnn('GET /two')).text).toContain(
        'ann needs the permission DESCRIBE on the topic __bucket.two',
      )
      expect((await asAnn('PUT /one?policy')).text).toContain('ann needs the permission READ')
      expect((await s3('GET /')).code).toBe('AccessDenied')
    },
    {
      users: { ann: ['CREATE CLUSTER', 'DESCRIBE TOPIC __bucket.one', 'ALTER_CONFIGS TOPIC __bucket.one'] },
      settings: { 'loggerhead.s3.access.key.id': 'ann', 'loggerhead.s3.secret.access.key': 'a long secret' },
    },
  ))

test.each([
  ['', 'listObjects'],
  ['?list-type=2', 'listObjects'],
  ['?versions', 'listVersions'],
  ['?uploads', 'listUploads'],
] as const)('GET /bucket%s does not begin to list after its client has left', (query, name) =>
  playS3(async (s3, { cluster }) => {
    await s3('PUT /bucket')
    const page = Promise.withResolvers<{ items: []; prefixes: [] }>()
    const list = vi.spyOn(bucketMachine.queries, name).mockReturnValue(page.promise)
    onTestFinished(() => list.mockRestore())
    const port = new PortClient(cluster.simulation.network.host('127.0.0.1'), {
      host: 'broker-1',
      port: S3_PORT,
    })
    const exchanges = await Promise.all(Array.from({ length: 10 }, () => port.open(`GET /bucket${query}`)))
    await cluster.pause(100)
    for (const exchange of exchanges) exchange.cancel()
    await cluster.pause(100)
    list.mockClear()
    page.resolve({ items: [], prefixes: [] })
    expect((await s3(`GET /bucket${query}`)).status).toBe(200)
    expect(list).toHaveBeenCalledTimes(1)
  }),
)

test.each([
  [2, 200],
  [3, 500],
])('a download with %i damaged copies of three has the status %i', { tags: 'system' }, (copies, status) =>
  playS3(
    async (s3, { cluster }) => {
      const body = new SeededRandom(1).bytes(600_000)
      await s3('PUT /bucket')
      await s3('PUT /bucket/k', { body })
      // Only a broker that has started again reads the object from its disk.
      for (const nodeId of [1, 2, 3]) {
        await cluster.brokers.get(nodeId)!.close()
        await cluster.start(nodeId)
      }
      await cluster.pause(5_000)
      for (const nodeId of cluster.nodes.slice(0, copies)) {
        const { log } = cluster.partitionOn(nodeId, '__bucket.bucket')
        for (const position of [100_000, 400_000])
          cluster.hosts.get(nodeId)!.disk.flip(log.segments[0]!.path, position)
      }
      const response = await s3('GET /bucket/k', { from: '127.0.0.2' })
      expect([response.status, response.body.equals(body)]).toEqual([status, status === 200])
    },
    { brokers: 3 },
  ),
)
