/**
 * `loggerhead kv check DIR`: checks the key-value store in the folder of a stopped broker. Reports damaged
 * files of its log and its engine, and entries that do not agree with each other.
 */
import { Command } from 'commander'
import { isError } from '../../base/built-ins.ts'
import type { World } from '../../base/world.ts'
import type { StoreSummary } from '../../kv/machine/store-check.ts'
import { InputError } from '../failure.ts'
import { ReadProgress } from '../output/read-progress.ts'
import { printResult } from '../output/results.ts'
import { keysText } from '../output/table.ts'
import type { Terminal } from '../terminal.ts'

interface CheckOptions {
  readonly json?: boolean
}

const examples = `
The last line has the hash that etcdctl endpoint hashkv prints. The brokers of a cluster have the
same one at the same revision. loggerhead check checks the whole folder.

Examples:
  loggerhead kv check /var/lib/loggerhead
  loggerhead kv check data/1     the first broker of a cluster that --nodes has started`

/** Adds the command to those of `loggerhead kv`. */
export function addCheckCommand(kv: Command, terminal: Terminal): void {
  // `kv.command` would add the options of etcdctl's commands, and their exit codes.
  const command = new Command('check')
    .copyInheritedSettings(kv)
    .description('check the store of a stopped broker; the exit code is 1 if there is damage')
    .argument('<dir>', 'the data folder')
    .addHelpText('after', examples)
    .option('--json', 'print JSON')
    .action((dir: string, options: CheckOptions) => check(dir, options, terminal))
  kv.addCommand(command)
}

const ENGINE_MEMORY_BYTES = 16 << 20
const PROBLEMS_MAX = 20

async function check(dir: string, options: CheckOptions, terminal: Terminal): Promise<void> {
  const { nodeWorld } = await import('../../base/node/node-world.ts')
  const world = nodeWorld()
  const lock = await world.disk.lock(dir, 'loggerhead kv check')
  try {
    const progress = new ReadProgress(world.disk, terminal, world.clock)
    void progress.begin('checking', [dir])
    const damage = await findDamage({ ...world, disk: progress.disk }, dir).finally(() => progress.end())
    const problems = [...damage]
    const summary = damage.length === 0 ? await readStore(world, dir, problems) : undefined
    const hidden = problems.length - PROBLEMS_MAX
    await printResult(terminal, options, { problems, ...summary }, () => [
      ...problems.slice(0, PROBLEMS_MAX),
      ...(hidden > 0 ? [`and ${hidden} more`] : []),
      ...(summary ? [textOf(summary)] : []),
    ])
    if (problems.length > 0) terminal.exit(1)
  } finally {
    await lock.release()
  }
}

/** Returns the damaged places in the files of the log and the engine. */
async function findDamage({ disk }: World, dir: string): Promise<string[]> {
  const [{ checkDirectory }, { KV_ENGINE_FOLDER }, { KV_TOPIC }] = await Promise.all([
    import('../../storage/directory/check.ts'),
    import('../../storage/directory/engine-folder.ts'),
    import('../../kv/region/region-log.ts'),
  ])
  const folders = [`${dir}/${KV_TOPIC}-0`, `${dir}/${KV_ENGINE_FOLDER}`]
  const damage: string[] = []
  for await (const { file, position, reason } of checkDirectory(disk, dir))
    if (folders.some(folder => file.startsWith(folder))) damage.push(`${file} at ${position}: ${reason}`)
  return damage
}

async function readStore(
  { disk, clock }: World,
  dir: string,
  problems: string[],
): Promise<StoreSummary | undefined> {
  const [{ KV_ENGINE_FOLDER, openEngine }, { findEngine }, { checkStore }] = await Promise.all([
    import('../../storage/directory/engine-folder.ts'),
    import('../../storage/directory/engine-kind.ts'),
    import('../../kv/machine/store-check.ts'),
  ])
  const folder = `${dir}/${KV_ENGINE_FOLDER}`
  const kind = (await disk.exists(folder)) ? await findEngine(disk, folder) : undefined
  if (!kind) throw new InputError(`${dir} has no key-value store, or its next start builds it from the log`)
  const engine = await openEngine(kind, { disk, clock, folder, memoryBytes: ENGINE_MEMORY_BYTES })
  try {
    return await checkStore(engine, problem => problems.push(problem))
  } catch (error) {
    problems.push(isError(error) ? error.message : String(error))
    return undefined
  } finally {
    await engine.close()
  }
}

function textOf({ keys, revision, compactedRevision, hash }: StoreSummary): string {
  return `${keysText(keys)} at revision ${revision}, compacted at ${compactedRevision}, hash ${hash}`
}
