/**
 * Provides the answers of the peer with which a suite compares Loggerhead: Apache Kafka or etcd. Normally
 * they come from the suite's recording, and the peer does not run. `run.ts` decides which suites run live.
 */
import { appendFileSync } from 'node:fs'
import { relative } from 'node:path'
import { expect } from 'vitest'
import { plain } from './comparison.ts'
import { type Recording, readRecording, suitesFolder, usedAnswersPath } from './recordings.ts'

const suite = relative(suitesFolder, expect.getState().testPath!)

/** Whether this suite must start its peer. */
export const isLive = process.env.COMPAT_LIVE?.split(',').includes(suite) ?? false

let recording: Recording | undefined

/**
 * Returns the peer's answer as plain JSON. Calls `ask` only if the suite runs live. `title` names the answer
 * in the recording, and must be unique in the suite. The answer must be the same in every run.
 *
 * @example
 * const [ours, theirs] = await Promise.all([play('loggerhead'), answerOfPeer(title, () => play('etcd'))])
 */
export async function answerOfPeer(title: string, ask: () => Promise<unknown>): Promise<unknown> {
  const answer = isLive ? plain(await ask()) : recordedAnswer(title)
  appendFileSync(usedAnswersPath(process.env.COMPAT_SCRATCH!, suite), `${JSON.stringify([title, answer])}\n`)
  return answer
}

function recordedAnswer(title: string): unknown {
  recording ??= readRecording(suite)
  if (recording && Object.hasOwn(recording.answers, title)) return recording.answers[title]
  throw new Error(`no answer to "${title}" is recorded; run: npm run compat -- --live --record ${suite}`)
}

/** Plays a script against Loggerhead, and expects the answer that `peer` has for it. */
export async function expectAnswerOf<Peer extends string>(
  peer: Peer,
  title: string,
  play: (kind: Peer | 'loggerhead') => Promise<unknown>,
): Promise<void> {
  const [ours, theirs] = await Promise.all([play('loggerhead'), answerOfPeer(title, () => play(peer))])
  if (process.env.COMPAT_SHOW)
    console.log(title, JSON.stringify({ loggerhead: ours, [peer]: theirs }, null, 1))
  expect(plain(ours), `Loggerhead answers as ${peer} does`).toEqual(theirs)
}
