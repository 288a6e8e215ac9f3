/** Finds ports for programs that must know each other's port before they start. */
import { hasCode } from '../../base/disk.ts'
import type { ConnectionEvents, Listener, Network } from '../../base/network.ts'
import { bindHosts } from '../../settings/listeners.ts'

const HOST = '127.0.0.1'
const refuse = (): ConnectionEvents => ({ data() {}, drain() {}, close() {} })

/**
 * Returns ports that no program uses now. Another program can take one of them before the caller does, but
 * the operating system avoids ports that were free a moment ago.
 */
export async function freePorts(network: Network, count: number): Promise<number[]> {
  const listeners: Listener[] = []
  while (listeners.length < count) {
    listeners.push(await network.listen({ host: HOST, port: 0 }, refuse))
  }
  await Promise.all(listeners.map(listener => listener.close()))
  return listeners.map(({ address }) => address.port)
}

/**
 * Returns whether no program uses any of these ports on this machine.
 *
 * The ports are taken for a moment, one after another. So if two programs ask for the same ports at the same
 * time, one of them hears that they are free.
 */
export async function areFree(network: Network, ports: readonly number[]): Promise<boolean> {
  return requireFree(network, bindHosts('localhost'), ports).then(
    () => true,
    () => false,
  )
}

/** Throws the error of the operating system if a program uses one of these ports. */
export async function requireFree(
  network: Network,
  hosts: readonly string[],
  ports: readonly number[],
): Promise<void> {
  const listeners: Listener[] = []
  try {
    for (const place of ports.flatMap(port => hosts.map(host => ({ host, port })))) {
      try {
        listeners.push(await network.listen(place, refuse))
      } catch (error) {
        // A machine without IPv6 has only one of the addresses.
        if (hasCode(error, 'EADDRINUSE')) throw error
      }
    }
  } finally {
    await Promise.all(listeners.map(listener => listener.close()))
  }
}
