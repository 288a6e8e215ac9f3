/**
 * Counts what one request costs while its response is built. A request of a few bytes can name a large group
 * thousands of times, so its size says nothing about that.
 *
 * Invariant: the work for an entry is done once, however often the request repeats it. Each repetition counts
 * towards the size of the response.
 */
import { isPromise } from '../base/built-ins.ts'

/** The broker's side of a budget. Both functions throw a `KafkaError` if the request must not go on. */
export interface BudgetLimits {
  /** Returns a promise if the request must let other work run. */
  pause(): Promise<void> | undefined
  /** Makes sure that the response may take `bytes` of memory in total. */
  requireRoom(bytes: number): void
}

const UNLIMITED: BudgetLimits = { pause: () => undefined, requireRoom() {} }
const STARTS_PER_STEP = 16
const ENTRIES_PER_PART = 256
const STRUCT_BYTES = 48
const ELEMENT_BYTES = 24

export class RequestBudget {
  readonly #limits: BudgetLimits
  #responseBytes = 0

  /** Without limits, the budget is for a caller inside the broker's process. */
  constructor(limits = UNLIMITED) {
    this.#limits = limits
  }

  /** The memory of the response, as far as it was counted. */
  get responseBytes(): number {
    return this.#responseBytes
  }

  /** Call this between the steps of long work, and await the result. */
  pause(): Promise<void> | undefined {
    return this.#limits.pause()
  }

  /** Counts a part of the response, and returns it. */
  charge<Part>(part: Part): Part {
    this.#responseBytes += memoryBytesOf(part)
    this.#limits.requireRoom(this.#responseBytes)
    return part
  }

  /** Like `Promise.all(entries.map(start))`, but lets other work run between the starts. */
  async startEach<Entry, Result>(
    entries: readonly Entry[],
    start: (entry: Entry) => Result | Promise<Result>,
  ): Promise<Result[]> {
    const started: (Result | Promise<Result>)[] = []
    for (const entry of entries) {
      const result = start(entry)
      // A failure during a pause would count as unhandled. `Promise.all` reports it.
      if (isPromise(result)) result.catch(() => {})
      started.push(result)
      // This also lets the promises of the entries run, so that the next pause sees their time.
      if (started.length % STARTS_PER_STEP === 0) await this.pause()
    }
    return Promise.all(started)
  }

  /**
   * Passes the entries to `answer` in parts, one after another, and joins the results. It is for work that
   * cannot yield, such as a change of the metadata. An ordinary request is a single part.
   */
  async answerInParts<Entry, Result>(
    entries: readonly Entry[],
    answer: (part: Entry[]) => Promise<readonly Result[]>,
    entriesPerPart = ENTRIES_PER_PART,
  ): Promise<Result[]> {
    const results: Result[] = []
    for (let at = 0; at < entries.length; at += entriesPerPart) {
      results.push(...(await answer(entries.slice(at, at + entriesPerPart))))
      await this.pause()
    }
    return results
  }

  /**
   * Returns one result for each entry of a request, in their order. Equal entries share a result.
   * `answer` may use this budget for a nested list.
   *
   * @example
   * const groups = await budget.answerEach(request.groupIds, describeGroup)
   */
  async answerEach<Entry, Result>(
    entries: readonly Entry[],
    answer: (entry: Entry) => Result | Promise<Result>,
  ): Promise<Result[]> {
    const known = new Map<unknown, { result: Result; bytes: number }>()
    const results: Result[] = []
    for (const entry of entries) {
      const bytesBefore = this.#responseBytes
      const key = entries.length > 1 && contentOf(entry)
      let answered = known.get(key)
      if (!answered) {
        const pending = answer(entry)
        const result = (isPromise(pending) ? await pending : pending) as Result
        answered = { result, bytes: memoryBytesOf(result) }
        known.set(key, answered)
      }
      results.push(answered.result)
      this.#responseBytes = bytesBefore + answered.bytes
      this.#limits.requireRoom(this.#responseBytes)
      const pause = this.pause()
      if (pause) await pause
    }
    return results
  }
}

const contentOf = (entry: unknown) => (typeof entry === 'object' ? JSON.stringify(entry) : entry)

/** Estimates the memory of a part of a message. The time to encode it is roughly proportional. */
function memoryBytesOf(part: unknown): number {
  if (typeof part === 'string') return part.length
  if (typeof part !== 'object' || part === null) return 0
  if (ArrayBuffer.isView(part)) return part.byteLength
  let bytes = 0
  if (Array.isArray(part)) {
    for (const element of part) bytes += ELEMENT_BYTES + memoryBytesOf(element)
    return bytes
  }
  for (const name in part) bytes += memoryBytesOf(part[name as keyof typeof part])
  return bytes + STRUCT_BYTES
}
