/** Judges the topics and access rules that the nodes have at the end of a round. Pure. */
import type { MetadataHistory } from './metadata-history.ts'

export const metadataPromises = {
  topics: 'every node knows the same topics, and all that were created',
  rules: 'every node has the same access rules, and exactly those that were created and not deleted',
} as const

/** Returns the violations of each promise. */
export function checkMetadata(history: MetadataHistory): Record<keyof typeof metadataPromises, string[]> {
  return { topics: [...checkTopics(history)], rules: [...checkRules(history)] }
}

/**
 * Finds topics that are missing, that have come back after their deletion, and topics that only some nodes
 * know. If several requests name one topic, the last one with a known outcome counts.
 */
function* checkTopics({ topics, topicLists }: MetadataHistory): Iterable<string> {
  const expected = new Map<string, number | undefined>()
  for (const { topic, action, partitions, outcome } of topics) {
    if (outcome === 'acknowledged') expected.set(topic, action === 'create' ? partitions : 0)
    else expected.set(topic, undefined)
  }
  for (const topic of new Set(topicLists.flatMap(list => Object.keys(list.topics))))
    if (!expected.has(topic)) expected.set(topic, undefined)
  for (const [topic, partitions] of expected) {
    const wanted = partitions ?? topicLists[0]?.topics[topic] ?? 0
    for (const { node, topics: known } of topicLists) {
      const has = known[topic] ?? 0
      if (has !== wanted) yield `${node}: topic ${topic} has ${has} partitions, expected were ${wanted}`
    }
  }
}

/**
 * Finds access rules that are missing, that nobody has created, that have come back after their deletion, and
 * rules that only some nodes have.
 */
function* checkRules({ rules, ruleLists }: MetadataHistory): Iterable<string> {
  const expected = new Map<string, boolean | undefined>()
  for (const { rule, action, outcome } of rules) {
    if (outcome === 'acknowledged') expected.set(rule, action === 'create')
    else expected.set(rule, undefined)
  }
  const lists = ruleLists.map(list => ({ node: list.node, known: new Set(list.rules) }))
  for (const rule of new Set([...expected.keys(), ...ruleLists.flatMap(list => list.rules)])) {
    const isWanted = expected.has(rule) ? (expected.get(rule) ?? lists[0]?.known.has(rule)) : false
    for (const { node, known } of lists)
      if (known.has(rule) !== isWanted)
        yield `${node}: ${rule} is ${isWanted ? 'missing' : 'there, and should not be'}`
  }
}
