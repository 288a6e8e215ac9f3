/**
 * Opens the port of a service whose protocol is not HTTP, and passes each client to the service.
 *
 * Invariants:
 * - An error of a handler closes its own connection, and nothing else.
 * - The port has its own memory for requests. So calls that wait for a leader never pause Kafka's clients.
 * - A quarter of that memory is for small requests. So large ones that never end do not hold them up.
 * - The connections of another machine share their part of it. So one machine cannot hold up the others.
 */

import { serveWhenAdmitted } from '../base/admitted-connection.ts'
import { BufferPool } from '../base/buffer-pool.ts'
import { failConnection, logListenerError } from '../base/connection-fault.ts'
import { isLoopbackIp } from '../base/ip-address.ts'
import { MemoryAccount, MemoryPool } from '../base/memory-pool.ts'
import type { Connection, Network } from '../base/network.ts'
import { OwnerQuota } from '../base/owner-quota.ts'
import { SchedulingGroup } from '../base/scheduling/scheduling-group.ts'
import { STALL_CHECK_MS } from '../base/stall-monitor.ts'
import { KafkaError } from '../protocol/errors.ts'
import { PrincipalRules } from '../security/principal-rules.ts'
import type { Port, PortHandlers } from '../services/port.ts'
import { ProtocolViolation } from '../services/tcp-client.ts'
import { bindEndpoints, type OpenPort, type PortContext, textsOf } from './port.ts'
import { TcpConnection, type TcpMemoryAccounts, type TcpPortContext } from './tcp-connection.ts'

/** The parts of a service that its port uses. */
interface TcpService {
  load(): Promise<PortHandlers>
  logBug(error: unknown): void
}

/** Opens a port. Throws like `openPort`. */
export async function openTcpPort(
  context: PortContext & { readonly network: Pick<Network, 'listen'> },
  port: Port,
  service: TcpService,
): Promise<OpenPort> {
  const { config, clock, network, limiter, logger } = context
  const memory = new PortMemory(context)
  const shared = sharedOf(context, port, memory)
  const admit = limiter.admitTo(port.name)
  const clients = new Set<TcpConnection>()
  const waiting = new Set<Connection>()
  // Each export has its own list of addresses, so the port is not open to every client.
  const texts = { ...textsOf(port, config), isOpen: undefined }
  const bound = await bindEndpoints(context, port, texts, (address, tls) =>
    network.listen(
      address,
      connection =>
        serveWhenAdmitted(connection, admit(connection), waiting, leave => {
          const client = new TcpConnection(connection, shared, tls, () => {
            clients.delete(client)
            leave()
          })
          clients.add(client)
          serve(client, service, shared).catch(error => failConnection(connection, error))
          return client.events
        }),
      error => logListenerError(logger, error),
    ),
  )
  const check = () => {
    for (const client of clients) client.checkProgress()
    memory.trim(new Set(clients.values().map(({ host }) => host)), clock.mono())
    timer = clock.after(STALL_CHECK_MS, check, 'tcp-port')
  }
  let timer = clock.after(STALL_CHECK_MS, check, 'tcp-port')
  return {
    ...bound,
    heldBytes: () => memory.small.usedBytes + memory.large.usedBytes,
    async close() {
      timer.cancel()
      await bound.close()
      for (const connection of waiting) connection.destroy()
      for (const client of clients) client.close()
    },
  }
}

class PortMemory {
  readonly buffers: BufferPool
  readonly small: MemoryPool
  readonly large: MemoryPool
  readonly #byHost = new Map<string, TcpMemoryAccounts>()

  constructor({ config, clock }: PortContext) {
    const bytes = config.value('loggerhead.requests.memory.bytes')
    // A pool has a third of its common memory as a reserve.
    const pool = (share: number) => new MemoryPool(clock, 0.75 * share * bytes)
    this.buffers = new BufferPool(bytes)
    this.small = pool(1 / 4)
    this.large = pool(3 / 4)
  }

  accountsOf(host: string): TcpMemoryAccounts {
    const accounts = this.#byHost.get(host) ?? {
      small: new MemoryAccount(this.small),
      large: new MemoryAccount(this.large),
    }
    if (!isLoopbackIp(host)) this.#byHost.set(host, accounts)
    return accounts
  }

  trim(connected: ReadonlySet<string>, nowMs: number): void {
    for (const host of this.#byHost.keys()) if (!connected.has(host)) this.#byHost.delete(host)
    this.buffers.trim(nowMs)
  }
}

function sharedOf(
  { config, clock, logger }: PortContext,
  { name, title }: Port,
  memory: PortMemory,
): TcpPortContext {
  const rules = PrincipalRules.parse(config.valueFor(name, 'ssl.principal.mapping.rules'))
  return {
    clock,
    buffers: memory.buffers,
    turns: new SchedulingGroup(clock, 'background'),
    unread: new OwnerQuota(),
    unreadBytesMax: 4 * config.value('loggerhead.requests.memory.bytes'),
    accountsOf: host => memory.accountsOf(host),
    userOf: subject => rules?.nameOf(subject),
    logViolation(client, reason) {
      const fields = { event: 'client-dropped', listener: name, client, reason }
      logger.limited(`${name} ${client}`, fields, `${title} closed a connection: ${reason}`)
    },
  }
}

async function serve(client: TcpConnection, service: TcpService, shared: TcpPortContext): Promise<void> {
  const { signal } = client
  try {
    await (await service.load()).tcp?.(client)
  } catch (error) {
    const isDueToClose = signal.aborted && (error === signal.reason || error instanceof KafkaError)
    if (error instanceof ProtocolViolation) shared.logViolation(client.host, error.message)
    else if (!isDueToClose) service.logBug(error)
  }
  client.end()
}
