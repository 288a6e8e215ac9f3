/**
 * Counts the requests of tiered partitions to the store and to the controller.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { bytesFrom } from '../../../test/support/checkers/replica-contents.ts'
import { TierFixture } from '../../../test/support/fixtures/tier-fixture.ts'
import { casesByEffort } from '../../../test/support/harness/effort.ts'
import { buildBatch } from '../../protocol/record.ts'
import { batchPositions } from '../../protocol/record-batch.ts'
import { joinSpans, spansOf } from '../format/manifest.ts'
import { ManifestBuilder } from '../format/manifest-builder.ts'

const NO_SNAPSHOTS = { settings: { 'loggerhead.remote.snapshot.interval.ms': 0 } }
const DEFAULT_DELAY = { settings: { 'loggerhead.remote.delete.delay.ms': 3_600_000 } }
const PARTITIONS = casesByEffort({ quick: 300, ci: 2_000, long: 10_000 })
const PIECE_BYTES = 32 << 20

/** Lets the topic have a history of full pieces. Only their lines in the manifest exist. */
async function inventHistory(fixture: TierFixture, pieces: number): Promise<void> {
  const { client, brokers } = fixture.cluster
  const partition = fixture.leader('t')
  const { tier, topicId, replica } = partition
  const archive = brokers.get(1)!.tiering.running!.tiers.archiveOf(partition)
  const draft = new ManifestBuilder(archive, undefined, '1-0000000000000000', () => client.clock.wall())
  const times = {
    largestTimestamp: client.clock.wall(),
    retainedFromMs: client.clock.wall(),
    oldestPartMs: client.clock.wall(),
  }
  for (let offset = 0; offset < pieces; offset++)
    draft.append({
      id: draft.id,
      startOffset: offset,
      endOffset: offset + 1,
      bytes: PIECE_BYTES,
      indexCrc: 0,
      ...times,
    })
  const manifest = await draft.write({
    clusterId: '',
    topic: 't',
    topicId,
    partition: 0,
    partitionCount: 1,
    configs: [],
    retention: [],
  })
  await tier!.propose(tier!.record, {
    ...tier!.record,
    ...joinSpans(spansOf(manifest)),
    version: 1,
    manifest: draft.id,
    epoch: -1,
  })
  await fixture.cluster.until(() => replica.log.startOffset === pieces)
}

/** Returns the requests of a leader that has just started, and then uploads one record. */
async function costOfRound(pieces: number) {
  const cost = { requests: [] as string[], bytes: 0 }
  await TierFixture.play(async fixture => {
    const { cluster, bucket } = fixture
    await fixture.createTopic('t')
    await inventHistory(fixture, pieces)
    await cluster.pause(1_000)
    await cluster.brokers.get(1)!.close()
    bucket.fault = ({ method, name }) => void (name.includes('/topics/') && cost.requests.push(method))
    bucket.afterChange = ({ name }) => {
      cost.bytes += bucket.objects.get(name)?.length ?? 0
    }
    await cluster.start(1)
    await fixture.produce('t', ['new'])
    await fixture.untilRemote('t')
  }, DEFAULT_DELAY)
  return cost
}

test('a round needs the same requests with 100 pieces and with 100,000, and one page more', async () => {
  const [small, large] = [await costOfRound(100), await costOfRound(100_000)]
  const withoutReads = ({ requests }: typeof small) => requests.filter(method => method !== 'get')
  expect(withoutReads(large)).toEqual(withoutReads(small))
  expect(large.requests.length).toBe(small.requests.length + 1)
  expect(large.bytes).toBeLessThan(100_000)
})

test('an idle partition needs neither the store nor the controller, except for rare listings', () =>
  TierFixture.play(async fixture => {
    const { cluster, bucket } = fixture
    await fixture.createTopic('t', { 'retention.ms': 1e12, 'retention.bytes': 1e12 }, 2)
    await fixture.produce('t', ['a'])
    await cluster.pause(20_000)
    const { log } = fixture.nodeOf(1).metadataLog.replica
    const [before, end] = [{ ...bucket.requests }, log.endOffset]
    await cluster.pause(60_000)
    expect(bucket.requests).toEqual(before)
    cluster.simulation.schedule.skip(86_400_000)
    await cluster.pause(60_000)
    expect([bucket.requests, log.endOffset]).toEqual([{ ...before, list: before.list + 4 }, end])
  }, NO_SNAPSHOTS))

test(`${PARTITIONS} partitions share the batches of the metadata log`, () =>
  TierFixture.play(
    async fixture => {
      const { cluster } = fixture
      await fixture.createTopic('t', {}, PARTITIONS)
      const { partitions, metadataLog } = fixture.nodeOf(1)
      const all = partitions.ofTopic('t')
      const from = metadataLog.replica.log.endOffset
      const timestamp = cluster.client.clock.wall()
      for (const one of all) one.append(buildBatch([{ key: null, value: 'a', timestamp }]), null)
      await cluster.until(() => all.every(({ tier }) => tier!.record.endOffset === 1), 120_000)
      const bytes = await bytesFrom(metadataLog.replica.log, from)
      expect([...batchPositions(bytes)].length).toBeLessThan(PARTITIONS / 40)
    },
    { settings: { ...DEFAULT_DELAY.settings, 'log.retention.check.interval.ms': 300_000 } },
  ))
