import { expect, test } from 'vitest'
import { TransactionVerifier } from './transaction-verifier.ts'

const producer = { producerId: 7, producerEpoch: 1 }
const end = { ...producer, isCommit: true, coordinatorEpoch: 0, hasNewEpoch: false }
const errorOf = (run: () => void) => {
  try {
    run()
    return 'none'
  } catch (error) {
    return (error as { error: string }).error
  }
}

test('a transaction enters once, after its coordinator has agreed', async () => {
  const verifier = new TransactionVerifier()
  let asked = 0
  const ask = async () => void asked++
  await Promise.all([verifier.admit(producer, 0, ask), verifier.admit(producer, 0, ask)])
  expect(asked).toBe(1)
  expect(errorOf(() => verifier.enter(producer, 0))).toBe('none')
  expect(errorOf(() => verifier.enter(producer, 0))).toBe('INVALID_TXN_STATE')
})

test('an answer from before a marker does not count after it', async () => {
  const verifier = new TransactionVerifier()
  const answer = Promise.withResolvers<void>()
  const admission = verifier.admit(producer, 0, () => answer.promise)
  verifier.end(end)
  answer.resolve()
  await admission
  expect(verifier.isAdmitted(producer, 0)).toBe(false)
  await verifier.admit(producer, 0, async () => {})
  verifier.end(end)
  expect(verifier.isAdmitted(producer, 0)).toBe(false)
})

test('an admission is worth nothing for another epoch, or after another leader', async () => {
  const verifier = new TransactionVerifier()
  await verifier.admit(producer, 0, async () => {})
  expect(verifier.isAdmitted({ ...producer, producerEpoch: 2 }, 0)).toBe(false)
  expect(verifier.isAdmitted(producer, 1)).toBe(false)
  expect(verifier.isAdmitted(producer, 0)).toBe(true)
  // The producer has done nothing wrong, so it gets an error after which it tries again.
  expect(errorOf(() => verifier.enter(producer, 1))).toBe('NOT_LEADER_OR_FOLLOWER')
  expect(errorOf(() => verifier.enter({ ...producer, producerEpoch: 2 }, 0))).toBe('INVALID_TXN_STATE')
})

test('a refusal is passed on, and the coordinator is asked again', async () => {
  const verifier = new TransactionVerifier()
  await expect(verifier.admit(producer, 0, () => Promise.reject(new Error('no')))).rejects.toThrow('no')
  await verifier.admit(producer, 0, async () => {})
  expect(verifier.isAdmitted(producer, 0)).toBe(true)
})

test('a fenced client does not get in the way of the one that has fenced it', async () => {
  const verifier = new TransactionVerifier()
  const answer = Promise.withResolvers<void>()
  const admission = verifier.admit(producer, 0, () => answer.promise)
  const old = verifier.admit({ ...producer, producerEpoch: 0 }, 0, () => Promise.reject(new Error('fenced')))
  await expect(old).rejects.toThrow('fenced')
  answer.resolve()
  await admission
  expect(errorOf(() => verifier.enter({ ...producer, producerEpoch: 0 }, 0))).toBe('INVALID_TXN_STATE')
  expect(errorOf(() => verifier.enter(producer, 0))).toBe('none')
})

test('a client can begin its next transaction before the marker of the last one arrives', async () => {
  const verifier = new TransactionVerifier()
  const answer = Promise.withResolvers<void>()
  const admission = verifier.admit(producer, 0, () => answer.promise)
  verifier.end({ ...end, hasNewEpoch: true })
  answer.resolve()
  await admission
  expect(verifier.isAdmitted(producer, 0)).toBe(true)
  verifier.end({ ...end, producerEpoch: 2, hasNewEpoch: true })
  expect(verifier.isAdmitted(producer, 0)).toBe(false)
})

test('a transaction begins with the lowest sequence that was refused before', async () => {
  const verifier = new TransactionVerifier()
  const refuse = () => Promise.reject(new Error('busy'))
  for (const sequence of [5, 6]) await verifier.admit(producer, 0, refuse, sequence).catch(() => {})
  await verifier.admit(producer, 0, async () => {}, 7)
  for (const sequence of [6, 7])
    expect(errorOf(() => verifier.enter(producer, 0, sequence))).toBe('OUT_OF_ORDER_SEQUENCE_NUMBER')
  expect(errorOf(() => verifier.enter(producer, 0, 5))).toBe('none')
  // The client gives up a batch, and aborts.
  await verifier.admit(producer, 0, refuse, 8).catch(() => {})
  verifier.end(end)
  await verifier.admit(producer, 0, async () => {}, 9)
  expect(errorOf(() => verifier.enter(producer, 0, 9))).toBe('none')
})

test('of many producers that were refused, the first ones are forgotten', async () => {
  const verifier = new TransactionVerifier()
  const refuse = () => Promise.reject(new Error('busy'))
  for (let producerId = 0; producerId <= 1_000; producerId++)
    await verifier.admit({ producerId, producerEpoch: 0 }, 0, refuse).catch(() => {})
  const enter = async (producerId: number) => {
    await verifier.admit({ producerId, producerEpoch: 0 }, 0, async () => {}, 1)
    return errorOf(() => verifier.enter({ producerId, producerEpoch: 0 }, 0, 1))
  }
  expect([await enter(0), await enter(1)]).toEqual(['none', 'OUT_OF_ORDER_SEQUENCE_NUMBER'])
})
