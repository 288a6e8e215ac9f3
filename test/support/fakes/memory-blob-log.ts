/**
 * Runs the commands and queries of a state machine on a sorted map, and counts their work. It is as strict
 * as a blob log: a scan does not see the command's own changes, and arguments pass through JSON.
 */
import type {
  BlobLog,
  BlobMachine,
  BlobQueryView,
  BlobTransaction,
  BlobView,
} from '../../../src/blob-log/blob-log.ts'

export class MemoryBlobLog<Machine extends BlobMachine> {
  /** The keys as Latin-1, which has the order of their bytes. */
  readonly keys: string[] = []
  nowMs = 0
  tenure = { term: 1, ms: 0 }
  hasRoom = true
  readonly #machine: Machine
  #offset = 0
  #work = { calls: 0, entries: 0, records: 0 }
  readonly values = new Map<string, Buffer>()

  readonly #view: BlobQueryView = {
    readBlocks: async ({ first, last, placeOf, length }) => {
      const data = Buffer.alloc(length)
      await this.#view.visitKeys(
        { from: first, to: Buffer.of(...last, 0) },
        Infinity,
        (key, at, valueBytes) => {
          const place = placeOf(key, at, valueBytes)
          if (place !== undefined && -place < valueBytes)
            this.values.get(key.toString('latin1'))!.copy(data, Math.max(0, place), Math.max(0, -place))
        },
      )
      return data
    },
    visitKeys: async (range, limit, visitor) => {
      const entries = await this.#view.scan(range, limit)
      for (const { key, valueBytes } of entries) visitor(key, 0, valueBytes)
      return entries.length
    },
    get: async key => this.#find(key),
    getEach: eachOf(key => this.#find(key)),
    has: async key => this.#find(key) !== undefined,
    scan: async ({ from, to }, limit) => {
      const [start, end] = [from, to].map(key => this.#placeOf(key.toString('latin1'))) as [number, number]
      const keys = this.keys.slice(start, Math.min(end, start + limit))
      this.#work.calls++
      this.#work.entries += keys.length
      return keys.map(name => {
        const [key, value] = [Buffer.from(name, 'latin1'), this.values.get(name)!]
        return { key, value: this.#machine.isData(key) ? Buffer.alloc(0) : value, valueBytes: value.length }
      })
    },
  }

  readonly read = (async (name, input) =>
    sent(await this.#machine.queries[name]!(this.#view, sent(input) as never))) as BlobLog<Machine>['read']

  readonly write = ((name, input) => {
    const running = this.#last.then(() => this.#run(name, sent(input)))
    this.#last = running.catch(() => {})
    return running
  }) as BlobLog<Machine>['write']
  #last: Promise<unknown> = Promise.resolve()

  constructor(machine: Machine) {
    this.#machine = machine
  }

  close(): void {}

  /** Sets or deletes a record, without a command. */
  set(key: string, value: Buffer | undefined): void {
    const isPresent = this.values.has(key)
    if (value) this.values.set(key, value)
    else this.values.delete(key)
    if (value && !isPresent) this.keys.splice(this.#placeOf(key), 0, key)
    if (!value && isPresent) this.keys.splice(this.#placeOf(key), 1)
  }

  /** Returns how many lookups and scans some work needs, how many entries they return, and what it writes. */
  async count(work: () => Promise<unknown>) {
    this.#work = { calls: 0, entries: 0, records: 0 }
    await work()
    return { ...this.#work }
  }

  async #run(name: string, input: unknown): Promise<unknown> {
    const changes = new Map<string, Buffer | undefined>()
    const get = (key: Buffer) =>
      changes.has(key.toString('latin1')) ? changes.get(key.toString('latin1')) : this.#find(key)
    const transaction: BlobTransaction = {
      get: async key => get(key),
      getEach: eachOf(get),
      has: async key => get(key) !== undefined,
      scan: this.#view.scan,
      nowMs: this.nowMs,
      ageOf: timestampMs => this.nowMs - timestampMs,
      offset: this.#offset,
      tenure: this.tenure,
      hasRoom: this.hasRoom,
      requireRoom() {},
      discard: () => changes.clear(),
      put: (key, value) => void changes.set(key.toString('latin1'), value),
      delete: key => void changes.set(key.toString('latin1'), undefined),
    }
    const output = await this.#machine.commands[name]!(transaction, input as never)
    for (const [key, value] of changes) this.set(key, value && Buffer.from(value))
    this.#offset += changes.size
    this.#work.records += changes.size
    return sent(output)
  }

  #find(key: Buffer): Buffer | undefined {
    this.#work.calls++
    return this.values.get(key.toString('latin1'))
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
  if (Array.isArray(value)) return JSON.parse(JSON.stringify(value))
  const { data, into: _, ...rest } = value as { data?: Buffer; into?: Buffer }
  return { ...JSON.parse(JSON.stringify(rest)), ...(data && { data }) }
}

function eachOf(find: (key: Buffer) => Buffer | undefined): BlobView['getEach'] {
  return async (keys, take) => {
    for (const [index, value] of keys.map(find).entries()) if (value) take(value, index)
  }
}
