/**
 * Stalls one direction of a link for longer than brokers wait for an answer, and makes sure that requests
 * are caught in it:
 *
 *     the sender gets the coordinators, the receiver all else ─► the stall begins ─► clients send requests
 *     ─► the receiver hands everything over ─► the clients go on ─► it leads again ─► the stall ends
 *
 * Other faults may spoil any of these steps. Then the stall is just a slow link.
 */
import { pause } from '../../src/base/clock.ts'
import { TRANSACTION_TOPIC } from '../../src/protocol/internal/topic-names.ts'
import type { Simulation } from '../support/harness/simulation/simulation.ts'
import type { ClusterNode, ClusterNodes } from './cluster-nodes.ts'
import { type Fault, FOUNDERS } from './fault-plan.ts'

/** Times of the steps, from the beginning of the fault. */
const STALL_AT = 400
const REQUESTS_AT = 800
const LEAVE_AT = 1_200
/** Time before the end of the stall at which the receiver leads again. */
const RETURN_MS = 200

/** A stall, as clients see it that want their requests to be late. */
export interface Stall {
  readonly sender: ClusterNode
  readonly third: ClusterNode
  /** Resolves when the link holds back what is sent. */
  readonly begun: Promise<void>
  /** Resolves when that has arrived. */
  readonly ended: Promise<void>
}

/** Causes the fault, which ends after twice `forMs`. */
export function delayFrames({ stalls }: Simulation, nodes: ClusterNodes, fault: Fault): Stall {
  const { clock } = nodes
  const endsAt = 2 * fault.forMs
  const sender = nodes.machines[fault.node - 1]!
  const receiver = nodes.machines[fault.other - 1]!
  const third = nodes.machines[FOUNDERS.findIndex(id => id !== sender.id && id !== receiver.id)]!
  const at = (ms: number, run: () => void) => clock.after(ms, run, 'delayed frames')
  for (const node of nodes.all) transferLeadership(node, { coordinators: sender, others: receiver })
  at(STALL_AT, () => stalls.begin(sender.host.name, receiver.host.name, endsAt - STALL_AT))
  at(LEAVE_AT, () => transferLeadership(receiver, { coordinators: sender, others: third }))
  at(endsAt - RETURN_MS, () => transferLeadership(third, { coordinators: sender, others: receiver }))
  return { sender, third, begun: pause(clock, REQUESTS_AT), ended: pause(clock, endsAt + RETURN_MS) }
}

/** Lets a broker hand over what it leads. It does so in a turn of its own, so not while it is paused. */
function transferLeadership(node: ClusterNode, to: { coordinators: ClusterNode; others: ClusterNode }): void {
  node.host.clock.soon(() => {
    if (!node.broker) return
    const { metadata, quorum } = node.broker.context.cluster
    const { leaders, transfers } = quorum!.replicas
    for (const claim of leaders.ledBy(node.id)) {
      const topic = metadata.findTopicById(claim.group.topicId.toString('base64url'))
      transfers.ask([claim], (topic?.name === TRANSACTION_TOPIC ? to.coordinators : to.others).id)
    }
  })
}
