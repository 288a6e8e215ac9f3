import { expect, test } from 'vitest'
import { openMemoryEngine } from '../storage/engine/memory-engine.ts'
import { text } from './encodings.ts'
import { StoreState, StoreView } from './store-view.ts'

test('a read that has reached its limit is no longer kept', async () => {
  const engine = openMemoryEngine()
  await engine.write([{ type: 'put', key: Buffer.from('a'), value: Buffer.from('1') }])
  const state = new StoreState()
  const view = new StoreView(engine, { keys: text, values: text }, state)
  expect(await view.keys({ reverse: true, limit: 1 }).take(1)).toEqual(['a'])
  expect(state.open.size).toBe(0)
})
