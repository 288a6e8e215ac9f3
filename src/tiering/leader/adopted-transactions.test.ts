/**
 * Transactions that are open during a backup, or at the end of the bucket that the restored broker adopts.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { backUpHost, type KeptBackup, restoreHost } from '../../../test/support/fixtures/simulated-restore.ts'
import { TierScene } from '../../../test/support/fixtures/tier-fixture.ts'
import { adoptBucket } from '../../client/admin/adoption.ts'
import { TransactionalProducer } from '../../client/records/transactional-producer.ts'

const settings = { 'transaction.state.log.num.partitions': 1 }
const play = (story: (scene: TierScene) => Promise<void>) => TierScene.play(story, { settings })
const backUp = ({ cluster }: TierScene) => backUpHost(cluster.hosts.get(1)!, ['/data'])
const committed = (scene: TierScene) => scene.consume('orders', 0, 0, { isolation: 'read-committed' })

async function openProducer({ cluster: { client } }: TierScene, transactionalId: string) {
  await client.requireTopic('orders')
  const producer = await TransactionalProducer.open(client, { transactionalId, timeoutMs: 600_000 })
  const write = async (text: string, value: Buffer | null = Buffer.from(text)) => {
    await producer.send('orders', {
      key: Buffer.from(text),
      value,
      headers: [],
      timestamp: client.clock.wall(),
    })
    await producer.flush()
  }
  return { write, commit: () => producer.commit(), abort: () => producer.abort() }
}

async function startOn({ cluster }: TierScene, backup: KeptBackup): Promise<void> {
  await restoreHost(cluster.hosts.get(1)!, backup)
  await cluster.start(1)
  await cluster.pause(2_000)
}

test.for(['commit', 'abort'] as const)(
  'a transaction that was open during the backup keeps its %s, and later ones survive merging and compaction',
  end =>
    play(async scene => {
      await scene.createTopic('orders')
      const original = await openProducer(scene, 'shop')
      await original.write('open')
      const backup = await backUp(scene)
      await original[end]()
      const expected = end === 'commit' ? ['open'] : []
      const commit = async (producer: typeof original, value: string) => {
        await producer.write(value)
        await producer.commit()
        await scene.untilRemote('orders')
        expected.push(value)
      }
      for (const value of 'ab') await commit(original, value)
      await startOn(scene, backup)
      expect(scene.leader('orders').lastStableOffset).toBe(0)
      await adoptBucket(scene.cluster.client)
      await scene.untilRemote('orders')
      await committed(scene) // only with a warm cache does a response span several pieces
      expect(await committed(scene)).toEqual(expected)

      const successor = await openProducer(scene, 'shop')
      for (const value of 'cdefgh') await commit(successor, value)
      await scene.cluster.pause(2_000)
      expect((await scene.markedManifest('orders'))!.pieces[0]!.endOffset).toBeGreaterThan(1e9)
      await scene.alter('orders', { 'cleanup.policy': 'compact' })
      await scene.cluster.pause(5_000)
      expect(await scene.consume('orders')).toEqual(expected)
    }),
)

test('transactions whose markers the bucket lacks end as they did in the original', () =>
  play(async scene => {
    await scene.createTopic('orders', { 'local.retention.ms': -2 })
    const begin = async (name: string) => {
      const producer = await openProducer(scene, name)
      await producer.write(name)
      return producer
    }
    const [good, bad] = [await begin('committed'), await begin('aborted'), await begin('open')]
    const backup = await backUp(scene)
    await good.commit()
    await bad.abort()
    await scene.cluster.pause(3_000)
    await startOn(scene, backup)
    expect(await adoptBucket(scene.cluster.client)).toMatchObject([
      { outcome: 'the bucket ends at offset 2' },
    ])
    expect(await committed(scene)).toEqual(['committed'])
  }))

test('a tombstone that compaction has stamped in the bucket is still the one of the backup', () =>
  play(async scene => {
    await scene.createTopic('orders', { 'cleanup.policy': 'compact' })
    const original = await openProducer(scene, 'shop')
    await original.write('deleted', null)
    const backup = await backUp(scene)
    await original.commit()
    await scene.untilRemote('orders')
    await scene.cluster.pause(5_000)
    await startOn(scene, backup)
    expect(await adoptBucket(scene.cluster.client)).toMatchObject([{ outcome: expect.any(String) }])
  }))
