import { expect, test } from 'vitest'
import { createBroker } from '../../index.ts'
import { openQueue, work } from '../../queue.ts'

const DAY_MS = 86_400_000

test('a job that has waited eight days in a topic of the library still runs', async () => {
  await using broker = await createBroker()
  const brokers = [broker.address]
  await using mails = await openQueue({ brokers, topic: 'mails' })
  await mails.add({ value: 'old', timestamp: Date.now() - 8 * DAY_MS })
  await broker.applyRetention('mails')
  expect(await broker.records('mails')).toMatchObject([{ value: 'old' }])
  const { promise, resolve } = Promise.withResolvers<string>()
  await using _worker = await work({ brokers, group: 'mailer', topics: ['mails'] }, job =>
    resolve(String(job.value)),
  )
  expect(await promise).toBe('old')
})
