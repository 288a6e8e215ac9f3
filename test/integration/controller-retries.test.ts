import { expect, test } from 'vitest'
import { pause } from '../../src/base/clock.ts'
import { refuseAll } from '../../src/broker/requests/refuse-all.ts'
import { electLeaders } from '../../src/client/admin/elections.ts'
import { alterQuotas } from '../../src/client/admin/quotas.ts'
import { listReassignments } from '../../src/client/admin/reassignments.ts'
import { ErrorCode } from '../../src/protocol/errors.ts'
import { ElectionType } from '../../src/protocol/messages/elect-leaders.ts'
import { SimulatedCluster } from '../support/fixtures/simulated-cluster.ts'

test('an unclean election succeeds although the survivor needs seconds to take over', () =>
  SimulatedCluster.play(async cluster => {
    await cluster.createTopic('t', [[3, 2]])
    await cluster.produce('t', ['kept'])
    cluster.hosts.get(3)!.kill()
    await cluster.until(() => cluster.leadersOf('t', 1)[0] === -1)
    await cluster.pause(10_000)
    const { disk, clock } = cluster.hosts.get(2)!
    disk.fail({ on: ['write', 'sync'], times: Infinity, wait: () => pause(clock, 400) })
    const place = { topic: 't', partition: 0 }
    expect(await electLeaders(cluster.client, ElectionType.UNCLEAN, [place])).toEqual([place])
    expect(cluster.leadersOf('t', 2)).toEqual([2])
  }))

/** Lets the brokers answer NOT_CONTROLLER to the next requests of an API. */
function refuseNext({ brokers }: SimulatedCluster, name: string, times: number): void {
  const error = { errorCode: ErrorCode.NOT_CONTROLLER, errorMessage: null }
  let refused = 0
  for (const broker of brokers.values())
    broker.context.interceptor = {
      serve: ({ api, request, context, handle }) =>
        api.name === name && refused++ < times ? refuseAll(api, request, context, error) : handle(request),
    }
}

test('idempotent requests outlast a change of the controller, but not the timeout', () =>
  SimulatedCluster.play(async cluster => {
    const { client } = cluster
    refuseNext(cluster, 'ElectLeaders', 3)
    expect(await electLeaders(client, ElectionType.UNCLEAN, null)).toEqual([])
    // This response has the error only in its entries.
    refuseNext(cluster, 'AlterClientQuotas', 3)
    const quotas = new Map([['producer_byte_rate', 1_000]])
    expect(await alterQuotas(client, [{ type: 'user', name: 'ann' }], quotas)).toBeUndefined()
    cluster.hosts.get(client.view.controllerId)!.kill()
    expect(await listReassignments(client)).toEqual([])
    refuseNext(cluster, 'ListPartitionReassignments', Infinity)
    await expect(listReassignments(client)).rejects.toMatchObject({ error: 'NOT_CONTROLLER' })
  }))
