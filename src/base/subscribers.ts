/**
 * The functions that a part calls when something has happened to it. Any number of other parts can subscribe,
 * and none replaces another. They are called synchronously, in the order in which they have subscribed.
 */

/**
 * The subscribers of one event. Only the part that owns the event calls `notify`.
 *
 * @example
 * readonly onDeleted = new Subscribers<[name: string]>() // in the owner
 * topics.onDeleted.subscribe(name => cache.delete(name)) // in any other part
 */
export class Subscribers<Args extends unknown[] = [], Result = void> {
  /** Replaced with each change, so that a change does not affect a notification in progress. */
  #entries: readonly { readonly call: (...args: Args) => Result }[] = []

  /** Adds a subscriber. Returns the function that removes it. */
  subscribe(call: (...args: Args) => Result): () => void {
    const entry = { call }
    this.#entries = [...this.#entries, entry]
    return () => {
      this.#entries = this.#entries.filter(other => other !== entry)
    }
  }

  /** Calls all subscribers, and returns their results. If one throws, those after it are not called. */
  notify(...args: Args): Result[] {
    return this.#entries.map(({ call }) => call(...args))
  }
}
