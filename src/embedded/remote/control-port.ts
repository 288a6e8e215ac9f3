/**
 * The control port, through which other processes of this machine use the helpers of a broker, and the client
 * of this port. The messages of `protocol.ts` travel as lines.
 *
 * The port listens only on the loopback address. The first line of a client must be the token, and nothing is
 * carried out or shown before. The request of a web page begins with another line, so it cannot get in.
 */
import type { Clock } from '../../base/clock.ts'
import type { Connection, ConnectionEvents, Network } from '../../base/network.ts'
import type { World } from '../../base/world.ts'
import { isSameSecret } from '../../security/hashes.ts'
import { CallServer, type ControlRoot, failureResponseOf } from './call-server.ts'
import { CONTROL_HOST, type ControlAddress, formatControlAddress } from './control-address.ts'
import { ROOT_HANDLE } from './protocol.ts'

const TOKEN_BYTES = 16
/** The limits for a client that has not sent the token yet. */
const LOGIN_MS = 10_000
const LOGIN_BYTES_MAX = 1_024
const NEWLINE = Buffer.from('\n')

type PortWorld = Pick<World, 'network' | 'clock' | 'random'>

/**
 * Opens a port that stays open as long as its thread runs. Returns the root, whose `env` names the port too.
 */
export async function openControlPort({ type, object }: ControlRoot, world: PortWorld): Promise<ControlRoot> {
  const token = world.random.bytes(TOKEN_BYTES).toString('hex')
  const overrides = {
    get env() {
      const address = formatControlAddress({ port: listener.address.port, token })
      return { ...Reflect.get(object, 'env'), LOGGERHEAD_CONTROL: address }
    },
  }
  const root = { type, object, overrides }
  const accept = (connection: Connection) => serve(connection, root, token, world.clock)
  const listener = await world.network.listen({ host: CONTROL_HOST, port: 0 }, accept)
  return root
}

function serve(connection: Connection, root: ControlRoot, token: string, clock: Clock): ConnectionEvents {
  const send = (message: string) => connection.send([Buffer.from(message), NEWLINE])
  const deadline = clock.after(LOGIN_MS, () => connection.destroy(), 'control-login')
  let server: CallServer | undefined
  let isRefused = false
  const lines = new Lines(line => {
    if (server) return server.receive(line.toString())
    if (isRefused) return
    isRefused = !isSameSecret(line, Buffer.from(token))
    if (isRefused) {
      send(
        failureResponseOf(
          ROOT_HANDLE,
          new Error('the token in LOGGERHEAD_CONTROL does not match this broker'),
        ),
      )
      return connection.end()
    }
    deadline.cancel()
    server = new CallServer(root, send)
  })
  return {
    data(bytes) {
      if (isRefused) return
      try {
        lines.add(bytes)
        if (!server && lines.heldBytes > LOGIN_BYTES_MAX) connection.destroy()
      } catch {
        connection.destroy() // a line is no request
      }
    },
    drain() {},
    close() {
      deadline.cancel()
      server?.close()
    },
  }
}

/** Connects to a control port, and returns the function that sends a message. */
export async function connectToControlPort(
  { port, token }: ControlAddress,
  network: Network,
  events: { message(message: string): void; end(): void },
): Promise<(message: string) => void> {
  const lines = new Lines(line => events.message(line.toString()))
  const begin = () => ({ data: (bytes: Buffer) => lines.add(bytes), drain() {}, close: events.end })
  const connection = await network.connect({ host: CONTROL_HOST, port }, begin).catch(cause => {
    const text = `LOGGERHEAD_CONTROL specifies port ${port}, but no broker is listening there (${cause.code})`
    throw new Error(`${text}: the program that started the broker may have exited`)
  })
  const send = (message: string) => connection.send([Buffer.from(message), NEWLINE])
  send(token)
  return send
}

/** Cuts a stream into lines. Each byte is searched once, however long its line is. */
class Lines {
  heldBytes = 0
  readonly #receive: (line: Buffer) => void
  #held: Buffer[] = []

  constructor(receive: (line: Buffer) => void) {
    this.#receive = receive
  }

  add(bytes: Buffer): void {
    let start = 0
    for (let end = bytes.indexOf(NEWLINE); end >= 0; end = bytes.indexOf(NEWLINE, start)) {
      const line = Buffer.concat([...this.#held, bytes.subarray(start, end)])
      this.#held = []
      this.heldBytes = 0
      start = end + 1
      this.#receive(line)
    }
    this.#held.push(Buffer.from(bytes.subarray(start)))
    this.heldBytes += bytes.length - start
  }
}
