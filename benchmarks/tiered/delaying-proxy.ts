/**
 * A proxy that makes a server of HTTP/1.1 look far away: it holds each request back for a fixed time, and
 * does not limit the bandwidth.
 *
 * It parses no HTTP, so that it takes little CPU time from the measured programs. Clients of S3 do not
 * pipeline. So a request begins with the first bytes that a client sends after the server has spoken.
 */
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'

export interface DelayingProxy extends Disposable {
  readonly port: number
  /** The number of requests so far. */
  readonly requests: number
  /** The bytes of all responses so far. */
  readonly bytes: number
  delayMs: number
}

export async function startDelayingProxy(targetPort: number): Promise<DelayingProxy> {
  const clients = new Set<Socket>()
  const server = createServer({ noDelay: true }, client => {
    clients.add(client)
    const target = connect({ host: '127.0.0.1', port: targetPort, noDelay: true })
    let isBetweenRequests = true
    const forward = (chunk: Buffer) => target.write(chunk, () => client.resume())
    client.on('data', (chunk: Buffer) => {
      client.pause()
      if (!isBetweenRequests) return void forward(chunk)
      isBetweenRequests = false
      proxy.requests++
      setTimeout(forward, proxy.delayMs, chunk)
    })
    target.on('data', (chunk: Buffer) => {
      proxy.bytes += chunk.length
      isBetweenRequests = true
    })
    target.pipe(client)
    target.on('error', () => client.destroy())
    client.on('error', () => {}) // `close` follows
    client.on('close', () => {
      clients.delete(client)
      target.destroy()
    })
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const proxy = {
    port: (server.address() as AddressInfo).port,
    requests: 0,
    bytes: 0,
    delayMs: 0,
    [Symbol.dispose]() {
      server.close()
      for (const client of clients) client.destroy()
    },
  }
  return proxy
}
