import { expect, test } from 'vitest'
import { MemoryDisk } from '../../../base/memory/memory-disk.ts'
import type { KvAccounts } from '../../../kv/access/kv-accounts.ts'
import { SnapshotReader, verifyChecksum } from '../../../kv/backup/snapshot-reader.ts'
import { decodeCommand, encodeCommand } from '../../../kv/machine/command.ts'
import { KvMachine } from '../../../kv/machine/kv-machine.ts'
import { KvAuthState } from '../../../security/kv-auth-state.ts'
import { openMemoryEngine } from '../../../storage/engine/memory-engine.ts'
import type { KvServingNode } from './kv-serving-node.ts'
import { snapshotMethods } from './snapshot-service.ts'

interface Response {
  readonly remainingBytes?: number
  readonly blob?: Buffer
}

/** Calls the procedure on a store with one key, whose value has many pages. */
async function callSnapshot(send: (response: Response) => Promise<void>, signal: AbortSignal) {
  const machine = await KvMachine.open(openMemoryEngine(), 'log')
  const put = { key: Buffer.from('key'), value: Buffer.alloc(1_000_000) }
  await machine.apply(decodeCommand(encodeCommand({ txn: { success: [{ put }] } })), 0)
  await machine.flush()
  const region = { machine, pause: async () => {} }
  const { Snapshot } = snapshotMethods(
    { store: { region }, term: 1 } as unknown as KvServingNode,
    { access: new KvAuthState(), needsLogin: false } as KvAccounts,
  )
  if (!Snapshot || !('stream' in Snapshot)) throw new Error('Snapshot has no stream')
  const requests = (async function* () {
    yield {}
  })()
  await Snapshot.stream({ headers: () => undefined, requests, send: part => send(part as Response), signal })
  expect(machine.engine.stats().openSnapshots).toBe(0)
}

test('sends the database in parts, and then its checksum', async () => {
  const responses: Response[] = []
  await callSnapshot(async response => void responses.push(response), new AbortController().signal)
  const file = await new MemoryDisk().open('/snapshot', { mode: 'create' })
  await file.write(
    0,
    responses.map(({ blob }) => blob!),
  )
  expect(await verifyChecksum(file)).toBe(true)
  expect((await SnapshotReader.open(file)).revision).toBe(2)
  const sizes = responses.slice(0, -1).map(({ blob }) => blob!.length)
  const total = sizes.reduce((sum, size) => sum + size, 0)
  let sent = 0
  for (const [index, size] of sizes.entries()) {
    sent += size
    expect(responses[index]!.remainingBytes).toBe(total - sent)
  }
})

test('ends when the client has gone', async () => {
  const gone = new AbortController()
  let sent = 0
  const send = async () => {
    sent++
    gone.abort()
  }
  await expect(callSnapshot(send, gone.signal)).rejects.toThrow('aborted')
  expect(sent).toBe(1)
})
