import { expect, test } from 'vitest'
import { storeLimits } from '../../../test/support/fakes/store-limits.ts'
import { completeMessage, encodeMessage } from '../../protocol/protobuf/protobuf-message.ts'
import { TxnRequest } from '../messages.ts'
import { checkTxn } from './check.ts'

const limits = storeLimits({ operations: 128 })

/** Returns a transaction with 2^depth puts of different keys, in nested transactions of one operation. */
function tree(depth: number, key = 'k'): object {
  if (depth === 0) return { success: [{ put: { key: Buffer.from(key) } }] }
  const half = (side: string) => [{ txn: encodeMessage(TxnRequest, tree(depth - 1, key + side)) }]
  return { success: half('0'), failure: half('1') }
}

test('nested transactions have a limited number of operations together', () => {
  const check = (txn: object) => () => checkTxn(completeMessage(TxnRequest, txn), limits)
  expect(check(tree(8))).not.toThrow()
  expect(check(tree(12))).toThrow('too many operations in txn request')
})
