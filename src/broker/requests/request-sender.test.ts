import { expect, test } from 'vitest'
import { bareContext } from '../../../test/support/fakes/bare-context.ts'
import { silentLogger } from '../../base/logger.ts'
import { AclOperation, ResourceType } from '../../security/acl.ts'
import { Acls } from '../../security/acls.ts'
import { Authorizer } from '../../security/authorizer.ts'
import { loadConfig } from '../../settings/load.ts'
import { isAllowedOnTopic, isAllowedSomewhere } from './access.ts'
import { decodeSender, encodeSender, INTERNAL_PRINCIPAL, type RequestSender } from './request-sender.ts'

const bob = { user: 'bob', clientHost: '/127.0.0.1', clientPort: 1, listenerName: 'A', isInternal: false }

function rightsOf(session: RequestSender): boolean[] {
  const authorizer = new Authorizer(
    new Acls(),
    { superUsers: new Set(), allowsWithoutRules: false },
    silentLogger,
  )
  const asking = { broker: { ...bareContext(loadConfig()), authorizer }, session }
  return [
    isAllowedOnTopic(asking, AclOperation.WRITE, 'orders'),
    isAllowedSomewhere(asking, AclOperation.WRITE, ResourceType.TOPIC),
  ]
}

test('only the internal principal is above the access rules, and not a client without a listener', () => {
  expect(rightsOf(INTERNAL_PRINCIPAL)).toEqual([true, true])
  expect(rightsOf({ ...bob, listenerName: '' })).toEqual([false, false])
})

test('another broker sees the same sender', () => {
  for (const sender of [bob, INTERNAL_PRINCIPAL]) expect(decodeSender(encodeSender(sender))).toEqual(sender)
})

test('a client without a listener is not passed on, because another broker would take it for a broker', () => {
  expect(() => encodeSender({ ...bob, listenerName: '' })).toThrow('would get all rights')
})
