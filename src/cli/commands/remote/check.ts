/** `loggerhead remote check`: checks the objects of a store, and says what to do about each damaged one. */
import type { Command } from 'commander'
import { NodeClock } from '../../../base/node/node-clock.ts'
import type { ObjectStore } from '../../../base/objects/object-store.ts'
import type { StoredPartition } from '../../../tiering/format/catalog.ts'
import { checkRemotePartition, type RemoteFinding } from '../../../tiering/format/check.ts'
import { InputError } from '../../failure.ts'
import { ProgressLine } from '../../output/progress.ts'
import { printResult } from '../../output/results.ts'
import { bytesText, partitionName, partitionsText } from '../../output/table.ts'
import type { Terminal } from '../../terminal.ts'
import { describePartitions } from './list.ts'
import {
  chosenPartitions,
  type ObjectStoreFlags,
  withObjectStore,
  withObjectStoreFlags,
} from './object-store-flags.ts'

interface CheckOptions extends ObjectStoreFlags {
  quick?: boolean
}

export function registerCheck(remote: Command, terminal: Terminal): void {
  withObjectStoreFlags(
    remote.command('check').description('check an object store for corruption; exits with 1 if any is found'),
  )
    .option('--quick', 'compare only object names and sizes, without downloading them')
    .action((url: string | undefined, options: CheckOptions) =>
      withObjectStore({ terminal, options }, url, store => check(store, terminal, options)),
    )
}

async function check(store: ObjectStore, terminal: Terminal, options: CheckOptions): Promise<void> {
  const partitions = await chosenPartitions(store, options)
  // A wrong URL must not look like a healthy store.
  if (partitions.length === 0) throw new InputError(`${store.url} has no topics`)
  const total = (await describePartitions(partitions)).reduce((sum, { bytes }) => sum + (bytes ?? 0), 0)
  const progress = new ProgressLine(terminal, new NodeClock())
  let done = 0
  const onBytes = (bytes: number) => {
    done += bytes
    progress.show(() => ({ name: 'checking', done, total, amountText: bytesText }))
  }
  const findings: ReturnType<typeof describe>[] = []
  try {
    for (const stored of partitions)
      for (const found of await checkRemotePartition(stored.archive, {
        isQuick: options.quick === true,
        onBytes,
      }))
        findings.push(describe(stored, found, terminal.command))
  } finally {
    progress.end()
  }
  const bad = findings.filter(({ kind }) => kind !== 'note').length
  const verdict = bad === 0 ? 'no corruption' : `${bad} ${bad === 1 ? 'object' : 'objects'} cannot be read`
  await printResult({ terminal, options }, { partitions: partitions.length, bytes: done, findings }, () => [
    ...findings.flatMap(one => [
      `${one.kind}: ${partitionName(one)}: ${one.reason}`,
      ...(one.remedy ? [`  ${one.remedy}`] : []),
    ]),
    `${verdict} in ${store.url} (${partitionsText(partitions.length)}, ${bytesText(done)})`,
  ])
  if (bad > 0) terminal.exit(1)
}

function describe(stored: StoredPartition, finding: RemoteFinding, command: string) {
  const { name: topic, topicId } = stored.topic
  const { kind, reason, span } = finding
  const [startOffset, endOffset] = [span?.startOffset ?? null, span?.endOffset ?? null]
  const remedy = remedyOf(stored, finding, command)
  return { kind, topic, topicId, partition: stored.partition, startOffset, endOffset, reason, remedy }
}

function remedyOf({ topic, partition }: StoredPartition, { kind, span }: RemoteFinding, command: string) {
  if (kind === 'note') return null
  if (kind === 'unknown') return 'run the check with the same Loggerhead version as the brokers'
  const restore = 'restore the object from a copy or an older version of the bucket'
  if (!span) return `${restore}; or discard the partition's history: ${command} remote adopt --force`
  const trim = `${command} topic trim ${topic.name} -p ${partition} -o ${span.endOffset}`
  return (
    `it contains offsets ${span.startOffset} to ${span.endOffset - 1}: ${restore}; or delete them and all ` +
    `earlier records: ${trim}`
  )
}
