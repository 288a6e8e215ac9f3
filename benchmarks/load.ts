/**
 * Runs the load generator (benchmarks/load). Each measurement runs it as a new process. If the broker returns
 * an error, the measurement is invalid, and `load` throws.
 */
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { run, runOrThrow } from '../test/support/harness/process.ts'

const source = fileURLToPath(new URL('load', import.meta.url))
export const generator = join(source, 'load')

/**
 * The line of JSON that the generator prints (load/modes.go). Fields that a mode does not measure are absent.
 */
export interface LoadReport {
  requests: number
  bytes: number
  seconds: number
  requestsPerSecond: number
  megabytesPerSecond: number
  p50Ms: number
  p99Ms: number
  p999Ms: number
  errors?: Record<string, number>
  cpuSeconds: number
  cpuSecondsPerGB: number
  cpuMicrosecondsPerRequest: number
  compilerSeconds: number
  residentBytes: number
  readyAtUnixMs: number
  groupMs: number
  groupMembers: number
  generations: number[]
}

export type Mode =
  | 'produce'
  | 'latency'
  | 'transactions'
  | 'fetch'
  | 'consume'
  | 'ready'
  | 'delete'
  | 'group'
  | 'commits'
  | 'http'
  | 'usage'
  | 'disk'
  | 'syncs'

export interface Target {
  address: string
  /** The processes whose CPU time and memory count. */
  pids: readonly number[]
  /** A file with the authority of the broker's certificate, if it has TLS. */
  authority?: string | undefined
}

/** The options of the load generator that describe a load. Each property has the name of its option. */
export interface Shape {
  topic?: string
  group?: string
  connections?: number
  partitions?: number
  'in-flight'?: number
  records?: number
  bytes?: number
  acks?: -1 | 1
  seconds?: number
  'bytes-max'?: number
  rate?: number
  tail?: number
  once?: true
  cold?: true
  spread?: true
  replicas?: number
  folder?: string
  sync?: 'fdatasync' | 'O_DSYNC' | 'O_DIRECT'
  layout?: 'appended' | 'allocated' | 'overwritten'
  followers?: string
  sendfile?: true
  /** The path of a file with the batch to send. By default, the generator sends a batch of random letters. */
  batch?: string
  /** The path of a file with the HTTP requests to send (load/http.go). */
  requests?: string
  'media-type'?: string
}

/** Builds the generator. Go's cache makes this fast if nothing has changed. */
export async function buildLoad(): Promise<void> {
  await runOrThrow('go', ['build', '-o', generator, '.'], { cwd: source, timeoutMs: 300_000 })
}

export const flagsOf = (shape: Shape) => Object.entries(shape).map(([name, value]) => `-${name}=${value}`)

export async function load(mode: Mode, target: Target | undefined, shape: Shape = {}): Promise<LoadReport> {
  const flags = flagsOf(shape)
  if (target) flags.push(`-broker=${target.address}`, `-pid=${target.pids.join(',')}`)
  if (target?.authority) flags.push(`-authority=${target.authority}`)
  const timeoutMs = ((shape.seconds ?? 0) + 120) * 1_000
  const { code, stdout, stderr } = await run(generator, [mode, ...flags], { timeoutMs })
  if (code !== 0) throw new Error(stderr.trim() || `load ${mode}: exit ${code}`)
  const report = JSON.parse(stdout) as LoadReport
  if (report.errors) throw new Error(`void: the broker answered errors ${JSON.stringify(report.errors)}`)
  return report
}
