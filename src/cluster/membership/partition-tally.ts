/** Counts partitions for a message. It names only the first few, because there may be thousands. */

const NAMES_MAX = 3

export class PartitionTally {
  readonly #names: string[] = []
  count = 0

  /** Counts a partition, whose name has the form `orders-0`. */
  add(name: string): void {
    if (this.count++ < NAMES_MAX) this.#names.push(name)
  }

  /** Returns a text such as `5 partitions (a-0, a-1, b-0, …)`. */
  toString(): string {
    const names = this.count > NAMES_MAX ? [...this.#names, '…'] : this.#names
    return `${this.count} ${this.count === 1 ? 'partition' : 'partitions'} (${names.join(', ')})`
  }
}
