/**
 * Notes which dead letters of a partition were sent back one by one, so that neither the console nor
 * `group redrive` sends them again. The notes are a checkpoint of the group that is the lock of both:
 *
 *     5-2,a     in base 36: the distance from the end of the previous range, and the number of further offsets
 */
import { CHECKPOINT_OFFSET } from '../../protocol/internal/checkpoint-groups.ts'
import { fetchStableMetadata, type PartitionOffset } from '../group-offsets.ts'
import type { KafkaClient } from '../kafka-client.ts'
import type { TopicPartition } from '../topic-partition.ts'

type Range = readonly [first: number, last: number]

/** Returns the share group whose start offsets say how far `group redrive` has come. */
export function redriveBookmarkOf(group: string): string {
  return `${group}.redrive`
}

/** `owner` is the group of the dead letters, or their topic if they name no group. */
export function redriveLockOf(owner: string): string {
  return `${owner}.redrive.lock`
}

export class SentLetters {
  readonly #at: TopicPartition
  readonly #ranges: readonly Range[]

  /** Leaves out the letters before `from`, for which nobody will ask. The client must know the topic. */
  static async read(
    client: KafkaClient,
    owner: string,
    at: TopicPartition,
    from: number,
  ): Promise<SentLetters> {
    const text = (await fetchStableMetadata(client, redriveLockOf(owner), at)) ?? ''
    let end = 0
    const ranges = Array.from(text.matchAll(/(\w+)(?:-(\w+))?/g), ([, distance, further = '0']): Range => {
      const first = end + Number.parseInt(distance!, 36)
      end = first + Number.parseInt(further, 36)
      return [first, end]
    })
    return new SentLetters(
      at,
      ranges.filter(([, last]) => last >= from),
    )
  }

  private constructor({ topic, partition }: TopicPartition, ranges: readonly Range[]) {
    this.#at = { topic, partition }
    this.#ranges = ranges
  }

  get checkpoint(): Required<PartitionOffset> {
    const parts = this.#ranges.map(([first, last], index) => {
      const distance = (first - (this.#ranges[index - 1]?.[1] ?? 0)).toString(36)
      return first === last ? distance : `${distance}-${(last - first).toString(36)}`
    })
    return { ...this.#at, offset: CHECKPOINT_OFFSET, metadata: parts.join() }
  }

  has(offset: number): boolean {
    return this.#ranges.some(([first, last]) => first <= offset && offset <= last)
  }

  with(offset: number): SentLetters {
    const before = this.#ranges.filter(([, last]) => last < offset - 1)
    const after = this.#ranges.filter(([first]) => first > offset + 1)
    const joined = [offset, ...this.#ranges.slice(before.length, this.#ranges.length - after.length).flat()]
    return new SentLetters(this.#at, [...before, [Math.min(...joined), Math.max(...joined)], ...after])
  }
}
