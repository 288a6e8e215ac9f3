/** The key and the time of the example signatures in Amazon's documentation of S3. */
import type { KeyLookup } from '../../src/services/objects/s3/auth/access-keys.ts'

export const KEY_ID = 'AKIAIOSFODNN7EXAMPLE'
export const SECRET = 'wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY'
export const TIMESTAMP = '20130524T000000Z'
export const NOW_MS = Date.UTC(2013, 4, 24)
export const SCOPE = '20130524/us-east-1/s3/aws4_request'

export const KEYS: KeyLookup = {
  isOpen: false,
  find: id => (id === KEY_ID ? { user: 'ann', secret: SECRET } : undefined),
}
export const OPEN: KeyLookup = { isOpen: true, find: () => undefined }

/** Returns the headers with their date, and an `authorization` that names them all. */
export function signedHeaders(signature: string, given: Record<string, string>): Record<string, string> {
  const headers = { ...given, 'x-amz-date': TIMESTAMP }
  const names = Object.keys(headers).sort().join(';')
  const parts = `Credential=${KEY_ID}/${SCOPE},SignedHeaders=${names},Signature=${signature}`
  return { ...headers, authorization: `AWS4-HMAC-SHA256 ${parts}` }
}

/** Returns what a function returns, or the code of its error. */
export async function outcomeOf<Result>(run: () => Result): Promise<Awaited<Result> | string> {
  try {
    return await run()
  } catch (error) {
    return (error as { code?: string }).code ?? String(error)
  }
}

export async function* partsOf(body: string, partBytes: number): AsyncGenerator<Buffer> {
  const bytes = Buffer.from(body)
  for (let at = 0; at < bytes.length; at += partBytes) {
    yield bytes.subarray(at, at + partBytes)
    bytes.fill(0, at, Math.min(bytes.length, at + partBytes)) // as the server frees a part that was read
  }
}
