/** Runs a broker with a heap of 512 MiB in a process of its own, and reads what `probe.ts` measures there. */

import { mkdtemp } from 'node:fs/promises'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import { type BrokerOptions, type BrokerProcess, startBroker } from '../support/harness/broker.ts'
import { freePort } from '../support/harness/process.ts'
import type { Usage } from './probe.ts'

export interface ProbedBroker extends BrokerProcess {
  /** Returns what the broker has used since the last call. Rejects if it has ended, or hangs. */
  takeUsage(): Promise<Usage>
  /** All processes, including this one. */
  readonly nodes: readonly BrokerProcess[]
}

const HANG_MS = 60_000

export async function startProbedBroker(options: BrokerOptions): Promise<ProbedBroker> {
  const folder = await mkdtemp(join(tmpdir(), 'loggerhead-hostile-'))
  const path = join(folder, 'probe')
  const probe = new URL('probe.ts', import.meta.url).href
  const env = {
    ...options.env,
    HOSTILE_PROBE: path,
    NODE_OPTIONS: `--max-old-space-size=512 --import=${probe} ${process.env.HOSTILE_NODE_OPTIONS ?? ''}`,
  }
  const broker = await startBroker('loggerhead', { ...options, folder, env })
  const takeUsage = () => json(connect({ path, signal: AbortSignal.timeout(HANG_MS) })) as Promise<Usage>
  return Object.assign(broker, { takeUsage, nodes: [broker] })
}

/**
 * Starts several nodes that are measured as one broker: their work adds up, and each peak is the highest of
 * any node. Its address is that of the first node.
 */
export async function startProbedCluster(options: readonly BrokerOptions[]): Promise<ProbedBroker> {
  const controllerPorts = await Promise.all(options.map(() => freePort()))
  const nodes = await Promise.all(
    options.map((own, index) =>
      startProbedBroker({ ...own, member: { nodeId: index + 1, controllerPorts } }),
    ),
  )
  return {
    ...nodes[0]!,
    nodes,
    takeUsage: async () => (await Promise.all(nodes.map(node => node.takeUsage()))).reduce(combineUsage),
  }
}

export function combineUsage(a: Usage, b: Usage): Usage {
  const combined = { ...a }
  for (const key of Object.keys(a) as (keyof Usage)[])
    combined[key] = key.endsWith('Max') ? Math.max(a[key], b[key]) : a[key] + b[key]
  return combined
}
