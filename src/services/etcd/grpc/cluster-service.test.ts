/** Tests etcd's changes of members in virtual time. `compat-tests/etcd` does it with etcdctl. */
import { assert, expect, test } from 'vitest'
import { SimulatedCluster } from '../../../../test/support/fixtures/simulated-cluster.ts'
import { addedNodeIdOf } from '../../../kv/member-id.ts'
import { CallError } from '../../../protocol/call-error.ts'
import { clusterMethods } from './cluster-service.ts'
import type { KvServingNode } from './kv-serving-node.ts'

test('a member whose URL is corrected before its first start is listed only once, and votes', () =>
  SimulatedCluster.play(
    async cluster => {
      const call = async (verb: string, request: object) => {
        const { body } = await cluster
          .portOf(1)
          .fetch(`POST /v3/cluster/member/${verb}`, JSON.stringify(request))
        return JSON.parse(String(body))
      }
      const { member } = await call('add', { peerURLs: ['http://mistyped:9093'] })
      await call('update', { ID: member.ID, peerURLs: ['http://broker-4:9093'] })
      const nodeId = addedNodeIdOf({ host: 'broker-4', port: 9093 })
      await cluster.start(4, { 'node.id': nodeId })
      const { members } = await call('list', {})
      expect(members.map(({ ID }: { ID: string }) => Number(ID)).sort()).toEqual([1, 2, 3, nodeId].sort())
      expect(members.filter(({ isLearner }: { isLearner?: boolean }) => isLearner)).toEqual([])
    },
    { 'loggerhead.kv.member.changes': true },
  ))

test.each([
  ['not-applied', 'NO_LEADER'],
  ['unknown', 'TIMED_OUT'],
] as const)('a change of members whose outcome is %s fails with %s', async (outcome, error) => {
  const changeMember = () => Promise.reject(new CallError('NOT_CONTROLLER', undefined, outcome))
  const { MemberAdd } = clusterMethods({ changeMember } as unknown as KvServingNode)
  assert(MemberAdd && 'unary' in MemberAdd)
  await expect(
    MemberAdd.unary({ peerUrls: ['http://127.0.0.1:2380'] }, () => undefined),
  ).rejects.toMatchObject({
    error,
  })
})
