/**
 * Draws which partitions went from whom to whom. Each member has one lane, from before to after. So partitions
 * that stay run straight, and those that move change lanes.
 */
import { formatCount, plural } from '../../parts/format.ts'
import { type Member, Name, type Rebalance } from './words.tsx'

type Partitions = NonNullable<Rebalance['partitions']>
type Flow = Partitions['flows'][number]
type Side = (typeof SIDES)[number]
/** The rows of one member, and the flows that leave it and reach it. */
type Lane = Record<Side, Flow[]> & { start: number; end: number }

const SIDES = ['from', 'to'] as const
const ROW_PX = 34
const SERIES = 5

const keyOf = (member: Member | null) => (member === null ? '' : `:${member.instanceId ?? member.memberId}`)
const compare = new Intl.Collator('en', { numeric: true }).compare

export function Flows({ partitions: { flows, flowCount }, unit }: { partitions: Partitions; unit: string }) {
  const lanes = lanesOf(flows)
  const rows = lanes.at(-1)!.end
  const laneOf = (flow: Flow, side: Side) => lanes.find(lane => lane[side].includes(flow))!
  const rowOf = (flow: Flow, side: Side) => laneOf(flow, side).start + laneOf(flow, side)[side].indexOf(flow)
  const colorOf = (flow: Flow) =>
    flow.isKept ? 'var(--line-strong)' : `var(--series-${(lanes.indexOf(laneOf(flow, 'from')) % SERIES) + 1})`
  const most = Math.max(...flows.map(({ count }) => count))
  const ribbonOf = (flow: Flow) => {
    const [from, to] = [(rowOf(flow, 'from') + 0.5) * ROW_PX, (rowOf(flow, 'to') + 0.5) * ROW_PX]
    const half = 2 + (9 * flow.count) / most
    const curve = (x: number, start: number, end: number) => `C50 ${start} 50 ${end} ${x} ${end}`
    return `M0 ${from - half}${curve(100, from - half, to - half)}V${to + half}${curve(0, to + half, from + half)}z`
  }
  return (
    <figure class="why-flows">
      <div aria-hidden="true" style={{ gridAutoRows: `${ROW_PX}px` }}>
        <small>Before</small>
        <small>After</small>
        {lanes.map(lane =>
          SIDES.map(
            side => lane[side].length > 0 && <Owner key={`${lane.start} ${side}`} lane={lane} side={side} />,
          ),
        )}
        <svg
          viewBox={`0 0 100 ${rows * ROW_PX}`}
          preserveAspectRatio="none"
          aria-hidden="true"
          style={{ gridRow: `2 / span ${rows}` }}
        >
          {flows.toReversed().map((flow, index) => (
            <path key={index} d={ribbonOf(flow)} style={{ fill: colorOf(flow) }} />
          ))}
        </svg>
        {flows.map((flow, index) => (
          <span
            key={index}
            class={`why-parts ${flow.isKept ? 'muted' : ''}`}
            style={{ borderColor: colorOf(flow), gridRow: `${rowOf(flow, 'to') + 2}` }}
          >
            <span>{listOf(flow, unit)}</span>
          </span>
        ))}
      </div>
      <ul class="unseen" aria-label="Assignment">
        {flows.map((flow, index) => (
          <li key={index}>
            {listOf(flow, unit)}: {flow.isKept ? 'kept by' : <>from {nameOf(flow.from)} to</>}{' '}
            {nameOf(flow.to)}
          </li>
        ))}
      </ul>
      {flowCount > flows.length && (
        <figcaption class="muted">
          Showing the largest {flows.length} of {formatCount(flowCount)} assignments.
        </figcaption>
      )}
    </figure>
  )
}

function lanesOf(flows: readonly Flow[]): Lane[] {
  const keys = [...new Set(flows.flatMap(({ from, to }) => [keyOf(from), keyOf(to)]))].sort(compare)
  let end = 0
  return keys.map(key => {
    const flowsAt = (side: Side, other: Side) =>
      flows
        .filter(flow => keyOf(flow[side]) === key)
        .sort((a, b) => +b.isKept - +a.isKept || compare(keyOf(a[other]), keyOf(b[other])))
    const [from, to, start] = [flowsAt('from', 'to'), flowsAt('to', 'from'), end]
    end += Math.max(from.length, to.length)
    return { from, to, start, end }
  })
}

function Owner({ lane, side }: { lane: Lane; side: Side }) {
  const member = lane[side][0]![side]
  return (
    <span
      class={`why-owner why-${side} ${member ? '' : 'why-nobody'}`}
      style={{ gridRow: `${lane.start + 2} / ${lane.end + 2}` }}
    >
      {nameOf(member)}
    </span>
  )
}

function nameOf(member: Member | null) {
  return member ? <Name member={member} /> : 'nobody'
}

/** Returns `orders 0, 1 and 20 more`. The user may not know the names of some topics. */
function listOf({ samples, count }: Flow, unit: string): string {
  const lists = samples.map(({ topic, partitions }) =>
    unit === 'task'
      ? partitions.map(partition => `${topic}_${partition}`).join(', ')
      : `${topic} ${partitions.join(', ')}`,
  )
  const rest = samples.reduce((left, { partitions }) => left - partitions.length, count)
  if (lists.length === 0) return plural(count, unit)
  return lists.join(' · ') + (rest > 0 ? ` and ${formatCount(rest)} more` : '')
}
