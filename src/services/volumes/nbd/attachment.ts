/**
 * Keeps the epoch and the lease of one connection that may write. `state/attachment` is the leader's side.
 *
 * Invariants:
 * - A command is repeated only with a later epoch, which fences all its earlier attempts. So none of them can
 *   be stored after the client has its answer.
 * - Nothing is written after the client has gone.
 */
import type { Timer } from '../../../base/clock.ts'
import { onAbort } from '../../../base/connection-fault.ts'
import type { LogFields } from '../../../base/logger.ts'
import { CommandError } from '../../../blob-log/blob-log.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import { retryUntilLeader } from '../../exports/wait-for-leader.ts'
import type { VolumeClaim } from '../state/attachment.ts'
import type { Volume } from '../state/machine.ts'
import type { NbdSession } from './session.ts'

const RENEWAL_MS = 2_000
/** The time for which a broker tries to detach a client that has said goodbye. */
const DETACH_MS = 30_000

export class NbdAttachment {
  readonly #session: NbdSession
  readonly #volume: Volume
  readonly #claim: VolumeClaim
  /** Undefined if the next command must attach first. */
  #epoch: Promise<number> | undefined
  #renewal: Timer | undefined
  #isAttached = false

  constructor(session: NbdSession, volume: Volume, claim: VolumeClaim) {
    this.#session = session
    this.#volume = volume
    this.#claim = claim
    onAbort(session.client.signal, () => this.#renewal?.cancel())
  }

  /** Runs a command that needs the epoch, until its outcome is known. */
  run<Output>(command: (epoch: number) => Promise<Output>): Promise<Output> {
    return this.#session.hold(async () => {
      for (;;) {
        this.#epoch ??= this.#attach()
        const used = this.#epoch
        const epoch = await used
        this.#session.client.signal.throwIfAborted()
        try {
          return await command(epoch)
        } catch (error) {
          const isStale = error instanceof CommandError && error.code === 'StaleEpoch'
          if (this.#epoch === used && (isStale || error instanceof KafkaError)) this.#epoch = undefined
          if (!isStale) throw error
        }
      }
    })
  }

  async detach(): Promise<void> {
    this.#renewal?.cancel()
    this.#renewal = undefined
    const isDetached = await sendGoodbye(this.#session, this.#volume, this.#claim)
    if (isDetached && this.#isAttached) this.#log({ event: 'volume-detached' }, 'detached')
  }

  async #attach(): Promise<number> {
    const { epoch } = await this.#session.hold(() => this.#volume.write('attach', this.#claim))
    if (!this.#isAttached) this.#log({ event: 'volume-attached' }, 'attached')
    this.#isAttached = true
    return epoch
  }

  /**
   * Renewals begin before the first write, because the holder may have a lease from a broken connection.
   * A renewal does not wait for the one before it, which may hang at a leader that is gone.
   */
  renewSoon(): void {
    const session = this.#session
    if (session.client.signal.aborted) return
    const renew = async () => {
      const wasAttached = this.#isAttached
      this.renewSoon()
      try {
        session.require('WRITE', this.#volume.name)
        await this.#volume.write('renew', this.#claim)
      } catch (error) {
        const isLost = !(error instanceof KafkaError) || error.error === 'UNKNOWN_TOPIC_ID'
        if (isLost && wasAttached && this.#renewal) session.expel(this.#volume.name, error as Error)
      }
    }
    this.#renewal = session.host.clock.after(RENEWAL_MS, renew, 'volume-renewal')
  }

  #log(event: LogFields, verb: string): void {
    const { host, client } = this.#session
    const [volume, holder] = [this.#volume.name, this.#claim.holder]
    host.logger.info({ ...event, volume, holder, client: client.host }, `${holder} has ${verb} ${volume}`)
  }
}

/** Detaches a connection, even if its client has gone. Returns false if there was no leader in time. */
export function sendGoodbye(
  { host, stopping }: NbdSession,
  volume: Volume,
  claim: VolumeClaim,
): Promise<boolean> {
  const deadline = host.clock.mono() + DETACH_MS
  const attempt = async () => {
    if (host.clock.mono() > deadline) return false
    await volume.write('detach', claim)
    return true
  }
  return retryUntilLeader(host.clock, stopping, attempt).catch(() => false)
}
