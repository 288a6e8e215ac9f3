import { expect, test } from 'vitest'
import { FollowerProgress } from './follower-progress.ts'
import type { AppendResponse } from './raft-message.ts'

const voters = { version: 0, members: ['1', '2'], learners: [] }
const response = (isMatch: boolean, endOffset: number): AppendResponse => {
  return { type: 'append response', from: '2', to: '1', term: 1, voters, isMatch, endOffset, startOffset: 0 }
}

test('a late refusal changes nothing', () => {
  const progress = new FollowerProgress(200)
  progress.answered(response(true, 200))
  progress.answered(response(false, 100))
  expect(progress).toMatchObject({ matchEnd: 200, nextOffset: 200, isProbing: false })
})

test('a follower that refuses a probe below its match has gone back, and is filled from there', () => {
  const progress = new FollowerProgress(200)
  progress.answered(response(true, 200))
  progress.restart()
  progress.answered(response(false, 100))
  expect(progress).toMatchObject({ matchEnd: -1, nextOffset: 100, isProbing: true })
})
