import { expect, test } from 'vitest'
import { ManualClock } from '../../test/support/fakes/manual-clock.ts'
import { MemoryCoordinatorLog } from '../../test/support/fakes/memory-coordinator-log.ts'
import { openStateEngine } from '../../test/support/fakes/state-engine.ts'
import { strictTasks } from '../../test/support/fakes/strict-tasks.ts'
import { RetentionClock } from '../base/retention-clock.ts'
import { ErrorCode, KafkaError } from '../protocol/errors.ts'
import { TransactionCoordinator } from './transaction-coordinator.ts'

const registration = {
  transactionalId: 'x',
  transactionTimeoutMs: 60_000,
  producerId: -1,
  producerEpoch: -1,
  enable2Pc: false,
  keepPreparedTxn: false,
}

/** Opens a coordinator. `world` can refuse to return producer ids. */
async function open() {
  const clock = new ManualClock()
  const logger = { info() {}, warn() {}, limited() {} }
  const world = {
    hasController: true,
    takeProducerId: async () => {
      if (!world.hasController) throw new KafkaError('NOT_CONTROLLER')
      return 7
    },
    writeMarkers: async () => new Map(),
  }
  const coordinator = new TransactionCoordinator({
    partitions: () => 1,
    groupPartition: () => 0,
    clock,
    tasks: strictTasks(clock),
    time: new RetentionClock(clock),
    logger,
    world,
    settings: {
      timeoutMsMax: 900_000,
      expirationMs: () => 1e9,
      expirationCheckMs: 1e9,
      partitionsMax: 10,
      onLimit() {},
    },
  })
  await coordinator.runtime.lead(0, new MemoryCoordinatorLog(), openStateEngine(clock))
  return { coordinator, world }
}

test('a client may try again if there is no controller that has producer ids', async () => {
  const { coordinator, world } = await open()
  world.hasController = false
  const refused = await coordinator.initProducerId(registration, { version: 4 })
  expect(refused.errorCode).toBe(ErrorCode.COORDINATOR_NOT_AVAILABLE)
  world.hasController = true
  expect((await coordinator.initProducerId(registration, { version: 4 })).errorCode).toBe(ErrorCode.NONE)
})

test('adds all partitions of a topic that a request names twice', async () => {
  const { coordinator } = await open()
  await coordinator.initProducerId(registration, { version: 4 })
  const topics = [0, 1].map(index => ({ name: 't', partitions: [index] }))
  const added = {
    transactions: [],
    v3AndBelowTransactionalId: 'x',
    v3AndBelowProducerId: 7,
    v3AndBelowProducerEpoch: 0,
    v3AndBelowTopics: topics,
  }
  await coordinator.addPartitions(added, { version: 3 })
  const { transactionStates } = await coordinator.describe({ transactionalIds: ['x'] }, () => true)
  expect(transactionStates[0]!.topics).toEqual([{ topic: 't', partitions: expect.arrayContaining([0, 1]) }])
})
