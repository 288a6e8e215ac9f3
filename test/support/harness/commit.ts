/**
 * Derives everything that differs between two runs of the tests from the hash of the commit: the seeds of
 * random tests, and the slice of the rotation. So a commit always gets the same tests, on every machine.
 *
 * `LOGGERHEAD_COMMIT=HASH` draws as another commit does, for example to try a fix against the run that
 * failed.
 */
import { spawnSync } from 'node:child_process'

/** Takes the place of the hash where the seeds must never change: in `npm test`, and for the mutants. */
export const FIXED_COMMIT = '0000000'

function checkedOutCommit(): string {
  const { status, stdout } = spawnSync('git', ['rev-parse', 'HEAD'], {
    cwd: import.meta.dirname,
    encoding: 'utf8',
  })
  // A copy of the sources may have no history.
  return status === 0 ? stdout.trim() : FIXED_COMMIT
}

const hash = process.env.LOGGERHEAD_COMMIT || checkedOutCommit()
if (!/^[0-9a-f]{7,}$/.test(hash))
  throw new Error(`LOGGERHEAD_COMMIT is "${hash}", but it must be a hash with at least 7 hexadecimal digits`)

/** The hash as Git abbreviates it. Nothing depends on the other digits. */
export const commit = hash.slice(0, 7)
// Child processes inherit the hash, so they draw alike even if somebody commits during the run.
process.env.LOGGERHEAD_COMMIT = commit

/** A number below 2^28. */
export const commitSeed = Number.parseInt(commit, 16)
