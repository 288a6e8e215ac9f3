/**
 * Lets the calls of NBD and NFS arrive late or twice, at moments that a random run seldom meets.
 *
 * @module-tag system
 */
import { expect, test, vi } from 'vitest'
import { blobReplicaOf } from '../support/checkers/blob-replicas.ts'
import { NbdClient } from '../support/clients/nbd-client.ts'
import { NfsClient } from '../support/clients/nfs-client.ts'
import {
  createFileSystem,
  createVolume,
  NBD_PORT,
  NFS_PORT,
  playExports,
} from '../support/fixtures/export-fixture.ts'
import type { SimulatedCluster } from '../support/fixtures/simulated-cluster.ts'

const [OLD, NEW] = [Buffer.alloc(4_096, 'old'), Buffer.alloc(4_096, 'new')]

const routeOf = ({ simulation }: SimulatedCluster, nodeId: number, port: number) =>
  [simulation.network.host('10.0.0.1'), { host: `broker-${nodeId}`, port }] as const

/** Holds the next write just before the leader runs it. `land` runs it, and waits for the outcome. */
async function stallWrite(cluster: SimulatedCluster, topic: string) {
  const leader = cluster.leadersOf(topic, 1)[0]!
  const { replica } = await blobReplicaOf(cluster.brokers.get(leader)!, topic)
  const run = replica.write.bind(replica)
  const held = Promise.withResolvers<() => Promise<unknown>>()
  const spy = vi.spyOn(replica, 'write').mockImplementation((name, input) => {
    if (name !== 'write') return run(name, input)
    spy.mockRestore()
    const copy = { ...(input as object), data: Buffer.from((input as { data: Buffer }).data) }
    held.resolve(() => run(name, copy).catch(() => {}))
    return new Promise(() => {})
  })
  const [one, other] = cluster.nodes.filter(nodeId => nodeId !== leader) as [number, number]
  return { one, other, held: held.promise }
}

test.each(['its broker', 'its client'])(
  'a stalled write does not land on newer data after %s has repeated it',
  who =>
    playExports(
      async ({ cluster }) => {
        const { one, other, held } = await stallWrite(cluster, (await createVolume(cluster, 'x')).topic)
        let disk = await NbdClient.open(...routeOf(cluster, one, NBD_PORT), 'x/a')
        const writing = disk.write(0, OLD)
        const land = await held
        if (who === 'its broker') await writing
        else {
          writing.catch(() => {})
          disk = await NbdClient.open(...routeOf(cluster, other, NBD_PORT), 'x/a')
          await disk.write(0, OLD)
        }
        await disk.write(0, NEW)
        await land()
        expect(String(await disk.read(0, 3))).toBe('new')
      },
      { brokers: 3 },
    ),
)

test.each(['success', 'a full disk'])(
  'a stalled WRITE does not land on newer data after its copy has met %s',
  outcome =>
    playExports(
      async ({ cluster }) => {
        const { one, other, held } = await stallWrite(cluster, (await createFileSystem(cluster, 'x')).topic)
        const connect = (nodeId: number) => NfsClient.connect(...routeOf(cluster, nodeId, NFS_PORT))
        const [first, second] = [await connect(one), await connect(other)]
        const handle = await first.create(await first.mount('/x'), 'file')
        first.write(handle, 0, OLD, { xid: 7 }).catch(() => {})
        const land = await held
        first.close()
        const spaces =
          outcome === 'success' ? [] : [...cluster.brokers.values()].map(({ context }) => context.space)
        const full = spaces.map(space => vi.spyOn(space, 'refusalOf').mockReturnValue('the disk is full'))
        const answer = await second.write(handle, 0, OLD, { xid: 7 }).then(
          () => 'OK',
          error => error.status,
        )
        expect(answer).toBe(outcome === 'success' ? 'OK' : 'NOSPC')
        for (const spy of full) spy.mockRestore()
        await second.write(handle, 0, NEW)
        await land()
        expect(String((await second.call('READ', { handle, offset: 0, count: 3 })).data)).toBe('new')
      },
      { brokers: 3 },
    ),
)

test('a MKDIR that is repeated after a power cut at any moment succeeds, and makes one directory', () =>
  playExports(async ({ cluster }) => {
    await createFileSystem(cluster, 'x')
    const connect = () => NfsClient.connect(...routeOf(cluster, 1, NFS_PORT))
    let nfs = await connect()
    const handle = await nfs.mount('/x')
    for (let xid = 0, isAnswered = false; !isAnswered; xid++) {
      const make = (client = nfs) => client.call('MKDIR', { handle, name: `${xid}`, changes: {} }, { xid })
      make().then(
        () => (isAnswered = true),
        () => {},
      )
      await cluster.pause(xid)
      cluster.hosts.get(1)!.cutPower()
      await cluster.start(1)
      nfs = await connect()
      const copies = await Promise.all([nfs, await connect()].map(make))
      expect(copies[0]!.handle).toEqual(copies[1]!.handle)
      expect(await nfs.list(handle)).toHaveLength(xid + 3)
    }
  }))
