/**
 * Reads a form that uploads a file: `multipart/form-data` (RFC 7578), with the fields before the file.
 *
 * Invariants:
 * - Only the fields are held in memory, and they have a limit.
 * - The stream of the file ends only with the whole body. As at Amazon, fields after it do not count.
 */
import { s3Error } from '../../state/errors.ts'
import { ByteReader } from './byte-reader.ts'

const FIELDS_BYTES_MAX = 20 << 10

export interface Form {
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
  use: (form: Form) => Promise<Result>,
): Promise<Result> {
  const boundary = /^multipart\/form-data\s*;/i.test(contentType) && parameterOf(contentType, 'boundary')
  if (!boundary || boundary.length > 200)
    throw s3Error('PreconditionFailed', 'A POST to a bucket must be multipart/form-data, with a boundary.')
  const delimiter = `\r\n--${boundary}`
  const reader = new ByteReader(body, '\r\n')
  let bytesLeft = FIELDS_BYTES_MAX
  const textUntil = async (end: string) => {
    const text = await reader.text(end, bytesLeft)
    if (text === undefined) throw s3Error('MaxPostPreDataLengthExceededError')
    bytesLeft -= Buffer.byteLength(text + end)
    return text
  }
  async function* file() {
    yield* reader.until(delimiter)
    if (!(await reader.rest(FIELDS_BYTES_MAX))?.match(/^(?:--|\r\n)/)) throw s3Error('MalformedPOSTRequest')
  }
  try {
    const fields = new Map<string, string>()
    for (await textUntil(delimiter); (await textUntil('\r\n')) !== '--'; ) {
      const [disposition = ''] = /^content-disposition:.*/im.exec(await textUntil('\r\n\r\n')) ?? []
      const name = parameterOf(disposition, 'name')?.toLowerCase()
      if (name === undefined || fields.has(name))
        throw s3Error('MalformedPOSTRequest', 'Each field of a form needs a name of its own.')
      const filename = parameterOf(disposition, 'filename')?.split(/[/\\]/).at(-1) ?? ''
      if (name === 'file') return await use({ fields, filename, file: file() })
      fields.set(name, await textUntil(delimiter))
    }
    throw s3Error('InvalidArgument', 'The form needs a field with the name "file".')
  } finally {
    await reader.close()
  }
}

function parameterOf(header: string, name: string): string | undefined {
  for (const [, found, quoted, plain] of header.matchAll(/; *([\w*-]+)=(?:"([^"]*)"|([^\s;]*))/g))
    if (found!.toLowerCase() === name) return quoted ?? plain
  return undefined
}
