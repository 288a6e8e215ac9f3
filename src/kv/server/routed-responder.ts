/**
 * Makes the responses that have keys, like `KvResponder`, in a store with regions.
 *
 * A streamed response keeps no snapshot: it reads its revision again for each part. So it fails if that
 * revision is compacted while its client reads for more than some seconds.
 */

import { Semaphore } from '../../base/semaphore.ts'
import type { ProtobufFields } from '../../protocol/protobuf/protobuf-message.ts'
import {
  collectMessage,
  type StreamableMessage,
  StreamedMessage,
} from '../../protocol/protobuf/streamed-message.ts'
import { isKvError, KvError } from '../errors.ts'
import type { CommandOutcome } from '../machine/kv-machine.ts'
import {
  type HeaderOf,
  KvResponder,
  OutcomeResponder,
  type RangePartReader,
  type ResponseParts,
  responsePartsOf,
} from '../machine/kv-responder.ts'
import { meteredSource, type ReadMeter } from '../machine/repeated-reads.ts'
import { type RangeRequest, RangeResponse } from '../messages.ts'
import { spanOf } from '../mvcc/keys.ts'
import { readRange, versionBytesOf } from '../mvcc/range.ts'
import { requireRevision } from '../mvcc/view.ts'
import { afterCommit } from '../regions/region-router.ts'
import type { Regions } from '../regions/regions.ts'
import { RoutedView } from '../regions/routed-reads.ts'
import type { ReadConsistency } from '../replica/read-barrier.ts'

/** Size of a response that is made at once. */
const SMALL_BYTES = 512 << 10
const IS_LARGE = new Error('the response must be streamed')

export class RoutedResponder extends OutcomeResponder {
  readonly #regions: Regions
  readonly #sorting = new Semaphore(2)
  /** The revision of this broker's last write. A local read must see it. */
  writtenRevision = 0

  constructor(regions: Regions) {
    super()
    this.#regions = regions
  }

  async range(
    request: RangeRequest,
    reading: ReadConsistency,
    headerOf: HeaderOf,
    meter?: ReadMeter,
  ): Promise<StreamableMessage<typeof RangeResponse>> {
    const local = await this.#readLocally(request, reading, headerOf, meter)
    if (local) return local
    for (;;) {
      const now = await this.#regions.router.now()
      requireRevision(request.revision, { ...now, partialChanges: 0 })
      const wanted = request.revision > 0 ? request : { ...request, revision: now.revision }
      try {
        return await this.#respond(RangeResponse, read =>
          responsePartsOf('range', { header: headerOf(now.revision) }, () => read(wanted, 0, meter)),
        )
      } catch (error) {
        if (request.revision > 0 || !isKvError(error, 'COMPACTED')) throw error
      }
    }
  }

  protected override async complete<F extends ProtobufFields>(
    fields: F,
    _: CommandOutcome,
    make: (read: RangePartReader) => ResponseParts,
  ) {
    const afterWrite = (read: RangePartReader): RangePartReader =>
      async function* (...wanted) {
        try {
          yield* read(...wanted)
        } catch (error) {
          throw isKvError(error, 'COMPACTED') ? new KvError('RESULT_COMPACTED') : afterCommit(error)
        }
      }
    return this.#respond(fields, read => make(afterWrite(read)))
  }

  /** Serves a serializable read from this broker's replica, if that has all its keys and is fresh enough. */
  async #readLocally(
    request: RangeRequest,
    reading: ReadConsistency,
    headerOf: HeaderOf,
    meter: ReadMeter | undefined,
  ) {
    const { level, maxStalenessMs, minRevision = 0 } = reading
    if (level !== 'local' || maxStalenessMs !== undefined || request.revision > 0) return undefined
    const regions = this.#regions
    const local = regions.findLocal(spanOf(request.key, request.rangeEnd))
    // The replica of a quiet region cannot know that it is up to date. Without an oracle, it must do.
    const wanted = regions.hasOracle ? Math.max(this.writtenRevision, regions.compactedRevision) : 0
    if (!local || local.revision < Math.max(minRevision, wanted)) return undefined
    return new KvResponder(local.region.machine)
      .range(request, headerOf, local.revision, meter)
      .catch(error => {
        if (!isKvError(error, 'WRONG_REGION', 'COMPACTED', 'NOT_CAPABLE', 'STOPPED')) throw error
      })
  }

  async #respond<F extends ProtobufFields>(
    fields: F,
    make: (read: RangePartReader) => ResponseParts,
  ): Promise<StreamableMessage<F>> {
    const streamed = (bytesMax: number) =>
      new StreamedMessage(make(this.#readerOf(bytesMax))) as StreamedMessage<F>
    try {
      return await collectMessage(fields, streamed(SMALL_BYTES))
    } catch (error) {
      if (error !== IS_LARGE) throw error
      return streamed(Infinity)
    }
  }

  #readerOf(bytesMax: number): RangePartReader {
    const { router } = this.#regions
    const shared = { sorting: this.#sorting, pause: () => router.turns.pause() }
    let bytes = 0
    return async function* (request, ownChanges = 0, meter) {
      const keysOnly = request.keysOnly && request.sortTarget === 0
      const view = new RoutedView(router, { revision: request.revision, ownChanges, keysOnly })
      const source = meteredSource({ ...shared, view, count: span => view.count(span) }, ownChanges, meter)
      for await (const part of readRange(source, request)) {
        for (const version of part.kvs) bytes += versionBytesOf(version)
        if (bytes > bytesMax) throw IS_LARGE
        yield part
      }
    }
  }
}
