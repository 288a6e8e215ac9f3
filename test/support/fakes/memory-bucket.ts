/** Runs the commands and queries of a bucket in memory. */
import { type BucketMachine, bucketMachine } from '../../../src/services/objects/state/machine.ts'
import { MemoryBlobLog } from './memory-blob-log.ts'

export class MemoryBucket extends MemoryBlobLog<BucketMachine> {
  constructor() {
    super(bucketMachine)
  }
}
