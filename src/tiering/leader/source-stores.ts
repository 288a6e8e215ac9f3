/** The stores of the mounted topics. Mounts from one store share it, and it is closed with the last one. */
import type { ObjectStore } from '../../base/objects/object-store.ts'
import { TOPICS_PREFIX } from '../format/names.ts'

export class SourceStores {
  readonly #open: (url: string) => ObjectStore
  readonly #byUrl = new Map<string, ObjectStore>()

  constructor(open: (url: string) => ObjectStore) {
    this.#open = open
  }

  /** Returns the store that has a topic, and the topic's prefix in it. */
  find(topicUrl: string): { store: ObjectStore; prefix: string } {
    const url = storeUrlOf(topicUrl)
    if (!this.#byUrl.has(url)) this.#byUrl.set(url, this.#open(url))
    return { store: this.#byUrl.get(url)!, prefix: `${topicUrl.slice(url.length + 1)}/` }
  }

  /** Closes the stores that have none of these topics. */
  keepOnly(topicUrls: readonly string[]): void {
    const kept = new Set(topicUrls.map(storeUrlOf))
    for (const [url, store] of this.#byUrl) {
      if (kept.has(url)) continue
      store.close()
      this.#byUrl.delete(url)
    }
  }
}

function storeUrlOf(topicUrl: string): string {
  return topicUrl.slice(0, topicUrl.lastIndexOf(`/${TOPICS_PREFIX}`))
}
