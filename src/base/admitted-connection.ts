/** Serves an accepted connection when the limits allow it. Until then, nothing is read from it. */
import { failConnection } from './connection-fault.ts'
import type { Admission, Connection, ConnectionEvents, DelayedAdmission } from './network.ts'

export const NO_EVENTS: ConnectionEvents = { data() {}, drain() {}, close() {} }

/**
 * Calls `serve` at once or later, or closes the connection. Meanwhile it is in `waiting`, so that a server
 * that stops can close it.
 */
export function serveWhenAdmitted(
  connection: Connection,
  admission: Admission | DelayedAdmission,
  waiting: Set<Connection>,
  serve: (leave: () => void) => ConnectionEvents,
): ConnectionEvents {
  if (typeof admission === 'function') return serve(admission)
  if (!admission) {
    connection.destroy()
    return NO_EVENTS
  }
  let events = NO_EVENTS
  waiting.add(connection)
  connection.pause() // with TLS, this also delays the handshake
  const cancel = admission.wait(leave => {
    waiting.delete(connection)
    if (!leave) return connection.destroy()
    try {
      // Bytes arrive in a later turn, and `serve` may pause the connection again.
      connection.resume()
      events = serve(leave)
    } catch (error) {
      leave()
      failConnection(connection, error)
    }
  })
  return {
    secured: () => events.secured?.(),
    data: bytes => events.data(bytes),
    drain: () => events.drain(),
    close(reason) {
      if (waiting.delete(connection)) cancel()
      events.close(reason)
    },
  }
}
