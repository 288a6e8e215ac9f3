import { expect, test } from 'vitest'
import { valuesOf } from '../../../test/support/fixtures/live-broker.ts'
import { append, openOneLog } from '../../../test/support/fixtures/one-log.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { Fetch } from '../../protocol/messages/fetch.ts'
import { buildBatch } from '../../protocol/record.ts'
import { buildEndTransactionMarker } from '../../protocol/record-control.ts'
import { RACK_AWARE_SELECTOR } from '../../settings/broker-settings.ts'
import { readCommitted } from './read-committed.ts'

test('reads again if segments are removed between the batches and their transactions', async () => {
  const one = await openOneLog()
  const { log } = one
  const producer = { producerId: 1, producerEpoch: 0 }
  await append(one, [{ key: 'a', value: 'x' }], { ...producer, baseSequence: 0, isTransactional: true })
  const marker = buildEndTransactionMarker({ ...producer, isCommit: false, coordinatorEpoch: 0 }, 1_000)
  await log.append(marker, log.term).flight.committed
  let reads = 0
  const read = async (offset: number, bytesMax: number, _: number, needsOne: boolean) => {
    const slice = await log.read(offset, bytesMax, log.endOffset, needsOne)
    if (++reads === 1) await log.restartAt({ offset: 0, epochBefore: -1, producers: [] })
    return slice
  }
  expect(await readCommitted({ log, tryRead: read }, 0, 1_000, true)).toMatchObject({ bytes: 0 })
  expect(reads).toBe(2)
})

test('the leader and its followers name the aborted transactions in their answers', () => {
  const settingsOf = (nodeId: number) => ({
    'broker.rack': `rack ${nodeId}`,
    'replica.selector.class': RACK_AWARE_SELECTOR as typeof RACK_AWARE_SELECTOR,
  })
  return SimulatedCluster.play(async cluster => {
    await cluster.createTopic('t', [[1, 2, 3]])
    const leader = cluster.leadersOf('t', 1)[0]!
    const timestamp = cluster.client.clock.wall()
    for (const [producerId, isCommit] of [
      [7, false],
      [8, true],
    ] as const) {
      const producer = { producerId, producerEpoch: 0 }
      const options = { ...producer, baseSequence: 0, isTransactional: true }
      await cluster.partitionOn(leader).admit(producer, async () => {})
      await cluster
        .partitionOn(leader)
        .appendOwn(buildBatch([{ value: `of ${producerId}`, timestamp }], options))
      const end = { ...producer, isCommit, coordinatorEpoch: 0, hasNewEpoch: false }
      await cluster.partitionOn(leader).endTransaction(end)
    }
    const { topicId } = cluster.brokers.get(leader)!.context.cluster.metadata.findTopic('t')!
    for (const nodeId of [leader, (leader % 3) + 1]) {
      await cluster.until(() => cluster.partitionOn(nodeId).highWatermark === 4)
      const fetch = async (isolationLevel: number, fetchOffset = 0) => {
        const partitions = [{ partition: 0, fetchOffset, partitionMaxBytes: 1 << 20 }]
        const rackId = nodeId === leader ? '' : `rack ${nodeId}`
        const request = {
          maxWaitMs: 0,
          minBytes: 1,
          rackId,
          isolationLevel,
          topics: [{ topicId, partitions }],
        }
        return (await cluster.ask(nodeId, Fetch, request)).responses[0]!.partitions[0]!
      }
      const { abortedTransactions, records } = await fetch(1)
      expect(abortedTransactions).toEqual([{ producerId: 7, firstOffset: 0 }])
      expect(valuesOf(records)).toEqual(expect.arrayContaining(['of 7', 'of 8']))
      expect((await fetch(1, 2)).abortedTransactions).toEqual([])
      expect((await fetch(0)).abortedTransactions).toBeNull()
    }
  }, settingsOf)
})
