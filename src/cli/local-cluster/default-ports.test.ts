import { expect, test } from 'vitest'
import { type LogFields, silentLogger } from '../../base/logger.ts'
import type { Network } from '../../base/network.ts'
import { allSettings } from '../../services/catalogue.ts'
import { loadConfig } from '../../settings/load.ts'
import { replaceTakenPorts } from './default-ports.ts'

/** Returns the replaced settings and the log of a cluster, on a machine where one port is in use. */
async function replaceOn(taken: number, overrides: Record<string, string | number> = {}) {
  const lines: string[] = []
  const network: Pick<Network, 'listen'> = {
    listen: async address => {
      if (address.port === taken) throw Object.assign(new Error('taken'), { code: 'EADDRINUSE' })
      return { address, close: async () => {} }
    },
  }
  const settings = await replaceTakenPorts([1, 2, 3], {
    config: loadConfig({ table: allSettings(), overrides }),
    network: network as Network,
    logger: {
      ...silentLogger,
      warn: ({ event }: LogFields, text: string) => void lines.push(`${event}: ${text}`),
    },
  })
  return { settings, lines }
}

test('a cluster has the default ports if all of them are free', async () => {
  expect(await replaceOn(2382)).toEqual({ settings: {}, lines: [] })
})

test('another broker on this machine keeps its ports', async () => {
  expect(await replaceOn(9646)).toEqual({ settings: { 'loggerhead.http.port': 0 }, lines: [] })
  expect(await replaceOn(2380)).toEqual({
    settings: { 'loggerhead.kv.listeners': '' },
    lines: [
      expect.stringMatching(/^kv-port-taken: .* 2379, 2380, 2381 is already in use: .*--set loggerhead\.kv/),
    ],
  })
})

test('ports that the user has chosen are never replaced', async () => {
  const chosen = { 'loggerhead.http.port': 9644, 'loggerhead.kv.listeners': 'http://localhost:2379' }
  for (const taken of [9644, 2379])
    expect(await replaceOn(taken, chosen)).toEqual({ settings: {}, lines: [] })
})
