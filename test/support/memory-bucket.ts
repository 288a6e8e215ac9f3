/**
 * Runs the commands and queries of a bucket on a sorted map, and counts their work. It is as strict as the
 * contract of a blob log: a scan does not see the command's own changes, and arguments pass through JSON.
 */
import type { Transaction, View } from '../../src/blob-log/blob-log.ts'
import { type Bucket, bucketMachine } from '../../src/services/objects/state/machine.ts'

export class MemoryBucket {
  /** The keys as Latin-1, which has the order of their bytes. */
  readonly keys: string[] = []
  nowMs = 0
  #offset = 0
  #work = { calls: 0, entries: 0, records: 0 }
  readonly #values = new Map<string, Buffer>()

  readonly #view: View = {
    get: async key => this.#find(key),
    has: async key => this.#find(key) !== undefined,
    scan: async ({ from, to }, limit) => {
      const [start, end] = [from, to].map(key => this.#placeOf(key.toString('latin1'))) as [number, number]
      const keys = this.keys.slice(start, Math.min(end, start + limit))
      this.#work.calls++
      this.#work.entries += keys.length
      return keys.map(key => ({ key: Buffer.from(key, 'latin1'), value: this.#values.get(key)! }))
    },
  }

  readonly read = (async (name, input) =>
    sent(await bucketMachine.queries[name](this.#view, sent(input) as never))) as Bucket['read']

  readonly write = ((name, input) => {
    const running = this.#last.then(() => this.#run(name, sent(input)))
    this.#last = running.catch(() => {})
    return running
  }) as Bucket['write']
  #last: Promise<unknown> = Promise.resolve()

  close(): void {}

  /** Sets or deletes a record, without a command. */
  set(key: string, value: Buffer | undefined): void {
    const isPresent = this.#values.has(key)
    if (value) this.#values.set(key, value)
    else this.#values.delete(key)
    if (value && !isPresent) this.keys.splice(this.#placeOf(key), 0, key)
    if (!value && isPresent) this.keys.splice(this.#placeOf(key), 1)
  }

  /** Returns how many lookups and scans some work needs, how many entries they return, and what it writes. */
  async count(work: () => Promise<unknown>) {
    this.#work = { calls: 0, entries: 0, records: 0 }
    await work()
    return { ...this.#work }
  }

  async #run(name: keyof typeof bucketMachine.commands, input: unknown): Promise<unknown> {
    const changes = new Map<string, Buffer | undefined>()
    const get = async (key: Buffer) =>
      changes.has(key.toString('latin1')) ? changes.get(key.toString('latin1')) : this.#find(key)
    const transaction: Transaction = {
      get,
      has: async key => (await get(key)) !== undefined,
      scan: this.#view.scan,
      nowMs: this.nowMs,
      offset: this.#offset,
      requireRoom() {},
      put: (key, value) => void changes.set(key.toString('latin1'), value),
      delete: key => void changes.set(key.toString('latin1'), undefined),
    }
    const output = await bucketMachine.commands[name](transaction, input as never)
    for (const [key, value] of changes) this.set(key, value)
    this.#offset += changes.size
    this.#work.records += changes.size
    return sent(output)
  }

  #find(key: Buffer): Buffer | undefined {
    this.#work.calls++
    return this.#values.get(key.toString('latin1'))
  }

  #placeOf(key: string): number {
    let [low, high] = [0, this.keys.length]
    while (low < high) {
      const middle = (low + high) >> 1
      if (this.keys[middle]! < key) low = middle + 1
      else high = middle
    }
    return low
  }
}

function sent(value: unknown): unknown {
  if (value === undefined) return undefined
  if (typeof value !== 'object') return value
  const { data, ...rest } = value as { data?: Buffer }
  return { ...JSON.parse(JSON.stringify(rest)), ...(data && { data }) }
}
