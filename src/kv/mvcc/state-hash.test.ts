import { expect, test } from 'vitest'
import { openMemoryEngine } from '../../storage/engine/memory-engine.ts'
import { decodeCommand, encodeCommand } from '../machine/command.ts'
import { KvMachine } from '../machine/kv-machine.ts'
import { stateHashOf } from './state-hash.ts'

const soon = () => new Promise<void>(resolve => setImmediate(resolve))

async function openMachine() {
  const machine = await KvMachine.open(openMemoryEngine(), 'log')
  let offset = 0
  const apply = async (command: Parameters<typeof encodeCommand>[0]) => {
    await machine.apply(decodeCommand(encodeCommand(command)), offset++)
    await machine.flush()
  }
  const put = (key: string, value: string | Buffer) =>
    apply({ txn: { success: [{ put: { key: Buffer.from(key), value: Buffer.from(value) } }] } })
  const hash = (revision = 0) => machine.read(revision, view => stateHashOf(view, soon))
  return { machine, apply, put, hash }
}

test('replicas with the same state have the same checksum, also after one has compacted more', async () => {
  const [one, other] = [await openMachine(), await openMachine()]
  for (const { put } of [one, other]) for (const key of ['a', 'b', 'a']) await put(key, 'x')
  expect(await one.hash()).toBe(await other.hash())
  const past = await other.hash(3)
  expect(past).not.toBe(await other.hash())
  await one.apply({ compact: { revision: 3 } })
  expect(await one.hash(3)).toBe(past)
  await one.put('b', 'y')
  await other.put('b', 'z')
  expect(await one.hash()).not.toBe(await other.hash())
})
