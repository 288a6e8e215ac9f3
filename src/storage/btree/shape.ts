/** Describes the B+tree by a sample of the pages in memory. It loads no page, and keeps none in the pool. */
import type { BtreeLevel, BtreeShape } from '../engine-shape.ts'
import type { Btree } from './tree.ts'

/** Maximum number of pages that are looked at in each level. */
const SAMPLE_PAGES = 96

export function btreeShapeOf({ pool, freelist, limits: { pageBytes }, root }: Btree): BtreeShape {
  const top = pool.find(root)
  const levels: BtreeLevel[] = []
  let [sample, pages, isExact] = [top ? [top] : [], 1, true]
  while (sample.length > 0) {
    const fills = sample.map(({ freeBytes }) => Math.round(100 * (1 - freeBytes / pageBytes)) / 100)
    levels.push({ pages, isExact, fills })
    if (sample[0]!.isLeaf) break
    const children = sample.flatMap(page => Array.from({ length: page.count }, (_, at) => page.child(at)))
    isExact &&= sample.length === pages
    pages = Math.round((pages * children.length) / sample.length)
    const inMemory = children.flatMap(number => pool.find(number) ?? [])
    const stride = Math.ceil(inMemory.length / SAMPLE_PAGES)
    sample = inMemory.filter((_, at) => at % stride === 0)
  }
  const file = { pageBytes, pageCount: freelist.pageCount, freePages: freelist.freePages.count }
  return { kind: 'btree', ...file, depth: top ? top.level + 1 : null, levels }
}
