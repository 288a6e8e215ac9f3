/** Serves NFS and MOUNT on one port. It turns the failures of procedures into statuses, and counts calls. */
import { type BlobLogs, CommandError } from '../../../blob-log/blob-log.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import { ruleAddressOf } from '../../exports/rules.ts'
import type { ServiceHost } from '../../service.ts'
import type { TcpClient, TcpHandler } from '../../tcp-client.ts'
import type { FileSystemMachine } from '../state/machine.ts'
import { MOUNT, NFS, type NfsStatus } from './messages.ts'
import { mountProcedures } from './mount.ts'
import { nfsProcedures } from './procedures.ts'
import { type OncRpcCall, type OncRpcMessages, serveOncRpc } from './rpc.ts'
import { FileSystems } from './target.ts'

type Host = Pick<ServiceHost, 'auth' | 'clock' | 'logger' | 'metrics'>

const MOUNT_ADVICE: Readonly<Record<string, string>> = {
  ACCES:
    'the client is not in the address list, or the mode of a directory denies access: see `loggerhead ' +
    'files describe`',
  NOENT: 'there is no such file system or directory: see `loggerhead files list`',
}

/** A client learns only a status, and cannot tell which address the broker has seen. */
function logRefusal(logger: Host['logger'], { host }: TcpClient, cause: string, text: string): void {
  const fields = { event: 'mount-refused', client: host }
  logger.limited(`mount ${cause}`, fields, `the NFS client ${host} ${text}`, 'info')
}

export function openNfs(host: Host, logs: BlobLogs<FileSystemMachine>): TcpHandler {
  const { clock, logger, metrics } = host
  const systems = new FileSystems(logs, clock)
  const mount = mountProcedures(systems)
  /** The number of answers, by procedure and status. */
  const counts = new Map<string, number>()
  const statusOf = (error: unknown, procedure: string): NfsStatus => {
    if (error instanceof CommandError) return error.code as NfsStatus
    if (!(error instanceof KafkaError)) throw error
    if (error.error === 'UNKNOWN_TOPIC_ID') return 'STALE'
    const fields = { event: 'nfs-call-failed', procedure, error: String(error) }
    logger.limited('nfs-call', fields, `NFS ${procedure} failed: ${error.message}`, 'error')
    return 'IO'
  }
  const tableOf = (
    messages: OncRpcMessages,
    run: (name: string, args: never, call: OncRpcCall) => Promise<unknown>,
  ) =>
    Object.entries(messages).map(([name, message]) => ({
      ...message,
      async run(args: unknown, call: OncRpcCall) {
        const outcome = await run(name, args as never, call).catch(error => statusOf(error, name))
        // MOUNT does not know STALE.
        const result = name === 'MNT' && outcome === 'STALE' ? 'NOENT' : outcome
        if (name === 'MNT' && typeof result === 'string') {
          const path = JSON.stringify((args as { path: string }).path)
          logRefusal(logger, call.client, result, `cannot mount ${path}: ${MOUNT_ADVICE[result] ?? result}`)
        }
        const key = `${name} ${typeof result === 'string' ? result : 'OK'}`
        counts.set(key, (counts.get(key) ?? 0) + 1)
        return result
      },
    }))
  const nfs = async (name: string, args: { handle: Buffer; name?: string }, call: OncRpcCall) => {
    if (name === 'NULL') return {}
    const target = await systems.open(args.handle, call)
    const result = await nfsProcedures[name as keyof typeof nfsProcedures](args as never, target)
    if (name === 'REMOVE' || name === 'RMDIR') {
      const actor = { user: call.user && `uid ${call.user.uid}`, host: call.client.host }
      host.auth.audit.record(actor, {
        action: name,
        target: target.log.name,
        detail: `${args.name} in inode ${target.inode}`,
      })
    }
    return result
  }
  const programs = new Map([
    [NFS.program, tableOf(NFS.procedures, nfs)],
    [
      MOUNT.program,
      tableOf(MOUNT.procedures, (name, args, call) => mount[name as keyof typeof mount](args, call)),
    ],
  ])
  const onOtherVersion = (client: TcpClient, version: number) =>
    logRefusal(
      logger,
      client,
      'version',
      `requested version ${version}: see \`loggerhead files mount-command\``,
    )
  const bytes = { received: 0, sent: 0 }
  const load = { requests: 0 }
  let connections = 0
  metrics.counter('loggerhead_files_requests_total', 'NFS and MOUNT calls served by this broker.', () =>
    Array.from(counts, ([key, value]) => {
      const [operation = '', status = ''] = key.split(' ')
      return { labels: { operation, status }, value }
    }),
  )
  metrics.counter(
    'loggerhead_files_received_bytes_total',
    'Bytes received in NFS calls.',
    () => bytes.received,
  )
  metrics.counter('loggerhead_files_sent_bytes_total', 'Bytes sent in NFS replies.', () => bytes.sent)
  metrics.gauge('loggerhead_files_connections', 'Open NFS connections.', () => connections)
  return client => {
    connections++
    const address = ruleAddressOf(client.host, host.auth)
    return serveOncRpc(client, address, { clock, programs, bytes, load, onOtherVersion }).finally(
      () => connections--,
    )
  }
}
