/**
 * Draws which partitions went from whom to whom. Each flow has one row among the old owners and one among the
 * new ones, and a ribbon joins the two.
 */
import { formatCount, plural } from '../../parts/format.ts'
import { type Member, Name, type Rebalance } from './words.tsx'

type Partitions = NonNullable<Rebalance['partitions']>
type Flow = Partitions['flows'][number]
type Side = 'from' | 'to'

const ROW_PX = 34
const SERIES = 5

const keyOf = (member: Member | null) => (member === null ? '' : `:${member.instanceId ?? member.memberId}`)
const compare = (a: Member | null, b: Member | null) => keyOf(a).localeCompare(keyOf(b), 'en', { numeric: true })

export function Flows({ partitions, unit }: { partitions: Partitions; unit: 'partition' | 'task' }) {
  const { flows, flowCount } = partitions
  // With the same order on both sides, few ribbons cross.
  const byOwner = (side: Side, other: Side) => {
    const sorted = flows.toSorted((a, b) => compare(a[side], b[side]) || compare(a[other], b[other]))
    return [...Map.groupBy(sorted, flow => keyOf(flow[side])).values()]
  }
  const [sources, targets] = [byOwner('from', 'to'), byOwner('to', 'from')]
  const [left, right] = [sources.flat(), targets.flat()]
  const colorOf = (flow: Flow) => {
    const series = (sources.findIndex(own => own.includes(flow)) % SERIES) + 1
    return flow.isKept ? 'var(--line-strong)' : `var(--series-${series})`
  }
  const most = Math.max(...flows.map(({ count }) => count))
  const ribbonOf = (flow: Flow) => {
    const [from, to] = [left, right].map(rows => (rows.indexOf(flow) + 0.5) * ROW_PX) as [number, number]
    const half = 2 + (9 * flow.count) / most
    const curve = (x: number, start: number, end: number) => `C50 ${start} 50 ${end} ${x} ${end}`
    return `M0 ${from - half}${curve(100, from - half, to - half)}V${to + half}${curve(0, to + half, from + half)}z`
  }
  return (
    <figure class="why-flows">
      <div aria-hidden="true">
        <small>Before</small>
        <small>After</small>
        <Owners groups={sources} side="from" />
        <svg
          viewBox={`0 0 100 ${flows.length * ROW_PX}`}
          height={flows.length * ROW_PX}
          preserveAspectRatio="none"
          aria-hidden="true"
        >
          {flows.toReversed().map((flow, index) => (
            <path key={index} d={ribbonOf(flow)} style={{ fill: colorOf(flow) }} />
          ))}
        </svg>
        <div>
          {right.map((flow, index) => (
            <span
              key={index}
              class={`why-parts ${flow.isKept ? 'muted' : ''}`}
              style={{ borderColor: colorOf(flow) }}
            >
              <span>{listOf(flow, unit)}</span>
            </span>
          ))}
        </div>
        <Owners groups={targets} side="to" />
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
          These are the largest {flows.length} of {formatCount(flowCount)} flows.
        </figcaption>
      )}
    </figure>
  )
}

function Owners({ groups, side }: { groups: Flow[][]; side: Side }) {
  return (
    <div>
      {groups.map(own => {
        const member = own[0]![side]
        return (
          <span
            key={keyOf(member)}
            class={`why-owner ${member ? '' : 'why-nobody'}`}
            style={{ height: `${own.length * ROW_PX - 4}px` }}
          >
            {nameOf(member)}
          </span>
        )
      })}
    </div>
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
