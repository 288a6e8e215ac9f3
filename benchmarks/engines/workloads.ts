/** The workloads in the order in which they run, each with its contenders. */
import type { Contender } from './stores/index.ts'
import type { Work } from './work/work.ts'

export interface Workload {
  id: string
  /** The group of the workload. `--only` selects workloads by their groups. */
  group: string
  title: string
  work: Work
  contenders: readonly Contender[]
  /** `new`: an empty folder. `filled`: the files that the workload `filling` has written. */
  store: 'new' | 'filled'
  /**
   * Whether the figures of this workload are compared with a goal. If so, the workload is measured in several
   * rounds.
   */
  isJudged: boolean
  /** Whether the workload ends after `Task.seconds`, even if not all keys are written yet. */
  isShort?: boolean
  /** Whether `--quick` skips this workload. */
  isDetail?: boolean
}

/** The group of cold point reads, which has its own section in the documentation. */
export const COLD = 'cold'

const four = ['lsm', 'level', 'btree', 'lmdb'] as const
const five = ['lsm', 'level', 'awaited', 'btree', 'lmdb'] as const

function fillOf(order: 'random' | 'sequential', batch: number, durable: boolean): Workload {
  const isWhole = batch === 1_000 && !durable
  return {
    id: `${order}-fill-${batch}${durable ? '-synced' : ''}`,
    group: 'fill',
    title: `${order} fill, batches of ${batch}${durable ? ', synced' : ''}`,
    work: { do: 'fill', order, batch, durable },
    contenders: four,
    store: 'new',
    isJudged: isWhole && order === 'random',
    isShort: !isWhole,
    isDetail: batch !== 1_000,
  }
}

const reading = { group: 'read', store: 'filled' } as const
const cold = { group: COLD, store: 'filled', contenders: four, isJudged: true } as const
const scanning = { group: 'scan', store: 'filled' } as const

const smallFills = [
  ...[100, 1].map(batch => ({ batch, durable: false })),
  ...[1_000, 100, 1].map(batch => ({ batch, durable: true })),
].flatMap(({ batch, durable }) => [fillOf('random', batch, durable), fillOf('sequential', batch, durable)])

/** Fills the stores from which other workloads read. */
export const filling = fillOf('random', 1_000, false)

export const workloads: readonly Workload[] = [
  filling,
  fillOf('sequential', 1_000, false),
  ...smallFills,
  {
    id: 'writers',
    group: 'writers',
    title: 'synced puts by 100 writers at once',
    work: { do: 'writers', count: 100 },
    contenders: four,
    store: 'new',
    isJudged: true,
  },
  {
    ...reading,
    id: 'read-hot',
    title: 'point reads, hot',
    work: { do: 'read', present: true, hot: true },
    contenders: five,
    isJudged: true,
  },
  {
    ...reading,
    id: 'read-absent',
    title: 'point reads of absent keys, hot',
    work: { do: 'read', present: false, hot: true },
    contenders: four,
    isJudged: true,
  },
  {
    ...cold,
    id: 'read-cold',
    title: 'point reads, cold',
    work: { do: 'read', present: true, hot: false },
  },
  {
    ...cold,
    id: 'read-cold-small',
    title: 'point reads, cold, of 100,000 keys',
    work: { do: 'read', present: true, hot: false, keys: 100_000 },
  },
  {
    ...scanning,
    id: 'scan',
    title: 'scan',
    work: { do: 'scan', reverse: false, hot: true },
    contenders: five,
    isJudged: true,
  },
  {
    ...scanning,
    id: 'scan-reverse',
    title: 'scan in reverse',
    work: { do: 'scan', reverse: true, hot: true },
    contenders: four,
    isJudged: false,
  },
  {
    ...scanning,
    id: 'scan-cold',
    title: 'scan, cold',
    work: { do: 'scan', reverse: false, hot: false },
    contenders: four,
    isJudged: false,
  },
  {
    id: 'mixed',
    group: 'mixed',
    title: '4 reads to 1 write',
    work: { do: 'mixed' },
    contenders: four,
    store: 'filled',
    isJudged: false,
  },
  {
    id: 'pauses',
    group: 'pauses',
    title: 'random fill by 16 writers, batches of 10, that let others have their turn',
    work: { do: 'pauses' },
    contenders: four,
    store: 'new',
    isJudged: true,
  },
  {
    id: 'memory',
    group: 'memory',
    title: 'random fill and a scan, with small caches',
    work: { do: 'memory', order: 'random' },
    contenders: ['lsm', 'level'],
    store: 'new',
    isJudged: false,
  },
  {
    id: 'memory-in-order',
    group: 'memory',
    title: 'sequential fill and a scan, with small caches',
    // The keys are sequential. With random keys, the B-tree would have to read a page from disk for almost
    // every write, because its cache is small here.
    work: { do: 'memory', order: 'sequential' },
    contenders: ['btree'],
    store: 'new',
    isJudged: false,
  },
]
