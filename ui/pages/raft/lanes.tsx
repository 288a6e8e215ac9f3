/**
 * Draws the end of each replica's log as a row of cells, all on one scale.
 *
 * Logs of millions of records differ only in their last few. So the scale covers the records of the last
 * seconds and those that some replica lacks, and no more.
 */

import { useEffect, useRef, useState } from 'preact/hooks'
import { BrokerControls } from '../../parts/broker-controls.tsx'
import { formatCount, plural } from '../../parts/format.ts'
import { Badge } from '../../parts/layout.tsx'
import { type Answer, type Group, roleOf, type State, stateOf } from './story.ts'

const CELLS = 40
/** The scale moves on by this number of cells, when the longest log reaches its right edge. */
const STEP_CELLS = 10
const RECENT_MS = 5_000

interface Scale {
  readonly from: number
  /** Number of offsets in a cell. */
  readonly unit: number
}

export interface Logs {
  /** The last state that each broker has reported since the page was opened. */
  readonly known: ReadonlyMap<number, State>
  readonly scale: Scale
  readonly end: number
  readonly isGrowing: boolean
}

export function useLogs({ replicas }: Group): Logs {
  const memory = useRef({
    known: new Map<number, State>(),
    ends: [] as { at: number; end: number }[],
  }).current
  for (const answer of replicas) {
    const state = stateOf(answer)
    if (state) memory.known.set(answer.nodeId, state)
  }
  const states = replicas.flatMap(({ nodeId }) => memory.known.get(nodeId) ?? [])
  const end = Math.max(0, ...states.map(({ appendedEnd }) => appendedEnd))
  const now = performance.now()
  memory.ends = [...memory.ends.filter(({ at }) => at > now - RECENT_MS), { at: now, end }]
  const recent = memory.ends[0]!.end
  const oldest = Math.min(recent, ...states.map(({ committedEnd }) => committedEnd))
  // The broker sends nothing while nothing changes, so only a timer can notice that the log has stopped.
  const [, redraw] = useState(0)
  useEffect(() => {
    const timer = recent < end ? setTimeout(() => redraw(now), RECENT_MS) : undefined
    return () => clearTimeout(timer)
  })
  return { known: memory.known, scale: scaleOf(oldest, end), end, isGrowing: recent < end }
}

/** Returns the finest scale with 1, 2, 5, 10, … offsets in a cell that shows both offsets at any step. */
function scaleOf(oldest: number, end: number): Scale {
  const least = Math.max(1, (end - oldest) / (CELLS - STEP_CELLS - 2))
  const power = 10 ** Math.floor(Math.log10(least))
  const unit = [1, 2, 5, 10].find(factor => factor * power >= least)! * power
  const step = STEP_CELLS * unit
  return { from: Math.max(0, (Math.floor(end / step) + 1) * step - CELLS * unit), unit }
}

export function Lanes({ group, logs }: { group: Group; logs: Logs }) {
  const { from, unit } = logs.scale
  const ticks = Array.from({ length: CELLS / STEP_CELLS + 1 }, (_, index) => from + index * STEP_CELLS * unit)
  return (
    <div class="raft-lanes">
      <ul aria-label="Replicas">
        {group.replicas.map(answer => (
          <Lane key={answer.nodeId} answer={answer} group={group} logs={logs} />
        ))}
      </ul>
      <div class="raft-axis" aria-hidden="true">
        {ticks.map((offset, index) => (
          <span key={index}>{formatCount(offset)}</span>
        ))}
      </div>
      <p class="raft-legend muted">
        <span class="appended">appended to the log</span>
        <span class="synced">synced to disk</span>
        <span class="committed">committed: synced by a majority</span>
        <span>Each cell represents {plural(unit, 'offset')}.</span>
      </p>
    </div>
  )
}

function Lane({ answer, group, logs }: { answer: Answer; group: Group; logs: Logs }) {
  const { nodeId } = answer
  const { role, tone } = roleOf(answer, group)
  const state = stateOf(answer)
  const last = logs.known.get(nodeId)
  return (
    <li class={`raft-lane ${state ? '' : 'silent'}`} aria-label={`Broker ${nodeId}`}>
      <div class="row">
        <strong>Broker {nodeId}</strong>
        <Badge tone={tone}>{role}</Badge>
        <span class="raft-vote muted">
          {state ? voteOf(state, nodeId) : absenceOf(answer, last, logs.end)}
        </span>
        <BrokerControls nodeId={nodeId} />
      </div>
      <Bar state={last} scale={logs.scale} />
      {last && (
        <p class="raft-ends muted">
          <span>appended {formatCount(last.appendedEnd)}</span>
          <span>synced {formatCount(last.syncedEnd)}</span>
          <span>committed {formatCount(last.committedEnd)}</span>
        </p>
      )}
    </li>
  )
}

function voteOf({ term, votedFor }: State, nodeId: number): string {
  if (term < 0) return 'no term yet'
  const vote = votedFor === nodeId ? 'voted for itself' : `voted for broker ${votedFor}`
  return `${votedFor === -1 ? 'did not vote' : vote} in term ${term}`
}

function absenceOf(answer: Answer, last: State | undefined, end: number): string {
  if (answer.silence === 'failed') return answer.message
  if (!last) return 'log state unknown'
  const lag = end - last.appendedEnd
  return `last seen in term ${last.term}${lag > 0 ? `, ${plural(lag, 'offset')} behind` : ''}`
}

function Bar({ state, scale: { from, unit } }: { state: State | undefined; scale: Scale }) {
  const placeOf = (offset: number) => Math.max(0, (100 * (offset - from)) / (CELLS * unit))
  const terms = (state?.terms ?? []).filter(({ startOffset }) => startOffset >= from)
  // The label of a term that has few records would cover that of the next one.
  const hasRoom = (index: number) =>
    placeOf(terms[index + 1]?.startOffset ?? Infinity) - placeOf(terms[index]!.startOffset) > 9
  return (
    <div class="raft-bar" aria-hidden="true">
      <div class="raft-cells">
        {state &&
          (['appended', 'synced', 'committed'] as const).map(kind => (
            <span key={kind} class={kind} style={{ width: `${placeOf(state[`${kind}End`])}%` }} />
          ))}
      </div>
      {terms.map(({ epoch, startOffset }, index) => (
        <span
          key={epoch}
          class={`raft-mark ${placeOf(startOffset) > 88 ? 'last' : ''}`}
          style={{ left: `${placeOf(startOffset)}%` }}
        >
          {hasRoom(index) && <span>term {epoch}</span>}
        </span>
      ))}
    </div>
  )
}
