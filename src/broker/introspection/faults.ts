/**
 * The faults that users of the console have set on this broker. These are the only views that change
 * something, so each broker decides for itself whether it allows them.
 */

import { ErrorCode, type ErrorName, KafkaError } from '../../protocol/errors.ts'
import { isOwnApi } from '../../protocol/schema.ts'
import type { BrokerContext } from '../dispatch/broker-context.ts'
import type { ApiName } from '../faults/api-name.ts'
import type { FaultEffect, FaultOptions, LiveFault } from '../faults/fault.ts'
import { injectorOf } from '../faults/fault-injector.ts'
import { handlers } from '../handlers/index.ts'
import type { ViewContext } from './introspection-view.ts'

/** The arguments of a method of `broker.faults`. */
export interface FaultSpec {
  readonly api: ApiName
  readonly effect: FaultEffect
  readonly options: FaultOptions
}

interface Entry {
  readonly spec: FaultSpec
  readonly fault: LiveFault
  readonly endsAt: number
}

const FAULTS_MAX = 20
const entriesByBroker = new WeakMap<BrokerContext, Map<string, Entry>>()

/** Returns the faults by their ids. One that is used up stays until its time ends, to show its hits. */
function entriesOf({ context, allowsFaults }: ViewContext): Map<string, Entry> {
  if (!allowsFaults)
    throw new KafkaError('POLICY_VIOLATION', `Broker ${context.cluster.nodeId} is not running with --dev.`)
  const entries = entriesByBroker.getOrInsertComputed(context, () => new Map())
  for (const [id, { endsAt }] of entries) if (endsAt <= context.clock.wall()) entries.delete(id)
  return entries
}

export function faults(parts: ViewContext) {
  return Array.from(entriesOf(parts), ([id, { spec, fault, endsAt }]) => ({
    id,
    ...spec,
    endsAt,
    hits: fault.hits,
    isActive: injectorOf(parts.context).has(fault),
  }))
}

export function faultChoices() {
  const errors = Object.keys(ErrorCode).filter(name => name !== 'NONE') as ErrorName[]
  const apis = handlers.flatMap(({ api }) => (isOwnApi(api) ? [] : (api.name as ApiName)))
  return { apis: apis.sort(), errors: errors.sort() }
}

export function addFault(parts: ViewContext, input: { id: string; spec: FaultSpec; lifetimeMs: number }) {
  const { id, spec, lifetimeMs } = input
  const entries = entriesOf(parts)
  if (entries.size >= FAULTS_MAX)
    throw new KafkaError(
      'POLICY_VIOLATION',
      `a broker can have at most ${FAULTS_MAX} faults: remove one first`,
    )
  try {
    const options = { ...spec.options, lifetimeMs, sparesConsole: true }
    const fault = injectorOf(parts.context).add(spec.api, spec.effect, options)
    entries.set(id, { spec, fault, endsAt: parts.context.clock.wall() + lifetimeMs })
    return null
  } catch (error) {
    throw Error.isError(error) && error.name === 'TypeError'
      ? new KafkaError('INVALID_REQUEST', error.message)
      : error
  }
}

/** Removes one fault, or all. */
export function removeFaults(parts: ViewContext, { id }: { id?: string | undefined }) {
  const entries = entriesOf(parts)
  for (const one of id === undefined ? [...entries.keys()] : [id]) {
    entries.get(one)?.fault.remove()
    entries.delete(one)
  }
  return null
}
