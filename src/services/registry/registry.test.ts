/**
 * @module-tag system
 */
import { expect, test, vi } from 'vitest'
import { RegistryFixture, recordWith } from '../../../test/support/fixtures/registry-fixture.ts'
import type { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { backUpHost, restoreHost } from '../../../test/support/fixtures/simulated-restore.ts'
import { JUMPED_MIN } from '../../base/counter-jump.ts'
import { silentLogger } from '../../base/logger.ts'
import { deleteTopics } from '../../client/topics.ts'
import { registryRecords } from './state/records.ts'

const { play } = RegistryFixture
const othersThan = (nodeId: number) => [1, 2, 3].filter(other => other !== nodeId) as [number, number]
const foreign = (subject: string, id: number, schema: string) =>
  registryRecords.schema(subject, 1, id, { schemaType: 'AVRO', schema }, false)

function warningOf({ cluster, leader }: RegistryFixture, check: string) {
  const checks = cluster.brokers.get(leader)!.health()
  return checks.find(({ name }) => name === check)?.reason
}

async function restartAll(cluster: SimulatedCluster): Promise<void> {
  await Promise.all(cluster.nodes.map(nodeId => cluster.brokers.get(nodeId)!.close()))
  await Promise.all(cluster.nodes.map(nodeId => cluster.start(nodeId)))
}

test('reads and refused writes create no topic, and the first schema creates a compacted one', () =>
  play(async fixture => {
    const { metadata } = fixture.cluster.brokers.get(1)!.context.cluster
    expect(await fixture.call(2, 'GET /subjects')).toEqual([])
    expect(await fixture.call(2, 'DELETE /subjects/orders')).toMatchObject({ error_code: 40401 })
    expect(await fixture.register(2, 'orders', '{')).toMatchObject({ error_code: 42201 })
    expect(metadata.findTopic('_schemas')).toBeUndefined()
    expect(await fixture.register(2, 'orders', '"string"')).toMatchObject({
      id: 1,
      guid: '095d71cf-1255-6b9d-5e33-0ad575b3df5d',
    })
    expect(metadata.findTopic('_schemas')!.partitions.map(({ voters }) => voters.length)).toEqual([3])
  }))

test('a lookup of a schema that its subject lacks has the message that clients match', () =>
  play(async fixture => {
    await fixture.register(1, 'orders', '"string"')
    expect(await fixture.call(1, 'POST /subjects/orders', { schema: '"int"' })).toEqual({
      error_code: 40403,
      message: 'Schema not found',
    })
  }))

test('every broker finds an id at once, also one without a replica', () =>
  play(
    async fixture => {
      for (const nodeId of fixture.cluster.nodes) {
        const schema = recordWith(`field${nodeId}`)
        const { id } = await fixture.register(nodeId, `subject-${nodeId}`, schema)
        const found = await Promise.all(
          fixture.cluster.nodes.map(other => fixture.call(other, `GET /schemas/ids/${id}`)),
        )
        expect(found.map(one => one.schema)).toEqual(Array(5).fill(schema))
      }
    },
    undefined,
    5,
  ))

test('a broker that lags does not take the id of a new subject for that of another context', () =>
  play(
    async fixture => {
      await fixture.register(1, 'old', '"string"')
      for (const nodeId of fixture.cluster.nodes) await fixture.call(nodeId, 'GET /subjects')
      expect(await fixture.register(1, ':.staging:new', '"int"')).toMatchObject({ id: 1 })
      const found = await Promise.all(
        fixture.cluster.nodes.map(nodeId => fixture.call(nodeId, 'GET /schemas/ids/1?subject=new')),
      )
      expect(found.map(one => one.schema)).toEqual(Array(5).fill('"int"'))
    },
    undefined,
    5,
  ))

test('a refusal says what to change', () =>
  play(async fixture => {
    await fixture.register(1, 'orders-value', recordWith('id'))
    const { error_code, message } = await fixture.register(2, 'orders-value', recordWith('id', 'note'))
    expect(error_code).toBe(40901)
    expect(message).toMatch(
      /^the schema is incompatible with version 1 of orders-value \(BACKWARD\): .*default.*`note`|`note`.*default/,
    )
  }))

test('of two incompatible rivals, one wins', () =>
  play(async fixture => {
    await fixture.register(1, 'orders', recordWith('id'))
    const rival = (type: string) =>
      JSON.stringify({
        type: 'record',
        name: 'Order',
        fields: [{ name: 'total', type, default: type === 'int' ? 0 : '' }],
      })
    const answers = await Promise.all([
      fixture.register(2, 'orders', rival('int')),
      fixture.register(3, 'orders', rival('string')),
    ])
    expect(answers.map(({ version, error_code }) => version ?? error_code).sort()).toEqual([2, 40901])
  }))

test('writes that wait share a sync', () =>
  play(async fixture => {
    await fixture.register(1, 'first', '"int"')
    const { clock } = fixture.cluster.client
    const timeOf = async (count: number) => {
      const begin = clock.mono()
      await Promise.all(
        Array.from({ length: count }, (_, index) =>
          fixture.register(fixture.leader, `s${count}-${index}`, '"int"'),
        ),
      )
      return clock.mono() - begin
    }
    expect(await timeOf(60)).toBeLessThan(10 * (await timeOf(1)))
  }))

test('without a leader, a known id is still found, and nothing gets a 404', () =>
  play(async fixture => {
    await fixture.register(1, 'orders', '"string"')
    const [survivor, other] = othersThan(fixture.leader)
    await fixture.call(survivor, 'GET /subjects')
    for (const nodeId of [fixture.leader, other]) fixture.cluster.hosts.get(nodeId)!.cutPower()
    await fixture.cluster.pause(5_000)
    expect(await fixture.call(survivor, 'GET /schemas/ids/1')).toMatchObject({ schema: '"string"' })
    const answers = await Promise.all([
      fixture.call(survivor, 'GET /schemas/ids/2'),
      fixture.call(survivor, 'GET /subjects/other/versions'),
      fixture.register(survivor, 'other', '"int"'),
    ])
    expect(answers.map(({ error_code }) => error_code)).toEqual([50004, 50004, 50004])
  }))

test('a leader that is cut off tells nobody of a schema that it could not commit', () =>
  play(async fixture => {
    await fixture.register(1, 'first', '"string"')
    const { leader, cluster } = fixture
    const others = othersThan(leader)
    const partition = cluster.partitionOn(leader, '_schemas')
    const appendAt = partition.appendAt.bind(partition)
    vi.spyOn(partition, 'appendAt').mockImplementationOnce((...parts) => {
      for (const other of others) cluster.simulation.network.cut(`broker-${leader}`, `broker-${other}`)
      return appendAt(...parts)
    })
    const lost = fixture.register(leader, 'lost', '"int"')
    await cluster.until(() => partition.log.endOffset === 2)
    const answers = await Promise.all([lost, fixture.call(leader, 'GET /schemas/ids/2')])
    expect(answers.map(({ error_code }) => Math.floor(error_code / 100))).toEqual([500, 500])
    expect(await fixture.register(others[0], 'kept', '"long"')).toMatchObject({ id: 2 })
    cluster.simulation.network.heal()
    await cluster.pause(3_000)
    expect(await fixture.call(leader, 'GET /schemas/ids/2')).toMatchObject({ schema: '"long"' })
    expect(await fixture.call(leader, 'GET /subjects')).toEqual(['first', 'kept'])
  }))

test('a deleted id is gone at once where it was deleted, and soon on the others', () =>
  play(async fixture => {
    await fixture.register(1, 'orders', '"string"')
    const [one, other] = othersThan(fixture.leader)
    for (const nodeId of [one, other]) await fixture.call(nodeId, 'GET /schemas/ids/1')
    await fixture.deleteForGood(one, 'orders')
    expect(await fixture.call(one, 'GET /schemas/ids/1')).toMatchObject({ error_code: 40403 })
    await fixture.cluster.pause(1_100)
    expect(await fixture.call(other, 'GET /schemas/ids/1')).toMatchObject({ error_code: 40403 })
  }))

test('the records of another writer count, and ids go on above them', () =>
  play(async fixture => {
    await fixture.register(1, 'ours', '"int"')
    await fixture.produce(fixture.leader, '_schemas', [foreign('theirs', 41, '{"type": "string"}')], {
      compression: 'gzip',
    })
    expect(await fixture.call(2, 'POST /subjects/theirs', { schema: '"string"' })).toMatchObject({
      id: 41,
      schema: '{"type": "string"}',
    })
    expect(await fixture.register(3, 'next', '"long"')).toMatchObject({ id: 42 })
  }))

test('a broken record of a schema stops writes, but not reads, until a tombstone repairs it', () =>
  play(async fixture => {
    await fixture.register(1, 'orders', '"int"')
    const { key } = foreign('broken', 2, '"long"')
    await fixture.produce(fixture.leader, '_schemas', [
      { key: 'no JSON', value: '?' },
      { key, value: '{"id":' },
    ])
    const refusal = await fixture.register(2, 'other', '"long"')
    expect(refusal).toMatchObject({ error_code: 50001, message: expect.stringContaining('at offset 2') })
    expect(refusal.message).toContain(key)
    expect(await fixture.register(2, 'orders', '"int"')).toMatchObject({ id: 1 })
    expect(await fixture.metric(2, 'loggerhead_schemas_writable')).toBe(0)
    await fixture.produce(fixture.leader, '_schemas', [{ key, value: null }])
    expect(await fixture.register(2, 'other', '"long"')).toMatchObject({ id: 2 })
  }))

test('a topic to which an earlier build has added partitions takes no writes, and the refusal has the remedy', () =>
  play(async fixture => {
    expect(await fixture.register(2, 'orders', '"int"')).toMatchObject({ id: 1 })
    const controller = fixture.cluster.brokers.values().find(({ context }) => context.cluster.isController)!
    await controller.context.cluster.admin.createPartitions('_schemas', 2, null, false)
    await fixture.cluster.pause(100)
    expect((await fixture.register(2, 'other', '"int"')).message).toContain('has 2 partitions')
    expect(await fixture.call(3, 'GET /subjects')).toEqual(['orders'])
  }))

test('a deleted topic empties the registry with a warning, and its ids are not used again', () =>
  play(async fixture => {
    const warn = vi.fn()
    fixture.cluster.logger = Object.assign(Object.create(silentLogger), { warn })
    await fixture.cluster.brokers.get(1)!.close()
    await fixture.cluster.start(1)
    await fixture.register(1, 'orders', '"int"')
    for (const nodeId of [1, 2, 3]) await fixture.call(nodeId, 'GET /subjects')
    await deleteTopics(fixture.cluster.client, ['_schemas'], { isConfirmed: true })
    expect(await fixture.call(1, 'GET /schemas/ids/1')).toMatchObject({ error_code: 40403 })
    const { id, version } = await fixture.register(2, 'orders', '"long"')
    expect([id > JUMPED_MIN, version]).toEqual([true, 1])
    expect(warn).toHaveBeenCalledWith({ event: 'schemas-deleted', subjects: 1 }, expect.any(String))
  }))

test('stores rules and returns them, because clients run them', () =>
  play(async fixture => {
    const rule = {
      name: 'encrypt',
      kind: 'TRANSFORM',
      mode: 'WRITEREAD',
      type: 'ENCRYPT',
      tags: ['PII'],
      disabled: false,
    }
    await fixture.register(1, 'orders', { schema: recordWith('id'), ruleSet: { domainRules: [rule] } })
    await fixture.register(1, 'orders', recordWith('id', 'note?'))
    expect(await fixture.call(2, 'GET /subjects/orders/versions/2')).toMatchObject({
      ruleSet: { domainRules: [rule] },
    })
    const nameless = { schema: '"int"', ruleSet: { domainRules: [{ type: 'CEL' }] } }
    expect(await fixture.register(1, 'other', nameless)).toMatchObject({ error_code: 42210 })
  }))

test('an import never replaces a version that has another id', () =>
  play(async fixture => {
    await fixture.register(1, 'orders', '"int"')
    await fixture.call(1, 'PUT /mode/orders?force=true', { mode: 'IMPORT' })
    expect(await fixture.register(1, 'orders', { schema: '"long"', id: 7, version: 1 })).toMatchObject({
      error_code: 42205,
    })
    expect(await fixture.call(1, 'GET /schemas/ids/1')).toMatchObject({ schema: '"int"' })
  }))

test('a subject that names the default context twice is that subject, with its versions and its mode', () =>
  play(async fixture => {
    await fixture.register(1, 'orders', '"int"')
    expect(await fixture.register(1, ':.::.:orders', '"string"')).toMatchObject({ error_code: 40901 })
    expect(await fixture.register(1, ':.::.::.x:orders', '"string"')).toMatchObject({ id: 1, version: 1 })
    expect(await fixture.call(2, 'GET /subjects')).toEqual([':.x:orders', 'orders'])
  }))

test('ids jump after the beginning of the topic was deleted', () =>
  play(async fixture => {
    const { cluster } = fixture
    await fixture.register(1, 'orders', '"int"')
    const partition = cluster.partitionOn(fixture.leader, '_schemas')
    await partition.deleteRecordsBefore(1, { ignoresPolicy: true })
    await restartAll(cluster)
    expect((await fixture.register(1, 'other', '"string"')).id).toBeGreaterThan(JUMPED_MIN)
  }))

test('ids jump after the restore of a backup from before the first schema', () =>
  play(async fixture => {
    const { cluster } = fixture
    const backup = await backUpHost(cluster.hosts.get(1)!, ['/data'])
    for (const host of cluster.hosts.values()) host.loseDisk()
    await restoreHost(cluster.hosts.get(1)!, backup)
    for (const nodeId of cluster.nodes) await cluster.start(nodeId)
    expect((await fixture.register(1, 'other', '"string"')).id).toBeGreaterThan(JUMPED_MIN)
  }))

test('ids jump after a repair has cut a few records', () =>
  play(async fixture => {
    await fixture.register(1, 'orders', '"int"')
    const { replica, log } = fixture.cluster.brokers
      .get(fixture.leader)!
      .context.cluster.partitions.find('_schemas', 0)!
    vi.spyOn(replica, 'jump', 'get').mockReturnValue({
      lostSinceMs: 0,
      term: replica.term,
      offset: log.endOffset + 1,
    })
    expect((await fixture.register(1, 'other', '"string"')).id).toBeGreaterThan(JUMPED_MIN)
  }))

test('the ids of a deleted topic stay used after a restart, and jump only once', () =>
  play(async fixture => {
    for (const subject of ['orders', ':.x:orders']) await fixture.register(1, subject, '"int"')
    for (const nodeId of [1, 2, 3]) await fixture.call(nodeId, 'GET /subjects')
    await deleteTopics(fixture.cluster.client, ['_schemas'], { isConfirmed: true })
    await restartAll(fixture.cluster)
    const { id } = await fixture.register(1, 'orders', '"long"')
    expect(id).toBeGreaterThan(JUMPED_MIN)
    await restartAll(fixture.cluster)
    expect(await fixture.register(1, ':.x:orders', '"long"')).toMatchObject({ id })
  }))

test('an id that another registry has deleted stays used after compaction has removed its record', () =>
  play(
    async fixture => {
      await fixture.register(1, 'ours', '"int"')
      const eager = { 'segment.ms': '100', 'delete.retention.ms': '100', 'min.cleanable.dirty.ratio': '0.01' }
      await fixture.configure('_schemas', eager)
      const theirs = foreign('theirs', 2, '"string"')
      for (const record of [theirs, { ...theirs, value: null }, registryRecords.mode('', 'READWRITE')]) {
        await fixture.produce(fixture.leader, '_schemas', [
          { ...record, timestamp: fixture.cluster.client.clock.wall() },
        ])
        await fixture.cluster.pause(1_000)
      }
      await restartAll(fixture.cluster)
      expect((await fixture.register(1, 'next', '"long"')).id).toBeOneOf([3, 4])
    },
    () => ({ 'log.cleaner.backoff.ms': 100 }),
  ))

test('health warns of an import that names a deleted id, but not of one that fills a gap', () =>
  play(async fixture => {
    await fixture.call(1, 'PUT /mode', { mode: 'IMPORT' })
    await fixture.register(1, 'b', { schema: '"int"', id: 2 })
    await fixture.register(1, 'a', { schema: '"long"', id: 1 })
    expect(warningOf(fixture, 'imported schemas')).toBeUndefined()
    await fixture.deleteForGood(1, 'b')
    await fixture.register(1, 'c', { schema: '"string"', id: 2 })
    expect(warningOf(fixture, 'imported schemas')).toContain('the id 2')
  }))

test('health warns while ids are ahead of the clock, to which the next jump would go', () =>
  play(async fixture => {
    await fixture.register(1, 'orders', '"int"')
    await deleteTopics(fixture.cluster.client, ['_schemas'], { isConfirmed: true })
    for (const name of 'abcde') await fixture.register(1, name, recordWith(name))
    expect(warningOf(fixture, 'schema ids')).toContain('ahead of the clock')
    await fixture.cluster.pause(5_000)
    expect(warningOf(fixture, 'schema ids')).toBeUndefined()
  }))

test('odd bodies get an error of the API, or are taken as Confluent takes them', () =>
  play(async fixture => {
    const codeOf = async (line: string, body: string | Buffer) =>
      JSON.parse(String((await fixture.cluster.portOf(1, 8081).fetch(line, body)).body)).error_code
    const deep = `${'['.repeat(20_000)}${']'.repeat(20_000)}`
    const register = 'POST /subjects/a/versions'
    expect(
      await codeOf(register, '\ufeff{"schema":"\\"int\\"","schemaTagsToAdd":{"toString":1}}'),
    ).toBeUndefined()
    expect(await codeOf(register, Buffer.from('{"schema":"\xff"}', 'latin1'))).toBe(400)
    expect(await codeOf('PUT /config/a', `{"compatibility":"NONE","references":${deep}}`)).toBeUndefined()
    expect(await codeOf('PUT /config/a', `{"unknown":${deep}}`)).toBe(400)
    expect(await fixture.register(1, `:.${'c'.repeat(255)}:a`, '"int"')).toMatchObject({ error_code: 42208 })
  }))

test('health names a skipped record until its key has a tombstone', () =>
  play(async fixture => {
    await fixture.register(1, 'orders', '"int"')
    const reasonAfter = async (value: Buffer | null) => {
      await fixture.produce(fixture.leader, '_schemas', [{ key: Buffer.from('no JSON'), value }])
      await fixture.call(1, 'GET /subjects')
      const checks = fixture.cluster.brokers.get(1)!.health()
      return checks.find(({ name }) => name === 'schemas')?.reason
    }
    expect(await reasonAfter(Buffer.from('{}'))).toContain('has skipped records')
    expect(await reasonAfter(null)).toBeUndefined()
  }))
