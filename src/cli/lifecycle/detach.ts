/**
 * `loggerhead start --detach`: runs the same command line in the background, with its output in a file, and
 * waits until the broker is ready.
 *
 * The user sees what a start in the foreground would have shown: the warnings, and then the ready line or the
 * reason for the failure, with the same exit code.
 */
import { dirname } from 'node:path'
import { pause } from '../../base/clock.ts'
import { type Disk, makeDurableDirectory } from '../../base/disk.ts'
import { detachOwnCommand } from '../../base/node/child-program.ts'
import { NodeClock } from '../../base/node/node-clock.ts'
import { NodeDisk } from '../../base/node/node-disk.ts'
import { type ConfigOptions, configFrom } from '../config-options.ts'
import { InputError } from '../failure.ts'
import { fileChunks } from '../input.ts'
import { type RootOptions, startAsBrokerUser } from '../leave-root.ts'
import { parseCount } from '../numbers.ts'
import { printResult } from '../output/results.ts'
import { linesOf, type Terminal } from '../terminal.ts'
import { findFolderHolder, requireUnused } from './folder-status.ts'
import type { ReadyMessage } from './lifecycle.ts'
import { reportOf } from './status-report.ts'

export interface DetachOptions extends ConfigOptions, RootOptions {
  logFile?: string
  timeout?: string
  json?: boolean
}

const LOG_FILE = 'loggerhead.log'
const NOTE = 'loggerhead: '
const TIMEOUT_SECONDS = '60'

export async function startDetached(options: DetachOptions, terminal: Terminal): Promise<void> {
  const disk = new NodeDisk()
  const seconds = parseCount(options.timeout ?? TIMEOUT_SECONDS, '--timeout')
  const { logDirs } = await configFrom(options)
  await startAsBrokerUser({ terminal, options }, logDirs)
  const name = logDirs[0]!
  const folder = disk.absolute(name)
  await requireUnused(disk, folder)
  const log = disk.absolute(options.logFile ?? `${folder}/${LOG_FILE}`)
  await makeDurableDirectory(disk, dirname(log))
  const program = detachOwnCommand([...process.argv.slice(2), '--detached', log], log)
  const outcome = await Promise.race([program.outcome, patienceEnds(seconds, terminal)])
  program.release()
  const lines = program.logPosition === undefined ? [] : await linesFrom(disk, log, program.logPosition)
  if (outcome && 'code' in outcome) {
    const reasons = lines.filter(line => line.startsWith(NOTE))
    if (reasons.length === 0)
      throw new InputError(`the broker exited (${outcome.signal ?? `exit code ${outcome.code}`}): see ${log}`)
    for (const line of reasons) terminal.note(line.slice(NOTE.length))
    // A folder that is refused may belong to another program, and must not change. But if another start has
    // taken the folder meanwhile, the log is now that of its broker.
    const isOwnLog = reasons.length === lines.length && program.logPosition === 0 && !options.logFile
    if (isOwnLog && !(await findFolderHolder(disk, folder))) await disk.remove(log)
    return terminal.exit(outcome.code || 1)
  }
  for (const warning of lines.flatMap(warningIn)) terminal.note(warning)
  const data = name === './data' ? '' : ` --data ${name}`
  if (!outcome)
    throw new InputError(
      `the broker is not ready yet, and is still starting: see loggerhead status${data}, and ${log}`,
    )
  await printResult({ terminal, options }, await reportOf(disk, folder), () => [
    (outcome.message as ReadyMessage).text,
    `process ${program.pid} logs to ${log}; to stop it: ${terminal.command} stop${data}`,
  ])
}

/** Resolves after the timeout, or after Ctrl-C. */
function patienceEnds(seconds: number, terminal: Terminal): Promise<undefined> {
  return new Promise(resolve => {
    terminal.onInterrupt(() => resolve(undefined))
    void pause(new NodeClock(), seconds * 1_000).then(() => resolve(undefined))
  })
}

/** Returns the lines of a file from a position on. */
async function linesFrom(disk: Disk, path: string, position: number): Promise<string[]> {
  const lines = await Array.fromAsync(linesOf(fileChunks(disk, path, position)))
  return lines.map(line => Buffer.from(line, 'latin1').toString())
}

/** Returns the text of a log line if it is a warning or an error. The line is JSON or plain. */
function warningIn(line: string): string[] {
  if (!/^\{.*"level":"(?:warn|error)".*\}$/.test(line))
    return /^\S+ (?:WARN|ERROR) +(.*)/.exec(line)?.slice(1) ?? []
  const { node, text } = JSON.parse(line) as { node?: number; text: string }
  return [node === undefined || text.startsWith('node ') ? text : `node ${node}: ${text}`]
}
