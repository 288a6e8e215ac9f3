import { assert, expect, test } from 'vitest'
import { CallError } from '../../../protocol/call-error.ts'
import { clusterMethods } from './cluster-service.ts'
import type { KvServingNode } from './kv-serving-node.ts'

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
