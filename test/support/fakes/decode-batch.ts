/** Reads what `encodeBatch` has written. The real engines read a batch in place, and need no decoder. */
import type { EngineOperation } from '../../../src/storage/engine.ts'
import { VarintReader } from '../../../src/storage/varint.ts'

export function decodeBatch(bytes: Buffer): EngineOperation[] {
  const batch: EngineOperation[] = []
  for (const reader = new VarintReader(bytes, 0); reader.at < bytes.length;) {
    const kind = reader.next()
    const key = reader.take(reader.next())
    const value = reader.take(reader.next())
    if (kind === 1) batch.push({ type: 'put', key, value })
    else if (kind === 2) batch.push({ type: 'delete', key })
    else if (kind === 3) batch.push({ type: 'deleteRange', from: key, to: value })
    else throw new Error(`there is no operation of kind ${kind}`)
  }
  return batch
}
