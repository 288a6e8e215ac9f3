/**
 * Makes the topic of a mirror equal to its prefix at one revision, whatever the topic had before. It writes a
 * tombstone for each key of the topic that the store lacks, and then all keys of the store.
 *
 * Invariant: the memory is bounded. The time grows with the keys of the prefix and the records of the topic.
 */

import { onAbort } from '../../../base/connection-fault.ts'
import type { SchedulingGroup } from '../../../base/scheduling/scheduling-group.ts'
import { isInSpan, type KvSpan, keyNameOf, restOf } from '../../../kv/mvcc/keys.ts'
import type { KeyVersion } from '../../../kv/mvcc/view.ts'
import type { KvStore } from '../../../kv/server/kv-store.ts'
import type { MirrorTarget } from './mirror-target.ts'

/** The memory for keys of the topic. Beyond it, a key that has a tombstone already may get a second one. */
const KEYS_BYTES_MAX = 16 << 20
const KEY_OVERHEAD_BYTES = 100
const PAGE_BYTES = 256 << 10
/** The number of keys that are looked up at the same time. */
const LOOKUPS = 32

export interface PrefixCopyOptions {
  readonly store: KvStore
  readonly span: KvSpan
  readonly revision: number
  readonly target: MirrorTarget
  readonly budget: SchedulingGroup
  readonly signal: AbortSignal
  /** Throws if the mirror must not go on. */
  check(): void
}

/**
 * Writes the records, which the caller commits, and returns whether the topic had any of the prefix before.
 * Throws COMPACTED if the store forgets the revision.
 */
export async function copyPrefix(task: PrefixCopyOptions): Promise<boolean> {
  const hadRecords = await deleteVanished(task)
  for (let rest = task.span, page = await readPage(task, rest); page.length > 0;) {
    task.check()
    for (const version of page) {
      await task.target.put(version)
      await task.budget.pause()
    }
    rest = restOf(rest, page.at(-1)!.key, false)
    page = await readPage(task, rest)
  }
  return hadRecords
}

/** Reads the first keys of a span. A view stays open only briefly, so a slow topic pins no snapshot. */
function readPage({ store, revision }: PrefixCopyOptions, span: KvSpan): Promise<KeyVersion[]> {
  return store.read(revision, async view => {
    const page: KeyVersion[] = []
    let bytes = 0
    for await (const versions of view.scan(span)) {
      page.push(...versions)
      for (const { key, value } of versions) bytes += key.length + value.length + KEY_OVERHEAD_BYTES
      if (bytes >= PAGE_BYTES) break
    }
    return page
  })
}

async function deleteVanished(task: PrefixCopyOptions): Promise<boolean> {
  /** The keys whose last record has a value, each as its partition, a space and its name. */
  const live = new Set<string>()
  let bytes = 0
  let hadRecords = false
  const reader = await task.target.read()
  const stop = () => reader.stop()
  const stopListening = onAbort(task.signal, stop)
  try {
    for await (const { partition, records } of reader.batches()) {
      for (const { key, value } of records) {
        if (!key || !isInSpan(key, task.span)) continue
        hadRecords = true
        const [entry, before] = [`${partition} ${keyNameOf(key)}`, live.size]
        if (value) live.add(entry)
        else live.delete(entry)
        bytes += (live.size - before) * (key.length + KEY_OVERHEAD_BYTES)
      }
      await task.budget.pause()
      if (bytes < KEYS_BYTES_MAX) continue
      await deleteUnlessStored(task, live)
      live.clear()
      bytes = 0
    }
  } finally {
    stopListening()
  }
  task.check()
  await deleteUnlessStored(task, live)
  return hadRecords
}

async function deleteUnlessStored(task: PrefixCopyOptions, live: ReadonlySet<string>): Promise<void> {
  const { store, revision, target } = task
  const entries = [...live]
  for (let at = 0; at < entries.length; at += LOOKUPS) {
    const some = entries.slice(at, at + LOOKUPS).map(entry => ({
      partition: Number.parseInt(entry, 10),
      key: Buffer.from(entry.slice(entry.indexOf(' ') + 1), 'latin1'),
    }))
    const found = await store.read(revision, view => Promise.all(some.map(({ key }) => view.get(key))))
    task.check()
    for (const [index, { key, partition }] of some.entries())
      if (!found[index] || partition !== target.partitionOf(key))
        await target.delete(key, revision, partition)
    await task.budget.pause()
  }
}
