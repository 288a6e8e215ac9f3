/**
 * Reads and writes the recorded answers of Apache Kafka and etcd. The suite `kcat/kcat.test.ts` has the file
 * `recordings/kcat/kcat.json`:
 *
 *     { "hash": "…", "versions": { "Apache Kafka": "4.4.0", "kcat": "1.7.1" }, "answers": { TITLE: ANSWER } }
 *
 * Invariant: a recording is used only if its hash and its versions are those of the suite
 * (`suite-identity.ts`). Otherwise it is stale, and the suite runs live.
 */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import type { SuiteIdentity } from './suite-identity.ts'

export const suitesFolder = dirname(import.meta.dirname)

export type Answers = Readonly<Record<string, unknown>>

export interface Recording extends SuiteIdentity {
  readonly answers: Answers
}

export const recordingPath = (suite: string) =>
  join(suitesFolder, 'recordings', suite.replace(/\.test\.ts$/, '.json'))

export function readRecording(suite: string): Recording | undefined {
  const path = recordingPath(suite)
  try {
    return JSON.parse(readFileSync(path, 'utf8'))
  } catch {
    // The file is missing, or has the markers of a merge conflict.
    return undefined
  }
}

export function writeRecording(suite: string, recording: Recording): void {
  const path = recordingPath(suite)
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, `${JSON.stringify(recording, null, 1)}\n`)
}

/** Returns why a recording cannot be used, or undefined if it is current. */
export function whyStale(
  recording: Recording | undefined,
  { hash, versions }: SuiteIdentity,
): string | undefined {
  if (!recording?.versions) return 'it has no readable recording'
  const other = Object.keys(versions).find(name => versions[name] !== recording.versions[name])
  if (other)
    return `it uses ${other} ${versions[other]}, but was recorded with ${recording.versions[other] ?? 'none'}`
  return hash === recording.hash ? undefined : 'its code has changed'
}

/**
 * Returns the titles of the answers in which a recording differs from a run. If the run had exactly the tests
 * of the recording, this includes the answers that only one of the two has.
 */
export function contradictions({ answers }: Recording, used: Answers, hasSameTests: boolean): string[] {
  return Object.keys({ ...answers, ...used }).filter(title =>
    title in answers && title in used ? !isDeepStrictEqual(answers[title], used[title]) : hasSameTests,
  )
}

/**
 * Returns the file to which a suite appends the answers that it has used, one `[title, answer]` on each line.
 */
export const usedAnswersPath = (scratch: string, suite: string) => join(scratch, encodeURIComponent(suite))

export function readUsedAnswers(scratch: string, suite: string): Answers {
  const path = usedAnswersPath(scratch, suite)
  const lines = existsSync(path) ? readFileSync(path, 'utf8').trimEnd().split('\n') : []
  return Object.fromEntries(lines.map(line => JSON.parse(line)))
}
