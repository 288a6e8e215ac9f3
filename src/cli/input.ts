/** Reads the input of commands: standard input line by line, and files in chunks. */
import { createInterface } from 'node:readline'
import type { Disk } from '../base/disk.ts'
import { InputError } from './failure.ts'

/**
 * Yields the result of `convert` for each line of standard input, except blank lines. Lines are read no
 * faster than the caller takes the results.
 */
export async function* inputLines(convert: (line: string) => string): AsyncGenerator<string> {
  for await (const line of createInterface({ input: process.stdin, crlfDelay: Infinity })) {
    if (line.trim() !== '') yield convert(line)
  }
}

const CHUNK_BYTES = 256 << 10

/** Yields the contents of a file in chunks, from a position on. Each chunk is a new buffer. */
export async function* fileChunks(disk: Disk, path: string, from = 0): AsyncGenerator<Buffer> {
  const file = await disk.open(path, { mode: 'read' })
  try {
    for (let position = from; ; ) {
      const chunk = Buffer.allocUnsafeSlow(CHUNK_BYTES)
      const length = await file.read(position, chunk)
      if (length === 0) return
      yield chunk.subarray(0, length)
      position += length
    }
  } finally {
    await file.close()
  }
}

/** Parses JSON from a command line or a file. */
export function parseJsonInput<Value>(text: string, origin = 'this'): Value {
  try {
    return JSON.parse(text)
  } catch (error) {
    throw new InputError(`${origin} is not JSON: ${(error as Error).message}`)
  }
}
