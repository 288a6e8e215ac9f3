/**
 * Applies `connection-fault` to Node's sockets. Node calls listeners from its event loop, where an exception
 * ends the process. So the guard wraps `emit`, and covers every listener, whoever adds it.
 */
import type { Socket } from 'node:net'
import { ConnectionFault, type OnFault, runGuarded } from '../connection-fault.ts'

type Report = (fault: ConnectionFault) => void

const reports = new WeakMap<Socket, Report | undefined>()

/** Returns a server's callback for new sockets. It guards each socket, and `accept` itself. */
export function guardAccept(accept: (socket: Socket) => void, report: Report | undefined) {
  return (socket: Socket) => runGuarded(() => accept(guardSocket(socket, report)), faultHandlerOf(socket))
}

export function guardSocket<S extends Socket>(socket: S, report: Report | undefined): S {
  if (reports.has(socket)) return socket
  reports.set(socket, report)
  socket.on('error', () => {}) // nothing to do: a `close` event follows
  guardEmitter(socket, faultHandlerOf(socket))
  return socket
}

/** Guards a socket that wraps an accepted one, or has taken over its handle. */
export function inheritGuard<S extends Socket>(socket: S, accepted: Socket): S {
  return guardSocket(socket, reports.get(accepted))
}

/** Returns the function that reports an exception, and closes the socket. */
export function faultHandlerOf(socket: Socket): OnFault {
  return error => {
    const fault = ConnectionFault.from(error)
    socket.destroy()
    reports.get(socket)?.(fault)
  }
}

export function guardEmitter(emitter: NodeJS.EventEmitter, onFault: OnFault): void {
  const { emit } = emitter
  emitter.emit = (...event) => {
    try {
      return emit.apply(emitter, event)
    } catch (error) {
      onFault(error)
      return true
    }
  }
}
