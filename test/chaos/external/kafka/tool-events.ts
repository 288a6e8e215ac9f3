/** Describes the fields that the checks use in the output of VerifiableProducer and VerifiableConsumer. */

/** A record as the producer saw it acknowledged, or as a consumer received it. */
export interface SeenRecord {
  readonly partition: number
  readonly offset: number
  readonly value: string
}

interface Partition {
  readonly partition: number
}

export type ToolEvent = { readonly timestamp: number } & (
  | ({ readonly name: 'producer_send_success' | 'record_data' } & SeenRecord)
  | { readonly name: 'producer_send_error'; readonly value: string; readonly message: string }
  | { readonly name: 'partitions_assigned' | 'partitions_revoked'; readonly partitions: readonly Partition[] }
  | {
      readonly name: 'offsets_committed'
      readonly success: boolean
      readonly offsets: readonly (Partition & { readonly offset: number })[]
    }
  | { readonly name: 'tool_data'; readonly sent: number }
  | { readonly name: 'startup_complete' | 'records_consumed' | 'shutdown_complete' }
)

/** Returns the records that a producer saw acknowledged, or that a consumer received. */
export function recordsIn(events: readonly ToolEvent[]): SeenRecord[] {
  return events.flatMap(event => ('offset' in event ? event : []))
}

/** Returns the offsets whose commit succeeded, with the time at which the consumer reported it. */
export function commitsIn(events: readonly ToolEvent[]) {
  return events.flatMap(event =>
    event.name === 'offsets_committed' && event.success
      ? event.offsets.map(({ partition, offset }) => ({ partition, offset, timestamp: event.timestamp }))
      : [],
  )
}
