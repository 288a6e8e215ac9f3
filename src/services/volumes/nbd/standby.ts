/**
 * A connection of a holder that may only read, because another holder has the lease. Its client may reconnect
 * by itself after that lease, and then write with the cache that it fills now. So the volume hears of it
 * before its first read. A client that only waits for its turn has no cache, and leaves no trace.
 */
import { CommandError } from '../../../blob-log/blob-log.ts'
import type { Volume } from '../state/machine.ts'
import { sendGoodbye } from './attachment.ts'
import type { NbdSession } from './session.ts'

export class NbdStandby {
  readonly #session: NbdSession
  readonly #volume: Volume
  readonly #holder: string
  #connection: Promise<number | undefined> | undefined

  constructor(session: NbdSession, volume: Volume, holder: string) {
    this.#session = session
    this.#volume = volume
    this.#holder = holder
  }

  async prepareRead(): Promise<void> {
    const claim = { holder: this.#holder, address: this.#session.address, isStandby: true }
    this.#connection ??= this.#session
      .hold(() => this.#volume.write('open', claim))
      .then(
        ({ connection }) => connection,
        error => {
          if (error instanceof CommandError && error.code === 'Fenced') return undefined
          this.#connection = undefined
          throw error
        },
      )
    await this.#connection
  }

  async detach(): Promise<void> {
    const connection = await this.#connection?.catch(() => undefined)
    if (connection === undefined) return
    const claim = { holder: this.#holder, address: this.#session.address, connection, isStandby: true }
    await sendGoodbye(this.#session, this.#volume, claim)
  }
}
