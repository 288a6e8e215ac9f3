import { expect, test } from 'vitest'
import { KeyValue } from '../../kv/messages.ts'
import { completeMessage } from '../../protocol/protobuf/protobuf-message.ts'
import { leaseText } from './header-view.ts'
import { messageJson } from './message-json.ts'

test('the id of a lease keeps its sign, as in etcdctl', () => {
  expect([leaseText(5n), leaseText(-5n)]).toEqual(['0000000000000005', '-000000000000005'])
  expect(messageJson(KeyValue, completeMessage(KeyValue, { lease: -5n }))).toEqual({ lease: -5n })
})
