/** Sorts the answers of brokers, so that a page shows what it has, and names who is missing. */
import type { Answer } from '../../../broker/insight/insight.ts'

export function split<Value>(answers: readonly Answer<Value>[]) {
  return {
    values: answers.flatMap(answer => (answer.silence ? [] : [answer])),
    silent: answers.flatMap(answer => (answer.silence ? [answer] : [])),
  }
}
