/** Tells the rebalances of one group, newest first. Each unfolds to its story and its picture. */
import { useState } from 'preact/hooks'
import { formatCount, formatDuration, formatTime, plural } from '../../parts/format.ts'
import { Icon } from '../../parts/icon.tsx'
import { Badge, Notice } from '../../parts/layout.tsx'
import { Flows } from './flows.tsx'
import { Name, type Rebalance, Sentence, type Step, wordsOf } from './words.tsx'

const UNFOLDED = 2
/** A shorter wait is the time of one request, and nobody's fault. */
const NOTABLE_WAIT_MS = 20
const LONG_WAIT_MS = 10_000

export function Timeline({ rebalances }: { rebalances: readonly Rebalance[] }) {
  return (
    <ol class="why-timeline" aria-label="Rebalances">
      {rebalances.map((rebalance, index) => (
        <Entry
          key={`${rebalance.beganAt} ${rebalance.membersBefore}`}
          rebalance={rebalance}
          isRecent={index < UNFOLDED}
        />
      ))}
    </ol>
  )
}

export function Duration({ state, durationMs }: Pick<Rebalance, 'state' | 'durationMs'>) {
  if (state === 'ended') return <>{formatDuration(durationMs)}</>
  return state === 'running' ? (
    <Badge tone="warn">running for {formatDuration(durationMs)}</Badge>
  ) : (
    <Badge>interrupted</Badge>
  )
}

function Entry({ rebalance, isRecent }: { rebalance: Rebalance; isRecent: boolean }) {
  const { beganAt, state, steps, partitions, groupType, generation, membersBefore, membersAfter } = rebalance
  const [isOpen, setOpen] = useState(isRecent)
  const unit = groupType === 'streams' ? 'task' : 'partition'
  const facts = [
    membersAfter !== undefined && `${formatCount(membersBefore)} → ${plural(membersAfter, 'member')}`,
    partitions && `${partitions.moved > 0 ? plural(partitions.moved, unit) : `no ${unit}`} moved`,
    generation !== undefined && `${groupType === 'classic' ? 'generation' : 'epoch'} ${generation}`,
  ]
  return (
    <li>
      <time class="muted">{formatTime(beganAt)}</time>
      <span class={`why-dot ${wordsOf(steps[0]!).tone}`} />
      <details open={isOpen} onToggle={event => setOpen(event.currentTarget.open)}>
        <summary>
          <h2>
            <Sentence step={steps[0]!} />
          </h2>
          <span class="muted">
            {state === 'ended' && 'took '}
            <Duration {...rebalance} />
            {facts.map(fact => fact && ` · ${fact}`)}
          </span>
          <Icon name="chevron" />
        </summary>
        {isOpen && (
          <div class="stack">
            <Story rebalance={rebalance} />
            {partitions && partitions.flows.length > 0 && <Flows partitions={partitions} unit={unit} />}
            {state === 'ended' && !partitions && (
              <p class="muted">
                Cannot compare the assignments: they are too large or do not use the consumer protocol.
              </p>
            )}
          </div>
        )}
      </details>
    </li>
  )
}

function Story({ rebalance }: { rebalance: Rebalance }) {
  const { steps, stepCount, slowest, awaited, state, groupType, membersBefore, durationMs } = rebalance
  const [cause, ...later] = steps
  const isDelayed =
    membersBefore === 0 && (groupType === 'classic' || groupType === 'streams') && durationMs >= 500
  const removed = later.find(step => wordsOf(step).tone === 'bad')
  const waited =
    state === 'ended' && !isDelayed && !removed && slowest && slowest.afterMs >= NOTABLE_WAIT_MS && slowest
  const isSlow = awaited
    ? awaited.count > 0 && durationMs > LONG_WAIT_MS
    : waited && waited.afterMs > LONG_WAIT_MS
  const hint = isSlow
    ? 'A member can only take part in a rebalance between two polls. Check that it is still running, and ' +
      'how long it spends processing records.'
    : wordsOf(removed ?? cause!).hint
  return (
    <>
      <div class="why-story">
        {cause!.reason && (
          <p>
            Reason given by the client: <q>{cause!.reason}</q>
          </p>
        )}
        {later.map((step, index) => (
          <Later key={index} step={step} />
        ))}
        {stepCount > steps.length && <p>{plural(stepCount - steps.length, 'more change')} followed.</p>}
        {isDelayed && <p>An empty group waits for more members before making its first assignment.</p>}
        {waited && (
          <p>
            The group waited {formatDuration(waited.afterMs)} for <Name member={waited.member} />, which was
            the last to respond.
          </p>
        )}
        {awaited && awaited.count > 0 && (
          <p>
            The group is waiting for{' '}
            {awaited.members.map((member, index) => [
              index > 0 && ', ',
              <Name key={index} member={member} />,
            ])}
            {awaited.count > awaited.members.length &&
              ` and ${formatCount(awaited.count - awaited.members.length)} more`}
            .
          </p>
        )}
        {state === 'interrupted' && (
          <p>
            Before the rebalance completed, the group moved to another coordinator or changed its protocol.
          </p>
        )}
      </div>
      {hint && <Notice>{hint}</Notice>}
    </>
  )
}

function Later({ step }: { step: Step }) {
  return (
    <p>
      {step.afterMs < 1 ? 'At the same time' : `After ${formatDuration(step.afterMs)}`}:{' '}
      <Sentence step={step} />
      {step.reason ? (
        <>
          , with the reason <q>{step.reason}</q>
        </>
      ) : (
        '.'
      )}
    </p>
  )
}
