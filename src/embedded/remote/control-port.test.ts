import { afterEach, describe, expect, test, vi } from 'vitest'
import { startLiveBroker } from '../../../test/support/fixtures/live-broker.ts'
import type { Listener, Network } from '../../base/network.ts'
import { nodeWorld } from '../../base/node/node-world.ts'
import { CallServer } from './call-server.ts'
import { parseControlAddress } from './control-address.ts'
import { connectToControlPort, openControlPort } from './control-port.ts'

const listeners: Listener[] = []
afterEach(() => Promise.all(listeners.splice(0).map(listener => listener.close())))

async function startWithPort() {
  const { broker } = await startLiveBroker({ topics: ['orders'] })
  const world = nodeWorld()
  const network: Network = {
    lookUp: host => world.network.lookUp(host),
    connect: (...args) => world.network.connect(...args),
    async listen(...args) {
      listeners.push(await world.network.listen(...args))
      return listeners.at(-1)!
    },
  }
  const { overrides } = await openControlPort({ type: 'broker', object: broker }, { ...world, network })
  const address = parseControlAddress((overrides as typeof broker).env.LOGGERHEAD_CONTROL)
  /** Sends a first line and some more. Returns all responses when the port has closed the connection. */
  async function talk(token: string, ...lines: string[]) {
    const responses: unknown[] = []
    const ended = Promise.withResolvers<void>()
    const events = { message: (text: string) => responses.push(JSON.parse(text)), end: ended.resolve }
    const send = await connectToControlPort({ ...address, token }, network, events)
    for (const line of lines) send(line)
    await ended.promise
    return responses
  }
  return { broker, address, talk }
}

const call = (member: string, ...args: unknown[]) => JSON.stringify({ id: 1, handle: 0, member, args })

describe('the control port', () => {
  test('listens on the loopback address, with a token of its own', async () => {
    const [one, other] = [await startWithPort(), await startWithPort()]
    expect(listeners.map(({ address }) => address.host)).toEqual(['127.0.0.1', '127.0.0.1'])
    expect(one.address.token).toMatch(/^[0-9a-f]{32}$/)
    expect(other.address.token).not.toBe(one.address.token)
  })

  test('carries out nothing unless the first line is the token, which no web page can send', async () => {
    const { broker, address, talk } = await startWithPort()
    const responses = await talk('POST / HTTP/1.1\r', address.token, call('deleteTopic', 'orders'))
    expect(responses).toMatchObject([{ error: { message: expect.stringContaining('token') } }])
    expect(broker.topic('orders')).toBeDefined()
  })

  test.each(['receive', 'close'] as const)(
    'survives an exception in %s, and serves the next client',
    async method => {
      const { address, talk } = await startWithPort()
      using injected = vi.spyOn(CallServer.prototype, method).mockThrowOnce(new TypeError('injected'))
      await talk(address.token, 'no request')
      await expect.poll(() => injected.mock.calls.length).toBe(1)
      expect(await talk('wrong')).toHaveLength(1)
    },
  )

  test('keeps no long line for a client without the token', async () => {
    const { address } = await startWithPort()
    const closed = Promise.withResolvers<unknown>()
    const events = () => ({ data() {}, drain() {}, close: closed.resolve })
    const connection = await nodeWorld().network.connect({ host: '127.0.0.1', port: address.port }, events)
    connection.send([Buffer.alloc(2_000, 'x')])
    await closed.promise
  })

  test('reaches only the helpers, and closes the connection after a line that is no request', async () => {
    const { address, talk } = await startWithPort()
    const [, ...responses] = await talk(address.token, call('nodes'), call('constructor'), 'nonsense')
    const refusal = { error: { message: expect.stringContaining('this broker does not support') } }
    expect(responses).toMatchObject([refusal, refusal])
  })
})

test('a wrong address is refused without showing its token', () => {
  expect(() => parseControlAddress(undefined)).toThrow(/LOGGERHEAD_CONTROL is not set: .*loggerhead run/)
  expect(() => parseControlAddress('secret@example.com:1')).toThrow(/^(?!.*secret).*is not TOKEN@/)
})
