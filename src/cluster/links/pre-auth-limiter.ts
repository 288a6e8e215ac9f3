/**
 * Limits the connections on the controller listener that have not proved the secret yet. Without a limit,
 * anybody could use up the file descriptors, and the log directories would go offline.
 *
 * A new connection always gets in. The address with the most connections loses its oldest one, so a flood
 * from one machine keeps no broker of another machine out.
 */
import type { Connection } from '../../base/network.ts'

const STRANGERS_MAX = 200

export class PreAuthLimiter {
  readonly #connections = new Set<Connection>()

  add(connection: Connection): void {
    if (this.#connections.size >= STRANGERS_MAX) {
      const byHost = Map.groupBy(this.#connections, ({ remote }) => remote.host)
      const [victim] = byHost.values().reduce((most, some) => (some.length > most.length ? some : most))
      this.delete(victim!)
      victim!.destroy()
    }
    this.#connections.add(connection)
  }

  /** Forgets a connection that has closed, or has proved the secret. */
  delete(connection: Connection): void {
    this.#connections.delete(connection)
  }
}
