/** Takes the log of the coordinators away while a transaction is open. Its leader must abort it. */

import { OffsetSpec, requireOffsets } from '../../src/client/offsets.ts'
import { createTopics, deleteTopics, waitForMetadata } from '../../src/client/topics.ts'
import { TRANSACTION_TOPIC } from '../../src/protocol/internal/topic-names.ts'
import { withClient } from '../support/clients/rotating-client.ts'
import { TransactionalClient } from '../support/clients/transactional-client.ts'
import { type Cluster, host } from '../support/harness/cluster/cluster.ts'
import { until } from '../support/harness/process.ts'

const patienceMs = 60_000
let count = 0

/** Plays the fault, and `meanwhile`. Returns what that returns. Throws if the transaction stays open. */
export function loseCoordinators({ nodes }: Cluster, meanwhile: () => Promise<string>): Promise<string> {
  const name = `hanging-${process.pid}-${count++}`
  const place = { topic: name, partition: 0 }
  const addresses = nodes.map(({ port }) => ({ host, port }))
  return withClient(addresses, async client => {
    const times = { transactionTimeoutMs: 10 * patienceMs, requestTimeoutMs: patienceMs }
    const producer = new TransactionalClient(client, { transactionalId: name, protocol: 'new', ...times })
    await createTopics(client, [{ name, partitions: 1, replicationFactor: -1, configs: new Map() }])
    await waitForMetadata(client, [name], ({ errorCode }) => errorCode === 0)
    await producer.start()
    await producer.send(place, [Buffer.from('hanging')])
    const [deletion] = await deleteTopics(client, [TRANSACTION_TOPIC])
    if (deletion?.error) throw deletion.error
    const played = await meanwhile()
    const isStable = async () =>
      (await requireOffsets(client, [place], OffsetSpec.END, 'read-committed'))[0]! > 0
    await until('the transaction to be aborted', () => isStable().catch(() => false), patienceMs)
    await deleteTopics(client, [name])
    return played
  })
}
