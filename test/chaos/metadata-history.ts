/** What the clients of a round have done to topics and access rules, and what each node had at the end. */

/** `unknown` means that the cluster may have carried the request out, or may still do so. */
export type Outcome = 'acknowledged' | 'unknown'

export interface TopicEvent {
  readonly topic: string
  readonly action: 'create' | 'delete'
  readonly partitions: number
  readonly outcome: Outcome
}

/** The topics that a node lists at the end of the run, with their numbers of partitions. */
export interface TopicList {
  readonly node: string
  readonly topics: Readonly<Record<string, number>>
}

/** A request that creates or deletes an access rule. */
export interface RuleEvent {
  /** The whole rule as text, so different rules never have the same one. */
  readonly rule: string
  readonly action: 'create' | 'delete'
  readonly outcome: Outcome
}

/** The access rules that a node has at the end of the run. */
export interface RuleList {
  readonly node: string
  readonly rules: readonly string[]
}

export interface MetadataHistory {
  readonly topics: TopicEvent[]
  readonly topicLists: TopicList[]
  readonly rules: RuleEvent[]
  readonly ruleLists: RuleList[]
}

export function emptyMetadataHistory(): MetadataHistory {
  return { topics: [], topicLists: [], rules: [], ruleLists: [] }
}
