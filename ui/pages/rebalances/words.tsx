/** Puts the steps of a rebalance into sentences, each with what the user can do about it. */
import type { ComponentChildren } from 'preact'
import type { Output } from '../../data/api.ts'
import { formatDuration, visible } from '../../parts/format.ts'
import type { Tone } from '../../parts/layout.tsx'

export type Rebalance = Output<'GET /group/rebalances'>['rebalances'][number]
export type Step = Rebalance['steps'][number]
export type Member = NonNullable<Step['member']>

interface Words {
  /** The sentence. If the step has a member, its name goes first. */
  readonly text: string
  readonly tone: Tone
  readonly hint?: string
}

const POLL_HINT =
  'The application took too long between polls. Process fewer records per poll (max.poll.records), or ' +
  'increase max.poll.interval.ms.'

const WORDS: Readonly<Record<Step['kind'], Words>> = {
  joined: { text: 'joined the group', tone: 'accent' },
  left: {
    text: 'left the group',
    tone: 'accent',
    hint:
      'A consumer leaves when it is closed or exceeds max.poll.interval.ms. Set group.instance.id to let ' +
      'it restart without a rebalance.',
  },
  'session-expired': {
    text: 'sent no heartbeat',
    tone: 'bad',
    hint:
      'The process was killed, blocked or disconnected, and its partitions were not consumed until its ' +
      'session expired. Close consumers before the process exits, and check for long pauses.',
  },
  'rebalance-timeout': { text: 'missed the rebalance timeout and was removed', tone: 'bad', hint: POLL_HINT },
  'sync-timeout': {
    text: 'never requested its assignment and was removed',
    tone: 'bad',
    hint: 'It joined the group but did not send SyncGroup. Check its log for an assignor error.',
  },
  rejoined: {
    text: 'requested a new assignment',
    tone: 'accent',
    hint: 'A consumer does this when a topic gains partitions, or in the second round of a cooperative rebalance.',
  },
  replaced: {
    text: 'was replaced by a new process',
    tone: 'warn',
    hint: 'If this keeps happening, two processes may be using the same group.instance.id.',
  },
  'subscription-changed': {
    text: 'changed its subscription',
    tone: 'accent',
    hint: 'If it subscribes to a pattern, a matching topic may have been created or deleted.',
  },
  'metadata-changed': { text: 'changed its rack, assignor or tags', tone: 'accent' },
  'topics-changed': {
    text: 'The group’s topics changed',
    tone: 'accent',
    hint: 'A topic was created or deleted, gained partitions, or moved to other racks.',
  },
  'settings-changed': { text: 'The group’s settings changed', tone: 'accent' },
  'partitions-initialized': { text: 'New partitions became available to the group', tone: 'accent' },
  'silence-changed': {
    text: 'A member stopped responding or came back',
    tone: 'warn',
    hint: 'A share group reassigns the partitions of an unresponsive member before its session expires.',
  },
  'assignment-too-large': {
    text: 'The assignment was too large to store',
    tone: 'bad',
    hint: 'Increase max.message.bytes on __consumer_offsets, or split the group.',
  },
}

export function wordsOf({ kind, reason, timeoutMs }: Step): Words {
  // Only the client knows its poll interval, so only its own reason can tell.
  if (kind === 'left' && /poll.(?:timeout|interval)/i.test(reason ?? ''))
    return { text: 'exceeded its poll interval and left', tone: 'bad', hint: POLL_HINT }
  // A newer broker may know more kinds.
  const words = WORDS[kind] ?? { text: kind, tone: 'plain' }
  return timeoutMs === undefined
    ? words
    : { ...words, text: `${words.text} for ${formatDuration(timeoutMs)}` }
}

export function Sentence({ step }: { step: Step }): ComponentChildren {
  const { text } = wordsOf(step)
  if (!step.member) return step.kind === 'left' ? `A new member ${text}` : text
  return (
    <>
      <Name member={step.member} /> {text}
    </>
  )
}

/** Many members have the same client id. The end of the member id tells them apart. */
export function Name({ member: { memberId, instanceId, clientId, clientHost } }: { member: Member }) {
  return (
    <span class="why-name" title={visible(`${memberId} on ${clientHost.replace(/^\//, '')}`)}>
      <span class="clip">{instanceId ?? (clientId || 'member')}</span>
      {instanceId === null && <small>#{memberId.slice(-4)}</small>}
    </span>
  )
}
