/** The events of a bucket. An event is in the batch of its change, so it exists if and only if that does. */
import type { Transaction } from '../../../blob-log/blob-log.ts'
import type { Cause, Version } from './model.ts'

export interface Change {
  /** Amazon's name without `s3:`, such as `ObjectCreated:Put`. */
  readonly name: string
  readonly key: string
  readonly version: Version
  readonly cause: Cause
}

export async function recordEvent(_transaction: Transaction, _change: Change): Promise<void> {}
