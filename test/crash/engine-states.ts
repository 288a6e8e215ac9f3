/**
 * Runs the crash tests of both storage engines in memory, with many more crash states than `npm test`. The
 * states are tested in parts of 10,000, and each part has its own seed.
 */
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Draw } from '../support/harness/draw.ts'
import { run } from '../support/harness/process.ts'
import type { Report } from '../support/harness/report.ts'
import { type EngineKind, engineKinds } from './engine-batches.ts'

const root = dirname(dirname(dirname(fileURLToPath(import.meta.url))))
/** The number of states that `crash.contract.ts` tries with the effort `long`. */
const statesOfPart = 10_000

export async function engineStates(parts: number, draw: Draw, report: Report): Promise<void> {
  await Promise.all(engineKinds.map(kind => crashOne(kind, parts, draw, report)))
}

async function crashOne(kind: EngineKind, parts: number, draw: Draw, report: Report): Promise<void> {
  for (let part = 1; part <= parts; part++) {
    const seed = draw(2 ** 31)
    const problems = await crashStates(kind, seed)
    report.judge(`${kind}: ${part * statesOfPart} crash states in memory (LOGGERHEAD_SEED=${seed})`, problems)
    if (problems.length > 0) return
  }
}

async function crashStates(kind: EngineKind, seed: number): Promise<string[]> {
  const vitest = join(root, 'node_modules', 'vitest', 'vitest.mjs')
  const tests = [`src/storage/${kind}/${kind}.test.ts`, '-t', `${statesOfPart} random crashes`]
  const { code, stdout, stderr } = await run(process.execPath, [vitest, 'run', ...tests], {
    cwd: root,
    env: { ...process.env, LOGGERHEAD_SEED: `${seed}`, LOGGERHEAD_EFFORT: 'long' },
    timeoutMs: 3_600_000,
  })
  const isPlayed = /Tests .*1 passed/.test(stdout)
  return code === 0 && isPlayed ? [] : [...stdout.split('\n').slice(-30), ...stderr.split('\n').slice(-10)]
}
