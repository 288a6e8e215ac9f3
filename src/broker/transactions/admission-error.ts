/** Chooses the error for a producer whose records could not become part of its transaction. */
import { type ErrorName, KafkaError } from '../../protocol/errors.ts'

/** The abilities of a producer, as the version of its request shows them. */
export interface ProducerCapabilities {
  /** Whether the broker adds partitions to the producer's transaction (KIP-890). */
  readonly addsPartition: boolean
  /** Whether the producer knows TRANSACTION_ABORTABLE. */
  readonly knowsAbortable: boolean
  /** The error with which the producer tries again, if the coordinator cannot be asked at the moment. */
  readonly whileAway: ErrorName
}

/**
 * Errors after which a producer may try again. Older producers would give up, or ask for other leaders first.
 */
const TEMPORARY = new Set<ErrorName>([
  'COORDINATOR_LOAD_IN_PROGRESS',
  'COORDINATOR_NOT_AVAILABLE',
  'NOT_COORDINATOR',
  'REQUEST_TIMED_OUT',
])

export function admissionError(
  error: unknown,
  { addsPartition, knowsAbortable, whileAway }: ProducerCapabilities,
): unknown {
  if (!(error instanceof KafkaError)) return error
  const { error: name } = error
  if (TEMPORARY.has(name) || (name === 'CONCURRENT_TRANSACTIONS' && !addsPartition))
    return new KafkaError(whileAway, `the transaction coordinator is not available: ${name}`)
  if (name === 'PRODUCER_FENCED') return new KafkaError('INVALID_PRODUCER_EPOCH', error.message)
  if (name === 'TRANSACTION_ABORTABLE' && !knowsAbortable)
    return new KafkaError('INVALID_TXN_STATE', 'the partition was not added to the transaction')
  return error
}
