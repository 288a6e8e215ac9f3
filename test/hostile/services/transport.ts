/**
 * Sends the requests for the ports of services. Each has a connection of its own, to the loopback address.
 */
import { connect as connectHttp2 } from 'node:http2'
import { connect } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import type { HostileRequest } from '../suite.ts'

/** Sends one request. Unless it `reads`, it leaves the response to the broker after the first bytes. */
export type Send = (signal: AbortSignal, reads: boolean) => Promise<void>

export interface HttpMessage {
  readonly method: string
  readonly url: string
  readonly headers: Readonly<Record<string, string>>
  readonly body: Buffer
}

/** The time after which a series goes on although a request still waits, as a long poll does. */
const PATIENCE_MS = 40
const HTTP1_HEAD_BYTES_MAX = 16 << 10
const HTTP2_HEAD_BYTES_MAX = 63 << 10

/**
 * Joins the variants of one field. The first client of a round sends them all in turn, and reads the
 * responses. Each further client sends one, and does not read. A builder returns undefined if the protocol
 * cannot express its variant.
 */
export function series(name: string, builders: readonly (() => Send | undefined)[]): HostileRequest {
  const rounds = new WeakMap<AbortSignal, { sends: Send[]; clients: number }>()
  return {
    name,
    async send(signal) {
      const round = rounds.get(signal)
      if (round) return round.sends[round.clients++ % round.sends.length]?.(signal, false)
      const sends = builders.flatMap(build => build() ?? [])
      rounds.set(signal, { sends, clients: 0 })
      const responses: Promise<void>[] = []
      for (const send of sends) {
        if (signal.aborted) break
        responses.push(send(signal, true))
        await Promise.race([responses.at(-1), sleep(PATIENCE_MS)])
      }
      return Promise.all(responses)
    },
  }
}

/** Uses HTTP/1.1, unless only HTTP/2 has room for the headers. */
export function overHttp(port: number, message: HttpMessage): Send | undefined {
  const { method, url, body } = message
  const headers = {
    host: 'localhost',
    connection: 'close',
    'content-length': body.length,
    ...message.headers,
  }
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`)
  const head = `${method} ${url} HTTP/1.1\r\n${lines.join('')}\r\n`
  if (head.length > HTTP2_HEAD_BYTES_MAX) return undefined
  if (head.length > HTTP1_HEAD_BYTES_MAX) return overHttp2(port, message)
  return (signal, reads) =>
    new Promise((resolve, reject) => {
      const socket = openSocket(port, signal).on('close', () => resolve())
      socket.write(head, 'latin1')
      socket.write(body)
      socket.once('data', response => {
        const text = response.toString('latin1', 0, 700)
        if (text.startsWith('HTTP/1.1 500')) reject(new Error(`status 500: ${text.split('\r\n\r\n')[1]}`))
        if (reads) return
        socket.pause()
        resolve()
      })
    })
}

export function overHttp2(port: number, { method, url, headers, body }: HttpMessage): Send {
  return (signal, reads) =>
    new Promise(resolve => {
      const createConnection = () => openSocket(port, signal)
      const session = connectHttp2('http://localhost', {
        createConnection,
        maxSendHeaderBlockLength: 1 << 20,
      })
      session.on('error', () => {})
      const stream = session.request({ ':method': method, ':path': url, ...headers }, { endStream: false })
      stream
        .on('error', () => {})
        .on('close', resolve)
        .end(body)
      if (reads) stream.resume().on('end', resolve)
      else stream.on('response', () => resolve())
    })
}

/** Sends bytes, and resolves when more than `ignoredBytes` have come back. */
export function overTcp(port: number, bytes: Buffer, ignoredBytes = 0): Send {
  return (signal, reads) =>
    new Promise(resolve => {
      const socket = openSocket(port, signal).on('close', () => resolve())
      socket.write(bytes)
      socket.on('data', () => {
        if (socket.bytesRead <= ignoredBytes) return
        if (!reads) socket.pause()
        resolve()
      })
    })
}

function openSocket(port: number, signal: AbortSignal) {
  return connect({ host: '127.0.0.1', port, signal, noDelay: true }).on('error', () => {})
}
