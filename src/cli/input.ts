/** Reads the input of commands: standard input line by line, and files in chunks. */
import type { Disk } from '../base/disk.ts'
import { InputError } from './failure.ts'
import { linesOf, type Terminal } from './terminal.ts'

/** Yields the lines of standard input with one character for each byte, also a last one without an end. */
export async function* inputLines({ input }: Terminal): AsyncGenerator<string> {
  async function* ended(): AsyncGenerator<Buffer> {
    let isEnded = true
    for await (const chunk of input) {
      if (chunk.length > 0) isEnded = chunk.at(-1) === 0x0a
      yield chunk
    }
    if (!isEnded) yield Buffer.from('\n')
  }
  for await (const line of linesOf(ended())) yield line.replace(/\r$/, '')
}

/** Prints the result of `convert` for each line of standard input, except blank lines. */
export async function convertLines(terminal: Terminal, convert: (line: string) => string): Promise<void> {
  for await (const bytes of inputLines(terminal)) {
    const line = Buffer.from(bytes, 'latin1').toString()
    if (line.trim() !== '') await terminal.write(`${convert(line)}\n`)
  }
}

const CHUNK_BYTES = 256 << 10

/** Yields the contents of a file in chunks, from a position on. Each chunk is a new buffer. */
export async function* fileChunks(disk: Disk, path: string, from = 0): AsyncGenerator<Buffer> {
  const file = await disk.open(path, { mode: 'read' })
  try {
    for (let position = from; ;) {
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
