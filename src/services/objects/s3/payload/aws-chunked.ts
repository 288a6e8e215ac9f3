/**
 * Decodes a body in `aws-chunked`: chunks with or without signatures, and a trailer with a checksum.
 *
 *     SIZE[;chunk-signature=HEX]\r\nBYTES\r\n … 0[;chunk-signature=HEX]\r\n[NAME:VALUE\r\n …]\r\n
 *
 * Invariants:
 * - No chunk is held in memory. So its bytes leave before its signature is checked, and count only if the
 *   iteration ends without an error.
 * - The iteration ends only after the final chunk, the trailer and the end of the body.
 */
import { createHash, fingerprint } from '../../../../security/hashes.ts'
import { s3Error } from '../../state/errors.ts'
import type { VerifyChunk } from '../auth/signing.ts'
import { ByteReader } from './byte-reader.ts'

const LINE_BYTES_MAX = 256
const TRAILER_BYTES_MAX = 1_024
const PIECE_BYTES_MAX = 256 << 10
const CHUNK_LINE = /^([\da-f]{1,16})(?:;chunk-signature=(\w+))?$/i

export interface Chunking {
  /** Undefined if the chunks have no signatures, or none are checked. */
  readonly verifyChunk: VerifyChunk | undefined
  /** The header that the trailer must have, and the function that gets its value. */
  readonly trailer: { readonly name: string; take(value: string): void } | undefined
}

export async function* decodeChunks(body: AsyncIterable<Buffer>, chunking: Chunking): AsyncGenerator<Buffer> {
  const { verifyChunk } = chunking
  const reader = new ByteReader(body)
  try {
    for (let size = -1; size !== 0;) {
      const [, hex, signature = ''] = CHUNK_LINE.exec((await reader.text('\r\n', LINE_BYTES_MAX)) ?? '') ?? []
      if (!hex) throw s3Error('IncompleteBody', 'A chunk of the body does not begin with its size.')
      size = Number.parseInt(hex, 16)
      const hash = verifyChunk && createHash('sha256')
      for (let left = size; left > 0;) {
        const piece = await reader.some(Math.min(left, PIECE_BYTES_MAX))
        left -= piece.length
        hash?.update(piece)
        yield piece
      }
      verifyChunk?.('PAYLOAD', hash!.digest('hex'), signature)
      if (size > 0 && (await reader.text('\r\n', 0)) === undefined)
        throw s3Error('IncompleteBody', 'A chunk of the body is longer than its declared size.')
    }
    checkTrailer(await reader.rest(TRAILER_BYTES_MAX), chunking)
  } finally {
    await reader.close()
  }
}

function checkTrailer(text: string | undefined, { trailer, verifyChunk }: Chunking): void {
  if (text === undefined) throw s3Error('MalformedTrailerError')
  if (!text.endsWith('\r\n')) throw s3Error('IncompleteBody')
  // MinIO's clients end a line with \n alone, and add empty lines.
  const lines = text.split(/[\r\n]+/).filter(line => line !== '')
  const take = (name: string) =>
    lines[0]?.toLowerCase().startsWith(`${name}:`)
      ? lines
          .shift()!
          .slice(name.length + 1)
          .trim()
      : undefined
  const value = trailer && take(trailer.name)
  const signature = take('x-amz-trailer-signature') ?? ''
  if (lines.length > 0 || (trailer && !value)) throw s3Error('MalformedTrailerError')
  if (!trailer) return
  verifyChunk?.('TRAILER', fingerprint('sha256', `${trailer.name}:${value}\n`), signature)
  trailer.take(value!)
}
