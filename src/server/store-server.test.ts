import { expect, test } from 'vitest'
import { admitAll } from '../../test/support/admit-all.ts'
import { ManualClock } from '../../test/support/manual-clock.ts'
import { type LogFields, silentLogger } from '../base/logger.ts'
import { MemoryDisk } from '../base/memory-disk.ts'
import type { Address } from '../base/network.ts'
import type { RpcLimits, RpcServices } from '../base/rpc.ts'
import type { WebRequest } from '../base/web.ts'
import { type Flag, loadConfig } from '../broker/settings/load.ts'
import { openStoreServer } from './store-server.ts'

const SETTING = 'loggerhead.kv.listeners'

/** Opens the server on a machine on which some addresses are in use, or missing. */
async function open(
  settings: Record<string, string | boolean> = {},
  failures: Record<string, string> = {},
  flags: readonly Flag[] = [],
) {
  const lines: string[] = []
  const bound: Address[] = []
  const answers: RpcServices['answer'][] = []
  let closed = 0
  const note = ({ event }: LogFields, text: string) => void lines.push(`${event}: ${text}`)
  const server = await openStoreServer(
    {
      config: loadConfig({ flags, overrides: settings }),
      disk: new MemoryDisk(),
      clock: new ManualClock(),
      logger: { ...silentLogger, info: note, warn: note },
      rpc: {
        serve: async ({ host, port }, { answer }) => {
          const code = failures[host]
          if (code) throw Object.assign(new Error(code), { code })
          const address = { host, port: port || 30_000 + bound.length }
          bound.push(address)
          answers.push(answer)
          return { address, close: async () => void closed++ }
        },
      },
    },
    {
      admit: admitAll,
      open: async () => ({ methods: new Map(), limits: {} as RpcLimits }),
      answer: async () => ({ status: 200 }),
      needsLogin: async () => false,
      bodyBytesMax: 1_000,
    },
  )
  const ask = async (headers: Record<string, string>) => {
    const header = (name: string) => headers[name]
    return (await answers[0]!({ url: '/', header } as WebRequest)).status
  }
  return { server, lines, bound, ask, countClosed: () => closed }
}

test('by default, clients of etcd find the store on both loopback addresses', async () => {
  const { server, lines } = await open()
  const loopbacks = ['127.0.0.1', '::1'].map(host => ({ host, port: 2379 }))
  expect(server.addresses).toEqual(loopbacks)
  expect(server.listeners).toMatchObject([{ host: 'localhost', port: 2379 }])
  expect(lines).toEqual([])
})

test('an empty setting opens no port', async () => {
  expect((await open({ [SETTING]: '' })).bound).toEqual([])
})

test('both loopback addresses get the port that is chosen for port 0, and one may be missing', async () => {
  const { server } = await open({ [SETTING]: 'http://localhost:0,http://[::1]:5' })
  expect(server.listeners).toMatchObject([
    { host: 'localhost', port: 30_000 },
    { host: '::1', port: 5 },
  ])
  expect(new Set(server.addresses.map(({ port }) => port))).toEqual(new Set([30_000, 5]))
  expect((await open({}, { '::1': 'EADDRNOTAVAIL' })).server.addresses).toHaveLength(1)
})

test.each(['127.0.0.1', '::1'])(
  'if the default port is in use on %s, the broker starts without it',
  async host => {
    const { server, lines, bound, countClosed } = await open({}, { [host]: 'EADDRINUSE' })
    expect(server).toMatchObject({ addresses: [], listeners: [] })
    expect(countClosed()).toBe(bound.length)
    expect(lines).toEqual([expect.stringMatching(/^kv-port-taken: .*http:\/\/localhost:2379 is in use: /)])
  },
)

test('a port that another program has chosen may be in use', async () => {
  const flags = [
    { name: SETTING, text: 'http://localhost:2380', flag: 'default of --nodes', isDefault: true },
  ]
  const { server, lines } = await open({}, { '127.0.0.1': 'EADDRINUSE' }, flags)
  expect(server.addresses).toEqual([])
  expect(lines).toEqual([expect.stringMatching(/^kv-port-taken: .*http:\/\/localhost:2380 is in use: /)])
})

test('a port that the user has chosen must be free', async () => {
  await expect(open({ [SETTING]: 'http://localhost:2379' }, { '127.0.0.1': 'EADDRINUSE' })).rejects.toThrow(
    `${SETTING}=http://localhost:2379 (createBroker) is in use: stop the program that uses the port, choose another one such as http://localhost:12379, or leave the setting empty`,
  )
  await expect(
    open({ [SETTING]: 'http://203.0.113.1:1' }, { '203.0.113.1': 'EADDRNOTAVAIL' }),
  ).rejects.toThrow(/^cannot listen on loggerhead\.kv\.listeners=http:\/\/203\.0\.113\.1:1 .*EADDRNOTAVAIL/)
})

test('in a container, the default is every address, and the log says that the store is open', async () => {
  const container = { 'loggerhead.container': true }
  const { server, lines } = await open(container)
  expect(server.addresses).toEqual([{ host: '', port: 2379 }])
  expect(lines).toEqual([expect.stringMatching(/^kv-open: .*port 2379 is open to every client/)])
  expect((await open(container, { '': 'EADDRINUSE' })).server.addresses).toEqual([])
})

test('a store that is open to the network refuses pages of other sites, too', async () => {
  const { ask } = await open({ [SETTING]: 'http://:2379' })
  expect(await ask({ host: 'kv.default.svc:2379' })).toBe(200)
  expect(await ask({ host: 'a.example:2379' })).toBe(403)
  expect(await ask({ host: 'kv.default.svc:2379', origin: 'http://a.example' })).toBe(403)
})
