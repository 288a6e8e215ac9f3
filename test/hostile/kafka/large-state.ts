/** Fills a broker with the state that plausible requests name. Throws if the broker refuses any of it. */

import { handlers } from '../../../src/broker/handlers/index.ts'
import { errorName, isRetriable } from '../../../src/protocol/errors.ts'
import { buildBatch } from '../../../src/protocol/record.ts'
import type { RawClient } from '../../support/clients/raw-client.ts'
import { until } from '../../support/harness/process.ts'
import { plausibleRequest } from './plausible-request.ts'

/**
 * Returns the ids of the topics. `size` is the number of partitions in topic 0, of its producers, and so on.
 * Each request tries the nodes of `clients` in turn, until it reaches its leader or coordinator.
 */
export async function createLargeState(clients: readonly RawClient[], size: number): Promise<string[]> {
  const topicIds: string[] = []
  /** `values` has a value, or a function of the entry's number, for some paths. */
  const send = (
    name: string,
    lengths: Record<string, number>,
    values: Record<string, unknown> = {},
    version?: number,
  ) => {
    let attempts = 0
    return until(
      name,
      async () => {
        const { api, versions } = handlers.find(({ api }) => api.name === name)!
        const replace = (path: string, _: unknown, index: number) =>
          typeof values[path] === 'function' ? values[path](index) : values[path]
        const request = plausibleRequest(api, version ?? versions[1], topicIds, { lengths, replace })
        const client = clients[attempts++ % clients.length]!
        const response = await client.request(api, version ?? versions[1], request)
        const failure = /rrorCode":(-?[1-9]\d*).{0,200}/.exec(JSON.stringify(response))
        if (!failure) return response
        if (isRetriable(Number(failure[1]))) return undefined
        throw new Error(`${name} failed with ${errorName(Number(failure[1]))}: ${failure[0]}`)
      },
      60_000,
    )
  }
  const times = (count: number, run: (index: number) => Promise<unknown>) =>
    Promise.all(Array.from({ length: Math.ceil(count) }, (_, index) => run(index)))

  const created = await send(
    'CreateTopics',
    { topics: size / 2 },
    {
      'topics.name': (index: number) => `topic-${index}`,
      'topics.replicationFactor': clients.length,
      'topics.numPartitions': (index: number) => (index === 0 ? size : 1),
    },
  )
  for (const { name, topicId } of created.topics) topicIds[Number(name.split('-')[1])] = topicId
  await times(size, index => {
    const record = { value: Buffer.alloc(index === 0 ? 1_000_000 : 1_000), timestamp: Date.now() }
    const batch = buildBatch([record], { producerId: 1e6 + index, producerEpoch: 0, baseSequence: 0 })
    return send('Produce', {}, { 'topicData.partitionData.records': batch })
  })

  for (const keyType of [0, 1]) await send('FindCoordinator', {}, { keyType })
  await send(
    'OffsetCommit',
    { 'topics.partitions': size },
    { groupId: 'classic-0', 'topics.partitions.committedMetadata': 'm'.repeat(500) },
  )
  await times(size, index => send('OffsetCommit', {}, { groupId: `classic-${index + 1}` }))
  const { memberId } = await send('JoinGroup', {}, { 'protocols.metadata': Buffer.alloc(500 * size) })
  await send('SyncGroup', {}, { memberId, 'assignments.memberId': memberId }, 4)
  for (const type of ['Consumer', 'Share', 'Streams'])
    await times(size / 50, index =>
      send(`${type}GroupHeartbeat`, {}, { memberId: `member-${index}`, rackId: null }),
    )

  const { producerId } = await send('InitProducerId', {})
  await send(
    'AddPartitionsToTxn',
    { 'v3AndBelowTopics.partitions': size },
    { v3AndBelowProducerId: producerId },
    3,
  )
  await times(size, index => send('InitProducerId', {}, { transactionalId: `${'a'.repeat(400)}-${index}` }))

  await send('CreateAcls', { creations: 5 * size })
  await send('AlterClientQuotas', { entries: 5 * size })
  await send('AlterUserScramCredentials', { upsertions: size })
  return topicIds
}
