/** Builds the Go program around etcd's robustness tests, and lets it validate a history. */
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { goProgram } from '../../../support/harness/go.ts'
import { runOrThrow } from '../../../support/harness/process.ts'
import type { Verdict } from '../workload.ts'

const guarantees = {
  assumptions: "the history meets the assumptions of etcd's model",
  linearization: "the requests are linearizable in etcd's model",
  watch: "the watches keep etcd's guarantees",
  serializable: 'reads at a revision return the state of that revision',
}
type Check = keyof typeof guarantees

/** The program gives up on linearization after five minutes. */
const validationMs = 10 * 60_000

export const robustnessProgram = () => goProgram('robustness', import.meta.dirname)

/** Validates the reports of the clients and the `*.requests` files in a directory. */
export async function validateHistory(directory: string): Promise<Verdict> {
  await runOrThrow(await robustnessProgram(), ['validate', directory], { timeoutMs: validationMs })
  const { results, counts } = JSON.parse(await readFile(join(directory, 'verdict.json'), 'utf8')) as {
    results: Record<Check, string>
    counts: Record<string, number>
  }
  // etcd counts a check that it has skipped as passed. Here, only an explicit success passes.
  const violations = Object.entries(guarantees).map(([check, guarantee]) => {
    const result = results[check as Check]
    return [guarantee, result === 'Success' ? [] : [result || 'not checked']]
  })
  const hasFoundLoss = results.linearization.startsWith('Failure')
  return { violations: Object.fromEntries(violations), hasFoundLoss, counts }
}
