/**
 * Reads small documents from `https:` and `file:` addresses. Servers must have a certificate that this
 * process trusts, and answer with status 200. Redirects are not followed.
 */
import { hasCode } from '../disk.ts'
import type { DocumentLimits } from '../documents.ts'
import { findPinnedBuild } from './build/pinned-build.ts'
import { nodeClock } from './node-clock.ts'
import { NodeNetwork } from './node-network.ts'
import { assetOf } from './threads/programs.ts'

/** Reads a document. `authorities` are the certificates to trust in place of the usual ones, as PEM. */
export async function readDocument(
  url: string,
  limits: DocumentLimits,
  authorities?: string,
): Promise<string> {
  const address = new URL(url)
  if (!/^(?:https|file):$/.test(address.protocol))
    throw new Error('the URL must start with https:// or file://')
  // One byte more shows that the document is too large.
  const wider = { ...limits, bytesMax: limits.bytesMax + 1 }
  const bytes = await (address.protocol === 'file:'
    ? readStart(address, wider)
    : download(address, wider, authorities))
  if (bytes.length > limits.bytesMax) throw new Error(`the document is larger than ${limits.bytesMax} bytes`)
  return bytes.toString('utf8')
}

/** Implements `World.readAsset`. The name has no folder. */
export async function readAsset(name: string): Promise<Buffer | undefined> {
  const build = findPinnedBuild()
  if (build) return build.read(`console/${name}`)
  const url = /^\w[\w.-]{0,99}$/.test(name) ? assetOf(name, import.meta.url) : undefined
  const { readFile } = await import('node:fs/promises')
  try {
    return url && (await readFile(url))
  } catch (error) {
    if (hasCode(error, 'ENOENT')) return undefined
    throw error
  }
}

async function download(url: URL, limits: DocumentLimits, authorities?: string): Promise<Buffer> {
  const { HttpClient } = await import('../http/http-client.ts')
  const context = { authorities, versions: { oldest: 'TLSv1.2', newest: 'TLSv1.3' } } as const
  const tls = { context: () => context, checksName: true }
  const client = new HttpClient({
    network: new NodeNetwork(),
    clock: nodeClock,
    tls,
    bodyBytesMax: limits.bytesMax,
  })
  const login = Buffer.from(decodeURIComponent(`${url.username}:${url.password}`)).toString('base64')
  const headers = url.username || url.password ? [['authorization', `Basic ${login}`] as const] : []
  const request = { method: 'GET', url, headers, body: Buffer.alloc(0) }
  const { status, body } = await client.send(request, limits.timeoutMs).finally(() => client.close())
  if (status !== 200) throw new Error(`the server responded with status ${status}`)
  return body
}

async function readStart(url: URL, { timeoutMs, bytesMax }: DocumentLimits): Promise<Buffer> {
  const { createReadStream } = await import('node:fs')
  const file = createReadStream(url, { end: bytesMax - 1 })
  const timer = nodeClock.after(timeoutMs, () =>
    file.destroy(new Error(`the file could not be read within ${timeoutMs} ms`)),
  )
  return Buffer.concat(await file.toArray().finally(() => timer.cancel()))
}
