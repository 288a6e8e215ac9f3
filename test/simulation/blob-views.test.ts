/**
 * Tests the views and transactions of a real blob log, with a machine that only shows what they return.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import type { BlobLog, BlobMachine, BlobTransaction, BlobView } from '../../src/blob-log/blob-log.ts'
import { hasLetter, letterRange } from '../../src/blob-log/records.ts'
import { volumes } from '../../src/services/volumes/definition.ts'
import { SeededRandom } from '../support/fakes/seeded-random.ts'
import { SimulatedCluster } from '../support/fixtures/simulated-cluster.ts'

/** A value repeats its key, and has this size. Null deletes it. */
type Changes = Record<string, number | null>

const bytesOf = (key: string, size: number) => Buffer.alloc(size, `${key}/${size}`)

/** Returns the size of each value that `getEach` hands over, and −1 for a wrong one or a second call. */
async function each(view: BlobView, { keys }: { keys: string[] }) {
  const sizes: (number | null)[] = keys.map(() => null)
  await view.getEach(
    keys.map(key => Buffer.from(key)),
    (value, at) => {
      sizes[at] = sizes[at] === null && value.equals(bytesOf(keys[at]!, value.length)) ? value.length : -1
    },
  )
  return sizes
}

function apply(transaction: BlobTransaction, changes: Changes): void {
  for (const [key, size] of Object.entries(changes))
    if (size === null) transaction.delete(Buffer.from(key))
    else transaction.put(Buffer.from(key), bytesOf(key, size))
}

const machine = {
  isData: key => hasLetter(key, 'd'),
  idempotent: new Set(),
  commands: {
    async change(transaction, input: { discarded?: Changes; changes?: Changes; keys?: string[] }) {
      apply(transaction, input.discarded ?? {})
      transaction.discard()
      apply(transaction, input.changes ?? {})
      return { ...transaction.tenure, sizes: await each(transaction, { keys: input.keys ?? [] }) }
    },
  },
  queries: {
    each,
    async sizes(view, { letter }: { letter: string }) {
      const entries = await view.scan(letterRange(letter), 1_000)
      return Object.fromEntries(entries.map(({ key, valueBytes }) => [key, valueBytes]))
    },
  },
} satisfies BlobMachine

type Log = BlobLog<typeof machine>

function play(brokers: number, story: (log: Log, cluster: SimulatedCluster) => Promise<void>) {
  const services = [{ ...volumes, load: async () => ({ blobMachine: machine, open: async () => ({}) }) }]
  const settings = { 'loggerhead.blobs.segment.bytes': 1 << 20 }
  return SimulatedCluster.playOn({ brokers, settings, services }, async cluster =>
    story(await (await logsOn(cluster, 1)).create('v'), cluster),
  )
}

const logsOn = ({ served }: SimulatedCluster, id: number) =>
  served.get(id)!.blobLogs<typeof machine>('volumes')
const partitionOn = ({ brokers }: SimulatedCluster, id: number) =>
  brokers.get(id)!.context.cluster.partitions.find('__volume.v', 0)!

test('a view finds each value and its size, across batches and segments, and after garbage is collected', () =>
  play(1, async (log, cluster) => {
    const random = new SeededRandom(1)
    const keyOf = () => `d${random.below(200)}`
    const model: Changes = {}
    let [written, segments] = [0, 0]
    for (let round = 1; round <= 100; round++) {
      const sizeOf = () => [null, 0, 1, 4_096, 4_096, 40_000][random.below(6)] as number | null
      const changes = Object.fromEntries(Array.from({ length: random.below(16) }, () => [keyOf(), sizeOf()]))
      await log.write('change', { changes })
      Object.assign(model, changes)
      written += Object.values(changes).reduce<number>((sum, size) => sum + (size ?? 0), 0)
      segments = Math.max(segments, partitionOn(cluster, 1).log.segments.length)
      if (round % 25 === 0) await cluster.pause(30_000)
      const keys = [...new Set(Array.from({ length: round % 5 ? 10 : 400 }, keyOf))]
      expect(await log.read('each', { keys })).toEqual(keys.map(key => model[key] ?? null))
    }
    const present = Object.entries(model).filter(([, size]) => size !== null)
    expect(await log.read('sizes', { letter: 'd' })).toEqual(Object.fromEntries(present))
    expect(segments).toBeGreaterThan(2)
    expect((await log.usage()).logBytes).toBeLessThan(written * 0.7)
  }))

test('a key that is asked for twice is found twice', () =>
  play(1, async log => {
    await log.write('change', { changes: { d1: 1, d2: 2 } })
    expect(await log.read('each', { keys: ['d1', 'd2', 'd1'] })).toEqual([1, 2, 1])
  }))

test('a command sees its own changes and those that are not committed yet, but none that it has discarded', () =>
  play(1, async log => {
    const keys = ['d1', 'd2', 'd3', 'd4']
    const [, { sizes }] = await Promise.all([
      log.write('change', { changes: { d1: 1, d2: 2, d3: 3, small: 9 } }),
      log.write('change', { discarded: { d1: null, d4: 4 }, changes: { d2: null, d3: 5 }, keys }),
    ])
    expect(sizes).toEqual([1, null, 5, null])
    expect(await log.read('each', { keys })).toEqual(sizes)
    expect(await log.read('sizes', { letter: 's' })).toEqual({ small: 9 })
  }))

test('a damaged record is an error, and the batches before and after it can be read', () =>
  play(1, async (log, cluster) => {
    for (const key of ['d1', 'd2', 'd3']) await log.write('change', { changes: { [key]: 4_096 } })
    for (const key of ['d4', 'd5', 'd6']) await log.write('change', { changes: { [key]: 600_000 } })
    await cluster.brokers.get(1)!.close()
    cluster.hosts.get(1)!.disk.flip(partitionOn(cluster, 1).log.segments[0]!.path, 6_000)
    await cluster.start(1)
    const again = (await (await logsOn(cluster, 1)).find('v'))!
    const read = (...keys: string[]) => again.read('each', { keys }).catch(error => error.error)
    expect(await read('d1', 'd2', 'd3')).toBe('CORRUPT_MESSAGE')
    expect([await read('d1'), await read('d3')]).toEqual([[4_096], [4_096]])
  }))

test('the tenure grows with the time, and begins again with the next leader', () =>
  play(3, async (log, cluster) => {
    const first = await log.write('change', {})
    await cluster.pause(5_000)
    const second = await log.write('change', { changes: { d1: 1 } })
    expect([second.term, Math.round((second.ms - first.ms) / 1_000)]).toEqual([first.term, 5])
    const leader = cluster.leadersOf(log.topic, 1)[0]!
    await cluster.brokers.get(leader)!.close()
    const third = await (await (await logsOn(cluster, (leader % 3) + 1)).find('v'))!.write('change', {})
    expect([third.term > first.term, Math.round(third.ms / 1_000)]).toEqual([true, 0])
  }))
