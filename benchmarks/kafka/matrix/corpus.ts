/** Generates the events that every client sends: orders in JSON, which compress like real ones. */
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'

/** So much that no batch has an event twice. */
const CORPUS_BYTES = 14e6
const ITEM_BYTES = 89

/** Returns the path of a file that has the members of one event, without its braces, in each line. */
export function ensureCorpus(folder: string, eventBytes: number): string {
  const path = join(folder, `events-${eventBytes}`)
  if (existsSync(path)) return path
  const random = new SeededRandom(1)
  const item = () => ({
    sku: `SKU-${random.below(1e5)}`,
    quantity: 1 + random.below(9),
    unitPrice: random.below(1e4) / 100,
    warehouse: `eu-central-${random.below(4)}`,
    gift: false,
  })
  const order = () => ({
    id: random.bytes(8).toString('hex'),
    type: 'order.placed',
    customer: random.below(1e6),
    currency: 'EUR',
    items: Array.from({ length: Math.round(eventBytes / ITEM_BYTES) - 5 + random.below(8) }, item),
  })
  const lines = Array.from({ length: CORPUS_BYTES / eventBytes }, () => JSON.stringify(order()).slice(1, -1))
  writeFileSync(path, lines.join('\n'))
  return path
}
