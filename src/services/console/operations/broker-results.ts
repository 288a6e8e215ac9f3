/** Sorts the answers of brokers, so that a page shows what it has, and names who is missing. */
import type {
  BrokerResult,
  ViewInput,
  ViewName,
  ViewOutput,
} from '../../../broker/introspection/introspection.ts'
import { apiError } from '../../api/failure.ts'
import type { ServiceHost } from '../../service.ts'

export function splitBrokerResults<Value>(answers: readonly BrokerResult<Value>[]) {
  return {
    values: answers.flatMap(answer => (answer.silence ? [] : [answer])),
    silent: answers.flatMap(answer => (answer.silence ? [answer] : [])),
  }
}

/** Returns a view of the broker that serves the console. */
export async function queryLocalBroker<Name extends ViewName>(
  { unchecked, membership }: ServiceHost,
  view: Name,
  input: ViewInput<Name>,
): Promise<ViewOutput<Name>> {
  const answer = await unchecked.introspection.ask(membership.nodeId, view, input)
  if ('value' in answer) return answer.value
  throw apiError(503, 'UNAVAILABLE', answer.message)
}
