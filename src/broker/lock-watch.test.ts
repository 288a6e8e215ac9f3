import { existsSync } from 'node:fs'
import { rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import {
  createTopic,
  fetchAll,
  produce,
  startLiveBroker,
  temporaryFolder,
} from '../../test/support/live-broker.ts'
import type { RawClient } from '../../test/support/raw-client.ts'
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

test('a broker stops acknowledging when another process has locked its folder', async () => {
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
