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
  if (answer.silence) return { role: 'no response', tone: 'warn' }
  if (!answer.value) return { role: 'not open yet', tone: 'warn' }
  if (!answer.value.isUsable) return { role: 'offline', tone: 'bad' }
  const { role } = answer.value
  if (role !== 'follower') return { role, tone: role === 'leader' ? 'accent' : 'warn' }
  return { role: voters.includes(answer.nodeId) ? role : 'learner', tone: 'plain' }
}

export function causeOf({ cause, formerLeaderId }: NonNullable<State['vacancy']>): string {
  const former = `broker ${formerLeaderId}`
  return {
    created: 'The partition was created.',
    started: 'The brokers started.',
    lost: `The leader, ${former}, became unreachable.`,
    isolated: `The leader, ${former}, lost its majority.`,
    resigned: `Broker ${formerLeaderId} resigned as leader.`,
    transfer: `Broker ${formerLeaderId} transferred its leadership.`,
    outvoted: `Another replica started a newer term than the leader, ${former}.`,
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
  const absent = `${missing.length === 1 ? `Broker ${missing[0]} is` : `Brokers ${missing.join(', ')} are`} unavailable.`
  const unasked = group.replicas.find(({ silence }) => silence === 'level')
  if (unasked?.silence)
    return {
      tone: 'plain',
      headline: 'This broker cannot inspect the other replicas.',
      text: unasked.message,
    }
  if (leaderId === -1 && spare < 0) {
    const need = `An election requires ${majority} of the ${plural(voters.length, 'voter')}.`
    const text = `${need} ${absent} The partition rejects writes until it has a leader.`
    return { tone: 'bad', headline: 'This broker cannot reach a majority and knows of no leader.', text }
  }
  if (leaderId === -1) {
    const vacancy = states.find(state => state.vacancy)?.vacancy
    const text = `${vacancy ? causeOf(vacancy) : ''} A candidate needs ${majority} of ${voters.length} votes to win.`
    return { tone: 'warn', headline: 'The replicas are electing a leader.', text }
  }
  const headline = `Broker ${leaderId} is the leader in term ${states[0]!.term}.`
  if (voters.length === 1) {
    const text = 'It is the only voter, so a record is committed as soon as this broker has stored it.'
    return { tone: 'accent', headline, text }
  }
  const election = group.elections.find(({ term }) => term === states[0]!.term)
  const won = election
    ? `Elected at ${formatTime(election.at)} in ${formatDuration(election.durationMs)}.`
    : ''
  if (missing.length === 0) return { tone: 'accent', headline, text: `${won} ${rule}` }
  if (missing.includes(leaderId))
    return {
      tone: 'warn',
      headline,
      text: 'It is not responding. If the followers cannot reach it either, they will elect a new leader.',
    }
  const outlook =
    spare > 0
      ? 'The remaining brokers still form a majority.'
      : 'The remaining brokers form a majority, but one more failure would stop writes.'
  return { tone: 'warn', headline, text: `${won} ${absent} ${spare < 0 ? '' : outlook}` }
}
