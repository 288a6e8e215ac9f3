/**
 * The routes that inject faults and outages. They exist only in development mode and in an embedded broker.
 * They send no Kafka request and need no majority, so no fault can keep a user from ending it.
 */
import * as v from 'valibot'
import { pause } from '../../../base/clock.ts'
import type { FaultSpec } from '../../../broker/introspection/faults.ts'
import type { BrokerResult, ViewOutput } from '../../../broker/introspection/introspection.ts'
import { AclOperation } from '../../../security/acl.ts'
import { apiError } from '../../api/failure.ts'
import { integerBetween } from '../../api/input.ts'
import { onCluster } from '../../api/rights.ts'
import { BROKER_ACTIONS, FAULT_LIFETIME_MS, type OutageControl } from '../../outages.ts'
import type { ServiceHost } from '../../service.ts'
import { queryLocalBroker } from '../operations/broker-results.ts'
import { route } from '../route.ts'

const ALTER_CLUSTER = onCluster(AclOperation.ALTER)
const FOR_DEVELOPERS = {
  exists: (host: ServiceHost) => host.testing.allowsFaults,
  right: () => [ALTER_CLUSTER],
}
/** The time that this broker gets to send its response before it is killed or frozen. */
const LAST_WORDS_MS = 300
const RECONNECT_MS_MAX = 5_000

const name = v.pipe(v.string(), v.maxLength(255))

const NEW_FAULT = v.strictObject({
  api: name,
  effect: v.variant('kind', [
    v.strictObject({ kind: v.literal('error'), error: name }),
    v.strictObject({ kind: v.literal('delay'), ms: integerBetween(1, 60_000) }),
    v.strictObject({ kind: v.literal('disconnect') }),
  ]),
  options: v.optional(
    v.strictObject({
      topic: v.optional(name),
      partition: v.optional(integerBetween(0)),
      clientId: v.optional(name),
      skip: v.optional(integerBetween(0)),
      times: v.optional(integerBetween(1)),
      when: v.optional(v.picklist(['before', 'after'])),
    }),
    {},
  ),
  broker: v.optional(integerBetween(0)),
})

/** Joins the copies of each fault, of which every broker has its own. */
function joined(answers: readonly BrokerResult<ViewOutput<'faults'>>[]) {
  const copies = answers.flatMap(answer =>
    answer.silence ? [] : answer.value.map(fault => ({ nodeId: answer.nodeId, fault })),
  )
  return Array.from(Map.groupBy(copies, ({ fault }) => fault.id).values(), same => ({
    ...same[0]!.fault,
    brokers: same.map(({ nodeId }) => nodeId),
    hits: same.reduce((sum, { fault }) => sum + fault.hits, 0),
    isActive: same.some(({ fault }) => fault.isActive),
  })).sort((a, b) => b.endsAt - a.endsAt)
}

function silencesOf(answers: readonly BrokerResult<unknown>[]): string[] {
  return answers.flatMap(answer => (answer.silence ? answer.message : []))
}

/** Brings back the brokers that a user has killed or frozen, and returns the ids of the frozen ones. */
async function endOutages(outages: OutageControl): Promise<number[]> {
  const absent = (await outages.list()).filter(({ endsAt }) => endsAt !== undefined)
  for (const { nodeId, state } of absent)
    await outages.request({ nodeId, action: state === 'frozen' ? 'resume' : 'start', delayMs: 0 })
  return absent.filter(({ state }) => state === 'frozen').map(({ nodeId }) => nodeId)
}

export const faultRoutes = {
  'GET /faults': route({
    ...FOR_DEVELOPERS,
    summary:
      'Lists faults with their hit counts, and the brokers that can be killed. Requires ALTER on the ' +
      'cluster.',
    // Every page asks for this list. A refusal would fill the log.
    right: 'filtered',
    async serve(_, { host, principal }) {
      if (!host.auth.allows(principal, ALTER_CLUSTER)) return { faults: [], brokers: [] }
      const faults = joined(await host.unchecked.introspection.askAll('faults', undefined))
      return { faults, brokers: (await host.testing.outages?.list()) ?? [] }
    },
  }),

  'GET /faults/choices': route({
    ...FOR_DEVELOPERS,
    summary: 'Lists the APIs, errors and brokers available for a fault.',
    serve: async (_, { host }) => ({
      ...(await queryLocalBroker(host, 'faultChoices', undefined)),
      brokers: host.membership.members().map(({ nodeId }) => nodeId),
    }),
  }),

  'POST /faults': route({
    ...FOR_DEVELOPERS,
    summary: 'Injects an error, delay or disconnect for five minutes, on one broker or all reachable ones.',
    input: NEW_FAULT,
    async serve({ broker, ...spec }, { host: { unchecked, random } }) {
      // The brokers check the names of the API and the error.
      const fault = {
        id: random.bytes(8).toString('hex'),
        spec: spec as FaultSpec,
        lifetimeMs: FAULT_LIFETIME_MS,
      }
      const answers =
        broker === undefined
          ? await unchecked.introspection.askAll('addFault', fault)
          : [await unchecked.introspection.ask(broker, 'addFault', fault)]
      const missed = answers.filter(answer => answer.silence !== undefined)
      if (missed.length < answers.length) return { id: fault.id, missed: silencesOf(missed) }
      const refused = missed.find(({ silence }) => silence === 'failed')
      throw refused
        ? apiError(400, 'INVALID_REQUEST', refused.message)
        : apiError(503, 'BROKER_NOT_AVAILABLE', missed[0]!.message)
    },
  }),

  'DELETE /faults': route({
    ...FOR_DEVELOPERS,
    summary: 'Removes a fault. Without an ID, removes all faults and ends all outages.',
    input: v.strictObject({ id: v.optional(name) }),
    async serve({ id }, { host: { clock, unchecked, testing } }) {
      const resumed = id === undefined && testing.outages ? await endOutages(testing.outages) : []
      const deadline = clock.mono() + RECONNECT_MS_MAX
      // A broker that was frozen still has its faults, and needs a moment to connect again.
      for (;;) {
        const answers = await unchecked.introspection.askAll('removeFaults', { id })
        const isDone = !answers.some(({ nodeId, silence }) => silence && resumed.includes(nodeId))
        if (isDone || clock.mono() > deadline) return { missed: silencesOf(answers) }
        await pause(clock, 100, 'console-faults')
      }
    },
  }),

  'POST /outages': route({
    ...FOR_DEVELOPERS,
    summary: 'Kills or freezes a broker for five minutes, restarts it, or brings it back.',
    input: v.strictObject({ broker: integerBetween(0), action: v.picklist(BROKER_ACTIONS) }),
    exists: host => host.testing.outages !== undefined,
    async serve({ broker: nodeId, action }, { host }) {
      const delayMs = nodeId === host.membership.nodeId ? LAST_WORDS_MS : 0
      await host.testing.outages!.request({ nodeId, action, delayMs })
      return {}
    },
  }),
}
