/** Finds ports for programs that must know each other's port before they start. */
import { hasCode } from '../../base/disk.ts'
import type { ConnectionEvents, Listener, Network } from '../../base/network.ts'
import type { World } from '../../base/world.ts'
import { bindHosts } from '../../settings/listeners.ts'

const refuse = (): ConnectionEvents => ({ data() {}, drain() {}, close() {} })

/**
 * Ports above these are ephemeral on Linux, macOS and Windows. The system would give a free one to any
 * outgoing connection or listener on port 0, such as those of the nodes that are starting.
 */
const PORTS = { first: 25_000, count: 7_768 }

/** Returns ports that no program uses now, and that the operating system does not assign by itself. */
export async function freePorts(
  { network, random }: Pick<World, 'network' | 'random'>,
  count: number,
): Promise<number[]> {
  const ports = new Set<number>()
  while (ports.size < count) {
    const port = PORTS.first + random.below(PORTS.count)
    if (await areFree(network, [port])) ports.add(port)
  }
  return [...ports]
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
