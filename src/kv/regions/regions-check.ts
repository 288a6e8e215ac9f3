/**
 * Checks the regions that a stopped broker has: the entries of each, and that it owns the keys which the map
 * says. After a forced recovery, a span can have two owners, or none.
 */
import { regionPrefixOf } from '../../storage/directory/engine-folder.ts'
import { prefixedEngine } from '../../storage/engine/prefixed-engine.ts'
import type { KeyValueEngine } from '../../storage/engine.ts'
import { firstEntries } from '../machine/history.ts'
import { checkKv, type KvSummary } from '../machine/kv-check.ts'
import { RegionMap, ROOT_REGION } from '../machine/region-map.ts'
import { MAP_KEY } from '../mvcc/keys.ts'
import { findMismatch } from './region-operations.ts'

export interface RegionSummary {
  readonly id: number
  readonly keys: number
  readonly revision: number
}

/** `others` is the engine that the regions besides the root share. Calls `report` for each problem. */
export async function checkRegions(
  root: KeyValueEngine,
  ofRoot: KvSummary,
  others: KeyValueEngine | undefined,
  report: (problem: string) => void,
): Promise<RegionSummary[]> {
  const { pieces } = RegionMap.decode(await root.get(MAP_KEY))
  const summaries: RegionSummary[] = []
  const add = (id: number, { keys, revision, shard }: KvSummary) => {
    const owned = shard?.generation === ofRoot.shard!.generation ? shard.owned : undefined
    const mismatch = findMismatch(owned, pieces.find(({ region }) => region === id)?.span)
    if (mismatch) report(`region ${id}: ${mismatch}`)
    if (owned) summaries.push({ id, keys, revision })
  }
  add(ROOT_REGION, ofRoot)
  for (let id = ROOT_REGION; others;) {
    const [entry] = await firstEntries(others, { from: regionPrefixOf(id + 1), to: Buffer.of(0xff) }, 1, true)
    if (!entry) break
    id = entry.key.readUInt32BE(0)
    const summary = await checkKv(prefixedEngine(others, regionPrefixOf(id)), text =>
      report(`region ${id}: ${text}`),
    )
    if (summary) add(id, summary)
  }
  return summaries
}
