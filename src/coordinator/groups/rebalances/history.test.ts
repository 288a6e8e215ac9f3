import { describe, expect, onTestFinished, test } from 'vitest'
import { client, joinRequest } from '../../../../test/support/clients/group-client.ts'
import { ManualClock } from '../../../../test/support/fakes/manual-clock.ts'
import { TestTopics } from '../../../../test/support/fakes/test-topics.ts'
import { CoordinatorScript } from '../../../../test/support/harness/coordinator-script.ts'
import { writeClassicAssignment, writeClassicSubscription } from '../consumer/embedded-protocol.ts'
import type { RebalanceParticipant } from './event.ts'
import { type Rebalance, RebalanceHistory } from './history.ts'

async function scriptAfter(...commands: string[]): Promise<CoordinatorScript> {
  const script = new CoordinatorScript()
  await script.run('topic t 4', 'topic changelog 4', ...commands)
  onTestFinished(() => script.coordinator.close())
  return script
}

const nameOf = (member: { memberId: string } | null | undefined) => member?.memberId[0] ?? 'nobody'

/** Returns the newest rebalance, with one line for each fact. */
function storyOf({ coordinator }: CoordinatorScript): string[] {
  const { steps, state, durationMs, slowest, awaited, partitions } =
    coordinator.rebalances.of('g').rebalances[0]!
  return [
    ...steps.map(({ kind, member, afterMs }) => `${afterMs}: ${nameOf(member)} ${kind}`),
    ...(slowest && !awaited ? [`${slowest.afterMs}: ${nameOf(slowest.member)} came last`] : []),
    `${durationMs}: ${state}${awaited ? `, waits for ${awaited.members.map(nameOf)}` : ''}`,
    ...(partitions?.flows ?? []).map(({ from, to, samples }) => {
      return `${nameOf(from)} -> ${nameOf(to)}: ${samples.map(one => `${one.topic} ${one.partitions}`)}`
    }),
  ]
}

describe('a classic group', () => {
  const PAIR = ['classic a topics=t', 'classic b topics=t', 'beat a']

  test('tells who has joined, whom it waits for, and what has moved', async () => {
    const script = await scriptAfter('classic a topics=t', 'classic b topics=t', 'advance 700')
    expect(storyOf(script)).toEqual(['0: b joined', '700: running, waits for a'])
    await script.run('beat a')
    expect(storyOf(script)).toEqual([
      '0: b joined',
      '700: a came last',
      '700: ended',
      'a -> b: t 1,3',
      'a -> a: t 0,2',
    ])
  })

  test('knows the partitions of a member that has left, also after a failover', async () => {
    const script = await scriptAfter(...PAIR, 'failover', 'leave b', 'beat a')
    expect(storyOf(script)).toEqual([
      '0: b left',
      '0: a came last',
      '0: ended',
      'b -> a: t 1,3',
      'a -> a: t 0,2',
    ])
  })

  test('names each member whose session has expired', async () => {
    const script = await scriptAfter(...PAIR, 'advance 1000', 'beat a', 'advance 60000')
    expect(storyOf(script)).toEqual([
      '0: b session-expired',
      '1000: a session-expired',
      '1000: ended',
      'a -> nobody: t 0,2',
      'b -> nobody: t 1,3',
    ])
  })

  test.each([
    ['t,u', 'subscription-changed'],
    ['t', 'rejoined'],
  ])('reports a leader that rejoins for the topics %s as %s', async (topics, kind) => {
    const script = await scriptAfter(...PAIR)
    const protocols = [{ name: 'turns', metadata: writeClassicSubscription(topics.split(',')) }]
    void script.coordinator.join({ ...joinRequest('g', script.members.get('a')!.id), protocols }, client)
    expect(storyOf(script)).toEqual([`0: a ${kind}`, '0: running, waits for b'])
  })

  test('marks a rebalance that its coordinator has given up', async () => {
    const script = await scriptAfter('classic a topics=t', 'classic b topics=t', 'advance 5')
    script.coordinator.close()
    expect(storyOf(script)).toEqual(['0: b joined', '5: interrupted'])
  })

  test('has no history after it is deleted', async () => {
    const script = await scriptAfter('classic a topics=t', 'leave a')
    expect(script.coordinator.rebalances.of('g').count).toBe(2)
    await script.run('delete')
    expect(script.coordinator.rebalances.groupIds()).toEqual([])
  })
})

describe('a group in which the coordinator assigns', () => {
  test('blames the member that is slow to give partitions up, not the one that waits for them', async () => {
    const script = await scriptAfter('consumer a topics=t', 'consumer b topics=t', 'beat a', 'advance 900')
    expect(storyOf(script)).toEqual(['0: b joined', '900: running, waits for a'])
    await script.run('beat a', 'advance 100', 'beat b')
    expect(storyOf(script)).toEqual([
      '0: b joined',
      '900: a came last',
      '1000: ended',
      'a -> b: t 2,3',
      'a -> a: t 0,1',
    ])
  })

  test.each([
    [['topic t 5', 'beat a'], '0: nobody topics-changed', 'nobody -> a: t 4'],
    [['topic u 1', 'beat a topics=t,u'], '0: a subscription-changed', 'nobody -> a: u 0'],
    [['leave a'], '0: a left', 'a -> nobody: t 0,1,2,3'],
    [['advance 45000'], '0: a session-expired', 'a -> nobody: t 0,1,2,3'],
  ])('tells the cause and the moves after %j', async (commands, cause, move) => {
    const story = storyOf(await scriptAfter('consumer a topics=t', 'beat a', ...commands))
    expect([story[0], story.find(line => line.includes('->'))]).toEqual([cause, move])
  })

  test('has no rebalance because it is restored', async () => {
    const script = await scriptAfter('consumer a topics=t', 'failover', 'beat a')
    expect(script.coordinator.rebalances.groupIds()).toEqual([])
  })

  test('shows the active tasks of a streams group', async () => {
    const script = await scriptAfter('thread a topics=t', 'beat a', 'leave a')
    expect(storyOf(script)).toEqual(['0: a left', '0: ended', 'a -> nobody: 0 0,1,2,3'])
  })

  test('follows a partition that several members of a share group have', async () => {
    const script = await scriptAfter(
      'topic one 1',
      'worker a topics=one',
      'beat a',
      'worker b topics=one',
      'beat a',
    )
    expect(storyOf(script).slice(-2)).toEqual(['nobody -> b: one 0', 'a -> a: one 0'])
  })
})

describe('the memory', () => {
  const memberOf = (memberId: string, partitions: number[]): RebalanceParticipant => {
    const assignment = writeClassicAssignment([{ topic: 't', partitions }])
    return { memberId, instanceId: null, clientId: memberId, clientHost: '/host', assignment }
  }

  function rebalance(
    history: RebalanceHistory,
    id: string,
    before: RebalanceParticipant[],
    after = before,
  ): Rebalance {
    history.record(
      { id, type: 'classic', protocolType: 'consumer', generation: 1, awaitedMembers: () => [] },
      [
        { type: 'began', members: before },
        ...before.map(member => ({ type: 'step', kind: 'left', member, reason: member.memberId }) as const),
        { type: 'ended', members: after },
      ],
      0,
    )
    return history.of(id, 1).rebalances[0]!
  }

  test('keeps 50 rebalances of a group, fewer if they are large, and those of other groups', () => {
    const history = new RebalanceHistory(new ManualClock(), new TestTopics())
    const crowd = Array.from({ length: 8 }, (_, i) => memberOf(`${i}`.padStart(32_000, 'x'), [i]))
    rebalance(history, 'quiet', [memberOf('a', [0])])
    for (let i = 0; i < 100; i++) rebalance(history, 'busy', [memberOf('a', [0])])
    for (let i = 0; i < 100; i++) rebalance(history, 'noisy', crowd)
    expect([history.of('quiet').count, history.of('busy').count]).toEqual([1, 50])
    expect(JSON.stringify(history.of('noisy')).length).toBeLessThan(256 << 10)
    expect(history.of('noisy').rebalances[0]!.steps[7]!.member!.memberId).toMatch(/^x{209}…x{39}7$/)
  })

  test('forgets the group that has been quiet longest, and says since when it knows all', () => {
    const clock = new ManualClock(0)
    const history = new RebalanceHistory(clock, new TestTopics())
    const members = [memberOf('a', [0])]
    for (let i = 0; i < 1_200; i++) {
      clock.leap(1)
      rebalance(history, i % 100 === 0 ? 'regular' : `${i}`.padEnd(16_000, 'x'), members)
    }
    expect(history.groupIds().length).toBeLessThan(1_050)
    expect(history.of('regular').count).toBe(12)
    expect(history.since).toBeGreaterThan(100)
  })

  test('counts all moves of 1,000 members, and keeps the first few', () => {
    const history = new RebalanceHistory(new ManualClock(), new TestTopics())
    const membersOf = (shift: number) =>
      Array.from({ length: 1_000 }, (_, i) => memberOf(`m${i}`, [(i + shift) % 1_000]))
    const { steps, stepCount, partitions } = rebalance(history, 'g', membersOf(0), membersOf(1))
    expect([steps.length, stepCount, partitions!.flows.length, partitions!.moved]).toEqual([
      8, 1_000, 16, 1_000,
    ])
  })

  test.each([
    ['is too large', memberOf('a', [...Array(5_001).keys()])],
    ['cannot be read', { ...memberOf('a', []), assignment: Buffer.from('nonsense') }],
  ])('has no moves of an assignment that %s', (_, member) => {
    const history = new RebalanceHistory(new ManualClock(), new TestTopics())
    expect(rebalance(history, 'g', [member])).not.toHaveProperty('partitions')
  })
})
