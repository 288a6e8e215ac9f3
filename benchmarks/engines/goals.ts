/**
 * Compares the figures of our engines with their goals. A goal is either a fixed limit or a ratio to another
 * figure.
 */
import { type Finding, type Must, median } from '../finding.ts'
import type { Figures, KindOfFigure } from './figures.ts'
import { type Contender, contenders } from './stores/index.ts'
import { COLD, type Workload } from './workloads.ts'

/** The figures of one of our engines, with the goal that they are compared with. */
export interface Judged extends Finding {
  /** The other side of the comparison, such as another engine. Empty if the goal is a fixed limit. */
  beside: string
  /**
   * The CPU time per entry of the other engine, divided by ours. Other load on the machine hardly affects
   * this ratio.
   */
  byProcessorTime?: number
}

/** Values that the goals need, but that no workload measures. */
export interface Apart {
  falsePositives: number
  emptyProcessMiB: number
  cacheMiB: number
  memoryKeys: number
}

/** Returns a finding for each goal whose workloads have run, except those of `judgeCold`. */
export function judge(figures: Figures, apart: Apart): Judged[] {
  const all = [...speed(figures), ...filters(figures, apart), ...pauses(figures), ...memory(figures, apart)]
  return all.filter(isMeasured)
}

function comparing(figures: Figures) {
  return (workload: string, what: string, ours: Contender, theirs: Contender, atLeast: number): Judged => ({
    what: `${contenders[ours].name}: ${what}`,
    unit: 'entries/s',
    ours: figures.of(workload, ours, 'rate'),
    theirs: figures.of(workload, theirs, 'rate'),
    beside: contenders[theirs].name,
    byProcessorTime: median(figures.of(workload, theirs, 'cpu')) / median(figures.of(workload, ours, 'cpu')),
    must: { of: 'ratio', atLeast },
  })
}

/** Returns the findings of the cold point reads among these workloads. */
export function judgeCold(figures: Figures, workloads: readonly Workload[]): Judged[] {
  const beside = comparing(figures)
  return workloads
    .filter(({ group }) => group === COLD)
    .flatMap(({ id, title }) => [beside(id, title, 'lsm', 'level', 1), beside(id, title, 'btree', 'lmdb', 1)])
    .filter(isMeasured)
}

function isMeasured({ ours, theirs, beside }: Judged): boolean {
  return ours.length > 0 && (beside === '' || theirs.length > 0)
}

function speed(figures: Figures): Judged[] {
  const beside = comparing(figures)
  const fill = 'random fill, batches of 1000, unsynced'
  const writers = 'synced puts by 100 writers at once'
  return [
    beside('random-fill-1000', fill, 'lsm', 'level', 0.7),
    beside('random-fill-1000', fill, 'btree', 'lmdb', 1),
    beside('read-hot', 'point reads, hot', 'lsm', 'awaited', 3),
    beside('read-hot', 'point reads, hot', 'lsm', 'level', 1),
    beside('read-hot', 'point reads, hot', 'btree', 'lmdb', 0.8),
    beside('scan', 'scan', 'lsm', 'level', 1.5),
    beside('scan', 'scan', 'lsm', 'awaited', 3),
    beside('writers', writers, 'lsm', 'level', 3),
    beside('writers', writers, 'btree', 'level', 3),
  ]
}

function filters(figures: Figures, { falsePositives }: Apart): Judged[] {
  const present = figures.of('read-hot', 'lsm', 'rate')
  return [
    {
      what: 'LSM tree: point reads of absent keys',
      unit: 'entries/s',
      ours: figures.of('read-absent', 'lsm', 'rate'),
      theirs: present,
      beside: 'of keys that are there',
      must: { of: 'ratio', atLeast: 2 },
    },
    alone(
      'Bloom filter: false positives at 10 bits a key',
      '%',
      present.length > 0 ? [falsePositives] : [],
      1.2,
    ),
  ]
}

function pauses(figures: Figures): Judged[] {
  const of = (ours: Contender, what: string, kind: KindOfFigure, atMostMs: number) =>
    alone(
      `${contenders[ours].name}: pause of the loop, ${what}`,
      'ms',
      figures.of('pauses', ours, kind),
      atMostMs,
    )
  return (['lsm', 'btree'] as const).flatMap(ours => [
    of(ours, 'p99.9', 'pauseP999', 20),
    of(ours, 'longest', 'pauseMax', 100),
  ])
}

function memory(figures: Figures, { emptyProcessMiB, cacheMiB, memoryKeys }: Apart): Judged[] {
  const of = (workload: string, ours: Contender) => {
    const above = figures
      .of(workload, ours, 'resident')
      .map(resident => resident - emptyProcessMiB - cacheMiB)
    const what = `memory for ${memoryKeys.toLocaleString('en-US')} keys, above an empty process and the cache`
    return alone(`${contenders[ours].name}: ${what}`, 'MiB', above, 100)
  }
  return [of('memory', 'lsm'), of('memory-in-order', 'btree')]
}

function alone(what: string, unit: string, ours: readonly number[], atMost: number): Judged {
  const must: Must = { of: 'value', atMost }
  return { what, unit, ours, theirs: [], beside: '', must }
}
