/**
 * Writes log lines to standard output. If standard output is a file and a line cannot be written, for example
 * because the disk is full, the line is skipped and the broker keeps running. When lines can be written
 * again, an additional line reports how many were skipped.
 */
import * as fs from 'node:fs'
import { nodeClock } from './node-clock.ts'

export function standardOutput(): (line: string) => void {
  const { fd } = process.stdout
  // Pipes and terminals may be slow, so lines go through the stream, which buffers them.
  if (!fs.fstatSync(fd).isFile()) return line => void process.stdout.write(line)
  const file = new LogFile(fd)
  return line => file.write(line)
}

/** A log file. If a line cannot be written, it is skipped, and no error is thrown. */
export class LogFile {
  readonly #descriptor: number
  #lost = 0
  /** Whether the last line in the file is incomplete, because only a part of it could be written. */
  #isCut = false

  constructor(descriptor: number) {
    this.#descriptor = descriptor
  }

  /** Number of skipped lines that have not been reported yet. */
  get lost(): number {
    return this.#lost
  }

  write(line: string): void {
    try {
      if (this.#isCut) this.#writeWhole('\n')
      if (this.#lost > 0) this.#writeWhole(lostLine(this.#lost))
      this.#lost = 0
      this.#writeWhole(line)
    } catch {
      this.#lost++
    }
  }

  #writeWhole(text: string): void {
    const bytes = Buffer.from(text)
    for (let done = 0; done < bytes.length;) {
      done += fs.writeSync(this.#descriptor, bytes, done)
      this.#isCut = done < bytes.length
    }
  }
}

function lostLine(count: number): string {
  const text = `${count} log lines could not be written here`
  return `${JSON.stringify({ level: 'warn', time: nodeClock.wall(), event: 'log-lines-lost', count, text })}\n`
}
