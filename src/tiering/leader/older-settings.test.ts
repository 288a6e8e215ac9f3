/** @module-tag system */
import { expect, test } from 'vitest'
import { backUpHost, restoreHost } from '../../../test/support/fixtures/simulated-restore.ts'
import { runAlterCommand, TierFixture } from '../../../test/support/fixtures/tier-fixture.ts'
import { alterConfigs } from '../../client/admin/configs.ts'
import { buildBatch } from '../../protocol/record.ts'
import { formatManifest, parseManifest } from '../format/manifest.ts'
import { idOfManifest } from '../format/names.ts'

/** Makes a backup, lets the original go on, and replaces it with the backup. */
async function restoreAfter({ cluster }: TierFixture, original: () => Promise<unknown>): Promise<void> {
  const backup = await backUpHost(cluster.hosts.get(1)!, ['/data'])
  await original()
  await restoreHost(cluster.hosts.get(1)!, backup)
  await cluster.start(1)
  await cluster.pause(3_000)
}

/** Expects a refusal that asks for `options`, and all records once they are set. Returns the outcome. */
async function expectKeptWith(fixture: TierFixture, options: string): Promise<string> {
  const [refusal] = await fixture.adopt()
  expect(refusal).toMatch(new RegExp(`^refused: .*: loggerhead topic alter t ${options}$`))
  await fixture.cluster.pause(3_000)
  await runAlterCommand(fixture.cluster.client, refusal!)
  const outcomes = await fixture.adopt()
  expect(outcomes).toEqual([expect.not.stringContaining('refused')])
  await fixture.cluster.pause(10_000)
  expect(await fixture.consume('t')).toEqual(['a1', 'a2'])
  return outcomes[0]!
}

const inherit = ({ cluster }: TierFixture, name: string) =>
  alterConfigs(cluster.client, { type: 'topic', name: 't' }, [{ operation: 'delete', name, value: null }])
const setDefault = ({ cluster }: TierFixture, name: string, value: string) =>
  alterConfigs(cluster.client, { type: 'broker', name: '' }, [{ operation: 'set', name, value }])

test.each([
  ['retention.ms', 1_000, -1, {}],
  ['retention.ms', 1_000, '9223372036854775807', {}],
  ['retention.bytes', 1, 1_000_000, {}],
  ['cleanup.policy', 'compact', 'delete', {}],
  ['min.compaction.lag.ms', 0, 3_600_000, { 'cleanup.policy': 'compact' }],
  ['remote.storage.enable', false, true, {}],
])('a backup with %s=%s adopts only with the later value %s', (name, before, after, others) =>
  TierFixture.play(async fixture => {
    await fixture.createTopic('t', { ...others, [name]: before })
    await restoreAfter(fixture, async () => {
      await fixture.alter('t', { [name]: after })
      await fixture.upload('t', 'a1', 'a2')
    })
    await expectKeptWith(fixture, `--set ${name}=${after}`)
  }),
)

test('the advice does not repeat a change of policy that has let compacted records expire', () =>
  TierFixture.play(async fixture => {
    const settings = {
      'cleanup.policy': 'compact',
      'min.compaction.lag.ms': 3_600_000,
      'retention.ms': 1_000,
    }
    await fixture.createTopic('t', settings)
    await fixture.upload('t', 'a1', 'a2')
    await restoreAfter(fixture, async () => {
      await fixture.alter('t', { 'cleanup.policy': 'delete' })
      await fixture.cluster.pause(2_000)
      expect(await fixture.consume('t')).toEqual([])
    })
    await expectKeptWith(fixture, '--set cleanup.policy=delete --set retention.ms=-1')
  }))

/** Restores a backup that has `a1` on its disk, after the original has compacted it away. */
async function restoreAfterCompaction(
  fixture: TierFixture,
  retentionMs: number,
  waitMs: number,
): Promise<void> {
  await fixture.createTopic('t', { 'retention.ms': retentionMs, 'min.cleanable.dirty.ratio': 0 })
  const batch = buildBatch([{ key: 'a', value: 'a1', timestamp: fixture.cluster.client.clock.wall() }])
  await (await fixture.leader('t').append(batch, null)).done
  await restoreAfter(fixture, async () => {
    await fixture.upload('t', 'a2')
    await fixture.alter('t', { 'cleanup.policy': 'compact' })
    await fixture.cluster.pause(waitMs)
    expect(await fixture.consume('t')).toEqual(['a2'])
  })
}

test('a compaction that was turned on after the backup is undone during the delay', () =>
  TierFixture.play(async fixture => {
    await restoreAfterCompaction(fixture, 3_600_000, 2_000)
    await expectKeptWith(fixture, '--set retention.ms=-1')
  }))

test('after the delay, only force gives up the last copy of a record that the original has compacted', () =>
  TierFixture.play(async fixture => {
    await restoreAfterCompaction(fixture, -1, 20_000)
    expect(await fixture.adopt()).toEqual([expect.stringMatching(/^refused: .*offsets 0 to 0/)])
    expect(await fixture.consume('t')).toEqual(['a1'])
    expect(await fixture.adopt({ isForced: true })).toEqual([expect.stringContaining('lost: ')])
    await fixture.cluster.pause(10_000)
    expect(await fixture.consume('t')).toEqual(['a2'])
  }))

test.each(['delete', 'compact'])(
  "the original's compaction does not hide what a plain copy with cleanup.policy=%s has written",
  policy =>
    TierFixture.play(async fixture => {
      await fixture.createTopic('t', { 'min.cleanable.dirty.ratio': 0, 'cleanup.policy': policy })
      await fixture.upload('t', 'x1')
      await fixture.cluster.pause(20_000)
      const original = await fixture.swapDisk(fixture.cloneDisk())
      const batch = buildBatch([{ key: 'm', value: 'mine', timestamp: fixture.cluster.client.clock.wall() }])
      await (await fixture.leader('t').append(batch, null)).done
      const copy = await fixture.swapDisk(original)
      await fixture.upload('t', 'a1', 'a2')
      await fixture.alter('t', { 'cleanup.policy': 'compact' })
      await fixture.cluster.pause(20_000)
      await fixture.swapDisk(copy)
      for (const _ of ['first', 'second'])
        expect(await fixture.adopt()).toEqual([expect.stringMatching(/^refused: .*different records/)])
      expect(await fixture.consume('t', 1)).toEqual(['mine'])
      expect(await fixture.adopt({ isForced: true })).toEqual([expect.not.stringContaining('refused')])
    }),
)

test('a default that was raised after the last upload counts, even against force', () =>
  TierFixture.play(async fixture => {
    await setDefault(fixture, 'log.retention.ms', '15000')
    await fixture.createTopic('t')
    await inherit(fixture, 'retention.ms')
    await fixture.upload('t', 'a1', 'a2')
    await restoreAfter(fixture, async () => {
      await setDefault(fixture, 'log.retention.ms', '-1')
      await fixture.cluster.pause(1_000)
    })
    expect(await fixture.adopt({ isForced: true })).toEqual([expect.stringContaining('refused')])
    await expectKeptWith(fixture, '--set retention.ms=-1')
  }))

test('the manifests of earlier versions tell of changed and of removed settings', () =>
  TierFixture.play(async fixture => {
    const { objects } = fixture.bucket
    await fixture.createTopic('t', { 'retention.ms': 1_000, 'retention.bytes': 1 })
    await restoreAfter(fixture, async () => {
      await fixture.alter('t', { 'retention.ms': 3_600_000 })
      await inherit(fixture, 'retention.bytes')
      await fixture.upload('t', 'a1', 'a2')
      for (const [name, bytes] of objects)
        if (idOfManifest(name.replace(/.*\/0\//, '')))
          objects.set(name, formatManifest({ ...parseManifest(bytes, name), retention: [] }))
    })
    expect((await fixture.markedManifest('t'))!.retention).toEqual([])
    const outcome = await expectKeptWith(fixture, '--set retention.ms=3600000 --set retention.bytes=-1')
    expect(outcome).toContain('did not store the retention settings')
  }))

test('settings that keep more, and tiering that the original has ended again, need no change', () =>
  TierFixture.play(async fixture => {
    await fixture.createTopic('t')
    await fixture.createTopic('plain', { 'remote.storage.enable': false })
    await restoreAfter(fixture, async () => {
      await fixture.alter('t', { 'retention.ms': 3_600_000, 'delete.retention.ms': 2 ** 40 })
      await fixture.upload('t', 'a1')
      await fixture.alter('plain', { 'remote.storage.enable': true })
      await fixture.upload('plain', 'a1')
      await fixture.alter('plain', { 'remote.storage.enable': false, 'remote.log.delete.on.disable': true })
      await fixture.cluster.pause(2_000)
    })
    expect(await fixture.adopt()).toEqual([
      'the bucket ends at offset 1',
      expect.stringMatching(/^left out: .*remote restore \S+ --undelete/),
    ])
  }))

test('force leaves a topic that was tiered later in the bucket, where a later adoption finds it', () =>
  TierFixture.play(async fixture => {
    await fixture.createTopic('t', { 'remote.storage.enable': false })
    await restoreAfter(fixture, async () => {
      await fixture.alter('t', { 'remote.storage.enable': true })
      await fixture.upload('t', 'a1', 'a2')
    })
    expect(await fixture.adopt({ isForced: true })).toEqual([expect.stringMatching(/^left out: /)])
    await fixture.cluster.pause(20_000)
    await expectKeptWith(fixture, '--set remote.storage.enable=true')
  }))
