/**
 * Serves the key-value store to clients of etcd, at `loggerhead.kv.listeners`.
 *
 * Until somebody demands a login, everyone who can reach the port can read and write everything. So the
 * default is to listen on the loopback addresses only.
 */
import { hasCode } from '../base/disk.ts'
import { listenOnAll } from '../base/listen-on-all.ts'
import { type Address, formatAddress, type Listener } from '../base/network.ts'
import type { Rpc, RpcServices } from '../base/rpc.ts'
import { bindHosts, isLoopback } from '../broker/settings/listeners.ts'
import type { Config } from '../broker/settings/load.ts'
import { parseStoreAddress, type StoreAddress } from '../broker/settings/store-listeners.ts'
import { HttpServerError } from './http-server.ts'
import { openPortTls, type PortTlsOptions } from './port-tls.ts'
import { refusePages } from './web-pages.ts'

const SETTING = 'loggerhead.kv.listeners'

export interface StoreServer {
  /**
   * The addresses on which the server listens. Empty if the setting is empty, or if it is not set and the
   * default port is in use.
   */
  readonly addresses: readonly Address[]
  /** The addresses of the setting, with the ports that were chosen for port 0. */
  readonly listeners: readonly StoreAddress[]
  close(): Promise<void>
}

/**
 * Listens for clients. Throws an `HttpServerError` if that is not possible. If the only reason is that the
 * default port is in use, logs a warning instead.
 */
export async function openStoreServer(
  options: PortTlsOptions & { readonly rpc: Rpc },
  { needsLogin, ...services }: RpcServices & { readonly needsLogin: () => Promise<boolean> },
): Promise<StoreServer> {
  const { config, rpc, logger } = options
  const isSecure = config.value(SETTING).some(text => text.startsWith('https:'))
  const tls = isSecure ? await openPortTls(options, 'kv', SETTING) : undefined
  const open: Listener[] = []
  const served: StoreAddress[] = []
  const close = async () => {
    tls?.close()
    await Promise.all(open.map(listener => listener.close()))
  }
  const answer = refusePages(services.answer, config, needsLogin)
  for (const text of config.value(SETTING)) {
    const address = parseStoreAddress(text)
    try {
      const serve = (place: Address) =>
        rpc.serve(place, { ...services, answer }, address.scheme === 'https' ? tls : undefined)
      const listeners = await listenOnAll(bindHosts(address.host), address.port, serve)
      open.push(...listeners)
      const { port } = listeners[0]!.address
      served.push({ ...address, port })
      if (!isLoopback(address.host) && config.value('authorizer.class.name') === '') {
        const openTo = `the key-value store on port ${port} is open to every client that can reach it, unless a login is enabled (docs/guides/kv.md)`
        logger.info({ event: 'kv-open', host: address.host, port }, openTo)
      }
    } catch (error) {
      await close()
      const problem = problemOf(error, text, config)
      if (!hasCode(error, 'EADDRINUSE') || config.isChosen(SETTING)) throw new HttpServerError(problem)
      const fields = { event: 'kv-port-taken', port: address.port }
      logger.warn(fields, `the key-value store is not served: ${problem}`)
      return { addresses: [], listeners: [], close: async () => {} }
    }
  }
  return { addresses: open.map(({ address }) => address), listeners: served, close }
}

function problemOf(error: unknown, text: string, config: Config): string {
  const origin = config.isChosen(SETTING) ? ` (${config.origin(SETTING)})` : ''
  const remedy = 'or leave the setting empty to serve no clients of etcd'
  if (hasCode(error, 'EADDRINUSE')) {
    const { scheme, host, port } = parseStoreAddress(text)
    const other = `${scheme}://${formatAddress({ host, port: port + 10_000 })}`
    return `${SETTING}=${text}${origin} is in use: stop the program that uses the port, choose another one such as ${other}, ${remedy}`
  }
  return `cannot listen on ${SETTING}=${text}${origin} (${String(error)}): choose another address, ${remedy}`
}
