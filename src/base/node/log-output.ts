/**
 * Writes log lines to standard output or standard error. A line that cannot be written is skipped, so that a
 * full disk or a pipe that nobody reads neither stops the broker nor fills its memory. When lines can be
 * written again, an additional line reports how many were skipped.
 */
import * as fs from 'node:fs'
import type { Writable } from 'node:stream'
import { nodeClock } from './node-clock.ts'

type WriteLine = (line: string) => void

/** Tens of thousands of lines, so a log collector that restarts misses none. */
const UNREAD_BYTES_MAX = 8 << 20
/** How long a broker that has stopped waits for the reader of its log. */
const LAST_LINES_MS = 5_000

/** For a process that we own. A stream would end at the first failed write to a file, so files bypass it. */
export function openLogOutput(stream: Writable & { fd: number }): WriteLine {
  return fs.fstatSync(stream.fd).isFile() ? logToFile(stream.fd) : logToStream(stream)
}

export function logToStream(stream: Writable): WriteLine {
  return countingSkipped(line => {
    if (stream.writableLength >= UNREAD_BYTES_MAX) return false
    stream.write(line)
    return true
  })
}

export function logToFile(descriptor: number): WriteLine {
  let isCut = false // only a part of the last line could be written
  return countingSkipped(line => {
    const bytes = Buffer.from(isCut ? `\n${line}` : line)
    try {
      for (let done = 0; done < bytes.length;) {
        done += fs.writeSync(descriptor, bytes, done)
        isCut = done < bytes.length
      }
      return true
    } catch {
      return false
    }
  })
}

/** A log pipe that nobody reads would keep the process of a stopped broker alive for ever. */
export function exitDespiteUnreadLog(): void {
  if (process.stdout.writableLength + process.stderr.writableLength > 0)
    nodeClock.after(LAST_LINES_MS, () => process.exit())
}

function countingSkipped(tryWrite: (line: string) => boolean): WriteLine {
  let skipped = 0
  return line => {
    if (skipped > 0 && tryWrite(lostLine(skipped))) skipped = 0
    if (skipped > 0 || !tryWrite(line)) skipped++
  }
}

function lostLine(count: number): string {
  const text = `${count} log lines could not be written here`
  return `${JSON.stringify({ level: 'warn', time: nodeClock.wall(), event: 'log-lines-lost', count, text })}\n`
}
