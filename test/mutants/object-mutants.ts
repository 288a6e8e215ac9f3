/** Defects of blob logs and of the object store. */
import type { Mutant } from './mutant.ts'

export const objectMutants: readonly Mutant[] = [
  {
    breaks: 'the condition of a large PUT is checked only before its body',
    file: 'src/services/objects/s3/operations/objects.ts',
    text: "bucket.write('putObject', { key, conditions,",
    instead:
      "bucket.write('putObject', { key, conditions: blob.content.size > CHUNK_BYTES ? {} : conditions,",
  },
  {
    breaks: 'a tombstone goes while an earlier segment has its key',
    file: 'src/blob-log/blob-garbage-collector.ts',
    text: 'plan!.isFullPass ? floor : 0',
    instead: 'floor',
  },
  {
    breaks: 'a follower answers a read while it has a hole',
    file: 'src/blob-log/blob-replica.ts',
    text: 'if (holes === index.holes) ',
  },
  {
    breaks: 'a segment is swapped under a reader',
    file: 'src/blob-log/blob-garbage-collector.ts',
    text: 'views.endUpTo(mark.lastView,',
    instead: 'views.endUpTo(0,',
  },
  {
    breaks: 'the checksum in a trailer is not checked',
    file: 'src/services/objects/s3/payload/aws-chunked.ts',
    text: '  trailer.take(value!)\n',
  },
  {
    breaks: 'the sweep of an upload deletes the parts that its object has',
    file: 'src/services/objects/state/garbage.ts',
    text: '    if (listed.has(part.partNumber)) continue\n',
  },
]
