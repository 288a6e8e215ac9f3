/** Prints the entries of an embedded store, one in each line, for `loggerhead dump`. Does not change it. */

import type { Clock } from '../../base/clock.ts'
import type { Disk } from '../../base/disk.ts'
import { type DumpLine, dumpLine } from '../../base/dump-line.ts'
import { pairJson } from '../../client/records/record-json.ts'
import { openStoreIn, RAW } from '../../store/open.ts'
import { printableBytes } from './log-dump.ts'

export async function* describeStore(place: {
  disk: Disk
  clock: Clock
  folder: string
}): AsyncGenerator<DumpLine> {
  const store = await openStoreIn(place, RAW, { readOnly: true })
  try {
    for await (const [key, value] of store.entries()) {
      yield dumpLine('entry', pairJson({ key, value }), `${printableBytes(key)}: ${printableBytes(value)}`)
    }
  } finally {
    await store.close()
  }
}
