/**
 * Checks that keys and values are not longer than the limits, which are the same for all engines. Also adds
 * up the lengths for the statistics.
 */
import { BATCH_BYTES_MAX, type EngineOperation, KEY_BYTES_MAX, VALUE_BYTES_MAX } from '../engine.ts'

/** Throws a `RangeError` if the batch, or one of its keys or values, is too long. */
export function requireSizes(batch: readonly EngineOperation[]): void {
  let batchBytes = 0
  for (const operation of batch) batchBytes += operationBytes(operation)
  if (batchBytes > BATCH_BYTES_MAX)
    throw new RangeError(`a batch is ${batchBytes} bytes; the maximum is ${BATCH_BYTES_MAX} bytes`)
  for (const operation of batch) {
    if (operation.type === 'deleteRange') {
      requireKeySize(operation.from)
      requireKeySize(operation.to)
      continue
    }
    requireKeySize(operation.key)
    if (operation.type === 'put' && operation.value.length > VALUE_BYTES_MAX) {
      throw new RangeError(
        `a value is ${operation.value.length} bytes; the maximum is ${VALUE_BYTES_MAX} bytes`,
      )
    }
  }
}

function requireKeySize(key: Buffer): void {
  if (key.length > KEY_BYTES_MAX) {
    throw new RangeError(`a key is ${key.length} bytes; the maximum is ${KEY_BYTES_MAX} bytes`)
  }
}

/** Returns the total length of the keys and values in an operation, in bytes. */
export function operationBytes(operation: EngineOperation): number {
  if (operation.type === 'put') return operation.key.length + operation.value.length
  if (operation.type === 'delete') return operation.key.length
  return operation.from.length + operation.to.length
}
