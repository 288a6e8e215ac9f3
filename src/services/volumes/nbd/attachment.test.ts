/** @module-tag system */
import { expect, test } from 'vitest'
import { loggedLines } from '../../../../test/support/fakes/logged-lines.ts'
import { volumeOn } from '../../../../test/support/fixtures/export-fixture.ts'
import { type NbdFixture, outcomeOf, playNbd } from '../../../../test/support/fixtures/nbd-fixture.ts'
import { interceptCalls } from '../../../../test/support/harness/intercept-calls.ts'
import { blobMethods } from '../../../blob-log/calls.ts'
import { KafkaError } from '../../../protocol/errors.ts'

const [A, B] = [Buffer.from('a'), Buffer.from('b')]

/** Returns the ids of the volume's leader and of a follower. */
async function rolesOf({ cluster }: NbdFixture): Promise<[number, number]> {
  await cluster.pause(500)
  const leader = cluster.leadersOf('__volume.db', 1)[0]!
  return [leader, (leader % 3) + 1]
}

test('a holder keeps the volume while it is connected, and its goodbye frees it at once', () => {
  const { lines, logger } = loggedLines()
  return playNbd(
    async ({ open, cluster, volume }) => {
      const [first, early] = [await open('db/a'), await open('db/b')]
      await first.write(0, A)
      await cluster.pause(25_000)
      expect((await open('db/b')).isReadOnly).toBe(true)
      expect(await outcomeOf(early.write(0, B))).toBe('EPERM')
      await early.closed

      await first.disconnect({ isHasty: true })
      await volume.write('release', {})
      const second = await open('db/b')
      const last = second.write(0, B)
      await Promise.all([last, second.disconnect()])
      expect(await (await open('db/a')).read(0, 1)).toEqual(B)
      expect(lines.filter(line => line.includes(' volume-'))).toEqual([
        'info volume-attached: a has attached db',
        'info volume-detached: a has detached db',
        'info volume-attached: b has attached db',
        'info volume-detached: b has detached db',
      ])
    },
    { logger },
  )
})

test('the same holder takes over at once, and another one after the lease, which fences the first', () =>
  playNbd(async ({ open, cluster, volume }) => {
    const old = await open('db/a')
    await old.write(0, A)
    const next = await open('db/a')
    await old.write(1, A)
    await next.write(2, A)
    await cluster.until(() => old.isClosed, 2_500)

    next.destroy()
    await cluster.pause(7_000)
    expect((await open('db/b')).isReadOnly).toBe(true)
    await cluster.pause(4_000)
    await (await open('db/b')).write(1, B)
    expect(await outcomeOf(open('db/a'))).toMatch(/^ERR_POLICY .*loggerhead volume release/)
    await volume.write('release', {})
    expect(String(await (await open('db/a')).read(0, 3))).toBe('aba')
  }))

test('a holder that connects again keeps its lease, even if it only reads', () =>
  playNbd(async ({ open, cluster }) => {
    const old = await open('db/a')
    await old.write(0, A)
    old.destroy()
    const next = await open('db/a')
    await cluster.pause(25_000)
    expect((await open('db/b')).isReadOnly).toBe(true)
    await next.write(0, B)
  }))

test('a write that has stalled on its way to the leader cannot land on newer data', () =>
  playNbd(
    async fixture => {
      const [, nodeId] = await rolesOf(fixture)
      const disk = await fixture.open('db/a', { nodeId })
      await disk.write(0, B)
      const { peers } = fixture.cluster.brokers.get(nodeId)!.context.cluster
      let deliver: (() => Promise<unknown>) | undefined
      const restore = interceptCalls(peers, blobMethods.write, send => {
        restore()
        deliver = send
        return Promise.reject(new KafkaError('REQUEST_TIMED_OUT'))
      })
      await disk.write(0, A)
      await disk.write(0, B)
      await expect(deliver!()).rejects.toMatchObject({ code: 'StaleEpoch' })
      expect(await disk.read(0, 1)).toEqual(B)
    },
    { brokers: 3 },
  ))

test('the loss of the leader and of the majority is a pause, for requests and for a handshake', () =>
  playNbd(
    async fixture => {
      const { cluster, open } = fixture
      const [leader, nodeId] = await rolesOf(fixture)
      const disk = await open('db/a', { nodeId })
      await disk.write(0, A)
      const data = Buffer.alloc(200_000, 'pause')
      const written = disk.write(0, data)
      await cluster.pause(2)
      cluster.hosts.get(leader)!.kill()
      await written

      cluster.hosts.get(6 - leader - nodeId)!.kill()
      const waiting = Promise.all([
        disk.write(data.length, B),
        disk.read(0, data.length),
        open('db/b', { nodeId }),
      ])
      await cluster.pause(35_000)
      await cluster.start(leader)
      const [, read, other] = await waiting
      expect([read.equals(data), other.isReadOnly]).toEqual([true, true])
      const { holder } = await (await volumeOn(cluster, 'db', nodeId)).write('describe', {})
      expect(holder).toEqual({ name: 'a', hasLease: true })
    },
    { brokers: 3 },
  ))

test.each([
  [1, 'ok'],
  [3, 'EIO'],
])(
  'with %i of 3 copies damaged, first that of the leader, a write of a part of the block ends with %s',
  (copies, outcome) =>
    playNbd(
      async fixture => {
        const { cluster } = fixture
        await (await fixture.open('db/a')).write(0, Buffer.alloc(65_536, 'a'))
        // Only a broker that has started again reads the block from its disk.
        for (const nodeId of [1, 2, 3]) {
          await cluster.brokers.get(nodeId)!.close()
          await cluster.start(nodeId)
        }
        await cluster.pause(5_000)
        const [leader, nodeId] = await rolesOf(fixture)
        const disk = await fixture.open('db/a', { nodeId })
        for (const id of [leader, nodeId, 6 - leader - nodeId].slice(0, copies)) {
          const [partition] = cluster.brokers.get(id)!.context.cluster.partitions.ofTopic('__volume.db')
          cluster.hosts.get(id)!.disk.flip(partition!.log.segments[0]!.path, 3_000)
        }
        expect(await outcomeOf(disk.write(1, B))).toMatch(outcome)
        if (outcome === 'ok') expect(String(await disk.read(0, 3))).toBe('aba')
      },
      { brokers: 3 },
    ),
)

test.each([
  ['before the writer', 'reads', 'destroy', /^ERR_POLICY .*loggerhead volume release/],
  ['before the writer', 'reads', 'disconnect', /^ok/],
  ['beside the writer', 'reads', 'destroy', /^ERR_POLICY .*loggerhead volume release/],
  ['beside the writer', 'reads', 'disconnect', /^ok/],
  ['beside the writer', 'waits', 'destroy', /^ok/],
] as const)(
  'a holder connects %s, %s, misses a write, and returns after a %s: %s',
  (when, does, leave, outcome) =>
    playNbd(async ({ open, volume }) => {
      const writer = await open('db/a')
      if (when === 'beside the writer') await writer.write(0, B)
      const idle = await open('db/b')
      if (does === 'reads') await idle.read(0, 1)
      await writer.write(0, A)
      await writer.disconnect()
      await idle[leave]()
      const write = async () => (await open('db/b')).write(1, B)
      const { fenced } = await volume.write('describe', {})
      const result = await outcomeOf(write())
      expect(result).toMatch(outcome)
      expect(fenced).toEqual(result === 'ok' ? [] : ['b'])
      await volume.write('release', {})
      await write()
    }),
)
