/** Measures what a load does to a broker: to its memory, its disk and its event loop. */
import { readFileSync } from 'node:fs'
import { run, sleep } from '../../test/support/harness/process.ts'
import { printFinding } from '../figure-text.ts'
import type { Must } from '../finding.ts'
import { finding } from '../rounds.ts'
import type { Ours } from './servers.ts'

export const upTo = (bound: number): Must => ({ of: 'value', atMost: bound })
export const print = (what: string, unit: string, ours: number[], must?: Must) =>
  printFinding(finding(what, unit, [ours], Number, must))
const textAt = async (port: number, path = '') => (await fetch(`http://127.0.0.1:${port}/${path}`)).text()

/** Returns the values that the nodes report for the series that begin with this text. */
export async function metric({ meters }: Ours, series: string): Promise<number[]> {
  const pages = await Promise.all(meters.map(({ metrics }) => textAt(metrics, 'metrics')))
  const lines = pages.flatMap(page => page.split('\n')).filter(line => line.startsWith(series))
  if (lines.length === 0) throw new Error(`no node reports ${series}`)
  return lines.map(line => Number(line.split(' ').at(-1)))
}

/** Returns the index of the node that leads a topic. */
export async function findLeader(server: Ours, topic: string): Promise<number> {
  return (await metric(server, `kafka_topic_partition_leader{topic="${topic}"`))[0]! - 1
}

/** Returns the longest turn of any node's event loop since the last call, in milliseconds. */
export async function longestTurn({ meters }: Ours): Promise<number> {
  return Math.max(...(await Promise.all(meters.map(async ({ turns }) => Number(await textAt(turns))))))
}

export function peakMiB(server: Ours): number {
  return Number(/^VmHWM:\s*(\d+)/m.exec(readFileSync(`/proc/${server.pids()[0]}/status`, 'utf8'))![1]) / 1_024
}

export async function diskBytes({ broker }: Ours): Promise<number> {
  // `du` fails if a file vanishes while it counts, but it still prints the sum.
  return Number.parseInt((await run('du', ['-sB1', broker.folder])).stdout, 10)
}

/** Takes samples while some work lasts, and one after it. */
export async function sampleDuring(work: Promise<object>, take: () => Promise<number>): Promise<number[]> {
  const samples: number[] = []
  while (!(await Promise.race([work, sleep(200)]))) samples.push(await take())
  return [...samples, await take()]
}
