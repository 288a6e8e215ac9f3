/**
 * Carries out writes. Any broker sends its command to the leader of `_schemas`, which takes one at a time:
 *
 *     apply the log up to its end ─► decide ─► append, if the log still ends there ─► the next command
 *                                                └─► committed ─► the response
 *
 * Raft has chosen the leader, so the registry elects none.
 *
 * Invariants:
 * - Each record was decided on a state with all records before it.
 * - No response leaves before all that its decision has seen or written is committed.
 */

import { type Clock, nextTurn, pause } from '../../../base/clock.ts'
import type { Logger } from '../../../base/logger.ts'
import type { QuotaOwner } from '../../../base/owner-quota.ts'
import { Semaphore } from '../../../base/semaphore.ts'
import {
  isFailoverError,
  NotAppliedError,
  rethrowAsNotApplied,
  wasNotApplied,
} from '../../../protocol/call-error.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import { SCHEMAS_TOPIC } from '../../../protocol/internal/topic-names.ts'
import { peerMethod } from '../../../protocol/peer-method.ts'
import type { SharedLog } from '../../../state-machines/shared-log.ts'
import type { HostLeaders } from '../../service.ts'
import type { RegistryCommand } from '../state/decisions.ts'
import { RegistryError } from '../state/errors.ts'
import type { RegistryRecord } from '../state/records.ts'
import type { RegistryDecision } from '../state/registration.ts'
import type { RegistryState } from '../state/state.ts'
import { type RegistryUsage, UsageByOwner, usageOf } from '../state/usage.ts'
import type { RegistryFollower, StateReplica } from './registry-follower.ts'

export interface RegistryWriterOptions {
  readonly log: SharedLog
  readonly leaders: HostLeaders
  readonly follower: RegistryFollower
  readonly clock: Clock
  readonly logger: Logger
  /** Rejects with a `RegistryError` to refuse a command, or if it is not decided at `deadlineMs`. */
  decide(
    state: RegistryState,
    command: RegistryCommand,
    deadlineMs: number,
    held?: RegistryUsage,
  ): Promise<RegistryDecision>
}

interface Write {
  readonly command: RegistryCommand
  readonly owner: QuotaOwner
}

export const registryWriteMethod = peerMethod<Write, unknown>('registry.write', {
  errors: {
    encode: error =>
      error instanceof RegistryError
        ? { code: error.code, message: error.message, limit: error.limit }
        : undefined,
    decode: ({ code, message, limit }: Pick<RegistryError, 'code' | 'message' | 'limit'>) =>
      new RegistryError(code, message, limit),
  },
  // JSON drops undefined fields, and a decision must not depend on the broker that the client has asked.
  alwaysEncodes: true,
})

/** A refusal waits for the commit of what it has seen, like a response. */
type Outcome = { readonly response: unknown } | RegistryError

type Tail = NonNullable<SharedLog['tail']>

/** Time in which the leader must have decided a command, with its wait for the ones before. */
export const DECISION_MS = 20_000
const CALL_MS = DECISION_MS + 10_000
/** A larger decision is written in several batches, each in its own turn of the event loop. */
const BATCH_BYTES = 16 << 10
/** More than a batch adds to its only record. */
const FRAME_BYTES = 100

export class RegistryWriter {
  readonly #options: RegistryWriterOptions
  readonly #turn = new Semaphore(1)
  readonly #usage = new UsageByOwner()
  /** The term in which this broker has last caught up as the leader. */
  #term = -1

  constructor(options: RegistryWriterOptions) {
    this.#options = options
    options.leaders.handle(registryWriteMethod, (_, write) => this.#serve(write))
  }

  /** Resolves with the response to a command, when it is durable. Rejects with its refusal. */
  async write(command: RegistryCommand, owner: QuotaOwner): Promise<unknown> {
    const { log, leaders, follower, clock, decide } = this.#options
    const empty = log.topicId === undefined ? await follower.sync() : undefined
    if (empty && empty.topicId === undefined) {
      // Only a write that has an effect creates the topic.
      const { records, response } = await decide(empty.state, command, clock.mono() + DECISION_MS)
      if ([...records].length === 0) return response
      await log.create()
    }
    const isRepeatable =
      command.kind === 'register' ? command.version === undefined : command.kind.startsWith('set-')
    const options = {
      subject: SCHEMAS_TOPIC,
      timeoutMs: CALL_MS,
      idempotency: isRepeatable ? 'idempotent' : 'none',
    } as const
    return leaders
      .call({ topic: SCHEMAS_TOPIC, index: 0 }, registryWriteMethod, { command, owner }, options)
      .catch(error => {
        if (wasNotApplied(error) || !isFailoverError(error)) throw error
        throw new KafkaError('REQUEST_TIMED_OUT', `the leader of ${SCHEMAS_TOPIC} did not respond`)
      })
  }

  /** Carries out the command of any broker, as the leader. */
  async #serve(write: Write): Promise<unknown> {
    const { log, follower, clock } = this.#options
    const deadlineMs = clock.mono() + DECISION_MS
    const { outcome, copy, term, hasAppended } = await this.#turn.run(() => this.#carryOut(write, deadlineMs))
    // A commit proves that this broker has led. Without one, it must ask.
    const confirm = () => follower.sync().catch(rethrowAsNotApplied)
    const [isCommitted] = await Promise.all([follower.whenCommitted(copy), hasAppended || confirm()])
    if (hasAppended && !isCommitted) throw new KafkaError('NOT_LEADER_OR_FOLLOWER')
    if (!hasAppended && (!isCommitted || log.tail?.term !== term)) throw new NotAppliedError()
    if (outcome instanceof RegistryError) throw outcome
    return outcome.response
  }

  /** Returns why no write can be taken now, with the remedy. */
  validateWritable({ broken }: RegistryState): string | undefined {
    const { form } = this.#options.log
    const [first] = broken
    if (form && form.partitions > 1)
      return (
        `_schemas has ${form.partitions} partitions, but must have one: run \`loggerhead schema ` +
        'export`, `loggerhead topic delete _schemas` and `loggerhead schema import`'
      )
    return (
      first &&
      `the schema at offset ${first[1]} of _schemas cannot be read, so its id might be reused: produce ` +
        `a valid record or a tombstone with the key ${first[0].slice(0, 1_000)}`
    )
  }

  async #carryOut({ command, owner }: Write, deadlineMs: number) {
    const { clock, decide } = this.#options
    let hasAppended = false
    while (true) {
      const { copy, tail } = await this.#catchUp(deadlineMs).catch(error => {
        if (!hasAppended) rethrowAsNotApplied(error)
        // After a first batch, the caller must not hear that nothing was done.
        throw error instanceof KafkaError ? new KafkaError('NOT_LEADER_OR_FOLLOWER') : error
      })
      const end = (outcome: Outcome) => ({ outcome, copy, term: tail.term, hasAppended })
      try {
        if (clock.mono() > deadlineMs)
          throw new RegistryError(
            'TIMEOUT',
            'the registry has too many pending writes and did not apply this one: try again',
          )
        const before = usageOf(copy.state)
        const { records, response, reused } = await decide(
          copy.state,
          command,
          deadlineMs,
          this.#usage.of(owner, before),
        )
        let offset: number | undefined = tail.offset
        for (const batch of batchesOf(records)) {
          if (offset > tail.offset) await nextTurn(clock)
          offset = await this.#append(copy, batch, { ...tail, offset })
          if (offset === undefined) break
          hasAppended = true
        }
        if (offset === undefined) continue
        this.#usage.record(owner, before, usageOf(copy.state))
        if (reused) this.#warnOfReuse(reused)
        return end({ response })
      } catch (error) {
        if (error instanceof RegistryError) return end(error)
        if (error instanceof KafkaError)
          return end(new RegistryError('STORE_ERROR', `_schemas is rejecting records: ${error.message}`))
        throw error
      }
    }
  }

  #warnOfReuse({ subject, id }: NonNullable<RegistryDecision['reused']>): void {
    const text =
      `an import into ${subject} specifies the id ${id}, which a deleted schema may have used. Unless it ` +
      'is the same schema, older records with this id will be misread'
    this.#options.logger.limited('schema-id-reused', { event: 'schema-id-reused', subject, id }, text)
  }

  /** Resolves with a copy that has the whole log of this leader. Rejects if this broker does not lead. */
  async #catchUp(deadlineMs: number): Promise<{ copy: StateReplica; tail: Tail }> {
    const { log, follower, clock } = this.#options
    for (let tries = 0; ; tries++) {
      const { tail } = log
      if (!tail || (tries > 0 && clock.mono() > deadlineMs)) throw new KafkaError('NOT_COORDINATOR')
      const { copy } = follower
      const isWhole = copy.topicId === tail.topicId && copy.state.end === tail.offset && !copy.isStale
      // Records of an earlier term that are still pending may have been replaced by others.
      if (isWhole && (tail.term === this.#term || !copy.commit)) {
        this.#term = tail.term
        return { copy, tail }
      }
      // The records of another writer can be read only when they are committed.
      if (tries > 0) await pause(clock, 1, 'await-schemas')
      await follower.whenCommitted(await follower.sync())
    }
  }

  /** Appends a batch, and applies it. Returns the new end, or undefined if the log has changed meanwhile. */
  async #append(
    copy: StateReplica,
    batch: readonly RegistryRecord[],
    tail: Tail,
  ): Promise<number | undefined> {
    const { log, clock } = this.#options
    const obstacle = this.validateWritable(copy.state)
    if (obstacle) throw new RegistryError('STORE_ERROR', obstacle)
    const timestamp = clock.wall()
    const encoded = batch.map(({ key, value }) => ({
      key: Buffer.from(key),
      value: value === null ? null : Buffer.from(value),
      timestamp,
    }))
    const bytes =
      FRAME_BYTES + Math.max(...encoded.map(({ key, value }) => key.length + (value?.length ?? 0)))
    const { batchBytesMax = Infinity } = log.form ?? {}
    if (bytes > batchBytesMax)
      throw new RegistryError(
        'SCHEMA_TOO_LARGE',
        `the record has ${bytes} bytes, and max.message.bytes of _schemas is ${batchBytesMax}: raise that setting`,
      )
    // The decision on a large schema has used up this turn.
    if (bytes > BATCH_BYTES) await nextTurn(clock)
    const appended = copy.isStale ? undefined : await log.append(encoded, tail)
    if (!appended) return undefined
    copy.applyAhead(
      batch.map((record, index) => ({ ...record, offset: tail.offset + index, timestamp })),
      appended.committed,
    )
    return tail.offset + batch.length
  }
}

function* batchesOf(records: Iterable<RegistryRecord>): Generator<RegistryRecord[]> {
  let batch: RegistryRecord[] = []
  let bytes = 0
  for (const record of records) {
    batch.push(record)
    bytes += record.key.length
    if (bytes < BATCH_BYTES) continue
    yield batch
    ;[batch, bytes] = [[], 0]
  }
  if (batch.length > 0) yield batch
}
