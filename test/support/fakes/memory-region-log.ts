/** A log of a key-value region in memory, whose commands are committed at once. */
import { KvError } from '../../../src/kv/errors.ts'
import type { LoggedCommand, RegionLog } from '../../../src/kv/replica/region-log.ts'

/** Number of commands in each part that `read` yields. */
const PART = 10
const NOTHING = Buffer.alloc(0)

export class MemoryRegionLog implements RegionLog {
  readonly incarnation = 'log'
  isLeading = true
  term = 1
  startOffset = 0
  readonly #commands: LoggedCommand[] = []
  readonly #watchers = new Set<() => void>()

  get committedEnd(): number {
    return this.startOffset + this.#commands.length
  }

  get sizeBytes(): number {
    return this.#commands.reduce((bytes, { command }) => bytes + command.length, 0)
  }

  async *read(fromOffset: number) {
    const to = this.committedEnd
    for (let start = Math.max(fromOffset, this.startOffset); start < to;) {
      const found = this.#commands.slice(start - this.startOffset, start - this.startOffset + PART)
      const commands = found.map(one => ({ ...one, command: Buffer.from(one.command) }))
      const end = start + found.length
      yield { start, end, commands }
      // As in a partition, the memory is used again.
      for (const { command } of commands) command.fill(0xee)
      start = end
    }
  }

  watch(notify: () => void): void {
    this.#watchers.add(notify)
  }

  async append(commands: readonly Omit<LoggedCommand, 'offset'>[], term?: number): Promise<void> {
    if (term !== undefined && !this.isLeading) throw new KvError('LEADER_CHANGED')
    for (const one of commands) this.#commands.push({ ...one, offset: this.committedEnd })
    for (const notify of this.#watchers) notify()
  }

  async trim(offset: number): Promise<void> {
    this.#commands.splice(0, offset - this.startOffset)
    this.startOffset = offset
  }

  async extendTo(offset: number): Promise<boolean> {
    const isShorter = this.committedEnd < offset
    while (this.committedEnd < offset) await this.append([{ origin: NOTHING, command: NOTHING }])
    return isShorter
  }

  callLeader(_question: Buffer): Promise<Buffer> {
    throw new Error('nobody asks')
  }

  async readIndex(): Promise<number> {
    return this.committedEnd
  }
}
