/**
 * Measures what the charts of docs/internals/performance-notes.md show of the key-value store, and draws
 * them: how much each level of reading costs, and how clients fare that all change the same key.
 */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type Bar, drawBars } from '../bars.ts'
import { figure } from '../figure-text.ts'
import { median } from '../finding.ts'
import { repository } from '../install.ts'
import type { KvReport, KvServers, LoadOptions } from './servers.ts'

/** A load that has its own colour. */
interface Series {
  readonly title: string
  readonly isEtcd?: boolean
  readonly mode: string
  readonly options?: LoadOptions
}

/** A row of bars: all series with the same number of nodes and the same options. */
interface Group {
  readonly title: string
  readonly nodes: number
  readonly options?: LoadOptions
}

interface Chart {
  readonly file: string
  readonly title: string
  readonly series: readonly Series[]
  readonly groups: readonly Group[]
  /** The quantities, each in its own column. */
  readonly columns: readonly { readonly title: string; readonly of: (report: KvReport) => number }[]
}

const charts: readonly Chart[] = [
  {
    file: 'docs/internals/kv-reads.svg',
    title: '80 % reads, 20 % writes, 100 clients',
    series: [
      ...['lease', 'index', 'log'].map(level => ({
        title: `read-level: ${level}`,
        mode: 'mixed',
        options: { metadata: `read-level=${level}` },
      })),
      { title: 'etcd', isEtcd: true, mode: 'mixed' },
    ],
    groups: [
      { title: 'one node', nodes: 1 },
      { title: 'three nodes', nodes: 3 },
    ],
    columns: [
      { title: 'requests a second', of: report => report.requestsPerSecond },
      { title: 'median latency, ms', of: report => report.p50Ms },
      { title: 'CPU time for a request, µs', of: report => report.cpuMicroseconds },
    ],
  },
  {
    file: 'docs/internals/kv-contention.svg',
    title: 'All clients change one key',
    series: [
      { title: 'read, then compare', mode: 'txn' },
      { title: 'begin, then commit', mode: 'interactive' },
      { title: 'etcd: read, then compare', isEtcd: true, mode: 'txn' },
    ],
    groups: [10, 100].map(clients => ({ title: `${clients} clients`, nodes: 1, options: { clients } })),
    columns: [
      { title: 'changes a second', of: report => report.requestsPerSecond },
      { title: 'attempts that failed, %', of: report => report.aborted * 100 },
      { title: 'CPU time for a change, µs', of: report => report.cpuMicroseconds },
    ],
  },
]

const COLUMN = 270
const FIRST_COLUMN = 120

export class KvCharts {
  readonly #reports = new Map<Group, Map<Series, KvReport[]>>()

  /** Measures everything that needs this number of nodes. The loads of a group take turns. */
  async measure(
    nodes: number,
    servers: { ours: KvServers; theirs: KvServers },
    all: LoadOptions,
    rounds: number,
  ) {
    for (const { series, groups } of charts) {
      for (const group of groups.filter(one => one.nodes === nodes)) {
        const reports = new Map<Series, KvReport[]>(series.map(one => [one, []]))
        for (let round = 0; round < rounds; round++) {
          for (const [{ isEtcd, mode, options }, found] of reports) {
            const server = isEtcd ? servers.theirs : servers.ours
            found.push(await server.load(mode, { ...all, ...group.options, ...options }))
          }
        }
        this.#reports.set(group, reports)
      }
    }
  }

  /** Draws the charts for which everything is measured. */
  async write(): Promise<void> {
    for (const chart of charts)
      if (chart.groups.every(group => this.#reports.has(group)))
        await writeFile(join(repository, chart.file), this.#draw(chart))
  }

  #draw({ title, series, groups, columns }: Chart): string {
    return drawBars({
      title,
      series: series.map(one => one.title),
      rowTitles: groups.map(group => group.title),
      panels: columns.map((column, index) => ({
        title: column.title,
        x: FIRST_COLUMN + index * COLUMN,
        width: COLUMN - 20,
        rows: groups.map(group =>
          series.map((one, number): Bar => {
            const value = median(this.#reports.get(group)!.get(one)!.map(column.of))
            return { series: number, value, label: figure(value) }
          }),
        ),
      })),
    })
  }
}
