/**
 * The routes of the page "Raft". Each replica speaks for itself, so they show disagreement too, and work
 * without a leader.
 */
import * as v from 'valibot'
import type { BrokerResult, ViewOutput } from '../../../broker/introspection/introspection.ts'
import { LISTING } from '../listing.ts'
import { queryLocalBroker } from '../operations/broker-results.ts'
import { route } from '../route.ts'
import { onLog, PARTITION, requirePartition } from './partition.ts'

type ReplicaView = NonNullable<ViewOutput<'raft'>>

/** Half of the time after which brokers miss each other. So a frozen leader cannot hide its own election. */
const TIMEOUT_MS = 500

export const raftRoutes = {
  'GET /replicas': route({
    summary: 'Lists the partitions with the state of their replicas, unhealthy ones first.',
    input: v.strictObject(LISTING),
    right: 'filtered',
    async serve(listing, { host, principal }) {
      const { rows, ...counts } = await queryLocalBroker(host, 'partitions', { ...listing, principal })
      const byNode = Map.groupBy(
        rows.flatMap(row => [...row.voters, ...row.learners].map(nodeId => ({ nodeId, row }))),
        ({ nodeId }) => nodeId,
      )
      const replicas = new Map(rows.map(row => [row, [] as BrokerResult<ViewOutput<'replicas'>[number]>[]]))
      const asked = Array.from(byNode, async ([nodeId, held]) => {
        const names = held.map(({ row: { topic, partition } }) => ({ topic, partition }))
        const answer = await host.unchecked.introspection.ask(nodeId, 'replicas', names, TIMEOUT_MS)
        for (const [index, { row }] of held.entries())
          replicas.get(row)!.push(answer.silence ? answer : { nodeId, value: answer.value[index]! })
      })
      await Promise.all(asked)
      return { ...counts, rows: rows.map(row => ({ ...row, replicas: replicas.get(row)!.sort(byNodeId) })) }
    },
  }),

  'GET /raft': route({
    summary: 'Returns the term, vote, log offsets and recent elections of each replica of a partition.',
    input: v.strictObject(PARTITION),
    right: ({ topic }) => [onLog(topic)],
    async serve(name, { host }) {
      const { voters, learners } = await requirePartition(host, name)
      const asked = [...voters, ...learners].map(nodeId =>
        host.unchecked.introspection.ask(nodeId, 'raft', name, TIMEOUT_MS),
      )
      const answers = (await Promise.all(asked)).sort(byNodeId)
      const views = answers.flatMap(answer => (answer.silence ? [] : (answer.value ?? [])))
      const times = views.flatMap(({ electionsSince }) => electionsSince ?? [])
      return {
        ...name,
        voters,
        replicas: answers.map(withoutElections),
        elections: electionsOf(views),
        electionsSince: times.length > 0 ? Math.min(...times) : null,
      }
    },
  }),
}

function byNodeId(a: { nodeId: number }, b: { nodeId: number }): number {
  return a.nodeId - b.nodeId
}

function withoutElections(
  answer: BrokerResult<ReplicaView | null>,
): BrokerResult<Omit<ReplicaView, 'elections' | 'electionsSince'> | null> {
  if (answer.silence || !answer.value) return answer
  const { elections: _, electionsSince: __, ...value } = answer.value
  return { nodeId: answer.nodeId, value }
}

/**
 * Returns one report for each term, newest first. A replica that has just started does not know why the last
 * leader went, so another report is better. Otherwise, the one that has waited longest has seen most.
 */
function electionsOf(views: readonly ReplicaView[]) {
  const isNewcomer = ({ cause }: { cause: string }) => Number(cause === 'started')
  const reports = views
    .flatMap(({ elections }) => elections)
    .sort((a, b) => b.term - a.term || isNewcomer(a) - isNewcomer(b) || b.durationMs - a.durationMs)
  return reports.filter(({ term }, index) => term !== reports[index - 1]?.term)
}
