/** Finds the tiered topics of a data folder, so that commands can say what the folder does not have. */
import type { Disk } from '../base/disk.ts'
import { ConfigResourceCode } from '../cluster/metadata/metadata-image.ts'
import { decodeMetadataChange } from '../cluster/metadata/metadata-records.ts'
import { isTiered } from '../cluster/metadata/tier-table.ts'
import { recordsInLog } from './dump/log-dump.ts'

/** Returns the names. They serve only for advice, so metadata that cannot be read ends the search. */
export async function tieredTopicsIn(disk: Disk, roots: readonly string[]): Promise<string[]> {
  const names = new Set<string>()
  const readLog = async (folder: string) => {
    for await (const records of recordsInLog(disk, folder))
      for (const { key, value } of records) {
        const change = decodeMetadataChange(key!, value)
        if (change.type !== 'config' || change.resourceType !== ConfigResourceCode.TOPIC) continue
        if (change.value && isTiered(change.value)) names.add(change.resourceName)
        else names.delete(change.resourceName)
      }
  }
  for (const root of roots) await readLog(`${root}/__cluster_metadata-0`).catch(() => {})
  return [...names].sort()
}
