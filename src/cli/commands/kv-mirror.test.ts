/** @module-tag system */
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { runCommand } from '../../../test/support/clients/command-line.ts'
import { temporaryFolder } from '../../../test/support/fixtures/live-broker.ts'
import { freePort } from '../../../test/support/harness/process.ts'
import { createBroker } from '../../index.ts'

test('creates, shows and deletes a mirror, which follows a restore of the store', async () => {
  const broker = await createBroker({ events: true, kv: true })
  onTestFinished(() => broker.close())
  const mirror = (...args: string[]) =>
    runCommand(['kv', 'mirror', ...args, '--events-url', broker.eventsUrl!])
  const kv = (...args: string[]) => runCommand(['kv', ...args, '--endpoints', broker.kvUrl])
  const reach = async (revision: number) => {
    const read = async () => JSON.parse((await mirror('describe', 'm', '--json')).lines[0]!).status.revision
    await expect.poll(read, { timeout: 20_000 }).toBeGreaterThanOrEqual(revision)
  }
  const snapshot = join(await temporaryFolder(), 'keys.db')
  await broker.kv.put('app/a', 'old')
  await kv('snapshot', 'save', snapshot)
  await broker.kv.put('app/a', 'new')
  await broker.kv.put('app/b', 'new')

  expect((await mirror('create', 'm', '--prefix', 'app/', '--topic', 'keys')).lines).toEqual([
    'mirror m copies the prefix "app/" to the topic keys',
  ])
  await reach(4)
  expect((await mirror('list')).lines[1]).toMatch(/^m +app\/ +keys +following +0$/)
  expect((await kv('restore', snapshot, '--replace')).code).toBe(0)
  await reach(5)
  const { lines } = await runCommand(['consume', 'keys', '-e', '--json', '-b', broker.address])
  const changes = lines.map(line => JSON.parse(line)).map(({ key, value }) => `${key}=${value}`)
  expect(changes).toEqual(['app/a=new', 'app/b=new', 'app/b=null', 'app/a=old'])

  expect((await mirror('delete', 'm')).lines).toEqual(['mirror m was deleted'])
  expect(await mirror('describe', 'm')).toMatchObject({
    code: 1,
    notes: [expect.stringContaining('no mirror m')],
  })
})

test('says how to turn on the event bus', async () => {
  const url = `http://127.0.0.1:${await freePort()}`
  const { code, notes } = await runCommand(['kv', 'mirror', 'list', '--events-url', url])
  expect([code, notes.join()]).toEqual([1, expect.stringContaining('loggerhead.events.enable=true')])
})
