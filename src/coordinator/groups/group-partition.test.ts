import { describe, expect, onTestFinished, test } from 'vitest'
import { committed, fetchRequest, openCoordinator } from '../../../test/support/clients/group-client.ts'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { openStateEngine } from '../../../test/support/fakes/state-engine.ts'
import { CoordinatorScript } from '../../../test/support/harness/coordinator-script.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { openMemoryEngine } from '../../storage/engine/memory-engine.ts'

const DAY_MS = 86_400_000

async function scriptAfter(...commands: string[]): Promise<CoordinatorScript> {
  const script = new CoordinatorScript()
  await script.run('topic t 2', ...commands)
  onTestFinished(() => script.coordinator.close())
  return script
}

/** Removes the tombstones of the log and nothing else, as a cleaner of Kafka could (KAFKA-17306). */
function loseTombstones({ log: { batches } }: CoordinatorScript): void {
  for (const [i, batch] of batches.entries()) batches[i] = batch.filter(one => !('value' in one) || one.value)
}

describe('a response', () => {
  test('waits for the records of its group, also for those of another member', async () => {
    const script = await scriptAfter('consumer a topics=t', 'consumer b topics=t', 'beat a')
    script.log.hold()
    const beats = ['a', 'b', 'b'].map(name => script.members.get(name)!.beat({}))
    expect(await script.run('advance 10')).toEqual([])
    script.log.release()
    await Promise.all(beats)
    expect(await script.run()).toEqual(['a: epoch 3', 'b: epoch 3, [t1]', 'b: epoch 3'])
  })

  test('is an error if the append fails, and the group is then as the log says', async () => {
    const script = await scriptAfter('consumer a topics=t')
    script.log.failure = { error: new KafkaError('NOT_ENOUGH_REPLICAS'), writes: false }
    expect(await script.run('consumer b topics=t', 'describe')).toEqual([
      'b: COORDINATOR_NOT_AVAILABLE',
      'consumer group, Stable, epoch 2, a [t0 t1]',
    ])
  })

  test('has a longer heartbeat interval while appends are slow, because librdkafka uses it as a timeout', async () => {
    const script = await scriptAfter('consumer a topics=t', 'topic t 3')
    script.log.hold()
    const slow = script.members.get('a')!.beat({})
    await script.run('advance 300')
    script.log.release()
    await slow
    expect((await script.run('beat a interval', 'advance 3000', 'beat a interval')).slice(1)).toEqual([
      'a: epoch 3, next in 1200 ms',
      'a: epoch 3, next in 1000 ms',
    ])
  })
})

describe('loading', () => {
  test('keeps the type with the newest record, and deletes the other', async () => {
    const script = await scriptAfter('classic a topics=t', 'advance 1', 'consumer b topics=t')
    loseTombstones(script)
    const upgraded = 'consumer group, Reconciling, epoch 2, b [], a [t0 t1]'
    await script.run('records')
    expect(await script.run('failover', 'describe', 'records')).toEqual([
      upgraded,
      expect.stringMatching(/^batch: -groupMetadata Metadata /),
    ])
    await script.run('leave b', 'beat a')
    loseTombstones(script)
    expect(await script.run('failover', 'describe')).toEqual(['classic group, Stable, epoch 2, a [t0 t1]'])
  })

  test('rebuilds a state whose broker has skipped the records of consumer groups', async () => {
    const { log, topics } = await scriptAfter('consumer a topics=t')
    const memory = openMemoryEngine()
    const applied = Buffer.concat([
      Buffer.of(0, 0, 0, 0, 0, 0, 0, log.endOffset),
      Buffer.from(log.incarnation),
    ])
    await memory.write([{ type: 'put', key: Buffer.from('\x01\0\0\0\0a', 'latin1'), value: applied }])
    const owner = { kind: 'groups', partitionIndex: 0, incarnation: log.incarnation } as const
    const engine = openStateEngine(new ManualClock(), memory, [owner])
    const { coordinator } = await openCoordinator({ log, topics, engine })
    expect(await coordinator.describe.consumer(['g'])).toMatchObject([{ members: [{ memberId: 'a' }] }])
  })

  test('reads an assignment with more partitions than a request may have', async () => {
    const script = await scriptAfter('topic t 51000', 'consumer a topics=t', 'failover')
    expect([script.warnings, script.group?.state]).toEqual([[], 'Stable'])
  })
})

describe('offsets', () => {
  test('survive each change of the type, and go with the group', async () => {
    const script = await scriptAfter('commit tool t0', 'consumer a topics=t', 'leave a', 'classic b topics=t')
    await script.run('advance 1', 'leave b', 'thread c topics=t', 'leave c', 'failover compact=1')
    expect(await committed(script.coordinator, 'g')).toEqual({ 't-0': 1 })
    expect(await script.run('delete', 'failover', 'describe')).toEqual(['delete: NONE', 'no group'])
    expect(await committed(script.coordinator, 'g')).toEqual({})
  })

  test('of a quiet topic expire a week after the last member has left, not a week after the commit', async () => {
    const script = await scriptAfter(
      `set sessionTimeoutMs=${99 * DAY_MS}`,
      'consumer a regex=t',
      'commit a t0',
    )
    const after = async (days: number) => {
      script.clock.freeze(days * DAY_MS)
      await script.coordinator.expireOffsets()
      return Object.keys(await committed(script.coordinator, 'g'))
    }
    expect(await after(8)).toEqual(['t-0'])
    await script.run('leave a', 'failover')
    expect([await after(6), await after(2), script.group]).toEqual([['t-0'], [], undefined])
  })
})

describe('the work', () => {
  test('on a large target is done in slices, and a member that leaves meanwhile gets nothing', async () => {
    const script = await scriptAfter('topic t 900', 'consumer a topics=t', 'consumer b topics=t')
    script.clock.msPerReading = 1
    expect(await script.run('consumer c topics=t', 'beat b')).toEqual(['c: epoch 3, []', 'b: epoch 3'])
    await script.run('leave b')
    expect(script.group?.state).toBe('Assigning')
    script.clock.msPerReading = 0
    await script.run('advance 5000', 'beat a', 'beat a c', 'failover')
    expect([script.group?.state, script.group?.size, script.members.get('c')!.owned.length]).toEqual([
      'Stable',
      2,
      450,
    ])
  })

  test.each([10, 1_000])('for a new topic does not grow with the %d topics that exist', async count => {
    const script = await scriptAfter()
    for (let i = 0; i < count; i++) script.topics.set(`other-${i}`, 1)
    await script.run('consumer a regex=t.*', 'topic tb 1')
    script.topics.lookups = 0
    expect(await script.run('beat a', 'beat a')).toEqual(['a: epoch 3, [t0 t1 tb0]', 'a: epoch 3'])
    expect(script.topics.lookups).toBe(7)
  })

  test.each([10, 100])('for one more member writes as few records with %d members', async count => {
    const script = await scriptAfter(`topic t ${2 * count}`)
    for (let i = 0; i < count; i++) await script.run(`consumer m${i} topics=t`)
    const { endOffset } = script.log
    await script.run('consumer last topics=t')
    expect(script.log.endOffset - endOffset).toBe(6)
  })
})

test('reads a group once, and answers each repetition of it, as Kafka does', async () => {
  const { coordinator } = await scriptAfter('consumer a topics=t', 'commit a t0')
  const described = await coordinator.describe.classic(
    { groups: ['g', 'g'], includeAuthorizedOperations: false },
    { version: 5 },
  )
  const request = fetchRequest('g')
  const fetched = await coordinator.fetchOffsets(
    { ...request, groups: [...request.groups, ...request.groups] },
    { version: 9 },
  )
  expect([described.groups.length, fetched.groups?.length]).toEqual([2, 2])
  expect(described.groups[1]).toBe(described.groups[0])
  expect(fetched.groups![1]).toBe(fetched.groups![0])
})

test('refuses more task offsets than a record could have, although they stay in memory', async () => {
  const script = await scriptAfter('topic changelog 2', 'thread a topics=t')
  expect(await script.run(`beat a stored=${Array(90_000).fill(0)}`)).toEqual(['a: INVALID_REQUEST'])
})

test('refuses a member that cannot be stored, and nobody else notices', async () => {
  const script = await scriptAfter('consumer a topics=t')
  const topics = Array.from({ length: 40 }, (_, i) => `${i}`.padEnd(30_000, 'x'))
  const id = 'x'.repeat(2_048)
  expect(await script.run(`consumer b topics=${topics}`, `consumer ${id} topics=t`, 'beat a')).toEqual([
    'b: INVALID_REQUEST',
    `${id}: INVALID_REQUEST`,
    'a: epoch 2',
  ])
})

test('refuses the 101st regular expression of a group, but not one that it has', async () => {
  const script = await scriptAfter(...Array.from({ length: 100 }, (_, i) => `consumer m${i} regex=x${i}`))
  expect(await script.run('consumer a regex=y', 'consumer b regex=x0')).toEqual([
    'a: INVALID_REGULAR_EXPRESSION',
    'b: epoch 102, []',
  ])
})

test('OffsetDelete also deletes an offset that only an open transaction has', async () => {
  const script = new CoordinatorScript()
  await script.run('topic t 1', 'commit nobody t0 transactional')
  const { coordinator } = script
  const { store } = coordinator.runtime.require(0)
  expect(store.unstableOffsets('g')).toHaveLength(1)
  await coordinator.deleteOffsets({
    groupId: 'g',
    topics: [{ name: 't', partitions: [{ partitionIndex: 0 }] }],
  })
  expect(store.unstableOffsets('g')).toEqual([])
  coordinator.close()
})
