/**
 * Sends the requests for the ports of services. Each has a connection of its own, to the loopback address.
 */
import { connect as connectHttp2 } from 'node:http2'
import { connect } from 'node:net'

/** Sends one request. Unless it `reads`, it leaves the response to the broker after the first bytes. */
export type Send = (signal: AbortSignal, reads: boolean) => Promise<void>

export interface HttpMessage {
  readonly method: string
  readonly url: string
  readonly headers: Readonly<Record<string, string>>
  readonly body: Buffer
}

/** The rest of a streamed response costs the same as this part. */
const READ_BYTES_MAX = 1 << 20
const HTTP1_HEAD_BYTES_MAX = 16 << 10
const HTTP2_HEAD_BYTES_MAX = 63 << 10

/** Uses HTTP/1.1, unless only HTTP/2 has room for the headers. */
export function overHttp(port: number, message: HttpMessage, mayUseHttp2 = true): Send | undefined {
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
  if (head.length > HTTP1_HEAD_BYTES_MAX) return mayUseHttp2 ? overHttp2(port, message) : undefined
  return (signal, reads) =>
    new Promise((resolve, reject) => {
      const socket = openSocket(port, signal).on('close', () => resolve())
      socket.write(head, 'latin1')
      socket.write(body)
      socket.once('data', response => {
        const text = response.toString('latin1', 0, 700)
        if (text.startsWith('HTTP/1.1 500') && !isErrorOfEtcd(url, text))
          reject(new Error(`status 500: ${text.split('\r\n\r\n')[1]}`))
        if (reads) return void socket.on('data', () => socket.bytesRead > READ_BYTES_MAX && socket.destroy())
        socket.pause()
        resolve()
      })
    })
}

/** As in etcd, the refusals of locks and elections have gRPC's status Unknown, and so status 500. */
function isErrorOfEtcd(url: string, response: string): boolean {
  return (
    /^\/v3\/(lock|election)\//.test(url) &&
    /"code":2,"message":"(etcdserver: |election: |mutex: |\\"leader\\")/.test(response)
  )
}

export function overHttp2(port: number, { method, url, headers, body }: HttpMessage): Send {
  return (signal, reads) =>
    new Promise(resolve => {
      const socket = openSocket(port, signal)
      const session = connectHttp2('http://localhost', {
        createConnection: () => socket,
        maxSendHeaderBlockLength: 1 << 20,
      })
      session.on('error', () => {})
      const stream = session.request({ ':method': method, ':path': url, ...headers }, { endStream: false })
      stream
        .on('error', () => {})
        .on('close', resolve)
        .end(body)
      if (reads)
        stream
          .on('data', () => socket.bytesRead > READ_BYTES_MAX && session.destroy())
          .on('end', () => session.destroy())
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
  const socket = connect({ host: '127.0.0.1', port, noDelay: true }).on('error', () => {})
  // The option `signal` would create an error with a stack for each socket.
  const close = () => socket.destroy()
  if (signal.aborted) close()
  signal.addEventListener('abort', close)
  return socket.on('close', () => signal.removeEventListener('abort', close))
}
