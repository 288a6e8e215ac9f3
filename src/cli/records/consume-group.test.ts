import { expect, test } from 'vitest'
import { runCommand } from '../../../test/support/clients/command-line.ts'
import { createBroker } from '../../index.ts'

test('a member commits and leaves while the broker holds its fetch', { tags: 'system' }, async () => {
  await using broker = await createBroker({ topics: ['t'] })
  await broker.produce('t', { value: 'a' })
  let interrupt = () => {}
  const args = ['consume', 't', '--group', 'g', '--fetch-max-wait', '60s', '-b', broker.address]
  const result = runCommand(args, { wrote: (_, end) => (interrupt = end) })
  await broker.waitForNoLag('g', { timeoutMs: 15_000 })
  interrupt()
  expect(await result).toMatchObject({ code: 0, lines: ['a'], notes: [] })
})
