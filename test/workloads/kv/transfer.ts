/**
 * Moves money between two accounts, which are often in different regions. An account without a key has
 * nothing, and debts are allowed, so the sum of all accounts must always be 0.
 */
import type { Operation } from './model.ts'
import type { RandomRequests } from './random-requests.ts'
import type { Reply } from './requests.ts'

/** Returns whether the money has certainly moved. It does not move if somebody else is faster. */
export async function transfer(
  call: (request: Operation) => Promise<Reply | undefined>,
  requests: RandomRequests,
  accounts: readonly string[],
  from = requests.pick(accounts),
): Promise<boolean> {
  const keys = [from, requests.pick(accounts.filter(key => key !== from))]
  const reads = keys.map(key => ({ range: { key } }))
  const reply = await call({ txn: { compare: [], success: reads, failure: [] } })
  if (!reply) return false
  const found = reply.answer.answers!.map(({ entries }) => entries![0])
  const amount = requests.amount()
  const compare = keys.map(
    (key, at) => ({ key, field: 'mod', is: '=', operand: found[at]?.mod ?? 0 }) as const,
  )
  const success = keys.map((key, at) => {
    const balance = Number.parseInt(found[at]?.value ?? '0', 10) + (at === 0 ? -amount : amount)
    return { put: { key, value: `${balance}:${requests.value()}` } }
  })
  return (await call({ txn: { compare, success, failure: reads } }))?.answer.succeeded === true
}
