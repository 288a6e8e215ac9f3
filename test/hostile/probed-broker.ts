/** Runs a broker with a heap of 512 MiB in a process of its own, and reads what `probe.ts` measures there. */
import { mkdtemp } from 'node:fs/promises'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import { type BrokerOptions, type BrokerProcess, startBroker } from '../../compat-tests/support/broker.ts'
import type { Usage } from './probe.ts'

export interface ProbedBroker extends BrokerProcess {
  /** Returns what the broker has used since the last call. Rejects if it has ended, or hangs. */
  takeUsage(): Promise<Usage>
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
  return Object.assign(broker, { takeUsage })
}
