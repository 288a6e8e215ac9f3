/** Gives the checks of positions a correct history and doctored ones. */
import { expect, test } from 'vitest'
import { findPositionViolations } from './position-checker.ts'
import type { ToolEvent } from './tool-events.ts'

const partition = 0
const assign = { name: 'partitions_assigned', partitions: [{ partition }] } as const
const revoke = { name: 'partitions_revoked', partitions: [{ partition }] } as const
const receive = (offset: number) => ({ name: 'record_data', partition, offset, value: '' }) as const
const commit = (offset: number, success = true) =>
  ({ name: 'offsets_committed', success, offsets: [{ partition, offset }] }) as const

type Step = typeof assign | typeof revoke | ReturnType<typeof receive | typeof commit>

/** Checks the runs of members that follow each other in time. */
function check(...runs: Step[][]): string[] {
  let timestamp = 0
  const stamp = (step: Step): ToolEvent => ({ ...step, timestamp: timestamp++ })
  return findPositionViolations(runs.map((steps, at) => ({ member: `m${at + 1}`, events: steps.map(stamp) })))
}

test('lets a successor receive again what was not committed', () => {
  const killed = [assign, receive(0), commit(1), receive(1), commit(2, false)]
  expect(check(killed, [assign, receive(1), receive(2), commit(3), revoke])).toEqual([])
})

test('finds a commit that the coordinator has forgotten', () => {
  expect(check([assign, receive(0), commit(1)], [assign, receive(0)])).toEqual([
    'm2 resumed at 0@0, although 1 was committed',
  ])
})

test('finds a position that jumps forwards or backwards', () => {
  expect(check([assign, receive(0), receive(2), receive(1)])).toEqual([
    'm1 received 0@2 instead of 1',
    'm1 received 0@1 instead of 3',
  ])
})

test('finds a record from a revoked partition', () => {
  expect(check([assign, revoke, receive(0)])).toEqual(['m1 received 0@0 without an assignment'])
})

test('finds a commit beyond the position', () => {
  expect(check([assign, receive(0), commit(2)])).toEqual(['m1 committed 0@2, which is beyond its position'])
})
