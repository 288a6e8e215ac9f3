/**
 * Reads a form that uploads a file: `multipart/form-data` (RFC 7578), with the fields before the file.
 *
 * Invariants:
 * - Only the fields are held in memory, and they have a limit.
 * - The stream of the file ends only with the whole body. As at Amazon, fields after it do not count.
 * - busboy ends a part at any line that begins with the boundary, and skips parts that it cannot read. Such a
 *   form is refused, because its file may be cut short.
 * - busboy gets one piece at a time and never queues one, so whatever it throws reaches the caller.
 * - Nothing waits for its `finish` event, which never comes if jest fakes `process.nextTick`.
 */
import { Busboy, type BusboyInstance } from '@fastify/busboy'
import { s3Error } from '../../state/errors.ts'

const FIELDS_BYTES_MAX = 20 << 10
/** Printable ASCII without quotes and backslashes, which busboy takes literally. */
const BOUNDARY = /^[ !#-[\]-~]{1,200}$/

export interface UploadForm {
  /** By their names in lower case. */
  readonly fields: Map<string, string>
  /** Without the folders that some browsers send. */
  readonly filename: string
  readonly file: AsyncIterable<Buffer>
}

/** Calls `use` when the file begins. */
export async function withForm<Result>(
  body: AsyncIterable<Buffer>,
  contentType: string,
  use: (form: UploadForm) => Promise<Result>,
): Promise<Result> {
  const boundary = boundaryOf(contentType)
  const delimiters = new DelimiterCounter(boundary)
  const fields = new Map<string, string>()
  const fileParts: Buffer[] = []
  let filename: string | undefined
  let hasBadName = false
  let isFileComplete = false
  let readableParts = 0
  const parser = new Busboy({
    headers: { 'content-type': `multipart/form-data; boundary="${boundary}"` },
    // The file need not have a file name, and some clients give one to every field.
    isPartAFile(name) {
      readableParts++
      return name?.toLowerCase() === 'file'
    },
    limits: { files: 1 },
    highWaterMark: Number.MAX_SAFE_INTEGER,
    fileHwm: Number.MAX_SAFE_INTEGER,
  })
  parser.on('field', (name: string | undefined, value) => {
    if (filename !== undefined) return
    if (name === undefined || fields.has(name.toLowerCase())) hasBadName = true
    else fields.set(name.toLowerCase(), value)
  })
  parser.on('file', (_, stream, name = '') => {
    filename = name
    stream.on('data', part => fileParts.push(part))
    stream.on('end', () => (isFileComplete = true))
  })
  const progress = feed(parser, delimiters, body)
  async function* file() {
    let bytesMax = 2 * FIELDS_BYTES_MAX
    for (let bytes: number | undefined = 0; bytes !== undefined; bytes = (await progress.next()).value) {
      for (const part of fileParts.splice(0)) {
        bytesMax += part.length
        yield part
      }
      if (bytes > bytesMax) throw s3Error('MalformedPOSTRequest')
    }
    if (!isFileComplete || delimiters.isCutOff) throw s3Error('IncompleteBody')
    if (readableParts < delimiters.count - 1) throw s3Error('MalformedPOSTRequest')
  }
  try {
    for (;;) {
      const { done, value: bytes } = await progress.next()
      if (hasBadName) throw s3Error('MalformedPOSTRequest', 'Each field of a form must have a unique name.')
      if (filename !== undefined) return await use({ fields, filename, file: file() })
      if (done && !delimiters.isClosed) throw s3Error('IncompleteBody')
      if (done) throw s3Error('InvalidArgument', 'The form requires a field named "file".')
      if (bytes >= FIELDS_BYTES_MAX) throw s3Error('MaxPostPreDataLengthExceededError')
    }
  } finally {
    await progress.return(undefined)
  }
}

function boundaryOf(contentType: string): string {
  const [, quoted, boundary = quoted ?? ''] = /;\s*boundary=(?:"([^"]*)"|([^\s;]*))/i.exec(contentType) ?? []
  if (/^multipart\/form-data\s*;/i.test(contentType) && BOUNDARY.test(boundary)) return boundary
  throw s3Error('PreconditionFailed', 'A POST to a bucket must be multipart/form-data, with a boundary.')
}

/** Counts the lines that begin with the boundary. Throws unless a line break or `--` follows it. */
class DelimiterCounter {
  count = 0
  isClosed = false
  readonly #delimiter: string
  /** The last bytes, which are one too few for a delimiter with its suffix. */
  #tail = Buffer.from('\r\n')

  constructor(boundary: string) {
    this.#delimiter = `\r\n--${boundary}`
  }

  get isCutOff(): boolean {
    return this.#tail.includes(this.#delimiter)
  }

  scan(piece: Buffer): void {
    const bytes = Buffer.concat([this.#tail, piece])
    const { length } = this.#delimiter
    this.#tail = bytes.subarray(-length - 1)
    for (let at = bytes.indexOf(this.#delimiter); at >= 0; at = bytes.indexOf(this.#delimiter, at + length)) {
      const suffix = bytes.toString('latin1', at + length, at + length + 2)
      if (suffix.length < 2) return
      if (this.isClosed || (suffix !== '\r\n' && suffix !== '--')) throw s3Error('MalformedPOSTRequest')
      this.isClosed = suffix === '--'
      this.count++
    }
  }
}

/** Yields the number of bytes parsed so far, after each piece. A piece ends at the limit for fields. */
async function* feed(
  parser: BusboyInstance,
  delimiters: DelimiterCounter,
  body: AsyncIterable<Buffer>,
): AsyncGenerator<number, undefined> {
  let bytes = 0
  for await (let rest of body)
    while (rest.length > 0) {
      // busboy keeps views of its input, and the server reuses the memory of the body.
      const piece = Buffer.from(rest.subarray(0, FIELDS_BYTES_MAX - (bytes % FIELDS_BYTES_MAX)))
      delimiters.scan(piece)
      await new Promise(resolve => parser.write(piece, resolve)).catch(() => {
        throw s3Error('MalformedPOSTRequest')
      })
      rest = rest.subarray(piece.length)
      bytes += piece.length
      yield bytes
    }
}
