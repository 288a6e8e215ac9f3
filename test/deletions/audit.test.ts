/**
 * Deletes something on each port, and reads the log.
 *
 * @module-tag system
 */

import { expect, test } from 'vitest'
import { createLogger } from '../../src/base/json-logger.ts'
import { type LogFields, silentLogger } from '../../src/base/logger.ts'
import { handlers } from '../../src/broker/handlers/index.ts'
import { isAudited } from '../../src/broker/requests/audited-requests.ts'
import { createAccessKey, deleteAccessKey } from '../../src/client/admin/access-keys.ts'
import { alterConfigs } from '../../src/client/admin/configs.ts'
import { commitOffsets, deleteOffsets } from '../../src/client/group-offsets.ts'
import { deleteTopics, trimPartitions } from '../../src/client/topics.ts'
import { ConfigResourceCode } from '../../src/cluster/metadata/metadata-image.ts'
import { AdoptPartitions } from '../../src/protocol/messages/adopt-partitions.ts'
import { AlterConfigs } from '../../src/protocol/messages/alter-configs.ts'
import { IncrementalAlterConfigs } from '../../src/protocol/messages/incremental-alter-configs.ts'
import { NfsClient } from '../support/clients/nfs-client.ts'
import { CONSOLE_PORT, ConsoleFixture } from '../support/fixtures/console-fixture.ts'
import { createFileSystem, exportListeners, NFS_PORT } from '../support/fixtures/export-fixture.ts'
import { BILLING, PushFixture } from '../support/fixtures/push-fixture.ts'
import { playS3 } from '../support/fixtures/s3-fixture.ts'

function auditLines() {
  const lines: string[] = []
  const info = ({ event, user, client, action, target, detail = '' }: LogFields) => {
    if (event === 'audit') lines.push(`${user}@${client} ${action} ${target} ${detail}`.trim())
  }
  return { lines, logger: { ...silentLogger, info } }
}

test('requests of Kafka are logged once with their user, unless they are refused, and without secrets', async () => {
  const { lines, logger } = auditLines()
  const users = { ann: ['ALL TOPIC *', 'ALL GROUP *', 'ALL CLUSTER'] } as const
  const story = async (fixture: ConsoleFixture) => {
    await fixture.createTopic('t')
    await fixture.cluster.produce('t', ['a', 'b'])
    const broker = fixture.cluster.brokers.values().find(({ context }) => !context.cluster.isController)!
    const ann = await broker.clientFor({ user: 'ann', host: '10.0.0.7' }, { clientId: 'test' })
    const { topicId } = await ann.requireTopic('t')
    const place = { topic: 't', partition: 0, offset: 1 }
    await trimPartitions(ann, [place])
    await trimPartitions(ann, [{ ...place, offset: 99 }])
    await alterConfigs(ann, { type: 'topic', name: 't' }, [
      { operation: 'set', name: 'retention.ms', value: '1' },
    ])
    await alterConfigs(ann, { type: 'broker', name: '' }, [{ operation: 'set', name: 'pin', value: '1234' }])
    await commitOffsets(ann, 'g', [place])
    await deleteOffsets(ann, 'g', [place])
    await fixture.as('ann').call('DELETE /group', { name: 'g' })
    await deleteTopics(ann, ['t', 'missing'])
    expect(lines).toEqual([
      'ann@10.0.0.7 DeleteRecords t partition 0 begins at 1',
      'ann@10.0.0.7 IncrementalAlterConfigs topic t set retention.ms=1',
      'ann@10.0.0.7 IncrementalAlterConfigs broker defaults set pin',
      'ann@10.0.0.7 OffsetDelete g t-0',
      'ann@client DeleteGroups g',
      'ann@client DELETE /group name=g',
      `ann@10.0.0.7 DeleteTopics t id ${topicId}`,
    ])
  }
  await ConsoleFixture.play(story, {
    brokers: 2,
    users,
    logger,
    settings: { 'offsets.topic.num.partitions': 1 },
  })
})

test('a client hides nothing by raising the log level, by a long value, or by changing many topics', async () => {
  const lines: string[] = []
  const write = (line: string) => {
    const { event, target, detail } = JSON.parse(line)
    if (event === 'audit') lines.push(`${target}: ${detail}`)
  }
  const logger = createLogger({ level: 'info', pretty: false, write })
  const story = async (fixture: ConsoleFixture) => {
    const { client } = fixture.cluster
    const set = (resourceType: number, resourceName: string, values: Record<string, string>) => {
      const configs = Object.entries(values).map(([name, value]) => ({ name, value, configOperation: 0 }))
      const resources = [{ resourceType, resourceName, configs }]
      return client.ask(IncrementalAlterConfigs, { resources, validateOnly: false })
    }
    await fixture.createTopic('t')
    await set(ConfigResourceCode.BROKER_LOGGER, '1', { root: 'ERROR' })
    for (let i = 0; i < 120; i++) await set(ConfigResourceCode.TOPIC, 't', { 'retention.bytes': `${i}` })
    await set(ConfigResourceCode.TOPIC, 't', { 'cleanup.policy': 'delete'.padEnd(600), 'retention.ms': '1' })
    const resources = [{ resourceType: ConfigResourceCode.TOPIC, resourceName: 't', configs: [] }]
    await client.ask(AlterConfigs, { resources, validateOnly: false })
    expect([lines[0], ...lines.slice(-2), logger.level]).toEqual([
      'loggers of broker 1: set root=ERROR',
      'topic t: set retention.ms=1',
      'topic t: delete all other settings',
      'error',
    ])
  }
  await ConsoleFixture.play(story, { brokers: 1, users: {}, logger })
})

test('the deletion of objects, keys, schemas and files is logged', async () => {
  const { lines, logger } = auditLines()
  const settings = { ...exportListeners(1), 'loggerhead.schemas.listeners': 'http://broker-1:8081' }
  await playS3(
    async (s3, { cluster }) => {
      for (const request of ['PUT /photos', 'PUT /photos/a', 'DELETE /photos', 'DELETE /photos/a'])
        await s3(request)
      await s3('POST /photos?delete', { body: '<Delete><Object><Key>b</Key></Object></Delete>' })
      await s3('DELETE /photos')

      const send = (port: number, line: string, body?: object) =>
        cluster.portOf(1, port).fetch(line, JSON.stringify(body), { 'content-type': 'application/json' })
      const deleting = (key: string) => [{ request_delete_range: { key: btoa(key) } }]
      for (const method of ['PUT', 'DELETE']) await send(2379, `${method} /kv/v1/keys/a`)
      await send(2379, 'POST /v3/kv/deleterange', { key: btoa('a'), range_end: btoa('z') })
      await send(2379, 'POST /v3/kv/txn', { success: deleting('b'), failure: deleting('c') })
      await send(2379, 'POST /v3/kv/compaction', { revision: 2 })

      await send(8081, 'POST /subjects/s/versions', { schema: '"int"' })
      await send(8081, 'DELETE /subjects/s')

      await createFileSystem(cluster, 'shared')
      const network = cluster.simulation.network.host('10.0.0.7')
      const nfs = await NfsClient.connect(network, { host: 'broker-1', port: NFS_PORT })
      const handle = await nfs.mount('/shared')
      await nfs.create(handle, 'f')
      await nfs.call('REMOVE', { handle, name: 'f' })
      await send(CONSOLE_PORT, 'DELETE /files/shared')
    },
    { logger, settings },
  )
  expect(lines).toEqual([
    'ANONYMOUS@127.0.0.1 DeleteObject photos/a',
    'ANONYMOUS@127.0.0.1 DeleteObjects photos/b',
    'ANONYMOUS@127.0.0.1 DeleteBucket photos',
    'ANONYMOUS@client DeleteKey a',
    'ANONYMOUS@client DeleteRange a up to z',
    'ANONYMOUS@client DeleteKey b',
    'ANONYMOUS@client Compact revision 2',
    'ANONYMOUS@client DELETE in the registry /subjects/s',
    'uid 0@10.0.0.7 REMOVE shared f in inode 1',
    'ANONYMOUS@client DELETE /files/:name name=shared',
  ])
})

test('an adoption and the deletion of an access key are logged', async () => {
  const { lines, logger } = auditLines()
  const story = async ({ cluster }: ConsoleFixture) => {
    await cluster.createTopic('t', [[1]])
    await cluster.produce('t', ['a'])
    const topics = [{ topic: 't', partitions: [0, 1] }]
    await cluster.ask(1, AdoptPartitions, { topics, validateOnly: true })
    await cluster.ask(1, AdoptPartitions, { topics, isForced: true })
    const { accessKeyId } = await createAccessKey(cluster.client)
    await deleteAccessKey(cluster.client, accessKeyId)
    expect(lines).toEqual([
      'ANONYMOUS@client AdoptPartitions t partition 0 force=true discard=false',
      `ANONYMOUS@client DeleteAccessKey ${accessKeyId}`,
    ])
  }
  await ConsoleFixture.play(story, { logger })
})

test('the deletion of a subscription is logged', async () => {
  const { lines, logger } = auditLines()
  const story = async (fixture: PushFixture) => {
    await fixture.put()
    await fixture.caller.fetch(`DELETE ${BILLING}`)
    expect((await fixture.caller.fetch(`GET ${BILLING}`)).status).toBe(404)
  }
  await PushFixture.play(story, { logger })
  expect(lines).toContainEqual(expect.stringContaining('DELETE /subscriptions/:name name=billing'))
})

test('every API of Kafka that deletes or removes is audited, but for ACLs, which have their own event', () => {
  const missing = handlers.filter(({ api }) => /Delete|Remove|Unregister/.test(api.name) && !isAudited(api))
  expect(missing.map(({ api }) => api.name)).toEqual(['DeleteAcls'])
})
