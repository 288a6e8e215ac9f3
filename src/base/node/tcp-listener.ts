/** Opens the listening socket of a port, whatever its protocol. All accepted sockets are guarded. */
import { createServer, type Socket } from 'node:net'
import type { Address, Listener } from '../network.ts'
import { BacklogProbe } from './backlog-probe.ts'
import { bindAddressOf } from './dns-cache.ts'
import { NodeClock, nodeClock } from './node-clock.ts'
import { guardAccept } from './socket-guard.ts'
import { areTicksFaked } from './time/real-time.ts'

/** Time until the operating system asks a silent peer whether it still exists. */
export const TCP_KEEP_ALIVE_MS = 60_000
/** The number of connections that may wait. Linux allows no more by default. */
const BACKLOG = 4_096
const STUCK_MS = 1_000
const FAKED_TICKS =
  "process.nextTick is faked, and Node's sockets do not work without it; exclude it from the fake " +
  "timers, as in useFakeTimers({ toNotFake: ['nextTick'] })"

interface TcpListenerOptions {
  readonly accept: (socket: Socket) => void
  /** Called for an error that affects only one connection. */
  readonly failed: ((error: Error) => void) | undefined
  /** Returns false if the port would soon refuse connections. */
  readonly hasRoom?: () => boolean
  readonly connectionsMax?: number | undefined
  /** See `ServeOptions.carriesHeartbeats`. */
  readonly carriesHeartbeats?: boolean | undefined
  readonly pauseOnConnect?: boolean
}

export async function listenOnTcp(
  { host, port }: Address,
  {
    accept,
    failed = () => {},
    hasRoom,
    connectionsMax,
    carriesHeartbeats,
    pauseOnConnect = false,
  }: TcpListenerOptions,
): Promise<Listener> {
  const ip = await bindAddressOf(host)
  const { accepts, heartbeatQueues } = nodeClock.scheduler
  let probe: BacklogProbe | undefined
  const begin = (socket: Socket) => {
    accepts.record(hasRoom?.())
    // Without an address, the client has already gone, and must not count towards a limit.
    if (probe?.record(socket) || socket.remoteAddress === undefined) socket.destroy()
    else accept(socket)
  }
  const server = createServer(
    { noDelay: true, keepAlive: true, keepAliveInitialDelay: TCP_KEEP_ALIVE_MS, pauseOnConnect },
    guardAccept(begin, failed),
  )
  const { promise: listening, resolve, reject } = Promise.withResolvers<void>()
  server.once('error', reject).listen({ host: ip, port, backlog: BACKLOG }, resolve)
  // jest fakes only its own copy of `process`, which does no harm. So the fake alone is no reason to fail.
  const stuck = areTicksFaked()
    ? new NodeClock({ keepsAlive: true }).after(STUCK_MS, () => reject(new Error(FAKED_TICKS)))
    : undefined
  await listening.finally(() => stuck?.cancel())
  const name = server.off('error', reject).on('error', failed).address()
  if (name === null || typeof name === 'string') throw new Error('no address was bound')
  const bound = { host: name.address, port: name.port }
  if (carriesHeartbeats) {
    probe = new BacklogProbe(bound)
    heartbeatQueues.add(probe)
  }
  if (connectionsMax !== undefined) server.maxConnections = connectionsMax
  return {
    address: bound,
    async close() {
      if (probe) heartbeatQueues.delete(probe)
      // This frees the port immediately. Its callback would wait for the end of all connections.
      server.close()
    },
  }
}
