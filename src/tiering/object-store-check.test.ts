import { pathToFileURL } from 'node:url'
import { expect, test } from 'vitest'
import { loggedLines } from '../../test/support/fakes/logged-lines.ts'
import { ManualClock } from '../../test/support/fakes/manual-clock.ts'
import { MemoryObjectStore } from '../../test/support/fakes/memory-object-store.ts'
import { strictTasks } from '../../test/support/fakes/strict-tasks.ts'
import { temporaryFolder } from '../../test/support/fixtures/live-broker.ts'
import { createBroker } from '../index.ts'
import { ObjectStoreCheck } from './object-store-check.ts'

function start(fault: MemoryObjectStore['fault'], isReadOnly = false) {
  const clock = new ManualClock()
  const store = Object.assign(new MemoryObjectStore(clock), { fault })
  const { lines, logger } = loggedLines()
  const check = new ObjectStoreCheck({
    store,
    name: 'probes/1',
    tasks: strictTasks(clock),
    logger,
    isReadOnly: () => isReadOnly,
  })
  return { check, store, clock, lines }
}

test('names the call that is refused, logs that once, and ends when the store works', async () => {
  const { check, store, clock, lines } = start(({ method }) => (method === 'delete' ? 'refuses' : undefined))
  await clock.advance(7_000)
  expect(check.problem).toMatch(/^the broker cannot delete objects in s3:\/\/memory: .*credentials/)
  expect(store.requests.put).toBe(4)
  store.fault = undefined
  await clock.advance(8_000)
  expect([check.problem, clock.timers, store.objects.size]).toEqual([undefined, 0, 0])
  expect(lines.map(line => line.split(':')[0])).toEqual(['warn remote-unusable', 'info remote-usable'])
})

test('only lists in a store that the cluster may not change', async () => {
  const { store, clock } = start(undefined, true)
  await clock.advance(0)
  expect(store.requests).toEqual({ put: 0, get: 0, list: 1, delete: 0 })
})

test('says nothing and sets no timer if it is closed during a probe', async () => {
  const { check, store, clock, lines } = start('hangs')
  await clock.advance(0)
  check.close()
  store.close()
  await clock.settle()
  expect([lines, clock.timers]).toEqual([[], 0])
})

test('a broker does not start with its store inside its data folder', async () => {
  const dataDir = await temporaryFolder()
  const config = {
    'remote.log.storage.system.enable': true,
    'loggerhead.remote.url': `${pathToFileURL(dataDir)}/history`,
  }
  await expect(createBroker({ dataDir, config })).rejects.toThrow('inside the data directory')
})
