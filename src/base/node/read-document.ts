/**
 * Reads small documents from `https:` and `file:` addresses. Servers must have a certificate that this
 * process trusts, and answer with status 200. Redirects are not followed.
 */
import type { IncomingMessage } from 'node:http'
import { hasCode } from '../disk.ts'
import type { DocumentLimits } from '../documents.ts'
import { DIAL_OPTIONS } from './dns-cache.ts'
import { nodeClock } from './node-clock.ts'
import { assetOf } from './threads/programs.ts'

/** Reads a document. `authorities` are the certificates to trust in place of the usual ones, as PEM. */
export async function readDocument(
  url: string,
  limits: DocumentLimits,
  authorities?: string,
): Promise<string> {
  const timeout = new AbortController()
  const timer = nodeClock.after(limits.timeoutMs, () => timeout.abort())
  try {
    return await read(url, limits, timeout.signal, authorities)
  } finally {
    timer.cancel()
  }
}

/** Implements `World.readAsset`. The name has no folder. */
export async function readAsset(name: string): Promise<Buffer | undefined> {
  const url = /^\w[\w.-]{0,99}$/.test(name) ? assetOf(name, import.meta.url) : undefined
  const { readFile } = await import('node:fs/promises')
  try {
    return url && (await readFile(url))
  } catch (error) {
    if (hasCode(error, 'ENOENT')) return undefined
    throw error
  }
}

async function read(
  url: string,
  limits: DocumentLimits,
  signal: AbortSignal,
  authorities?: string,
): Promise<string> {
  const { protocol } = new URL(url)
  if (protocol === 'file:') return textOf(await openFile(url, signal), limits)
  if (protocol !== 'https:') throw new Error('the address must begin with https:// or file://')
  const { get } = await import('node:https')
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    get(url, { signal, ca: authorities, agent: false, ...DIAL_OPTIONS }, resolve).once('error', reject)
  })
  if (response.statusCode === 200) return textOf(response, limits)
  response.destroy()
  throw new Error(`the server answered with status ${response.statusCode}`)
}

async function openFile(url: string, signal: AbortSignal): Promise<AsyncIterable<Buffer>> {
  const { createReadStream } = await import('node:fs')
  return createReadStream(new URL(url), { signal })
}

async function textOf(parts: AsyncIterable<Buffer>, { bytesMax }: DocumentLimits): Promise<string> {
  const read: Buffer[] = []
  let bytes = 0
  // Leaving the loop early closes the file or the connection.
  for await (const part of parts) {
    bytes += part.length
    if (bytes > bytesMax) throw new Error(`the document is larger than ${bytesMax} bytes`)
    read.push(part)
  }
  return Buffer.concat(read).toString('utf8')
}
