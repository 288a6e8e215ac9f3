/** @module-tag system */
import { expect, test } from 'vitest'
import { backUpHost, restoreHost } from '../../../test/support/fixtures/simulated-restore.ts'
import { runAlterCommand, TierScene } from '../../../test/support/fixtures/tier-fixture.ts'
import { alterConfigs } from '../../client/admin/configs.ts'
import { buildBatch } from '../../protocol/record.ts'
import { formatManifest, parseManifest } from '../format/manifest.ts'
import { idOfManifest } from '../format/names.ts'

/** Makes a backup, lets the original go on, and replaces it with the backup. */
async function restoreAfter({ cluster }: TierScene, original: () => Promise<unknown>): Promise<void> {
  const backup = await backUpHost(cluster.hosts.get(1)!, ['/data'])
  await original()
  await restoreHost(cluster.hosts.get(1)!, backup)
  await cluster.start(1)
  await cluster.pause(3_000)
}

/** Expects a refusal that asks for `options`, and all records once they are set. Returns the outcome. */
async function expectKeptWith(scene: TierScene, options: string): Promise<string> {
  const [refusal] = await scene.adopt()
  expect(refusal).toMatch(new RegExp(`^refused: .*: loggerhead topic alter t ${options}$`))
  await scene.cluster.pause(3_000)
  await runAlterCommand(scene.cluster.client, refusal!)
  const outcomes = await scene.adopt()
  expect(outcomes).toEqual([expect.not.stringContaining('refused')])
  await scene.cluster.pause(10_000)
  expect(await scene.consume('t')).toEqual(['a1', 'a2'])
  return outcomes[0]!
}

const inherit = ({ cluster }: TierScene, name: string) =>
  alterConfigs(cluster.client, { type: 'topic', name: 't' }, [{ operation: 'delete', name, value: null }])
const setDefault = ({ cluster }: TierScene, name: string, value: string) =>
  alterConfigs(cluster.client, { type: 'broker', name: '' }, [{ operation: 'set', name, value }])

test.each([
  ['retention.ms', 1_000, -1, {}],
  ['retention.ms', 1_000, '9223372036854775807', {}],
  ['retention.bytes', 1, 1_000_000, {}],
  ['cleanup.policy', 'compact', 'delete', {}],
  ['min.compaction.lag.ms', 0, 3_600_000, { 'cleanup.policy': 'compact' }],
  ['remote.storage.enable', false, true, {}],
])('a backup with %s=%s adopts only with the later value %s', (name, before, after, others) =>
  TierScene.play(async scene => {
    await scene.createTopic('t', { ...others, [name]: before })
    await restoreAfter(scene, async () => {
      await scene.alter('t', { [name]: after })
      await scene.upload('t', 'a1', 'a2')
    })
    await expectKeptWith(scene, `--set ${name}=${after}`)
  }),
)

test('the advice does not repeat a change of policy that has let compacted records expire', () =>
  TierScene.play(async scene => {
    const settings = {
      'cleanup.policy': 'compact',
      'min.compaction.lag.ms': 3_600_000,
      'retention.ms': 1_000,
    }
    await scene.createTopic('t', settings)
    await scene.upload('t', 'a1', 'a2')
    await restoreAfter(scene, async () => {
      await scene.alter('t', { 'cleanup.policy': 'delete' })
      await scene.cluster.pause(2_000)
      expect(await scene.consume('t')).toEqual([])
    })
    await expectKeptWith(scene, '--set cleanup.policy=delete --set retention.ms=-1')
  }))

/** Restores a backup that has `a1` on its disk, after the original has compacted it away. */
async function restoreAfterCompaction(scene: TierScene, retentionMs: number, waitMs: number): Promise<void> {
  await scene.createTopic('t', { 'retention.ms': retentionMs, 'min.cleanable.dirty.ratio': 0 })
  const batch = buildBatch([{ key: 'a', value: 'a1', timestamp: scene.cluster.client.clock.wall() }])
  await (await scene.leader('t').append(batch, null)).done
  await restoreAfter(scene, async () => {
    await scene.upload('t', 'a2')
    await scene.alter('t', { 'cleanup.policy': 'compact' })
    await scene.cluster.pause(waitMs)
    expect(await scene.consume('t')).toEqual(['a2'])
  })
}

test('a compaction that was turned on after the backup is undone during the delay', () =>
  TierScene.play(async scene => {
    await restoreAfterCompaction(scene, 3_600_000, 2_000)
    await expectKeptWith(scene, '--set retention.ms=-1')
  }))

test('after the delay, only force gives up the last copy of a record that the original has compacted', () =>
  TierScene.play(async scene => {
    await restoreAfterCompaction(scene, -1, 20_000)
    expect(await scene.adopt()).toEqual([expect.stringMatching(/^refused: .*offsets 0 to 0/)])
    expect(await scene.consume('t')).toEqual(['a1'])
    expect(await scene.adopt({ isForced: true })).toEqual([expect.stringContaining('given up')])
    await scene.cluster.pause(10_000)
    expect(await scene.consume('t')).toEqual(['a2'])
  }))

test.each(['delete', 'compact'])(
  "the original's compaction does not hide what a plain copy with cleanup.policy=%s has written",
  policy =>
    TierScene.play(async scene => {
      await scene.createTopic('t', { 'min.cleanable.dirty.ratio': 0, 'cleanup.policy': policy })
      await scene.upload('t', 'x1')
      await scene.cluster.pause(20_000)
      const original = await scene.swapDisk(scene.cloneDisk())
      const batch = buildBatch([{ key: 'm', value: 'mine', timestamp: scene.cluster.client.clock.wall() }])
      await (await scene.leader('t').append(batch, null)).done
      const copy = await scene.swapDisk(original)
      await scene.upload('t', 'a1', 'a2')
      await scene.alter('t', { 'cleanup.policy': 'compact' })
      await scene.cluster.pause(20_000)
      await scene.swapDisk(copy)
      for (const _ of ['first', 'second'])
        expect(await scene.adopt()).toEqual([expect.stringMatching(/^refused: .*different records/)])
      expect(await scene.consume('t', 1)).toEqual(['mine'])
      expect(await scene.adopt({ isForced: true })).toEqual([expect.not.stringContaining('refused')])
    }),
)

test('a default that was raised after the last upload counts, even against force', () =>
  TierScene.play(async scene => {
    await setDefault(scene, 'log.retention.ms', '15000')
    await scene.createTopic('t')
    await inherit(scene, 'retention.ms')
    await scene.upload('t', 'a1', 'a2')
    await restoreAfter(scene, async () => {
      await setDefault(scene, 'log.retention.ms', '-1')
      await scene.cluster.pause(1_000)
    })
    expect(await scene.adopt({ isForced: true })).toEqual([expect.stringContaining('refused')])
    await expectKeptWith(scene, '--set retention.ms=-1')
  }))

test('the manifests of earlier versions tell of changed and of removed settings', () =>
  TierScene.play(async scene => {
    const { objects } = scene.bucket
    await scene.createTopic('t', { 'retention.ms': 1_000, 'retention.bytes': 1 })
    await restoreAfter(scene, async () => {
      await scene.alter('t', { 'retention.ms': 3_600_000 })
      await inherit(scene, 'retention.bytes')
      await scene.upload('t', 'a1', 'a2')
      for (const [name, bytes] of objects)
        if (idOfManifest(name.replace(/.*\/0\//, '')))
          objects.set(name, formatManifest({ ...parseManifest(bytes, name), retention: [] }))
    })
    expect((await scene.markedManifest('t'))!.retention).toEqual([])
    const outcome = await expectKeptWith(scene, '--set retention.ms=3600000 --set retention.bytes=-1')
    expect(outcome).toContain('has not stored which retention was in force')
  }))

test('settings that keep more, and tiering that the original has ended again, need no change', () =>
  TierScene.play(async scene => {
    await scene.createTopic('t')
    await scene.createTopic('plain', { 'remote.storage.enable': false })
    await restoreAfter(scene, async () => {
      await scene.alter('t', { 'retention.ms': 3_600_000, 'delete.retention.ms': 2 ** 40 })
      await scene.upload('t', 'a1')
      await scene.alter('plain', { 'remote.storage.enable': true })
      await scene.upload('plain', 'a1')
      await scene.alter('plain', { 'remote.storage.enable': false, 'remote.log.delete.on.disable': true })
      await scene.cluster.pause(2_000)
    })
    expect(await scene.adopt()).toEqual([
      'the bucket ends at offset 1',
      expect.stringMatching(/^left out: .*remote restore \S+ --undelete/),
    ])
  }))

test('force leaves a topic that was tiered later in the bucket, where a later adoption finds it', () =>
  TierScene.play(async scene => {
    await scene.createTopic('t', { 'remote.storage.enable': false })
    await restoreAfter(scene, async () => {
      await scene.alter('t', { 'remote.storage.enable': true })
      await scene.upload('t', 'a1', 'a2')
    })
    expect(await scene.adopt({ isForced: true })).toEqual([expect.stringMatching(/^left out: /)])
    await scene.cluster.pause(20_000)
    await expectKeptWith(scene, '--set remote.storage.enable=true')
  }))
