/** Tests the ordinary sockets that Bun and Deno get, in Node. compat-tests/runtimes has the real ones. */
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest'
import { certificateText } from '../../../test/support/fixtures/certificates.ts'
import type { Connection } from '../network.ts'
import { NodeNetwork } from './node-network.ts'

beforeEach(() => void Object.defineProperty(process.versions, 'bun', { value: '1', configurable: true }))
afterEach(() => void delete process.versions.bun)

const pem = certificateText('server.pem')
const versions = { oldest: 'TLSv1.2', newest: 'TLSv1.3' } as const
const own = { key: pem, certificate: pem, versions }
const trust = { authorities: certificateText('authority.pem'), versions }
const server = { context: () => own, clientCertificates: 'none', handshakeMs: 10_000 } as const
const client = { context: () => trust, checksName: true }

test.each([
  ['without TLS', undefined, undefined],
  ['with TLS', server, client],
])('an ordinary socket %s receives bytes, and none during a pause', async (_, server, client) => {
  const network = new NodeNetwork()
  const events = { data() {}, drain() {}, close() {} }
  const received: Buffer[] = []
  let accepted: Connection | undefined
  const accept = (connection: Connection) => {
    accepted = connection
    const data = (bytes: Buffer) => {
      received.push(bytes)
      connection.pause()
    }
    return { ...events, data }
  }
  const listener = await network.listen({ host: '127.0.0.1', port: 0 }, accept, undefined, server)
  onTestFinished(() => listener.close())
  const sender = await network.connect(listener.address, () => events, undefined, client)
  onTestFinished(() => sender.destroy())
  const texts = () => received.map(String)

  sender.send([Buffer.from('one')])
  await expect.poll(texts, { interval: 2 }).toEqual(['one'])
  sender.send([Buffer.from('two')])
  await new Promise(resolve => setTimeout(resolve, 20))
  expect(texts()).toEqual(['one'])
  accepted!.resume()
  // With a shared buffer, the second text would have overwritten the first.
  await expect.poll(texts, { interval: 2 }).toEqual(['one', 'two'])
  accepted!.destroy()
})
