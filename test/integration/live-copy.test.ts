/**
 * Copies the data of a running broker with `cp`, `rsync` and `loggerhead backup`, as operators do. A broker
 * that starts with the copy must have every record that was acknowledged before the copy began.
 *
 * @module-tag system
 */
import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { FindCoordinator } from '../../src/protocol/messages/find-coordinator.ts'
import { OffsetCommit } from '../../src/protocol/messages/offset-commit.ts'
import { runCommand } from '../support/clients/command-line.ts'
import { NumberedLoad } from '../support/clients/numbered-load.ts'
import {
  createTopic,
  fetchAll,
  type LiveBroker,
  produce,
  startLiveBroker,
  temporaryFolder,
} from '../support/fixtures/live-broker.ts'

const call = promisify(execFile)
/**
 * The exit code with which each program reports that files have disappeared during the copy. The tests accept
 * this exit code, because a running broker deletes files.
 */
const VANISHED = { cp: 1, rsync: 24 }
const PARTITIONS = 4

async function copyLive(program: keyof typeof VANISHED, args: readonly string[]): Promise<void> {
  await call(program, args).catch(error => {
    if (error.code !== VANISHED[program]) throw error
  })
}

async function commit({ client }: LiveBroker, committedOffset: number): Promise<void> {
  await client.request(FindCoordinator, 3, { key: 'readers', keyType: 0 }) // creates __consumer_offsets
  const partitions = [{ partitionIndex: 0, committedOffset, committedLeaderEpoch: -1, committedMetadata: '' }]
  const { topics } = await client.request(OffsetCommit, 7, {
    groupId: 'readers',
    generationIdOrMemberEpoch: -1,
    memberId: '',
    topics: [{ name: 'events', partitions }],
  })
  expect(topics[0]?.partitions[0]?.errorCode).toBe(0)
}

/**
 * Copies the folders of a broker under load by calling `copy`. Then starts another broker with the copied
 * folders, and checks its records.
 */
async function compareCopy(copy: (from: readonly string[], to: string) => Promise<string[]>): Promise<void> {
  const folder = await temporaryFolder()
  const from = [`${folder}/a`, `${folder}/b`]
  const original = await startLiveBroker({ dataDir: from.join(',') })
  const configs = { 'segment.bytes': String(1 << 20), 'retention.ms': '-1' }
  await createTopic(original.client, 'events', { partitions: PARTITIONS, configs })
  const load = new NumberedLoad(original, 'events', PARTITIONS)
  await load.until(2_000)
  await commit(original, 1_234)
  const promised = [...load.acked]
  const copied = await copy(from, `${folder}/copy`)
  await load.until(promised[0]! + 100)
  await load.stop()

  const restored = await startLiveBroker({ dataDir: copied.join(',') })
  for (const [partition, count] of promised.entries()) {
    // The last record is the marker with which the offsets have jumped.
    const values = (await fetchAll(restored.client, 'events', 0, partition)).slice(0, -1)
    expect(values.length).toBeGreaterThanOrEqual(count)
    expect(values.length).toBeLessThanOrEqual(load.acked[partition]!)
    expect(values.findIndex((value, i) => !value.startsWith(`${i} `))).toBe(-1)
  }
  expect((await restored.broker.group('readers'))?.offsets).toMatchObject([{ partition: 0, offset: 1_234 }])
  expect((await produce(restored.client, 'events', ['new'])).errorCode).toBe(0)
}

test('opens a copy of a running broker made by cp', () =>
  compareCopy(async (from, to) => {
    const copied = from.map((_, i) => `${to}-${i}`)
    for (const [i, path] of from.entries()) await copyLive('cp', ['-a', path, copied[i]!])
    return copied
  }))

test.skipIf(!existsSync('/usr/bin/rsync'))(
  'opens a copy of a running broker made by rsync in two rounds',
  () =>
    compareCopy(async (from, to) => {
      for (const _ of ['first', 'second']) await copyLive('rsync', ['-a', '--delete', ...from, to])
      return [`${to}/a`, `${to}/b`]
    }),
)

test('opens a backup of a running broker', () =>
  compareCopy(async (from, to) => {
    const { code, lines } = await runCommand(['backup', to, '--data', from.join(',')])
    expect(code).toBe(0)
    expect(lines[0]).toMatch(/with every record acknowledged before/)
    return [`${to}/1`, `${to}/2`]
  }))
