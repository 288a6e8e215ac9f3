/**
 * Plays the failures of the schema registry that random faults are too rare or too short for.
 *
 * @module-tag system
 */
import { expect, test, vi } from 'vitest'
import { KafkaError } from '../../src/protocol/errors.ts'
import { registryWriteMethod } from '../../src/services/registry/log/registry-writer.ts'
import { registryRecords } from '../../src/services/registry/state/records.ts'
import { sharedLogReadMethod } from '../../src/state-machines/partition-shared-log.ts'
import { RegistryFixture } from '../support/fixtures/registry-fixture.ts'
import { interceptCalls } from '../support/harness/intercept-calls.ts'

/** Plays a story with a broker that has no replica of `_schemas`, and has not read it yet. */
function play(story: (fixture: RegistryFixture, outsider: number) => Promise<void>): Promise<void> {
  const begin = async (fixture: RegistryFixture) => {
    // A registry reads the topic when it is loaded, and then only after a second, or for a request.
    expect(await fixture.call(4, 'GET /subjects')).toEqual([])
    await fixture.cluster.createTopic('_schemas', [[1, 2, 3]])
    await fixture.configure('_schemas', { 'cleanup.policy': 'compact' })
    expect(await fixture.register(1, 'first', '"int"')).toMatchObject({ id: 1 })
    // Each of these needs a read of its own.
    for (const name of ['a', 'b'])
      await fixture.register(1, name, JSON.stringify({ type: 'enum', name, symbols: [name.repeat(70_000)] }))
    await story(fixture, 4)
  }
  return RegistryFixture.play(begin, () => ({ 'log.cleaner.backoff.ms': 50 }), 4)
}

/** Removes all records that later ones have replaced, and all tombstones. */
async function compact(fixture: RegistryFixture): Promise<void> {
  const often = { 'segment.ms': '100', 'min.cleanable.dirty.ratio': '0', 'delete.retention.ms': '0' }
  await fixture.configure('_schemas', often)
  for (let round = 0; round < 4; round++) {
    await fixture.cluster.pause(300)
    await fixture.call(1, 'PUT /config', { compatibility: 'NONE' })
  }
}

/** Lets something happen before a broker sends one of its reads to the leader. The first has number 1. */
function beforeRead({ cluster }: RegistryFixture, nodeId: number, number: number, act: () => Promise<void>) {
  let calls = 0
  const { peers } = cluster.brokers.get(nodeId)!.context.cluster
  interceptCalls(peers, sharedLogReadMethod, async send => {
    if (++calls === number) await act()
    return send()
  })
}

test('an id is found although compaction has left only a record after the end that the reader was told', () =>
  play(async (fixture, outsider) => {
    beforeRead(fixture, outsider, 1, async () => {
      await fixture.call(1, 'DELETE /subjects/first/versions/1')
      await compact(fixture)
    })
    expect(await fixture.call(outsider, 'GET /schemas/ids/1')).toMatchObject({ schema: '"int"' })
  }))

test('a deleted schema stays deleted if its tombstone goes between two reads of the log', () =>
  play(async (fixture, outsider) => {
    await fixture.call(1, 'DELETE /subjects/first/versions/1')
    await fixture.call(1, 'DELETE /subjects/first/versions/1?permanent=true')
    await fixture.register(1, 'last', '"long"')
    beforeRead(fixture, outsider, 2, () => compact(fixture))
    expect(await fixture.call(outsider, 'GET /subjects')).toEqual(['a', 'b', 'last'])
  }))

test('a broker that was away for longer than the tombstones stay forgets what was deleted meanwhile', () =>
  play(async (fixture, outsider) => {
    expect(await fixture.call(outsider, 'GET /subjects')).toEqual(['a', 'b', 'first'])
    const { clock } = fixture.cluster.hosts.get(outsider)!
    clock.pause()
    await fixture.deleteForGood(1, 'first')
    await compact(fixture)
    clock.resume()
    // The record of the soft deletion survives, and would hide the subject from the plain list.
    expect(await fixture.call(outsider, 'GET /subjects?deleted=true')).toEqual(['a', 'b'])
  }))

test('a leader that is cut off denies no id, because another one may have given it out', () =>
  play(async fixture => {
    const { leader, cluster } = fixture
    await fixture.call(leader, 'GET /subjects')
    for (const other of cluster.nodes.filter(nodeId => nodeId !== leader))
      cluster.simulation.network.cut(`broker-${leader}`, `broker-${other}`)
    const { error_code } = await fixture.call(leader, 'GET /schemas/ids/4')
    expect(error_code).toBeOneOf([50002, 50004])
  }))

test('a list on the leader waits until the schemas in it are committed', () =>
  play(async fixture => {
    const { leader, cluster } = fixture
    const healed = Promise.withResolvers<void>()
    for (const [nodeId, { disk }] of cluster.hosts)
      if (nodeId !== leader) disk.fail({ on: ['write', 'sync'], times: Infinity, wait: () => healed.promise })
    const registering = fixture.register(leader, 'pending', '"long"')
    await cluster.pause(50)
    const listing = fixture.call(leader, 'GET /subjects')
    expect(await Promise.race([listing, registering, cluster.pause(200)])).toBeUndefined()
    healed.resolve()
    expect(await listing).toContain('pending')
  }))

test('a registration whose first answer was lost says that it may have taken effect', () =>
  play(async (fixture, outsider) => {
    const { peers } = fixture.cluster.brokers.get(outsider)!.context.cluster
    let errors = 0
    interceptCalls(peers, registryWriteMethod, async send => {
      await send()
      throw new KafkaError(errors++ === 0 ? 'NOT_LEADER_OR_FOLLOWER' : 'LEADER_NOT_AVAILABLE')
    })
    expect(await fixture.register(outsider, 'stored', '"long"')).toMatchObject({ error_code: 50002 })
    expect(await fixture.call(1, 'GET /subjects')).toContain('stored')
  }))

test('a delete whose leader is cut off between two batches says that it may have taken effect', () =>
  play(async fixture => {
    const { leader, cluster } = fixture
    const definition = { schemaType: 'AVRO', schema: '"int"' }
    const versions = Array.from({ length: 2_000 }, (_, at) =>
      registryRecords.schema('long', at + 1, 1, definition, true),
    )
    const timestamp = cluster.client.clock.wall()
    await fixture.produce(
      leader,
      '_schemas',
      versions.map(record => ({ ...record, timestamp })),
    )
    const partition = cluster.partitionOn(leader, '_schemas')
    const others = cluster.nodes.filter(nodeId => nodeId !== leader)
    const appendAt = partition.appendAt.bind(partition)
    vi.spyOn(partition, 'appendAt')
      .mockImplementationOnce(appendAt)
      .mockImplementationOnce(async (...batch) => {
        await cluster.pause(100)
        for (const other of others) cluster.simulation.network.cut(`broker-${leader}`, `broker-${other}`)
        await cluster.until(() => !partition.replica.isServing)
        return appendAt(...batch)
      })
    const { error_code } = await fixture.call(leader, 'DELETE /subjects/long?permanent=true')
    const left = await fixture.call(others[0]!, 'GET /subjects/long/versions?deleted=true')
    expect([error_code, left.length < versions.length]).toEqual([50002, true])
  }))
