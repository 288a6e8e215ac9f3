/** The faults and the outages of the cluster. The banner keeps them current, for all parts that show them. */
import type { Output } from './api.ts'
import type { Query } from './hooks.ts'
import { Store } from './store.ts'

export type Faults = Output<'GET /faults'>
export type Fault = Faults['faults'][number]
export type FaultSpec = Pick<Fault, 'api' | 'effect' | 'options'>

export const faults = new Store<Query<Faults>>({})

/** Returns a sentence without its full stop, such as `Produce fails with NOT_ENOUGH_REPLICAS for orders`. */
export function describeFault({
  api,
  effect,
  options: { topic, partition, clientId, when },
}: FaultSpec): string {
  const what =
    effect.kind === 'error'
      ? `fails with ${effect.error}`
      : effect.kind === 'delay'
        ? `is delayed by ${effect.ms.toLocaleString('en-US')} ms`
        : 'loses its connection'
  const place = [topic, partition === undefined ? undefined : `partition ${partition}`].filter(Boolean)
  return [
    clientId === undefined ? api : `${api} from ${clientId}`,
    place.length > 0 && `for ${place.join(', ')}`,
    what,
    when === 'after' && 'after the broker has handled it',
  ]
    .filter(Boolean)
    .join(' ')
}
