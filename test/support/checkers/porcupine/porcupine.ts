/** Lets porcupine judge histories. It is a checker for linearizability, written in Go by others. */
import { fileURLToPath } from 'node:url'
import { goProgram } from '../../harness/go.ts'
import { runOrThrow } from '../../harness/process.ts'
import type { Operation } from '../linearizability.ts'

const folder = fileURLToPath(new URL('.', import.meta.url))

/** Returns for each history whether it is linearizable. */
export async function judgeByPorcupine(histories: readonly (readonly Operation[])[]): Promise<boolean[]> {
  const program = await goProgram('judge', folder)
  // JSON has no infinity, so the time of an answer that never came is null.
  const input = histories.map(history => `${JSON.stringify(history)}\n`).join('')
  const verdicts = (await runOrThrow(program, [], { input })).trim().split('\n')
  if (verdicts.length !== histories.length)
    throw new Error(`${verdicts.length} verdicts, not ${histories.length}`)
  return verdicts.map(verdict => verdict === 'true')
}
