/**
 * DescribeLogDirs: returns the log directories of a broker, with the replicas in them and their sizes.
 *
 * The fields with tags from `OWN_TAGS` on are Loggerhead's own.
 *
 * v4 adds the total and the usable bytes of each directory. v5 adds whether a directory is cordoned, which
 * means that it gets no new replicas.
 */
import { api, arrayOf, bool, bytes, int16, int32, int64, OWN_TAGS, string, struct } from '../schema.ts'

export const DescribeLogDirs = api(35, 'DescribeLogDirs', {
  versions: [1, 5],
  flexibleSince: 2,
  request: {
    topics: arrayOf({ topic: string, partitions: arrayOf(int32) }).nullable(),
    /** Time for which the broker may count the keys of the topics. 0 if the client does not want to know. */
    keysTimeoutMs: int32.since(2).tagged(OWN_TAGS),
  },
  response: {
    throttleTimeMs: int32.default(0),
    errorCode: int16.since(3).default(0),
    results: arrayOf({
      errorCode: int16,
      logDir: string,
      topics: arrayOf({
        name: string,
        partitions: arrayOf({
          partitionIndex: int32,
          partitionSize: int64,
          offsetLag: int64,
          isFutureKey: bool,
          /** The size of the partition in the bucket. −1 without tiering. */
          remoteBytes: int64.since(2).tagged(OWN_TAGS).default(-1),
        }),
        /**
         * The keys in these partitions, as a sketch of HyperLogLog. The sketch is empty if the broker has not
         * counted them.
         */
        keys: struct({ sketch: bytes, isComplete: bool }).since(2).tagged(OWN_TAGS),
      }),
      totalBytes: int64.since(4).default(-1),
      usableBytes: int64.since(4).default(-1),
      isCordoned: bool.since(5).default(false),
    }),
  },
})
