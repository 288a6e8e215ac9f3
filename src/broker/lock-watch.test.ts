import { existsSync } from 'node:fs'
import { rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { expect, test, vi } from 'vitest'
import { contentsOf } from '../../test/support/checkers/folder-contents.ts'
import type { RawClient } from '../../test/support/clients/raw-client.ts'
import {
  createTopic,
  fetchAll,
  produce,
  startLiveBroker,
  temporaryFolder,
} from '../../test/support/fixtures/live-broker.ts'
import { LockedError } from '../base/disk.ts'
import { MemoryDisk } from '../base/memory/memory-disk.ts'
import { NodeClock } from '../base/node/node-clock.ts'
import { NodeDisk } from '../base/node/node-disk.ts'
import { createBroker } from '../index.ts'

const STORAGE_ERROR = 56

async function refusesToProduce(client: RawClient): Promise<void> {
  await vi.waitFor(async () => {
    expect((await produce(client, 't', ['a'])).errorCode).toBe(STORAGE_ERROR)
  }, 5_000)
}

test('a second broker cannot start after the lock file was deleted, and the first one continues', {
  tags: 'system',
}, async () => {
  const dataDir = await temporaryFolder()
  const { client } = await startLiveBroker({ dataDir })
  await createTopic(client, 't')
  await rm(join(dataDir, '.lock'))
  await expect(createBroker({ dataDir, host: '127.0.0.1' })).rejects.toThrow(/is in use by loggerhead/)
  await produce(client, 't', ['a'])
  expect(await fetchAll(client, 't')).toEqual(['a'])
  expect(existsSync(join(dataDir, '.lock'))).toBe(true)
})

test('a broker stops acknowledging when another process has locked its folder', async ({ skip }) => {
  skip(process.platform === 'win32', 'Windows does not delete a locked file')
  const dataDir = await temporaryFolder()
  const { client } = await startLiveBroker({ dataDir })
  await createTopic(client, 't')
  await rm(join(dataDir, '.lock'))
  await rm(join(dataDir, '.lock-holder'))
  const other = await new NodeDisk().lock(dataDir, 'somebody else')
  await refusesToProduce(client)
  await other.release()
})

test('a broker stops acknowledging when its folder was moved away', { tags: 'system' }, async () => {
  const parent = await temporaryFolder()
  const dataDir = join(parent, 'data')
  const { client } = await startLiveBroker({ dataDir })
  await createTopic(client, 't')
  await produce(client, 't', ['a'])
  await vi.waitFor(() => expect(existsSync(join(dataDir, 't-0/00000000000000000000.log'))).toBe(true), 5_000)
  await rename(dataDir, join(parent, 'moved'))
  await refusesToProduce(client)
})

test.each([
  ['syncs each record', {}],
  ['does not sync', { 'loggerhead.unsynced.acks.enable': true, 'log.flush.interval.messages': 1_000_000 }],
])('a broker that %s changes no file after it has lost its lock in a pause', async (_, config) => {
  let pausedMs = 0
  const clock = new NodeClock()
  clock.mono = () => performance.now() + pausedMs
  const disk = new MemoryDisk()
  const lock = disk.lock.bind(disk)
  const renew = async () => {
    if (pausedMs > 0) throw await setTimeout(30, new LockedError('/data', 'another process'))
  }
  disk.lock = async (...given) => ({ ...(await lock(...given)), renew })
  const { broker, client } = await startLiveBroker({ dataDir: '/data', config }, disk, clock)
  await createTopic(client, 't')
  for (const value of ['a', 'b', 'c']) await produce(client, 't', [value])
  const before = await contentsOf(disk, '/data')

  pausedMs = 3_000
  const answer = await produce(client, 't', ['d']).catch(() => undefined)
  await broker.close()

  expect(answer?.errorCode).not.toBe(0)
  expect(await contentsOf(disk, '/data')).toEqual(before)
})
