/** `loggerhead kv snapshot save` */
import { requireLocalPath } from '../../../base/local-path.ts'
import { NodeClock } from '../../../base/node/node-clock.ts'
import { writePrivateFile } from '../../../base/node/private-file.ts'
import { type EtcdClient, procedures } from '../../kv/etcd-client.ts'
import { type EtcdctlCommand, withSession } from '../../kv/etcdctl-command.ts'
import { badArguments, ExitCode, KvFailure, reasonOf } from '../../kv/kv-failure.ts'
import type { KvSession } from '../../kv/kv-session.ts'
import { ProgressLine } from '../../output/progress.ts'
import { bytesText } from '../../output/table.ts'
import type { Terminal } from '../../terminal.ts'

/** A snapshot has whole sectors, and a SHA-256 after them. */
const SECTOR_BYTES = 512
const CHECKSUM_BYTES = 32

export function addSnapshotCommands(kv: EtcdctlCommand, terminal: Terminal): void {
  kv.addGroup('snapshot', 'save snapshots of the store')
    .addVerb('save', '<file>', 'save all keys and their history to a file')
    .action(withSession(terminal, save))
}

async function save(session: KvSession, args: readonly string[]): Promise<void> {
  const [path] = args
  if (path === undefined || args.length > 1)
    throw badArguments('snapshot save expects one argument <filename>')
  requireLocalPath(path, '<file>')
  const client = await session.connect()
  const summary = { version: '' }
  const progress = new ProgressLine(session.terminal, new NodeClock())
  try {
    await writePrivateFile(path, blobsOf(client, summary, progress)).finally(() => progress.end())
  } catch (error) {
    throw new KvFailure(reasonOf(error), ExitCode.INTERRUPTED)
  }
  await session.printLines([`Snapshot saved at ${path}`], { path, version: summary.version })
  if (summary.version !== '') await session.printLines([`Server version ${summary.version}`])
}

/** Yields the parts of the snapshot, and notes the version of the server. Throws if the end is missing. */
async function* blobsOf(
  client: EtcdClient,
  summary: { version: string },
  progress: ProgressLine,
): AsyncGenerator<Buffer> {
  const conversation = client.converse(procedures.snapshot)
  conversation.send({})
  conversation.end()
  let size = 0
  for await (const { blob, version, remainingBytes } of conversation.responses) {
    size += blob.length
    progress.show(() => ({ name: 'saving', done: size, total: size + remainingBytes, amountText: bytesText }))
    summary.version ||= version
    yield blob
  }
  if (size % SECTOR_BYTES !== CHECKSUM_BYTES) throw new Error(`sha256 checksum not found [bytes: ${size}]`)
}
