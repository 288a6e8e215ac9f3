/**
 * Reads `KAFKA_CREATE_TOPICS` of wurstmeister's image, such as `orders:6:1,prices:1:1:compact`, as a
 * declaration. Each entry has a name, and then optionally partitions, replicas and a cleanup policy.
 */
import type { DeclarationInputs } from './load-declaration.ts'
import { DeclarationError } from './problems.ts'
import type { DeclarationSource } from './yaml-source.ts'

const VARIABLE = 'KAFKA_CREATE_TOPICS'

export function createTopicsSourceOf(env: DeclarationInputs['env']): DeclarationSource {
  const separator = env[`${VARIABLE}_SEPARATOR`] || ','
  // Compose files spell a line break as the shell does, because that image passes it to `eval`.
  const entries = (env[VARIABLE] ?? '').split(/^\$*'?\\n'?$/.test(separator) ? '\n' : separator)
  const topics = new Map<string, object>()
  for (const entry of entries.map(one => one.replace(/^[\s"']+|[\s"']+$/g, '')).filter(Boolean)) {
    const [name = '', partitions, replicas, policy, ...rest] = entry.split(':').map(part => part.trim())
    if (rest.length > 0)
      throw new DeclarationError([
        { place: VARIABLE, message: `${entry} must be NAME:PARTITIONS:REPLICAS[:CLEANUP_POLICY]` },
      ])
    const config = policy ? { 'cleanup.policy': policy } : undefined
    const topic = { partitions: partitions || undefined, replicas: replicas || undefined, config }
    // The broker creates its internal topics itself. As in that image, the first entry for a name counts.
    if (!name.startsWith('__') && !topics.has(name)) topics.set(name, topic)
  }
  return { value: { topics: Object.fromEntries(topics) }, placeOf: () => VARIABLE }
}
