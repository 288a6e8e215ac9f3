import { expect, test } from 'vitest'
import { loggedLines } from '../../../test/support/fakes/logged-lines.ts'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import type { LogIdentity } from '../../storage/journal/journal-entry.ts'
import { LeaderTable } from '../links/leader-table.ts'
import { METADATA_LOG } from '../metadata/metadata-log.ts'
import { QuorumEventLog } from './quorum-event-log.ts'

const partitions = [0, 1, 2].map(partition => ({ topicId: Buffer.alloc(16, 7), partition, incarnation: 0 }))
const claim = (group: LogIdentity, nodeId: number, term = 1) => ({
  group,
  nodeId,
  term,
  inSync: [nodeId],
})

/** The news of node 1, which is the controller, while node 2 leads three partitions. */
function start() {
  const clock = new ManualClock()
  const { lines, logger } = loggedLines()
  const leaders = new LeaderTable()
  leaders.claim(claim(METADATA_LOG, 1))
  for (const group of partitions) leaders.claim(claim(group, 2))
  const state = { hasJoined: false, reached: 1 }
  const reach = () => ({ reached: state.reached, all: 3 })
  const hasJoined = () => state.hasJoined
  const events = new QuorumEventLog({
    nodeId: 1,
    leaders,
    clock,
    logger,
    reach,
    hasJoined,
    isRemoved: () => false,
  })
  const lose = () => {
    const led = leaders.ledBy(2).map(({ group }) => group)
    leaders.forget(2)
    events.lost(2, led)
  }
  return { clock, lines, leaders, events, lose, state }
}

test('the partitions of a lost node are one line', async () => {
  const { clock, lines, leaders, lose } = start()
  lose()
  for (const group of partitions) leaders.claim(claim(group, 3, 2))
  await clock.advance(60_000)
  expect(lines).toEqual(['info leaders-lost: node 2 led 3 partitions; other nodes have taken over'])
})

test('partitions that get no leader are a warning, unless they were deleted', async () => {
  const { clock, lines, leaders, events, lose } = start()
  events.isListed = ({ partition }) => partition !== 2
  lose()
  leaders.claim(claim(partitions[0]!, 3, 2))
  await clock.advance(60_000)
  expect(lines).toEqual(['warn leaders-lost: node 2 led 3 partitions; 1 of them now without a leader'])
})

test('a node that is not the controller leaves that line to the controller', async () => {
  const { clock, lines, leaders, lose } = start()
  leaders.claim(claim(METADATA_LOG, 3, 2))
  lose()
  await clock.advance(60_000)
  expect(lines).toEqual([])
})

test('a missing controller is reported once, and the next one as well', async () => {
  const { clock, lines, leaders, lose } = start()
  leaders.forget(1)
  lose()
  await clock.advance(60_000)
  leaders.claim(claim(METADATA_LOG, 3, 2))
  await clock.advance(60_000)
  expect(lines).toEqual([
    'warn no-controller: there is no controller: this node can reach 1 of 3 voters, but a majority is required',
    'info controller: node 3 is the controller',
  ])
})

test('if a majority can be reached but elects no controller, the log names the remedy', async () => {
  const { clock, lines, leaders, state } = start()
  state.reached = 3
  leaders.forget(1)
  await clock.advance(60_000)
  expect(lines).toEqual([expect.stringMatching(/can reach 3 of 3 voters, .* see loggerhead cluster recover/)])
})

test('a cluster that is not founded within seconds says what it waits for', async () => {
  const { clock, lines, events } = start()
  events.waitsFor('waiting for node 2 and node 3')
  events.waitsFor('waiting for node 3')
  await clock.advance(60_000)
  events.waitsFor('waiting for node 1 to create the cluster')
  events.waitsFor(undefined)
  expect(lines).toEqual([
    'info cluster-waits: waiting for node 3',
    'info cluster-waits: waiting for node 1 to create the cluster',
  ])
})

test('says nothing more after the end', async () => {
  const { clock, lines, events, lose } = start()
  events.end()
  events.leads()
  lose()
  await clock.advance(60_000)
  expect(lines).toEqual([])
})

test('a node that the others have added no longer waits', async () => {
  const { clock, lines, events, state } = start()
  events.waitsFor('waiting to be added to the cluster')
  state.hasJoined = true
  await clock.advance(60_000)
  expect(lines).toEqual([])
})
