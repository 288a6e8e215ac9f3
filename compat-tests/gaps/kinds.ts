/**
 * Every kind of batch or gap that a broker creates, each in a topic of its own. Raft has none: terms and
 * voters take no offsets.
 */
import { join } from 'node:path'
import { backUp } from '../../src/backup/backup.ts'
import { adoptBucket } from '../../src/client/admin/adoption.ts'
import { type BatchOptions, buildBatch } from '../../src/protocol/record.ts'
import { batchBytesOf } from '../../src/protocol/record-batch.ts'
import { repairPartition } from '../../src/storage/directory/repair.ts'
import { until } from '../../test/support/harness/process.ts'
import { connectClient } from '../kafkajs/client.ts'
import type { Stage } from './stage.ts'

/** A script for `Stage.play`, or code. */
type Step = string | ((stage: Stage, topic: string) => Promise<unknown>)

export interface Kind {
  readonly settings?: Record<string, string>
  /** The steps before a backup, and those between the backup and its restore. */
  readonly beforeBackup?: readonly Step[]
  readonly afterBackup?: readonly Step[]
  readonly steps?: readonly Step[]
  /** The steps for when all clients have reached the end. */
  readonly atEnd?: readonly Step[]
  /** The values in the topic. Those that begin with `x` are aborted. */
  readonly values: string
}

const COMPACTED = { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '0' }
const TIERED = { 'remote.storage.enable': 'true', 'retention.ms': '-1', 'local.retention.ms': '1' }
const times = (count: number, text: string) => Array(count).fill(text).join(' ')

export const kinds: Readonly<Record<string, Kind>> = {
  markers: { steps: ['1:a 1:commit 1:x 1:abort 1:b 1:commit'], values: 'a x b' },
  'run-of-markers': { steps: [`a ${times(6, '1:commit 2:abort')} b`], values: 'a b' },
  'run-of-aborted': { steps: [`a ${times(6, '1:x')} roll 1:x 1:abort`], values: `a ${times(7, 'x')}` },
  'repeated-aborts': { steps: ['1:x 1:abort 1:a 1:commit 1:x 1:abort'], values: 'x a x' },
  'empty-abort': { steps: ['1:x 1:abort 1:a 1:commit 1:abort'], values: 'x a' },
  'overlapping-aborts': {
    steps: ['1:x 2:x a 2:x 1:x b roll 2:abort 2:c 1:abort 2:commit'],
    values: 'x x a x x b c',
  },
  'deleted-inside-batch': { steps: ['a,b,c d', deleteBefore(2)], values: 'c d' },
  'deleted-inside-aborted': { steps: ['1:x,x,x a 1:abort', deleteBefore(2)], values: 'x a' },
  'compacted-gaps': {
    settings: COMPACTED,
    steps: ['a1 b1 a2 a3,c1,a4,a5 a6 roll d1 compact'],
    values: 'b1 c1 a6 d1',
  },
  'compacted-empty-batches': {
    settings: COMPACTED,
    steps: ['1:a1 2:a2 3:a3 1:commit 2:commit 3:commit a4 roll b1 compact'],
    values: 'a4 b1',
  },
  'compacted-aborts': {
    settings: COMPACTED,
    steps: ['1:x 2:x 2:abort 2:a 1:abort 2:commit roll b compact'],
    values: 'a b',
  },
  'compacted-to-end': { settings: COMPACTED, steps: ['a', appendEmpty(), 'roll compact'], values: 'a' },
  'compacted-to-stable-offset': {
    settings: COMPACTED,
    steps: ['a', appendEmpty(), 'roll', leaveTransactionOpen, 'compact'],
    atEnd: [abortTransaction],
    values: 'a x',
  },
  // A follower appends these for what its leader has compacted, and a copied folder for what it lacks.
  fillers: { steps: [appendEmpty(), 'a', appendEmpty(), appendEmpty(), 'b', appendEmpty()], values: 'a b' },
  // The cleaner of Apache Kafka leaves these, so an imported folder has them.
  'emptied-marker': { steps: ['a', appendEmpty({ lastOffset: 0, isControl: true })], values: 'a' },
  'tiered-placeholders': {
    settings: { ...TIERED, ...COMPACTED },
    steps: ['a1 upload a2 upload a3 upload', untilBucketIsCompacted],
    values: 'a3',
  },
  'tiered-aborts': {
    settings: TIERED,
    steps: ['1:x a roll 1:x roll 1:abort upload 1:b 1:commit upload'],
    values: 'x a x b',
  },
  'jump-at-start': { beforeBackup: [], steps: ['a'], values: 'a' },
  'jump-at-end': { beforeBackup: ['a'], afterBackup: ['lost'], values: 'a' },
  'jump-in-transaction': { beforeBackup: ['a', leaveTransactionOpen], steps: ['b'], values: 'a x b' },
  adopted: {
    settings: TIERED,
    beforeBackup: ['a upload'],
    afterBackup: ['b upload'],
    steps: ['c upload'],
    values: 'a b c',
  },
  repaired: { steps: ['a lost lost', cutAfterFirstBatch, 'b'], values: 'a b' },
}

/** Creates the topics of all kinds. */
export async function createKinds(stage: Stage): Promise<void> {
  const created = new Set<string>()
  const play = async (phase: 'beforeBackup' | 'afterBackup' | 'steps') => {
    for (const [topic, { settings, [phase]: steps }] of Object.entries(kinds)) {
      if (!steps) continue
      if (!created.has(topic)) await stage.create(topic, settings)
      created.add(topic)
      await playSteps(stage, topic, steps)
    }
  }
  await play('beforeBackup')
  const folders = { from: [stage.dataDir], to: join(stage.folder, 'backup') }
  const { directories } = await backUp({ ...stage.world, ...folders, onBytes() {}, onCheck() {} })
  await play('afterBackup')
  await stage.broker.close()
  stage.dataDir = directories[0]!
  await stage.start()
  await stage.withClient(client => adoptBucket(client, { isForced: false }))
  await play('steps')
}

export async function playSteps(stage: Stage, topic: string, steps: readonly Step[]): Promise<void> {
  for (const step of steps) await (typeof step === 'string' ? stage.play(topic, step) : step(stage, topic))
}

function deleteBefore(offset: number): Step {
  return (stage, topic) => stage.partition(topic).deleteRecordsBefore(offset)
}

function appendEmpty(options: BatchOptions = { lastOffset: 99 }): Step {
  return (stage, topic) => stage.partition(topic).appendOwn(buildBatch([], options))
}

async function untilBucketIsCompacted(stage: Stage, topic: string): Promise<void> {
  const partition = stage.partition(topic)
  const archive = stage.broker.tiering.running!.tiers.archiveOf(partition)
  await until(`${topic} is compacted`, async () => {
    const { cleanedTo } = await archive.manifest(partition.tier!.record.manifest)
    return cleanedTo === partition.highWatermark
  })
}

async function leaveTransactionOpen(stage: Stage, topic: string): Promise<void> {
  const producer = connectClient(stage.address).producer({
    transactionalId: topic,
    transactionTimeout: 900_000,
  })
  await producer.connect()
  await (await producer.transaction()).send({ topic, messages: [{ key: 'x', value: 'x' }] })
  await producer.disconnect()
}

/** A new producer with the same id aborts what the last one has left open. */
async function abortTransaction(stage: Stage, topic: string): Promise<void> {
  const producer = connectClient(stage.address).producer({ transactionalId: topic })
  await producer.connect()
  await producer.transaction()
  await producer.disconnect()
}

/** Restarts the broker, which also leaves the cache of the bucket cold. */
async function cutAfterFirstBatch(stage: Stage, topic: string): Promise<void> {
  const { parts } = await stage.partition(topic).read(0, 1, 0, true)
  const cutAt = { segment: 0, position: batchBytesOf(parts[0]!, 0) }
  await stage.broker.close()
  await repairPartition({ ...stage.world, root: stage.dataDir, folder: `${topic}-0`, cutAt })
  await stage.start()
}
