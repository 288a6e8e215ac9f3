import { describe, expect, onTestFinished, test } from 'vitest'
import {
  client,
  commitRequest,
  joinRequest,
  openCoordinator,
  syncRequest,
} from '../../../test/support/clients/group-client.ts'
import { CoordinatorScript } from '../../../test/support/harness/coordinator-script.ts'
import { ErrorCode, errorName } from '../../protocol/errors.ts'
import { planCommit } from './offset-commit.ts'

const MEMORY_BYTES = 1_000_000

async function scriptAfter(...commands: string[]): Promise<CoordinatorScript> {
  const script = new CoordinatorScript()
  script.memoryBytes = MEMORY_BYTES
  await script.run('topic t 2', 'topic changelog 2', ...commands)
  onTestFinished(() => script.coordinator.close())
  return script
}

/** Returns names of topics that do not exist. Each takes about 2 kB. */
const longNames = (count: number) => Array.from({ length: count }, (_, i) => `${i}`.padEnd(1_000, 'x'))

describe('a group in which the coordinator assigns', () => {
  test.each([
    `consumer b topics=${longNames(300)}`,
    'consumer b regex=^\\pL{100}$',
    `thread b topics=${longNames(400).map(name => name.slice(0, 249))}`,
  ])('refuses a member for which it has no room, and the others notice nothing (%#)', async start => {
    const script = await scriptAfter()
    expect(await script.run(start, 'describe')).toEqual(['b: GROUP_MAX_SIZE_REACHED', 'no group'])
    expect(script.coordinator.memory.usedBytes).toBe(0)
  })

  test('lets its members grow when it takes no new ones, and then lets them wait', async () => {
    const script = await scriptAfter(`consumer a topics=t,${longNames(80)}`)
    expect(await script.run(`consumer b topics=${longNames(81)}`)).toEqual(['b: GROUP_MAX_SIZE_REACHED'])
    expect(await script.run(`beat a topics=t,${longNames(170)}`)).toEqual(['a: epoch 3'])
    expect(await script.run(`beat a epoch=3 topics=t,${longNames(300)}`, 'describe')).toEqual([
      'a: COORDINATOR_NOT_AVAILABLE',
      'consumer group, Stable, epoch 3, a [t0 t1]',
    ])
  })

  test('keeps its assignment while the next one has no room, and goes on when it has', async () => {
    const script = await scriptAfter('consumer a topics=t,u', 'topic u 2000')
    expect(await script.run('beat a', 'describe')).toEqual([
      'a: epoch 2',
      'consumer group, Assigning, epoch 3, a [t0 t1]',
    ])
    expect(await script.run('topic u 1', 'advance 5000', 'beat a')).toEqual(['a: epoch 4, [t0 t1 u0]'])
  })

  test('is restored by a coordinator that has less memory, and its members may leave', async () => {
    const script = await scriptAfter(`consumer a topics=t,${longNames(80)}`)
    script.memoryBytes = 1_000
    expect(await script.run('failover', 'beat a', 'beat a topics=t', 'leave a')).toEqual([
      'a: epoch 2',
      'a: epoch 3',
      'a: epoch -1',
    ])
  })

  test('keeps a thread whose task offsets and endpoints have no room after a failover', async () => {
    const script = await scriptAfter('thread a topics=t endpoint=h', 'beat a')
    script.memoryBytes = 1_000
    await script.run('failover')
    const { memory } = script.coordinator
    const { usedBytes } = memory
    expect(await script.run('beat a stored=0,1')).toEqual(['a: epoch 2'])
    expect(memory.usedBytes).toBe(usedBytes)
  })

  test.each([
    ['consumer a topics=t regex=.*', `consumer b topics=${longNames(9)}`],
    ['thread a topics=t instance=i stored=0,1 endpoint=h', 'leave a static', 'thread b topics=t instance=i'],
    ['classic a topics=t', 'advance 100', 'beat a', 'consumer b topics=t', 'beat a b'],
  ])('returns its memory when its members are gone (%#)', async (...commands) => {
    const script = await scriptAfter(...commands)
    const { memory } = script.coordinator
    const busy = memory.usedBytes
    await script.run('advance 400000')
    const idle = memory.usedBytes
    await script.run('failover')
    expect(idle).toBeLessThan(busy)
    expect([memory.usedBytes, script.coordinator.memory.usedBytes]).toEqual([0, idle])
    await script.run('delete')
    expect(script.coordinator.memory.usedBytes).toBe(0)
  })
})

describe('a share group', () => {
  test.each([
    [900, 1],
    [900, 8],
    [300, 1],
    [300, 16],
  ])('stays within the limit if %i topics with %i partitions are created for it', async (length, count) => {
    const names = Array.from({ length }, (_, index) => `u${index}`)
    const script = await scriptAfter(
      `worker a topics=${names}`,
      ...names.map(name => `topic ${name} ${count}`),
    )
    await script.run('beat a', 'leave a')
    expect(script.coordinator.memory.usedBytes).toBeLessThan(MEMORY_BYTES)
  })

  test('holds the memory for the topics that it waits for, until their last reader has left', async () => {
    const names = Array.from({ length: 300 }, (_, index) => `u${index}`)
    const script = await scriptAfter(`worker a topics=${names}`)
    expect(await script.run(`worker b topics=${names.map(name => `v${name}`)}`)).toEqual([
      'b: GROUP_MAX_SIZE_REACHED',
    ])
    await script.run('leave a')
    expect(script.coordinator.memory.usedBytes).toBeLessThan(10_000)
  })

  test('holds that memory after a failover, also for a topic that it has not seen yet', async () => {
    const script = await scriptAfter('worker a topics=u,v', 'topic u 1')
    const { usedBytes } = script.coordinator.memory
    await script.run('failover')
    expect(script.coordinator.memory.usedBytes).toBe(usedBytes)
  })

  test('lets a member wait for another topic instead, although the memory is full', async () => {
    const script = await scriptAfter('worker a topics=u')
    script.memoryBytes = script.coordinator.memory.usedBytes
    expect(await script.run('beat a topics=v')).toEqual([expect.stringContaining('a: epoch')])
  })

  test('reads a new topic from its start, although the memory was full while its members ran', async () => {
    const script = await scriptAfter('worker a topics=u')
    script.memoryBytes = script.coordinator.memory.usedBytes
    await script.run('topic u 2', 'beat a', 'leave a')
    expect(script.coordinator.memory.usedBytes).toBeLessThanOrEqual(script.memoryBytes)
    script.memoryBytes = MEMORY_BYTES
    expect(await script.run('failover', 'worker b topics=u', 'states')).toEqual(
      expect.arrayContaining(['u0 begins at 0 in state epoch 0', 'u1 begins at 0 in state epoch 0']),
    )
  })

  test('refuses a member whose partitions have no room, and so never takes an old topic for a new one', async () => {
    const script = await scriptAfter('topic u 5000')
    expect(await script.run('worker a topics=u', 'describe')).toEqual([
      'a: GROUP_MAX_SIZE_REACHED',
      'no group',
    ])
    script.memoryBytes *= 100
    expect(await script.run('failover', 'worker a topics=u', 'states')).toContain(
      'u0 begins at -1 in state epoch 0',
    )
  })

  test('reads a new topic from its start, although it had no room while its members ran', async () => {
    const script = await scriptAfter('worker a topics=u', 'topic u 5000')
    expect(await script.run('beat a', 'leave a', 'states')).not.toContain('u1 begins at 0 in state epoch 0')
    script.memoryBytes *= 100
    expect(await script.run('failover', 'worker b topics=u', 'states')).toContain(
      'u1 begins at 0 in state epoch 0',
    )
  })
})

describe('classic groups', () => {
  async function open() {
    const opened = await openCoordinator({ settings: { memoryBytes: () => MEMORY_BYTES } })
    onTestFinished(() => opened.coordinator.close())
    const join = async (groupId: string, bytes: number, memberId = '') => {
      const protocols = [{ name: 'range', metadata: Buffer.alloc(bytes) }]
      const request = { ...joinRequest(groupId, memberId), protocols }
      const response = opened.coordinator.join(request, { ...client, version: 3 })
      await opened.clock.advance(0)
      return await response
    }
    return { ...opened, join }
  }

  test('that are large leave room for a small one', async () => {
    const { coordinator, join } = await open()
    const results = []
    for (const id of 'abcdef') results.push(errorName((await join(id, 25_000)).errorCode))
    expect(results.join()).toMatch(/^(NONE,){3}(GROUP_MAX_SIZE_REACHED,?){3}$/)
    expect((await join('small', 100)).errorCode).toBe(ErrorCode.NONE)
    expect(coordinator.memory.usedBytes).toBeLessThan(MEMORY_BYTES)
  })

  test('make a member wait that rejoins or assigns with more than there is room for', async () => {
    const { coordinator, join } = await open()
    const { memberId } = await join('g', 100)
    expect((await join('g', 100_000, memberId)).errorCode).toBe(ErrorCode.COORDINATOR_NOT_AVAILABLE)
    const sync = (bytes: number) => {
      const assignments = [{ memberId, assignment: Buffer.alloc(bytes) }]
      return coordinator.sync({ ...syncRequest('g', memberId, 1), assignments }, client)
    }
    expect((await sync(900_000)).errorCode).toBe(ErrorCode.COORDINATOR_NOT_AVAILABLE)
    expect((await sync(700_000)).errorCode).toBe(ErrorCode.NONE)
    expect(coordinator.memory.usedBytes).toBeGreaterThan(700_000)
  })

  test('count their ids, also if they only have offsets', async () => {
    const { coordinator } = await open()
    const commit = async (id: string) =>
      (await coordinator.commitOffsets(commitRequest(id, { 0: 1 }), client)).topics[0]!.partitions[0]!
        .errorCode
    let count = 0
    while (count < 100 && (await commit(`${count}`.padEnd(30_000, 'x'))) === ErrorCode.NONE) count++
    expect([count, await commit('short')]).toEqual([15, ErrorCode.NONE])
  })

  test('make short member ids, however long the client id is', async () => {
    const { coordinator } = await open()
    const { memberId } = await coordinator.join(joinRequest('g'), { ...client, clientId: 'x'.repeat(32_767) })
    expect(memberId).toMatch(/^x{200}-[\w-]{36}$/)
  })
})

test('the records of a commit do not multiply a long group id without bound', async () => {
  const { topics } = await scriptAfter('topic wide 2000')
  const request = commitRequest('g'.repeat(32_000), { ...Array<number>(2_000).fill(1) })
  const wide = { ...request, topics: request.topics.map(topic => ({ ...topic, name: 'wide' })) }
  const { records, errorCodes } = planCommit(wide, false, topics, 4_096, 0)
  expect([records.length, errorCodes[0]!.at(-1)]).toEqual([525, ErrorCode.INVALID_COMMIT_OFFSET_SIZE])
})

test('a long group id counts once for each partition with an offset', async () => {
  const { coordinator } = await scriptAfter('topic wide 100')
  const commit = async (index: number) => {
    const request = commitRequest('g'.repeat(32_000), { [index]: 1 })
    const topics = request.topics.map(topic => ({ ...topic, name: 'wide' }))
    return (await coordinator.commitOffsets({ ...request, topics }, { version: 8 })).topics[0]!.partitions[0]!
      .errorCode
  }
  let count = 0
  while (count < 100 && (await commit(count)) === ErrorCode.NONE) count++
  expect([count, await commit(0)]).toEqual([23, ErrorCode.NONE])
})
