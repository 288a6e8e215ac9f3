/**
 * Loads the native libraries for codecs that are not part of Node.
 *
 * A library is loaded when the first batch needs it. Loading takes about 5 ms and 5 MB, and most brokers
 * never receive such a batch. If a library does not exist for a platform, the broker still runs, but refuses
 * batches with this codec.
 */

import { lazyLibrary } from '../../base/lazy-library.ts'
import { isRestartRequired } from '../../base/restart-required.ts'
import { KafkaError } from '../errors.ts'

/**
 * Returns a function that loads a package when it is first called. Every later call returns the same library
 * or throws the same error.
 */
export function nativeLibrary<Library>(name: string): () => Library {
  const load = lazyLibrary<Library>(name)
  let failure: unknown
  return () => {
    try {
      if (failure === undefined) return load()
    } catch (error) {
      // The library may be back when the upgrade is complete.
      if (isRestartRequired(error)) throw new KafkaError('UNSUPPORTED_COMPRESSION_TYPE', error.message)
      failure = error
    }
    throw new KafkaError(
      'UNSUPPORTED_COMPRESSION_TYPE',
      `cannot load the package ${name}, which may have no binary for this platform; gzip and zstd work without one`,
      { cause: failure },
    )
  }
}
