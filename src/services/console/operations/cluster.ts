/**
 * Shows the brokers, what each thinks of the others, the partitions that move and the open transactions.
 * Moves partitions and elects leaders.
 *
 * Invariant: no GET route needs the controller, or waits long for a broker that is silent.
 */

import * as v from 'valibot'
import { waitAtMost } from '../../../base/clock.ts'
import { electLeaders } from '../../../client/admin/elections.ts'
import { reassignPartitions } from '../../../client/admin/reassignments.ts'
import { describeTransaction, listTransactionsOn } from '../../../client/admin/transactions.ts'
import { ConnectionError } from '../../../client/connection-error.ts'
import { topicErrorOf } from '../../../client/error-response.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import { ElectionType } from '../../../protocol/messages/elect-leaders.ts'
import { nonNegativeInteger } from '../../api/input.ts'
import { onCluster } from '../../api/rights.ts'
import { kafkaString, LISTING, pageOf } from '../listing.ts'
import { type ConsoleCall, route } from '../route.ts'
import { queryLocalBroker, splitBrokerResults } from './broker-results.ts'

const MOVES_MAX = 100
const PARTITIONS_SHOWN = 20
const TIMEOUT_MS = 1_500
const OPEN_STATES = ['Ongoing', 'PrepareCommit', 'PrepareAbort', 'PrepareEpochFence']

const int32 = v.pipe(nonNegativeInteger, v.maxValue(2 ** 31 - 1))
const PARTITION = { topic: kafkaString, partition: int32 }

export const clusterRoutes = {
  'GET /cluster': route({
    summary: 'Describes each broker, its log directories and the brokers it has trouble reaching.',
    right: () => [onCluster()],
    async serve(_, { host }) {
      const [answers, layout] = await Promise.all([
        host.unchecked.introspection.askAll('member', undefined),
        queryLocalBroker(host, 'layout', undefined),
      ])
      const brokers = answers.map(answer => ({
        nodeId: answer.nodeId,
        registration: layout.brokers.find(({ nodeId }) => nodeId === answer.nodeId),
        state: answer.silence ? undefined : answer.value,
        silent: answer.silence && answer,
      }))
      return { brokers, featureLevel: layout.featureLevel, movingCount: layout.movingCount }
    },
  }),
  'GET /moves': route({
    summary: 'Lists the reassignments in progress, and the moves that the balancer has planned or started.',
    right: () => [onCluster()],
    async serve(_, { host }) {
      const [answers, layout] = await Promise.all([
        host.unchecked.introspection.askAll('balancer', undefined),
        queryLocalBroker(host, 'layout', undefined),
      ])
      const { values, silent } = splitBrokerResults(answers)
      // Each broker remembers what it has begun while it was the controller.
      const balancers = values.flatMap(({ value }) => value ?? [])
      const begun = balancers.flatMap(({ begun }) => begun).sort((a, b) => b.at - a.at)
      const causes = new Set<unknown>()
      const running = layout.moving.map(move => {
        const isSame = (one: (typeof begun)[number]) =>
          one.topic === move.topic && one.partition === move.partition
        const cause = move.isByBalancer ? begun.find(isSame) : undefined
        causes.add(cause)
        return { ...move, reason: cause?.reason }
      })
      return {
        running,
        runningCount: layout.movingCount,
        planned: balancers.flatMap(({ planned }) => planned).slice(0, MOVES_MAX),
        plannedCount: balancers.reduce((sum, { plannedCount }) => sum + plannedCount, 0),
        recent: begun.filter(move => !causes.has(move)).slice(0, MOVES_MAX),
        balancer: balancers[0] && {
          mode: balancers[0].mode,
          since: Math.max(...balancers.map(one => one.since)),
        },
        silent,
      }
    },
  }),
  'GET /placement': route({
    summary: 'Returns the replicas of a partition, with the preferred leader first.',
    input: v.strictObject(PARTITION),
    right: 'delegated',
    async serve({ topic, partition }, call) {
      const client = await call.client()
      const [described] = await client.refresh([topic])
      const found = client.view.findPartition(topic, partition)
      if (found) return { replicas: found.replicas }
      const error = topicErrorOf(topic, described?.errorCode ?? 0)
      throw error ?? new KafkaError('UNKNOWN_TOPIC_OR_PARTITION', `${topic} has no partition ${partition}`)
    },
  }),
  'POST /moves': route({
    summary: 'Reassigns a partition to the given brokers, preferred leader first. Null cancels the move.',
    input: v.strictObject({ ...PARTITION, brokers: v.nullable(v.array(int32)) }),
    right: 'delegated',
    async serve({ brokers: nodes, ...partition }, { client }) {
      const [outcome] = await reassignPartitions(await client(), [{ ...partition, nodes }])
      if (outcome?.error) throw outcome.error
    },
  }),
  'POST /elections': route({
    summary: 'Elects the preferred leader of every partition where it is in sync.',
    right: 'delegated',
    async serve(_, { client }) {
      const outcomes = await electLeaders(await client(), ElectionType.PREFERRED, null)
      const failed = outcomes.filter(({ error }) => error && error.error !== 'ELECTION_NOT_NEEDED')
      return {
        elected: outcomes.filter(({ error }) => !error).length,
        failed: failed.length,
        failures: failed
          .slice(0, PARTITIONS_SHOWN)
          .map(({ topic, partition, error }) => ({ topic, partition, message: error!.message })),
      }
    },
  }),
  'GET /transactions': route({
    summary: 'Lists the open transactions that the caller can describe.',
    input: v.strictObject(LISTING),
    right: 'delegated',
    async serve(listing, call) {
      const client = await call.client()
      await client.refresh([])
      const silent: { nodeId: number; message: string }[] = []
      const lists = Array.from(client.view.brokers.keys(), async nodeId => {
        const list = await briefly(call, listTransactionsOn(client, nodeId, { states: OPEN_STATES }))
        if (!list)
          silent.push({ nodeId, message: `Broker ${nodeId} cannot list its transactions at the moment.` })
        return list ?? []
      })
      const { rows, total } = pageOf((await Promise.all(lists)).flat(), listing, one => one.transactionalId)
      const described = rows.map(async listed => {
        const found = await briefly(call, describeTransaction(client, listed.transactionalId))
        const { startTimestamp = null, timeoutMs = null, partitions = [] } = found ?? {}
        const shown = partitions.slice(0, PARTITIONS_SHOWN)
        const openMs = startTimestamp === null ? null : Math.max(0, call.host.clock.wall() - startTimestamp)
        return { ...listed, openMs, timeoutMs, partitions: shown, partitionCount: partitions.length }
      })
      return { rows: await Promise.all(described), total, silent }
    },
  }),
}

/** Returns the result of a request, or undefined if it fails or takes long. It ends with the call. */
function briefly<Result>({ host }: ConsoleCall, request: Promise<Result>): Promise<Result | undefined> {
  return waitAtMost(host.clock, TIMEOUT_MS, request, 'console').catch(error => {
    if (error instanceof KafkaError || error instanceof ConnectionError) return undefined
    throw error
  })
}
