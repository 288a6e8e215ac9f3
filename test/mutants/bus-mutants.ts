/** Defects in the event bus. */
import type { Mutant } from './mutant.ts'

export const busMutants: readonly Mutant[] = [
  {
    breaks: 'a mirror commits its records before its checkpoint, and writes them again after a failure',
    file: 'src/services/bus/mirror/target.ts',
    text: 'await this.#producer.flush().catch',
    instead: 'await this.#producer.commit().catch',
  },
  {
    breaks: 'a pull queue accepts the receipt of another user',
    file: 'src/services/bus/http/queues.ts',
    text: 'one.user === user && ',
  },
]
