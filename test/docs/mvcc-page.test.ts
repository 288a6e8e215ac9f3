/**
 * Runs the commands in docs/internals/mvcc.md on the state machine of the store, and compares the listings.
 */
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { KvError } from '../../src/kv/errors.ts'
import { decodeCommand, encodeCommand, type NewKvCommand } from '../../src/kv/machine/command.ts'
import { listedChangeOf } from '../../src/kv/machine/history.ts'
import { HistoryCleaner } from '../../src/kv/machine/history-cleaner.ts'
import { KvMachine } from '../../src/kv/machine/kv-machine.ts'
import { decodeState } from '../../src/kv/machine/machine-state.ts'
import { EventType } from '../../src/kv/messages.ts'
import { historyKey, keyOfLatest, parseHistoryKey } from '../../src/kv/mvcc/keys.ts'
import { decodeVersion, viewAt } from '../../src/kv/mvcc/view.ts'
import { openMemoryEngine } from '../../src/storage/engine/memory-engine.ts'
import type { EngineEntry } from '../../src/storage/engine.ts'

const page = readFileSync(new URL('../../docs/internals/mvcc.md', import.meta.url), 'utf8')

test('the page shows what the engine has after each command', async () => {
  const steps = [...page.matchAll(/^> (.*)\n((?:[^>`].*\n)*)/gm)]
  expect(steps.length).toBeGreaterThan(10)
  const machine = await KvMachine.open(openMemoryEngine(), 'log')
  for (const [, command, shown] of steps) {
    const lines = await carryOut(machine, command!)
    expect(lines, command).toEqual(shown!.trimEnd().split('\n'))
  }
})

test('the page shows the bytes of an engine key', () => {
  const [shown] = /^68 .*/m.exec(page)!
  const engineKey = historyKey(Buffer.from('color'), { modRevision: 3, change: 0 })
  expect(shown.replaceAll(' ', '')).toBe(engineKey.toString('hex'))
})

/** Returns the result of a read, or all entries of the engine after any other command. */
async function carryOut(machine: KvMachine, line: string): Promise<string[]> {
  const [verb = '', first = '', second = ''] = line.split(' ')
  const key = Buffer.from(first)
  if (verb === 'get') return [await read(machine, key, Number(second))]
  const commands: Record<string, NewKvCommand> = {
    put: { txn: { success: [{ put: { key, value: Buffer.from(second) } }] } },
    delete: { txn: { success: [{ deleteRange: { key } }] } },
    compact: { compact: { revision: Number(first) } },
  }
  await machine.apply(decodeCommand(encodeCommand(commands[verb]!)), machine.appliedEnd)
  await machine.flush()
  await new HistoryCleaner(machine).run()
  const entries = await Array.fromAsync(machine.engine.scan({}))
  return entries.map(describe).map(([name, value]) => name.padEnd(15) + value)
}

async function read(machine: KvMachine, key: Buffer, revision: number): Promise<string> {
  try {
    const version = await machine.atOnce(async (reader, state) => viewAt(revision, reader, state).get(key))
    return version ? `"${version.value}"` : 'not found'
  } catch (error) {
    if (error instanceof KvError) return error.error
    throw error
  }
}

function describe(entry: EngineEntry): [name: string, value: string] {
  const kind = String.fromCharCode(entry.key[0]!)
  if (kind === 'c') return [`c ${keyOfLatest(entry.key)}`, describeVersion(entry)]
  if (kind === 'h') {
    const { key, modRevision, change } = parseHistoryKey(entry.key)
    return [
      `h ${key} ${modRevision}.${change}`,
      entry.value.length > 0 ? describeVersion(entry) : 'tombstone',
    ]
  }
  if (kind === 'e') {
    const { key, modRevision, change, type } = listedChangeOf(entry)
    return [`e ${modRevision}.${change}`, `${type === EventType.PUT ? 'put' : 'delete'} ${key}`]
  }
  const { revision, compactedRevision } = decodeState(entry.value)
  return [kind, `revision ${revision}, compacted ${compactedRevision}`]
}

function describeVersion(entry: EngineEntry): string {
  const { value, createRevision, modRevision, version } = decodeVersion(entry.key, entry.value)
  return `"${value}", created ${createRevision}, modified ${modRevision}, version ${version}`
}
