import { expect, test } from 'vitest'
import { ErrorCode } from '../../protocol/errors.ts'
import { CreateTopics } from '../../protocol/messages/create-topics.ts'
import { JoinGroup } from '../../protocol/messages/join-group.ts'
import { AclOperation } from '../../security/acl.ts'
import { authorize } from './authorize.ts'
import type { AnyBody, RequestContext } from './request-context.ts'

test('a member that loses its right while it waits for the others learns nothing of them', async () => {
  let operations = 1 << AclOperation.READ
  const authorizer = { operationsOn: () => operations, recordDenial: () => {} }
  const session = { user: 'bob', clientHost: '/127.0.0.1', isInternal: false }
  const context = {
    version: 5,
    session,
    broker: { authorizer, internalTopics: { find() {} } },
  } as unknown as RequestContext
  const joined: AnyBody = { errorCode: 0, members: [{ memberId: 'm', metadata: Buffer.from('topics') }] }
  const join = () => {
    const others = Promise.withResolvers<AnyBody>()
    const answer = authorize(JoinGroup, { groupId: 'g' }, context, () => others.promise)
    return { answer, othersJoin: () => others.resolve(joined) }
  }
  const [first, second] = [join(), join()]
  first.othersJoin()
  expect(await first.answer).toEqual(joined)
  operations = 0
  second.othersJoin()
  const refused = (await second.answer) as AnyBody
  expect(refused.errorCode).toBe(ErrorCode.GROUP_AUTHORIZATION_FAILED)
  expect(refused.members ?? []).toEqual([])
})

test.each(['loggerhead.remote.source', 'loggerhead.remote.restore.source'])(
  'a new topic with %s needs the right to alter the cluster',
  async name => {
    let operations = ~(1 << AclOperation.ALTER)
    const authorizer = { operationsOn: () => operations, recordDenial: () => {} }
    const broker = { authorizer, internalTopics: { find: () => undefined } }
    const context = { version: 7, session: { isInternal: false }, broker } as unknown as RequestContext
    const request = { topics: [{ name: 'view', configs: [{ name, value: '' }] }] }
    const create = async () =>
      authorize(CreateTopics, request, context, () => ({ topics: [{ errorCode: 0 }] }))
    expect(await create()).toMatchObject({ topics: [{ errorCode: ErrorCode.CLUSTER_AUTHORIZATION_FAILED }] })
    operations = -1
    expect(await create()).toMatchObject({ topics: [{ errorCode: 0 }] })
  },
)
