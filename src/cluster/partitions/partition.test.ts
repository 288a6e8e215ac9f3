import { expect, test, vi } from 'vitest'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { type OneLog, openOneLog, readAll } from '../../../test/support/fixtures/one-log.ts'
import { serve } from '../../../test/support/fixtures/one-partition.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { BufferPool } from '../../base/buffer-pool.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { buildBatch } from '../../protocol/record.ts'
import { stampCrc } from '../../protocol/record-batch.ts'
import { Replica } from '../replica/replica.ts'
import type { Partition } from './partition.ts'

async function openPartition(): Promise<{ one: OneLog; partition: Partition }> {
  const one = await openOneLog()
  return { one, partition: await serve(one) }
}

/** Returns a compressed batch that is large enough to be validated by another thread. */
function largeBatch(key: string, sequence?: number): Buffer {
  const value = new SeededRandom(1).bytes(300_000)
  const producer = sequence === undefined ? {} : { producerId: 7, producerEpoch: 0, baseSequence: sequence }
  return buildBatch([{ key, value }], { compression: 'gzip', ...producer })
}

const smallBatch = (key: string) => buildBatch([{ key }])
const keysOf = async ({ log }: OneLog) => (await readAll(log)).map(({ key }) => key!.toString())

test('appends keep their order while another thread validates a large batch', async () => {
  const { one, partition } = await openPartition()
  const answers = ['a', 'b', 'c', 'd'].map(key =>
    partition.append(key === 'a' || key === 'c' ? largeBatch(key) : smallBatch(key), null),
  )
  const own = partition.appendOwn(smallBatch('own'))
  expect(answers.every(answer => answer instanceof Promise)).toBe(true)
  const offsets = (await Promise.all(answers)).map(({ baseOffset }) => baseOffset)
  expect(offsets).toEqual([0, 1, 2, 3])
  expect(await own).toBe(4)
  expect(await keysOf(one)).toEqual(['a', 'b', 'c', 'd', 'own'])
  expect(partition.append(smallBatch('e'), null)).not.toBeInstanceOf(Promise)
})

test('a refused large batch does not hold up later batches', async () => {
  const { one, partition } = await openPartition()
  const broken = largeBatch('a')
  broken.fill(0, 200_000)
  stampCrc(broken, 0)
  const refused = Promise.resolve(partition.append(broken, null)).catch(error => error)
  const next = partition.append(largeBatch('b'), null)
  expect(await refused).toMatchObject({ error: 'INVALID_RECORD' })
  const { baseOffset, done } = await next
  await done
  expect(baseOffset).toBe(0)
  expect(await keysOf(one)).toEqual(['b'])
})

/** Makes the check of each batch wait until the test lets it pass or fail. */
function holdChecks(partition: Partition): PromiseWithResolvers<void>[] {
  const checks: PromiseWithResolvers<void>[] = []
  const checkRecords = () => checks[checks.push(Promise.withResolvers()) - 1]!.promise
  partition.rules = { ...partition.rules, checkRecords }
  return checks
}

test('a batch that is refused while an earlier one waits leaves no rejection unhandled', async () => {
  const { one, partition } = await openPartition()
  const checks = holdChecks(partition)
  const onUnhandled = vi.fn()
  process.once('unhandledRejection', onUnhandled)
  const answers = Promise.allSettled([
    partition.append(smallBatch('a'), null),
    partition.append(smallBatch('b'), null),
  ])
  checks[1]!.reject(new KafkaError('INVALID_RECORD'))
  await new Promise(setImmediate)
  checks[0]!.resolve()
  expect((await answers).map(({ status }) => status)).toEqual(['fulfilled', 'rejected'])
  process.off('unhandledRejection', onUnhandled)
  expect(onUnhandled).not.toHaveBeenCalled()
  expect(one.log.endOffset).toBe(1)
})

test('the second batch of a new producer does not overtake a first one that must be sent again', async () => {
  const { one, partition } = await openPartition()
  const checks = holdChecks(partition)
  const send = async (key: string, baseSequence: number) =>
    (await partition.append(buildBatch([{ key }], { producerId: 7, producerEpoch: 0, baseSequence }), null))
      .done
  const first = Promise.allSettled([send('a', 0), send('b', 1)])
  checks[0]!.reject(new KafkaError('NOT_ENOUGH_REPLICAS'))
  checks[1]!.resolve()
  expect(await first).toMatchObject([
    { reason: { error: 'NOT_ENOUGH_REPLICAS' } },
    { reason: { error: 'OUT_OF_ORDER_SEQUENCE_NUMBER' } },
  ])
  const again = Promise.all([send('a', 0), send('b', 1)])
  for (const check of checks) check.resolve()
  await again
  expect(await keysOf(one)).toEqual(['a', 'b'])
})

test('a conditional append takes place only at the end and in the term that its caller has seen', async () => {
  const { one, partition } = await openPartition()
  const term = partition.leaderEpoch
  await partition.appendOwn(smallBatch('other'))
  expect(await partition.appendAt(smallBatch('late'), term, 0)).toBeUndefined()
  expect(await partition.appendAt(smallBatch('deposed'), term - 1, 1)).toBeUndefined()
  await (await partition.appendAt(smallBatch('own'), term, 1))!.committed
  expect(await keysOf(one)).toEqual(['other', 'own'])
})

test('a batch that is sent again while the first is being validated is a duplicate', async () => {
  const { partition } = await openPartition()
  const [first, again] = await Promise.all([
    partition.append(largeBatch('a', 0), null),
    partition.append(largeBatch('a', 0), null),
  ])
  expect([first.baseOffset, again.baseOffset]).toEqual([0, 0])
  await again.done
  expect(partition.highWatermark).toBe(1)
})

test('the bytes of a request are kept until its batch is validated', async () => {
  const { one, partition } = await openPartition()
  const pool = new BufferPool()
  const batch = largeBatch('a')
  const ref = pool.acquire(batch.length)
  batch.copy(ref.buffer)
  const answer = partition.append(ref.buffer.subarray(0, batch.length), ref)
  ref.release() // the client has disconnected
  pool.acquire(batch.length).buffer.fill(0)
  await (await answer).done
  expect(await keysOf(one)).toEqual(['a'])
})

test('whileQuiet runs after earlier appends are durable and before later ones', async () => {
  const { one, partition } = await openPartition()
  const before = partition.append(largeBatch('a'), null)
  let seen: string[] = []
  const quiet = partition.whileQuiet(async () => {
    await new Promise(resolve => setImmediate(resolve))
    seen = await keysOf(one)
  })
  const after = partition.append(smallBatch('b'), null)
  await Promise.all([before, quiet])
  await (await after).done
  expect(seen).toEqual(['a'])
  expect(await keysOf(one)).toEqual(['a', 'b'])
})

test('a consumer gets nothing above the high watermark, and no error below the log end', async () => {
  const { one, partition } = await openPartition()
  one.log.onLanded = () => {} // no other replica has the next records
  const { flight } = one.log.append(smallBatch('a'), one.log.term)
  await flight.landed
  expect([partition.highWatermark, one.log.endOffset]).toEqual([0, 1])
  expect(await partition.read(0, 1_000, 0, true)).toMatchObject({ bytes: 0, nextOffset: 0 })
  expect(await partition.read(1, 1_000, 0, true)).toMatchObject({ bytes: 0, nextOffset: 1 })
  expect(() => partition.tryRead(2, 1_000, 0, true)).toThrow('OFFSET_OUT_OF_RANGE')
})

test('until its first term is durable, a new leader serves nobody', async () => {
  const one = await openOneLog()
  const replica = Replica.alone(1, one.directory, one.log)
  expect(() => replica.requireServing()).toThrow('is not the leader of')
  const leading = replica.lead()
  expect(() => replica.requireServing()).toThrow(expect.objectContaining({ error: 'NOT_LEADER_OR_FOLLOWER' }))
  await leading
  expect(() => replica.requireServing()).not.toThrow()
  expect(replica.term).toBe(one.log.term)
})

test('a producer that sends a batch again to a new leader does not store it twice', () =>
  SimulatedCluster.play(async cluster => {
    await cluster.createTopic('t', [[1, 2, 3]])
    const timestamp = cluster.client.clock.wall()
    const options = { producerId: 5, producerEpoch: 0, baseSequence: 0 }
    const appendTo = async (nodeId: number) => {
      const partition = cluster.partitionOn(nodeId)
      const answer = await partition.append(buildBatch([{ value: 'once', timestamp }], options), null)
      await answer.done
      return { offset: answer.baseOffset, end: partition.log.endOffset }
    }
    const old = cluster.leadersOf('t', 1)[0]!
    expect(await appendTo(old)).toEqual({ offset: 0, end: 1 })

    cluster.hosts.get(old)!.kill()
    const other = (old % 3) + 1
    await cluster.until(() => ![old, -1].includes(cluster.leadersOf('t', other)[0]!))
    expect(await appendTo(cluster.leadersOf('t', other)[0]!)).toEqual({ offset: 0, end: 1 })
  }))

test('a batch that is sent again waits for as many replicas as the first time', () =>
  SimulatedCluster.play(
    async cluster => {
      await cluster.createTopic('t', [[1, 2, 3]])
      await cluster.until(() => cluster.leadersOf('t', 1)[0] === 1)
      const partition = cluster.partitionOn(1)
      const timestamp = cluster.client.clock.wall()
      const options = { producerId: 5, producerEpoch: 0, baseSequence: 0 }
      for (const other of [1, 2]) cluster.simulation.network.cut('broker-3', `broker-${other}`)
      let answers = 0
      for (let attempt = 0; attempt < 2; attempt++) {
        const { done } = await partition.append(buildBatch([{ value: 'x', timestamp }], options), null)
        done.then(
          () => answers++,
          () => {},
        )
        await cluster.pause(100)
      }
      expect([partition.highWatermark, answers]).toEqual([1, 0])
      cluster.simulation.network.heal()
      await cluster.until(() => answers === 2)
    },
    { 'min.insync.replicas': 3 },
  ))

test('the last stable offset is never below the start of the log', async () => {
  const { partition } = await openPartition()
  const producer = { producerId: 7, producerEpoch: 0 }
  await partition.admit(producer, async () => {})
  const records = ['a', 'b'].map(key => ({ key }))
  const batch = buildBatch(records, { ...producer, baseSequence: 0, isTransactional: true })
  await (await partition.append(batch, null)).done
  expect(partition.lastStableOffset).toBe(0)
  await partition.deleteRecordsBefore(1)
  expect(partition.lastStableOffset).toBe(1)
})

test('an admission ends with its transaction, even if the last one has the same marker', async () => {
  const { partition } = await openPartition()
  const producer = { producerId: 7, producerEpoch: 0 }
  const end = { ...producer, isCommit: false, coordinatorEpoch: 0, hasNewEpoch: false }
  await partition.endTransaction(end)
  await partition.admit(producer, async () => {})
  expect(await partition.endTransaction(end)).toBeUndefined()
  const late = buildBatch([{ key: 'a' }], { ...producer, baseSequence: 0, isTransactional: true })
  expect(() => partition.append(late, null)).toThrow('not part of an open transaction')
  expect(partition.lastStableOffset).toBe(1)
})

test.each(['its own epoch', 'the epoch of earlier ones'])(
  'a transaction with %s begins with its first batch, even if the coordinator answers only for the second',
  async epoch => {
    const { partition } = await openPartition()
    const producer = { producerId: 7, producerEpoch: 0 }
    const send = async (key: string, baseSequence: number, ask: () => Promise<void>) => {
      await partition.admit(producer, ask, epoch === 'its own epoch' ? 0 : baseSequence)
      const batch = buildBatch([{ key }], { ...producer, baseSequence, isTransactional: true })
      return (await partition.append(batch, null)).baseOffset
    }
    const agree = async () => {}
    await expect(send('a', 0, () => Promise.reject(new Error('busy')))).rejects.toThrow('busy')
    for (let attempt = 0; attempt < 2; attempt++)
      await expect(send('b', 1, agree)).rejects.toThrow('first batch of the transaction is missing')
    expect([await send('a', 0, agree), await send('b', 1, agree)]).toEqual([0, 1])
  },
)

test('a batch is no duplicate of one in an ended transaction, whose records may be others', async () => {
  const { partition } = await openPartition()
  const producer = { producerId: 7, producerEpoch: 0 }
  const send = async (key: string, baseSequence: number) => {
    await partition.admit(producer, async () => {})
    const batch = buildBatch([{ key }], { ...producer, baseSequence, isTransactional: true })
    return (await partition.append(batch, null)).baseOffset
  }
  expect([await send('a', 0), await send('a', 0)]).toEqual([0, 0])
  await partition.endTransaction({ ...producer, isCommit: false, coordinatorEpoch: 0, hasNewEpoch: false })
  await expect(send('b', 0)).rejects.toThrow('same sequence')
  expect([await send('b', 1), await send('b', 1)]).toEqual([2, 2])
  await expect(send('c', 0)).rejects.toThrow('same sequence')
})
