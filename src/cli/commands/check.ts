/**
 * `loggerhead check DIR`: checks a data folder or the folder of a storage engine. Reports the file and the
 * position of everything that is damaged.
 */
import type { Command } from 'commander'
import type { Disk } from '../../base/disk.ts'
import { NodeClock } from '../../base/node/node-clock.ts'
import { NodeDisk } from '../../base/node/node-disk.ts'
import { checkDirectory } from '../../storage/directory/check.ts'
import { isLiveCopy } from '../../storage/directory/copied-directory.ts'
import { requireIdentity } from '../../storage/directory/data-folder.ts'
import { checkEngine } from '../../storage/directory/engine-check.ts'
import { findEngine, findEngineLeftovers } from '../../storage/directory/engine-kind.ts'
import { checkEncodings } from '../../store/recorded-encodings.ts'
import { checkBlobLogs } from '../blob-check.ts'
import { InputError } from '../failure.ts'
import { asRootOption, leaveRoot, type RootOptions } from '../leave-root.ts'
import { ReadProgress } from '../output/read-progress.ts'
import { printResult } from '../output/results.ts'
import { namesText, partitionsText } from '../output/table.ts'
import type { CommandRun, Terminal } from '../terminal.ts'
import { tieredTopicsIn } from '../tiered-topics.ts'

interface CheckOptions extends RootOptions {
  json?: boolean
}

export function register(program: Command, terminal: Terminal): void {
  program
    .command('check')
    .description('check a data directory for corruption; exits with 1 if any is found')
    .argument('<dir>', 'the data directory of a stopped broker, or the directory of a storage engine')
    .addOption(asRootOption())
    .option('--json', 'print JSON: one object per finding, followed by a summary')
    .action((dir: string, options: CheckOptions) => check({ terminal, options }, dir))
}

async function check({ terminal, options }: CommandRun<CheckOptions>, dir: string): Promise<void> {
  await leaveRoot({ terminal, options }, [dir])
  const disk = new NodeDisk()
  if (!(await disk.exists(dir))) throw new InputError(`${dir} does not exist`)
  const hasLock = await disk.exists(`${dir}/.lock`)
  const lock = hasLock ? await disk.lock(dir, 'loggerhead check', { isReader: true }) : undefined
  const progress = new ReadProgress(disk, terminal, new NodeClock())
  try {
    void progress.begin('checking', [dir])
    for await (const { text, json } of reports(progress.disk, dir, terminal)) {
      progress.hide()
      await printResult({ terminal, options }, json, () => text)
    }
  } finally {
    progress.end()
    await lock?.release()
  }
}

async function* checkStore(disk: Disk, folder: string): ReturnType<typeof checkEngine> {
  yield* checkEncodings({ disk, folder })
  yield* checkEngine(disk, folder)
}

/** Yields each finding, and then a summary with advice. */
async function* reports(
  disk: Disk,
  dir: string,
  terminal: Terminal,
): AsyncGenerator<{ text: string[]; json: object }> {
  const { command: ownCommand } = terminal
  const counts = { damage: 0, missing: 0, note: 0 }
  const isEngine = ((await findEngine(disk, dir)) ?? (await findEngineLeftovers(disk, dir))) !== undefined
  const findings = isEngine ? checkStore(disk, dir) : checkDirectory(disk, dir)
  let hasDamagedLog = false
  for await (const { kind, file, position, reason } of findings) {
    hasDamagedLog ||= !isEngine && kind === 'damage' && file.endsWith('.log')
    yield { text: [`${kind}: ${file} at ${position}: ${reason}`], json: { kind, file, position, reason } }
    counts[kind]++
  }
  let [broken, contradictions] = [0, 0]
  for await (const { service, text } of isEngine ? [] : checkBlobLogs(disk, new NodeClock(), dir)) {
    yield { text: [`missing: ${text}`], json: { kind: 'missing', file: null, position: null, reason: text } }
    if (service === 'objects') broken++
    else contradictions++
  }
  const { damage, missing } = counts
  const text: string[] = []
  const isCopy = !isEngine && (await isLiveCopy(disk, dir, await requireIdentity(disk, dir)))
  if (missing > 0)
    text.push(`${partitionsText(missing)} in ${dir} ${missing === 1 ? 'is' : 'are'} missing records`)
  if (damage > 0) text.push(`${damage} corrupt ${damage === 1 ? 'place' : 'places'} in ${dir}`)
  if (broken > 0)
    text.push(
      `${broken} ${broken === 1 ? 'object' : 'objects'} in ${dir} cannot be read: upload each one again, ` +
        'or delete it',
    )
  if (contradictions > 0)
    text.push(
      `volumes or file systems in ${dir} are missing records: use another replica or a backup, or copy the ` +
        'readable data to a new one',
    )
  if (damage + missing + broken + contradictions === 0) text.push(`no corruption in ${dir}`)
  else terminal.exit(1)
  const tiered = isEngine ? [] : await tieredTopicsIn(new NodeDisk(), [dir])
  if (tiered.length > 0)
    text.push(`the older records of ${namesText(tiered)} are in the bucket: ${ownCommand} remote check`)
  if (hasDamagedLog && !isCopy) {
    text.push(
      "if a majority of the partition's replicas is intact on other brokers: move its directory out of " +
        `${dir}, and start the broker`,
    )
    text.push(
      `if there are no other replicas, truncate it at the corruption: ${ownCommand} repair ${dir} ` +
        '--topic-partition NAME --cut-at POSITION',
    )
  }
  if (damage > 0 && !isEngine && !isCopy)
    text.push(`if ${dir} was copied while its broker was running: ${ownCommand} repair ${dir} --copy`)
  yield { text, json: { kind: 'summary', dir, damage, missing: missing + broken + contradictions, tiered } }
}
