/** Draws the voters in a circle, with the term in its middle, and an arrow from the leader to each follower. */
import { type Group, leaderOf, roleOf, stateOf, statesOf } from './story.ts'

const ORBIT = 84
const NODE = 25

/** The lanes beside the picture say the same in words, so screen readers skip it. */
export function Quorum({ group, isGrowing }: { group: Group; isGrowing: boolean }) {
  const voters = group.replicas.filter(({ nodeId }) => group.voters.includes(nodeId))
  const leaderId = leaderOf(group)
  const term = statesOf(group)[0]?.term ?? -1
  const nodes = voters.map((answer, index) => {
    const angle = 2 * Math.PI * (index / voters.length - (voters.length === 2 ? 0.25 : 0))
    const [x, y] = voters.length === 1 ? [0, 0] : [ORBIT * Math.sin(angle), -ORBIT * Math.cos(angle)]
    return { nodeId: answer.nodeId, x, y, state: stateOf(answer), ...roleOf(answer, group) }
  })
  const leader = nodes.find(({ nodeId }) => nodeId === leaderId)
  const heights = [0, ...nodes.map(({ y }) => y)]
  const [top, bottom] = [Math.min(...heights) - 58, Math.max(...heights) + 58]
  return (
    <svg class="raft-quorum" viewBox={`-124 ${top} 248 ${bottom - top}`} aria-hidden="true">
      {leader &&
        nodes.map(node => {
          const kind = node.state?.leaderId !== leaderId ? 'broken' : isGrowing ? 'flowing' : 'idle'
          return node !== leader && <Arrow key={node.nodeId} from={leader} to={node} kind={kind} />
        })}
      {nodes.map(({ nodeId, x, y, role, tone, state }) => (
        <g
          key={nodeId}
          class={`raft-node ${tone} ${state ? '' : 'silent'}`}
          transform={`translate(${x} ${y})`}
        >
          {role === 'leader' && <circle key={term} class="halo" r={NODE + 6} />}
          <circle r={NODE} />
          <text class="id">{nodeId}</text>
          <text y={y < -ORBIT / 2 ? -NODE - 17 : NODE + 19}>{role}</text>
        </g>
      ))}
      {term >= 0 && (
        <text class="raft-term" y={voters.length < 3 ? -46 : 0}>
          term {term}
        </text>
      )}
    </svg>
  )
}

type Point = { x: number; y: number }

function Arrow({ from, to, kind }: { from: Point; to: Point; kind: string }) {
  const degrees = (Math.atan2(to.y - from.y, to.x - from.x) * 180) / Math.PI
  const end = Math.hypot(to.x - from.x, to.y - from.y) - NODE - 6
  return (
    <g class={`raft-arrow ${kind}`} transform={`translate(${from.x} ${from.y}) rotate(${degrees})`}>
      <path class="shaft" d={`M${NODE + 11} 0H${end}`} />
      {kind !== 'broken' && <path d={`M${end - 6} -5l6 5-6 5`} />}
    </g>
  )
}
