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
import { KafkaError } from '../../../protocol/errors.ts'
import type { SharedLog } from '../../../state-machines/shared-log.ts'
import type { RegistryCommand } from '../state/decisions.ts'
import { RegistryCode, RegistryError } from '../state/errors.ts'
import type { RegistryRecord } from '../state/records.ts'
import type { RegistryDecision } from '../state/registration.ts'
import type { RegistryState } from '../state/state.ts'
import { type RegistryUsage, UsageByOwner, usageOf } from '../state/usage.ts'
import type { RegistryFollower, StateReplica } from './registry-follower.ts'

export interface RegistryWriterOptions {
  readonly log: SharedLog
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

/** The answer of the leader. */
type Outcome = { readonly response: unknown } | Pick<RegistryError, 'code' | 'message' | 'limit'>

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
  }

  /** Resolves with the response to a command, when it is durable. Rejects with its refusal. */
  async write(command: RegistryCommand, owner: QuotaOwner): Promise<unknown> {
    const { log, follower, clock, decide } = this.#options
    const empty = log.topicId === undefined ? await follower.sync() : undefined
    if (empty && empty.topicId === undefined) {
      // Only a write that has an effect creates the topic.
      const { records, response } = await decide(empty.state, command, clock.mono() + DECISION_MS)
      if ([...records].length === 0) return response
      await log.create()
    }
    const isRepeatable =
      command.kind === 'register' ? command.version === undefined : command.kind.startsWith('set-')
    const answer = await log.callLeader(Buffer.from(JSON.stringify({ command, owner })), {
      timeoutMs: CALL_MS,
      isRepeatable,
    })
    const outcome = JSON.parse(answer.toString()) as Outcome
    if ('code' in outcome) throw new RegistryError(outcome.code, outcome.message, outcome.limit)
    return outcome.response
  }

  /** Carries out the command of any broker, as the leader. */
  async serve(request: Buffer): Promise<Buffer> {
    const { log, follower, clock } = this.#options
    const deadlineMs = clock.mono() + DECISION_MS
    const { outcome, copy, term, hasAppended } = await this.#turn.run(() =>
      this.#carryOut(JSON.parse(request.toString()), deadlineMs),
    )
    // A commit proves that this broker has led. Without one, it must ask.
    const [isCommitted] = await Promise.all([follower.whenCommitted(copy), hasAppended || follower.sync()])
    if (hasAppended && !isCommitted) throw new KafkaError('NOT_LEADER_OR_FOLLOWER')
    if (!hasAppended && (!isCommitted || log.tail?.term !== term)) throw new KafkaError('NOT_COORDINATOR')
    return Buffer.from(JSON.stringify(outcome))
  }

  /** Returns why no write can be taken now, with the remedy. */
  validateWritable({ broken }: RegistryState): string | undefined {
    const { form } = this.#options.log
    const [first] = broken
    if (form && form.partitions > 1)
      return `_schemas has ${form.partitions} partitions, and must have one: run \`loggerhead schema export\`, \`loggerhead topic delete _schemas\` and \`loggerhead schema import\``
    return (
      first &&
      `the schema at offset ${first[1]} of _schemas cannot be read, so its id might be given out again: produce a good record or a tombstone with the key ${first[0].slice(0, 1_000)}`
    )
  }

  async #carryOut({ command, owner }: { command: RegistryCommand; owner: QuotaOwner }, deadlineMs: number) {
    const { clock, decide } = this.#options
    let hasAppended = false
    while (true) {
      const { copy, tail } = await this.#catchUp(deadlineMs).catch(error => {
        // After a first batch, the caller must not hear that nothing was done.
        throw hasAppended && error instanceof KafkaError ? new KafkaError('NOT_LEADER_OR_FOLLOWER') : error
      })
      const end = (outcome: Outcome) => ({ outcome, copy, term: tail.term, hasAppended })
      try {
        if (clock.mono() > deadlineMs)
          throw new RegistryError(
            RegistryCode.TIMEOUT,
            'the registry has too many writes, and has not made this one: try again',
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
        if (error instanceof RegistryError)
          return end({ code: error.code, message: error.message, limit: error.limit })
        // Only the code of this error would reach another broker.
        if (error instanceof KafkaError)
          return end({
            code: RegistryCode.STORE_ERROR,
            message: `_schemas takes no records: ${error.message}`,
            limit: undefined,
          })
        throw error
      }
    }
  }

  #warnOfReuse({ subject, id }: NonNullable<RegistryDecision['reused']>): void {
    const text = `an import into ${subject} names the id ${id}, which a deleted schema may have had. Unless it is the same schema, older records with this id are misread`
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
    if (obstacle) throw new RegistryError(RegistryCode.STORE_ERROR, obstacle)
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
        RegistryCode.SCHEMA_TOO_LARGE,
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
