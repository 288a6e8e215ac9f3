/**
 * @module-tag system
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { runCommand } from '../../../test/support/clients/command-line.ts'
import { createBroker } from '../../index.ts'

async function start() {
  const broker = await createBroker({ kv: true })
  onTestFinished(() => broker.close())
  await broker.kv.put('n', '1') // this opens the store, which can take longer than a command waits
  const run = (...args: string[]) => runCommand(['kv', 'region', ...args, '--endpoints', broker.kvUrl])
  return { kv: broker.kv, run }
}

test('splits a store without a timeout, lists its regions, and merges them again', async () => {
  const { kv, run } = await start()
  const split = await run('split', 'm', '--command-timeout', '1ms')
  expect(split).toMatchObject({ code: 0, lines: ['Region 1 begins at "m"'] })
  expect((await run('list')).lines).toEqual([
    expect.stringMatching(/^ID +FROM +TO +LEADER +REPLICAS +SIZE$/),
    expect.stringMatching(/^0 +start +"m" +1 +1 /),
    expect.stringMatching(/^1 +"m" +end +1 +1 /),
  ])
  expect(JSON.parse((await run('list', '--json')).lines[0]!).regions).toMatchObject([
    { id: 0, from: '', to: 'bQ==', leader: 1, replicas: [1], problem: null },
    { id: 1, from: 'bQ==', to: null, leader: 1, replicas: [1], problem: null },
  ])
  expect((await run('move', '1', '1', '--json')).lines).toEqual(['{"id":1}'])
  expect((await run('merge', '1', '0')).lines).toEqual(['Region 1 merged into region 0'])
  expect((await kv.get('n'))?.value).toBe('1')
})

test('explains a split at a boundary, a merge of regions that are apart, and a move to no broker', async () => {
  const { kv, run } = await start()
  for (const key of ['g', 'm']) await kv.regions.split(key)
  const refusals = [
    [['split', 'm'], () => kv.regions.split('m')],
    [['merge', '0', '2'], () => kv.regions.merge(0, 2)],
    [['move', '1', '9'], () => kv.regions.move(1, [9])],
  ] as const
  for (const [args, change] of refusals) {
    const reason = await change().catch((error: Error) => error.message)
    expect(await run(...args)).toMatchObject({ code: 1, lines: [], notes: [`Error: ${reason}`] })
  }
})

test.each([
  [['list', 'x'], 128, 'takes no arguments'],
  [['split'], 128, 'the first key of the new region'],
  [['merge', '1'], 128, 'the ids of two adjacent regions'],
  [['merge', '1', 'x'], 128, '"x" is not a region id'],
  [['move', '1', '2,'], 128, '"" is not a broker id'],
  [['split', 'm', '-w', 'table'], 4, 'table not supported'],
])('refuses %j before it connects', async (args, code, reason) => {
  expect(await runCommand(['kv', 'region', ...args, '--endpoints', '127.0.0.1:1'])).toMatchObject({
    code,
    notes: [expect.stringContaining(reason)],
  })
})

test('kv check reads all regions of a stopped broker', async () => {
  const dataDir = await mkdtemp(join(tmpdir(), 'kv-check-'))
  onTestFinished(() => rm(dataDir, { recursive: true }))
  const broker = await createBroker({ dataDir })
  for (const key of ['a', 'n', 'x', 'y']) await broker.kv.put(key, '1')
  await broker.kv.regions.split('w')
  await broker.kv.regions.merge(0, await broker.kv.regions.split('m'))
  await broker.close()
  expect(await runCommand(['kv', 'check', dataDir])).toMatchObject({
    code: 0,
    lines: [expect.stringMatching(/^region 0: 2 keys at /), expect.stringMatching(/^region 1: 2 keys at /)],
  })
})
