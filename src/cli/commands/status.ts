/** `loggerhead status`: says whether a broker, or a cluster of `start --nodes`, runs on a data folder. */
import { type Command, Option } from 'commander'
import { NodeDisk } from '../../base/node/node-disk.ts'
import { requireIdentity } from '../../storage/directory/data-folder.ts'
import {
  type ConfigOptions,
  folderConfigFrom,
  withFolderOptions,
  withoutFolderArgument,
} from '../config-options.ts'
import { InputError } from '../failure.ts'
import { asRootOption, joinBrokerUser, type RootOptions } from '../leave-root.ts'
import { findFolderHolder } from '../lifecycle/folder-status.ts'
import { reportOf, type StatusReport } from '../lifecycle/status-report.ts'
import { printResult } from '../output/results.ts'
import { pairLines, tableLines } from '../output/table.ts'
import type { Terminal } from '../terminal.ts'

interface StatusOptions extends ConfigOptions, RootOptions {
  json?: boolean
  pid?: boolean
}

/** The exit code of init scripts and of `systemctl status` for a program that does not run. */
const NOT_RUNNING = 3

const examples = `
The exit code is 0 if the broker is ready, 3 if none is running, and 1 otherwise.

Examples:
  loggerhead status                                   the broker of ./data
  loggerhead status --data cluster --json             the brokers of start --nodes 3 --data cluster
  kill -9 $(loggerhead status --data cluster/2 --pid)`

export function register(program: Command, terminal: Terminal): void {
  const command = program
    .command('status')
    .description('show whether a broker is running on a data directory, and its addresses')
    .addHelpText('after', examples)
  withFolderOptions(withoutFolderArgument(command))
    .addOption(asRootOption())
    .option('--json', 'print JSON')
    .addOption(new Option('--pid', 'print only the process id').conflicts('json'))
    .action(async (options: StatusOptions) => {
      const disk = new NodeDisk()
      const folder = disk.absolute((await folderConfigFrom(options)).logDirs[0]!)
      await joinBrokerUser({ terminal, options }, [folder])
      if (options.pid) return printPid(disk, folder, terminal)
      const report = await reportOf(disk, folder)
      // The ids of workers count up from `node.id`, but their folders from 1.
      const first = await requireIdentity(disk, `${folder}/1`).catch(() => undefined)
      await printResult({ terminal, options }, report, () => linesOf(report, first?.nodeId ?? 1))
      if (report.state !== 'ready') terminal.exit(report.state === 'stopped' ? NOT_RUNNING : 1)
    })
}

async function printPid(disk: NodeDisk, folder: string, terminal: Terminal): Promise<void> {
  const user = await findFolderHolder(disk, folder)
  if (!user) {
    terminal.note(`no broker is running on ${folder}`)
    return terminal.exit(NOT_RUNNING)
  }
  // The id of a process in a container or on another machine belongs to a stranger here.
  if (!user.holder?.isLocal)
    throw new InputError(`${user.description} is not a known process on this machine`)
  await terminal.write(`${user.holder.pid}\n`)
}

function* linesOf(
  { state, data, program, pid, host, since, brokers, http, services, log, nodes }: StatusReport,
  firstId: number,
): Generator<string> {
  if (state === 'stopped') return yield `no broker is running on ${data}`
  const pairs = Object.entries({
    state: state === 'in use' ? `in use by ${program ?? 'another process'}` : state,
    data,
    process: pid === null ? '' : `${pid} on ${host}, since ${since}`,
    brokers: brokers.join(','),
    ...Object.fromEntries(Object.entries(services).map(([name, addresses]) => [name, addresses.join(',')])),
    health: http.join(','),
    log: log ?? '',
  })
  yield* pairLines(pairs.filter(([, value]) => value !== ''))
  if (nodes.length === 0) return
  const rows = nodes.map((node, index) => [firstId + index, node.state, node.pid, node.brokers[0] ?? null])
  yield* ['', ...tableLines(['NODE', 'STATE', 'PROCESS', 'ADDRESS'], rows)]
}
