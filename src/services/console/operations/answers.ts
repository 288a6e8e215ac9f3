/** Sorts the answers of brokers, so that a page shows what it has, and names who is missing. */
import type { Answer, ViewInput, ViewName, ViewOutput } from '../../../broker/introspection/insight.ts'
import { refusal } from '../../api/failure.ts'
import type { Host } from '../route.ts'

export function split<Value>(answers: readonly Answer<Value>[]) {
  return {
    values: answers.flatMap(answer => (answer.silence ? [] : [answer])),
    silent: answers.flatMap(answer => (answer.silence ? [answer] : [])),
  }
}

/** Returns a view of the broker that serves the console. */
export async function askOwn<Name extends ViewName>(
  { insight, membership }: Host,
  view: Name,
  input: ViewInput<Name>,
): Promise<ViewOutput<Name>> {
  const answer = await insight.ask(membership.nodeId, view, input)
  if ('value' in answer) return answer.value
  throw refusal(503, 'UNAVAILABLE', answer.message)
}
