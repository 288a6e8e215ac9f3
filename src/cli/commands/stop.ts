/**
 * `loggerhead stop`: asks the broker of a data folder to stop, and waits until it has released the folder. It
 * sends no signal, so it cannot hit another process.
 */
import type { Command } from 'commander'
import { type Clock, pause } from '../../base/clock.ts'
import type { Disk } from '../../base/disk.ts'
import { NodeClock } from '../../base/node/node-clock.ts'
import { NodeDisk } from '../../base/node/node-disk.ts'
import {
  type ConfigOptions,
  folderConfigFrom,
  withFolderOptions,
  withoutFolderArgument,
} from '../config-options.ts'
import { InputError } from '../failure.ts'
import { asRootOption, joinBrokerUser, type RootOptions } from '../leave-root.ts'
import { type FolderHolder, findFolderHolder, findNodes } from '../lifecycle/folder-status.ts'
import { requestStop, withdrawStop } from '../lifecycle/process-files.ts'
import { parseCount } from '../numbers.ts'
import { printResult } from '../output/results.ts'
import type { Terminal } from '../terminal.ts'

interface StopOptions extends ConfigOptions, RootOptions {
  timeout: string
  json?: boolean
}

const POLL_MS = 50
/** A broker writes its record right after it has locked the folder. After this time, none will come. */
const RECORD_MS = 3_000

const examples = `
Run this command on the broker's machine, as the broker's user. It also stops a broker
in another terminal. The exit code is 0 if no broker is running afterwards, even if none was.

Examples:
  loggerhead stop                    the broker of ./data
  loggerhead stop --data cluster     all brokers of start --nodes 3 --data cluster`

export function register(program: Command, terminal: Terminal): void {
  const command = program
    .command('stop')
    .description('stop the broker that uses a data directory, and wait for it to exit')
    .addHelpText('after', examples)
  withFolderOptions(withoutFolderArgument(command))
    .option('--timeout <seconds>', 'how long to wait', '60')
    .addOption(asRootOption())
    .option('--json', 'print JSON')
    .action((options: StopOptions) => stop(options, terminal))
}

async function stop(options: StopOptions, terminal: Terminal): Promise<void> {
  const [disk, clock] = [new NodeDisk(), new NodeClock({ keepsAlive: true })]
  const seconds = parseCount(options.timeout, '--timeout')
  const folder = disk.absolute((await folderConfigFrom(options)).logDirs[0]!)
  await joinBrokerUser({ terminal, options }, [folder])
  const user = await findFolderHolder(disk, folder)
  const running = user ? [{ folder, user }] : await findNodes(disk, folder)
  for (const { folder, user } of running)
    await stopUser({ disk, clock }, folder, user, seconds).finally(() => withdrawStop(disk, folder))
  const wasRunning = running.length > 0
  const result = { data: folder, wasRunning, pid: user?.holder?.pid ?? null }
  await printResult({ terminal, options }, result, () => [
    wasRunning
      ? `stopped ${!user || user.record?.nodes ? 'the cluster' : 'the broker'} of ${folder}`
      : `no broker is running on ${folder}`,
  ])
  if (user?.record?.isSupervised)
    terminal.note("its cluster will restart it; to stop all nodes, pass the cluster's directory to --data")
}

async function stopUser(
  { disk, clock }: { disk: Disk; clock: Clock },
  folder: string,
  { description }: FolderHolder,
  seconds: number,
): Promise<void> {
  const began = clock.mono()
  for (;;) {
    const user = await findFolderHolder(disk, folder)
    // A supervisor may have started the next process already.
    if (user?.description !== description) return
    const waitedMs = clock.mono() - began
    if (user.holder && !user.record && waitedMs >= Math.min(RECORD_MS, seconds * 1_000)) {
      const reason = 'which is an embedded broker, another command or an older version: stop that program'
      throw new InputError(`${folder} is in use by ${description}, ${reason}`)
    }
    if (waitedMs >= seconds * 1_000) {
      const problem = user.record?.state === 'stopping' ? 'is still stopping' : 'has not responded'
      const advice = 'wait longer with --timeout, or kill it; it will recover on the next start'
      throw new InputError(`${description} ${problem} after ${seconds} s: ${advice}`)
    }
    // A broker that has only just started removes the request, so it is made again and again.
    await requestStop(disk, folder)
    await pause(clock, POLL_MS)
  }
}
