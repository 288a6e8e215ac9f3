/**
 * Writes the file that has the leader epochs of a log.
 *
 * The file is written at each checkpoint, and before old segments are removed. If both happen at the same
 * time, the second write begins after the first has ended. A write does nothing if the file already has the
 * current epochs.
 */
import { ownCopyOf } from '../../base/buffer-pool.ts'
import { type Disk, replaceFile } from '../../base/disk.ts'
import type { LeaderEpochs } from './leader-epochs.ts'

/** The file that has the leader epochs of a log. */
export class EpochsFile {
  readonly #disk: Disk
  readonly #path: string
  readonly #epochs: LeaderEpochs
  #turn: Promise<void> = Promise.resolve()
  /** The last written content of the file. Undefined before the first write, and after a write has failed. */
  #written: Buffer | undefined

  constructor(disk: Disk, path: string, epochs: LeaderEpochs) {
    this.#disk = disk
    this.#path = path
    this.#epochs = epochs
  }

  /**
   * Writes the file. When the returned promise resolves, the file has the epochs from the time of the call,
   * or newer ones.
   */
  write(): Promise<void> {
    const turn = this.#turn.catch(() => {}).then(() => this.#replace())
    this.#turn = turn
    return turn
  }

  async #replace(): Promise<void> {
    const bytes = this.#epochs.format()
    if (this.#written?.equals(bytes)) return
    this.#written = undefined
    await replaceFile(this.#disk, this.#path, bytes)
    this.#written = ownCopyOf(bytes)
  }
}
