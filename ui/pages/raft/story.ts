/** Says in sentences what the replicas of a partition report. */
import type { Output } from '../../data/api.ts'
import { formatDuration, formatTime, plural } from '../../parts/format.ts'
import type { Tone } from '../../parts/layout.tsx'

export type Group = Output<'GET /raft'>
export type Answer = Group['replicas'][number]
export type State = NonNullable<Extract<Answer, { value: unknown }>['value']>

export function stateOf(answer: Answer): State | undefined {
  return answer.silence ? undefined : (answer.value ?? undefined)
}

/** Returns the states of the replicas that have answered, those with the newest term first. */
export function statesOf({ replicas }: Group): (State & { nodeId: number })[] {
  const states = replicas.flatMap(answer => {
    const state = stateOf(answer)
    return state ? { ...state, nodeId: answer.nodeId } : []
  })
  return states.sort((a, b) => b.term - a.term)
}

/** Returns the id of the leader of the newest term, or −1. A deposed leader may not know yet. */
export function leaderOf(group: Group): number {
  const states = statesOf(group)
  return states.find(({ term, leaderId }) => term === states[0]!.term && leaderId !== -1)?.leaderId ?? -1
}

/** Returns the word for a replica, and its colour. */
export function roleOf(answer: Answer, { voters }: Group): { role: string; tone: Tone } {
  if (answer.silence === 'down') return { role: 'unreachable', tone: 'bad' }
  if (answer.silence) return { role: 'no answer', tone: 'warn' }
  if (!answer.value) return { role: 'not open yet', tone: 'warn' }
  if (!answer.value.isUsable) return { role: 'offline', tone: 'bad' }
  const { role } = answer.value
  if (role !== 'follower') return { role, tone: role === 'leader' ? 'accent' : 'warn' }
  return { role: voters.includes(answer.nodeId) ? role : 'learner', tone: 'plain' }
}

export function causeOf({ cause, formerLeaderId }: NonNullable<State['vacancy']>): string {
  const former = `Broker ${formerLeaderId}`
  return {
    created: 'The partition was new.',
    started: 'Its brokers had started.',
    lost: `${former} led, and could no longer be reached.`,
    isolated: `${former} led, and lost its majority.`,
    resigned: `${former} resigned.`,
    transfer: `${former} handed over its leadership.`,
    outvoted: `${former} led, and another replica began a newer term.`,
  }[cause]
}

export function storyOf(group: Group): { tone: Tone; headline: string; text: string } {
  const { voters } = group
  const states = statesOf(group)
  const leaderId = leaderOf(group)
  const majority = Math.floor(voters.length / 2) + 1
  const missing = voters.filter(id => !states.some(({ nodeId, isUsable }) => nodeId === id && isUsable))
  const spare = voters.length - missing.length - majority
  const rule = `A record is committed when ${majority} of the ${voters.length} voters have synced it.`
  const absent = `${missing.length === 1 ? `Broker ${missing[0]} is` : `Brokers ${missing.join(', ')} are`} missing.`
  const unasked = group.replicas.find(({ silence }) => silence === 'level')
  if (unasked?.silence)
    return { tone: 'plain', headline: 'This broker cannot look inside the others.', text: unasked.message }
  if (leaderId === -1 && spare < 0) {
    const need = `An election needs ${majority} of the ${plural(voters.length, 'voter')}.`
    const text = `${need} ${absent} Without a leader, the partition takes no writes.`
    return { tone: 'bad', headline: 'This broker reaches no majority, and knows no leader.', text }
  }
  if (leaderId === -1) {
    const vacancy = states.find(state => state.vacancy)?.vacancy
    const text = `${vacancy ? causeOf(vacancy) : ''} A candidate wins with ${majority} of ${voters.length} votes.`
    return { tone: 'warn', headline: 'The replicas are electing a leader.', text }
  }
  const headline = `Broker ${leaderId} leads in term ${states[0]!.term}.`
  if (voters.length === 1) {
    const text =
      'It is the only voter, and so a majority by itself. A record is committed when it is stored there.'
    return { tone: 'accent', headline, text }
  }
  const election = group.elections.find(({ term }) => term === states[0]!.term)
  const won = election
    ? `Its election at ${formatTime(election.at)} took ${formatDuration(election.durationMs)}.`
    : ''
  if (missing.length === 0) return { tone: 'accent', headline, text: `${won} ${rule}` }
  if (missing.includes(leaderId))
    return {
      tone: 'warn',
      headline,
      text: 'It does not answer. If the followers miss it too, they elect another.',
    }
  const outlook =
    spare > 0
      ? 'The others are still a majority.'
      : 'The others are a majority, but one more failure would stop all writes.'
  return { tone: 'warn', headline, text: `${won} ${absent} ${spare < 0 ? '' : outlook}` }
}
