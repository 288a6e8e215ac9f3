/** Opens the listening socket of a port, whatever its protocol. All accepted sockets are guarded. */
import { createServer, type Server, type Socket } from 'node:net'
import type { Address } from '../network.ts'
import { ACCEPT_BACKLOG_MAX } from '../scheduling/accept-backlog.ts'
import { bindAddressOf } from './dns-cache.ts'
import { NodeClock, nodeClock } from './node-clock.ts'
import { guardAccept } from './socket-guard.ts'
import { areTicksFaked } from './time/real-time.ts'

/** Time until the operating system asks a silent peer whether it still exists. */
export const TCP_KEEP_ALIVE_MS = 60_000
const STUCK_MS = 1_000
const FAKED_TICKS =
  'process.nextTick is faked, and no socket of Node works without it; ' +
  "leave it out of the fake timers, as in useFakeTimers({ toNotFake: ['nextTick'] })"

interface TcpListenerOptions {
  readonly accept: (socket: Socket) => void
  /** Called for an error that affects only one connection. */
  readonly failed: ((error: Error) => void) | undefined
  /** Returns false if the port would soon refuse connections. */
  readonly hasRoom?: () => boolean
  readonly pauseOnConnect?: boolean
}

/** Resolves with the server, and the address that the operating system has bound. */
export async function listenOnTcp(
  { host, port }: Address,
  { accept, failed = () => {}, hasRoom, pauseOnConnect = false }: TcpListenerOptions,
): Promise<{ readonly server: Server; readonly bound: Address }> {
  const ip = await bindAddressOf(host)
  const server = createServer(
    { noDelay: true, keepAlive: true, keepAliveInitialDelay: TCP_KEEP_ALIVE_MS, pauseOnConnect },
    guardAccept(accept, failed),
  )
  server.on('connection', () => nodeClock.scheduler.accepts.record(hasRoom?.()))
  const { promise: listening, resolve, reject } = Promise.withResolvers<void>()
  server.once('error', reject).listen({ host: ip, port, backlog: ACCEPT_BACKLOG_MAX }, resolve)
  // jest fakes only its own copy of `process`, which does no harm. So the fake alone is no reason to fail.
  const stuck = areTicksFaked()
    ? new NodeClock({ keepsAlive: true }).after(STUCK_MS, () => reject(new Error(FAKED_TICKS)))
    : undefined
  await listening.finally(() => stuck?.cancel())
  const bound = server.off('error', reject).on('error', failed).address()
  if (bound === null || typeof bound === 'string') throw new Error('no address was bound')
  return { server, bound: { host: bound.address, port: bound.port } }
}
