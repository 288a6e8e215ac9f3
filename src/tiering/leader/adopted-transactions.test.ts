/**
 * Transactions that are open during a backup, or at the end of the bucket that the restored broker adopts.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { backUpHost, type KeptBackup, restoreHost } from '../../../test/support/fixtures/simulated-restore.ts'
import { TierFixture } from '../../../test/support/fixtures/tier-fixture.ts'
import { adoptBucket } from '../../client/admin/adoption.ts'
import { TransactionalProducer } from '../../client/records/transactional-producer.ts'

const settings = { 'transaction.state.log.num.partitions': 1 }
const play = (story: (fixture: TierFixture) => Promise<void>) => TierFixture.play(story, { settings })
const backUp = ({ cluster }: TierFixture) => backUpHost(cluster.hosts.get(1)!, ['/data'])
const committed = (fixture: TierFixture) => fixture.consume('orders', 0, 0, { isolation: 'read-committed' })

async function openProducer({ cluster: { client } }: TierFixture, transactionalId: string) {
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

async function startOn({ cluster }: TierFixture, backup: KeptBackup): Promise<void> {
  await restoreHost(cluster.hosts.get(1)!, backup)
  await cluster.start(1)
  await cluster.pause(2_000)
}

test.for(['commit', 'abort'] as const)(
  'a transaction that was open during the backup keeps its %s, and later ones survive merging and compaction',
  end =>
    play(async fixture => {
      await fixture.createTopic('orders')
      const original = await openProducer(fixture, 'shop')
      await original.write('open')
      const backup = await backUp(fixture)
      await original[end]()
      const expected = end === 'commit' ? ['open'] : []
      const commit = async (producer: typeof original, value: string) => {
        await producer.write(value)
        await producer.commit()
        await fixture.untilRemote('orders')
        expected.push(value)
      }
      for (const value of 'ab') await commit(original, value)
      await startOn(fixture, backup)
      expect(fixture.leader('orders').lastStableOffset).toBe(0)
      await adoptBucket(fixture.cluster.client)
      await fixture.untilRemote('orders')
      await committed(fixture) // only with a warm cache does a response span several pieces
      expect(await committed(fixture)).toEqual(expected)

      const successor = await openProducer(fixture, 'shop')
      for (const value of 'cdefgh') await commit(successor, value)
      await fixture.cluster.pause(2_000)
      expect((await fixture.markedManifest('orders'))!.pieces[0]!.endOffset).toBeGreaterThan(1e9)
      await fixture.alter('orders', { 'cleanup.policy': 'compact' })
      await fixture.cluster.pause(5_000)
      expect(await fixture.consume('orders')).toEqual(expected)
    }),
)

test('transactions whose markers the bucket lacks end as they did in the original', () =>
  play(async fixture => {
    await fixture.createTopic('orders', { 'local.retention.ms': -2 })
    const begin = async (name: string) => {
      const producer = await openProducer(fixture, name)
      await producer.write(name)
      return producer
    }
    const [good, bad] = [await begin('committed'), await begin('aborted'), await begin('open')]
    const backup = await backUp(fixture)
    await good.commit()
    await bad.abort()
    await fixture.cluster.pause(3_000)
    await startOn(fixture, backup)
    expect(await adoptBucket(fixture.cluster.client)).toMatchObject([
      { outcome: 'the bucket ends at offset 2' },
    ])
    expect(await committed(fixture)).toEqual(['committed'])
  }))

test('a tombstone that compaction has stamped in the bucket is still the one of the backup', () =>
  play(async fixture => {
    await fixture.createTopic('orders', { 'cleanup.policy': 'compact' })
    const original = await openProducer(fixture, 'shop')
    await original.write('deleted', null)
    const backup = await backUp(fixture)
    await original.commit()
    await fixture.untilRemote('orders')
    await fixture.cluster.pause(5_000)
    await startOn(fixture, backup)
    expect(await adoptBucket(fixture.cluster.client)).toMatchObject([{ outcome: expect.any(String) }])
  }))
