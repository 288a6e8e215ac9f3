import { expect, test, vi } from 'vitest'
import { SimulatedCluster } from '../../../test/support/simulated-cluster.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { AlterClientQuotas } from '../../protocol/messages/alter-client-quotas.ts'
import { CreateTopics } from '../../protocol/messages/create-topics.ts'

/** About 100 kB. */
const topics = Array.from({ length: 400 }, (_, index) => ({
  name: String(index).padStart(240, 't'),
  numPartitions: 1,
  replicationFactor: 1,
  assignments: [],
  configs: [],
}))

test('requests that time out on another broker do not pile up on a slow controller', () =>
  SimulatedCluster.play(async cluster => {
    await cluster.createTopic('first', [[1]])
    const [controllerId, { context }] = [...cluster.brokers].find(
      ([, broker]) => broker.context.cluster.isController,
    )!
    const followerId = (controllerId % 3) + 1
    const { topicCreation } = context
    const create = topicCreation.create.bind(topicCreation)
    const recovered = Promise.withResolvers<void>()
    const begun = vi
      .spyOn(topicCreation, 'create')
      .mockImplementation((...args) => recovered.promise.then(() => create(...args)))
    const validate = async (timeoutMs: number) =>
      (await cluster.ask(followerId, CreateTopics, { topics, timeoutMs, validateOnly: true })).topics[0]!
        .errorCode

    for (let count = 0; count < 8; count++) expect(await validate(0)).toBe(ErrorCode.REQUEST_TIMED_OUT)
    expect(begun).toHaveBeenCalledTimes(3)

    const entity = [{ entityType: 'user', entityName: 'ann' }]
    const entries = [{ entity, ops: [{ key: 'producer_byte_rate', value: 1, remove: false }] }]
    const small = await cluster.ask(followerId, AlterClientQuotas, { entries, validateOnly: false })
    expect(small.entries).toMatchObject([{ errorCode: 0 }])
    const patient = validate(10_000)
    await cluster.pause(5_000)
    recovered.resolve()
    expect(await patient).toBe(0)
  }))
