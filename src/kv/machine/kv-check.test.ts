import { expect, test } from 'vitest'
import { openMemoryEngine } from '../../storage/engine/memory-engine.ts'
import { decodeCommand, encodeCommand, type NewKvCommand } from './command.ts'
import { checkKv } from './kv-check.ts'
import { KvMachine } from './kv-machine.ts'

async function openStore() {
  const machine = await KvMachine.open(openMemoryEngine(), 'log')
  const put = (key: string, lease = 0n) => ({ put: { key: Buffer.from(key), lease } })
  const commands: NewKvCommand[] = [
    { grant: { lease: 7n, ttl: 60 } },
    { txn: { success: [put('a'), put('b', 7n)] } },
    { txn: { success: [put('a'), put('c')] } },
    { txn: { success: [{ deleteRange: { key: Buffer.from('c') } }] } },
    { compact: { revision: 2 } },
  ]
  for (const [offset, command] of commands.entries())
    await machine.apply(decodeCommand(encodeCommand(command)), offset)
  await machine.flush()
  const problems: string[] = []
  return {
    engine: machine.engine,
    problems,
    check: () => checkKv(machine.engine, one => problems.push(one)),
  }
}

test('finds nothing wrong with a store, whatever has changed', async () => {
  const { check, problems } = await openStore()
  expect(await check()).toMatchObject({ revision: 4, compactedRevision: 2, keys: 2 })
  expect(problems).toEqual([])
})

test('finds every entry that is missing', async () => {
  const { engine, check, problems } = await openStore()
  const missing: string[] = []
  for (const { key } of await engine.scan({}).take(100)) {
    const value = (await engine.get(key))!
    if (!'cehk'.includes(String.fromCharCode(key[0]!))) continue
    await engine.write([{ type: 'delete', key }])
    problems.length = 0
    await check()
    if (problems.length > 0) missing.push(String.fromCharCode(key[0]!))
    await engine.write([{ type: 'put', key, value }])
  }
  // Without its first change, the compacted revision looks as if an older version had cleaned it.
  expect(missing.join('')).toBe('cceeeehhhk')
})
