/** `loggerhead remote list`: shows the partitions in a store, as their newest manifests describe them. */
import type { Command } from 'commander'
import { forEachConcurrently } from '../../../base/semaphore.ts'
import { isUnreadable, newestManifest, type StoredPartition } from '../../../tiering/format/catalog.ts'
import { joinSpans, type RemoteManifest, spansOf } from '../../../tiering/format/manifest.ts'
import { printResult } from '../../output/results.ts'
import { bytesText, tableLines, timeText } from '../../output/table.ts'
import type { Terminal } from '../../terminal.ts'
import {
  chosenPartitions,
  type ObjectStoreFlags,
  withObjectStore,
  withObjectStoreFlags,
} from './object-store-flags.ts'

const CONCURRENT_READS = 16
const HEADINGS = ['TOPIC', 'ID', 'PARTITION', 'START', 'END', 'PIECES', 'SIZE', 'NEWEST RECORD']

export function registerList(remote: Command, terminal: Terminal): void {
  withObjectStoreFlags(
    remote.command('list').description('list the partitions in an object store, with offsets and sizes'),
  ).action((url: string | undefined, options: ObjectStoreFlags) =>
    withObjectStore({ terminal, options }, url, async store => {
      const rows = await describePartitions(await chosenPartitions(store, options))
      await printResult({ terminal, options }, rows, () =>
        rows.length === 0 ? [`${store.url} has no topics`] : tableLines(HEADINGS, rows.map(cellsOf)),
      )
      for (const { error } of rows) if (error) terminal.note(`${error}: see ${terminal.command} remote check`)
      if (rows.some(({ error }) => error)) terminal.exit(1)
    }),
  )
}

type Row = ReturnType<typeof rowOf>

/** Keeps only the rows, because the manifests of many partitions would not fit in memory. */
export async function describePartitions(partitions: readonly StoredPartition[]): Promise<Row[]> {
  const rows: Row[] = []
  await forEachConcurrently(CONCURRENT_READS, [...partitions.entries()], async ([at, stored]) => {
    try {
      rows[at] = rowOf(stored, await newestManifest(stored.archive))
    } catch (error) {
      if (!isUnreadable(error)) throw error
      rows[at] = rowOf(stored, undefined, error.message)
    }
  })
  return rows
}

function rowOf({ topic, partition }: StoredPartition, manifest: RemoteManifest | undefined, error?: string) {
  const whole = manifest && joinSpans(spansOf(manifest))
  return {
    topic: topic.name,
    topicId: topic.topicId,
    partition,
    clusterId: manifest?.clusterId ?? null,
    startOffset: manifest?.startOffset ?? null,
    endOffset: manifest?.endOffset ?? null,
    pieces: manifest?.pages.reduce((sum, { pieceCount }) => sum + pieceCount, manifest.pieces.length) ?? null,
    bytes: whole?.bytes ?? null,
    largestTimestamp: whole && whole.largestTimestamp >= 0 ? whole.largestTimestamp : null,
    writtenAtMs: manifest?.writtenAtMs ?? null,
    error: error ?? null,
  }
}

function cellsOf({
  topic,
  topicId,
  partition,
  startOffset,
  endOffset,
  pieces,
  bytes,
  largestTimestamp,
}: Row) {
  const size = bytes === null ? null : bytesText(bytes)
  return [topic, topicId, partition, startOffset, endOffset, pieces, size, timeText(largestTimestamp)]
}
