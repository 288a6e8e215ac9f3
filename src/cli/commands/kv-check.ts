/**
 * `loggerhead kv check DIR`: checks the key-value store in the folder of a stopped broker. Reports damaged
 * files of its log and its engine, and entries that do not agree with each other.
 */

import { Command } from 'commander'
import { errorMessageOf } from '../../base/built-ins.ts'
import type { World } from '../../base/world.ts'
import type { KvSummary } from '../../kv/machine/kv-check.ts'
import type { RegionSummary } from '../../kv/regions/regions-check.ts'
import { KV_REGIONS_TOPIC, KV_TOPIC } from '../../protocol/internal/topic-names.ts'
import type { KeyValueEngine } from '../../storage/engine.ts'
import { InputError } from '../failure.ts'
import { asRootOption, leaveRoot, type RootOptions } from '../leave-root.ts'
import { ReadProgress } from '../output/read-progress.ts'
import { printResult } from '../output/results.ts'
import { keysText } from '../output/table.ts'
import type { Terminal } from '../terminal.ts'

interface CheckOptions extends RootOptions {
  readonly json?: boolean
}

type Summary = Omit<KvSummary, 'shard'> | { readonly regions: readonly RegionSummary[] }

const examples = `
The last line shows the same hash as etcdctl endpoint hashkv. All brokers in a cluster have the
same hash at the same revision. To check the entire data directory, use loggerhead check.

Examples:
  loggerhead kv check /var/lib/loggerhead
  loggerhead kv check data/1     the first broker of a cluster started with --nodes`

/** Adds the command to those of `loggerhead kv`. */
export function addCheckCommand(kv: Command, terminal: Terminal): void {
  // `kv.command` would add the options of etcdctl's commands, and their exit codes.
  const command = new Command('check')
    .copyInheritedSettings(kv)
    .description('check the key-value store of a stopped broker for corruption; exits with 1 if any is found')
    .argument('<dir>', 'the data directory')
    .addHelpText('after', examples)
    .addOption(asRootOption())
    .option('--json', 'print JSON')
    .action((dir: string, options: CheckOptions) => check(dir, options, terminal))
  kv.addCommand(command)
}

const ENGINE_MEMORY_BYTES = 16 << 20
const PROBLEMS_MAX = 20

async function check(dir: string, options: CheckOptions, terminal: Terminal): Promise<void> {
  const { nodeWorld } = await import('../../base/node/node-world.ts')
  const world = nodeWorld()
  await leaveRoot({ terminal, options }, [dir])
  const lock = await world.disk.lock(dir, 'loggerhead kv check')
  try {
    const progress = new ReadProgress(world.disk, terminal, world.clock)
    void progress.begin('checking', [dir])
    const damage = await findDamage({ ...world, disk: progress.disk }, dir).finally(() => progress.end())
    const problems = [...damage]
    const summary = damage.length === 0 ? await readStore(world, dir, problems) : undefined
    const hidden = problems.length - PROBLEMS_MAX
    await printResult({ terminal, options }, { problems, ...summary }, () => [
      ...problems.slice(0, PROBLEMS_MAX),
      ...(hidden > 0 ? [`and ${hidden} more`] : []),
      ...(summary ? linesOf(summary) : []),
    ])
    if (problems.length > 0) terminal.exit(1)
  } finally {
    await lock.release()
  }
}

/** Returns the damaged places in the files of the log and the engine. */
async function findDamage({ disk }: World, dir: string): Promise<string[]> {
  const [{ checkDirectory }, { KV_ENGINE_FOLDER, REGIONS_ENGINE_FOLDER }] = await Promise.all([
    import('../../storage/directory/check.ts'),
    import('../../storage/directory/engine-folder.ts'),
  ])
  const folders = [`${KV_TOPIC}-0`, `${KV_REGIONS_TOPIC}-`, KV_ENGINE_FOLDER, REGIONS_ENGINE_FOLDER]
  const damage: string[] = []
  for await (const { file, position, reason } of checkDirectory(disk, dir))
    if (folders.some(folder => file.startsWith(`${dir}/${folder}`)) && !file.endsWith('-stray'))
      damage.push(`${file} at ${position}: ${reason}`)
  return damage
}

/** Returns the summary of the store, or those of the regions that this broker has. */
async function readStore(world: World, dir: string, problems: string[]): Promise<Summary | undefined> {
  const [{ KV_ENGINE_FOLDER, REGIONS_ENGINE_FOLDER }, { checkKv }, { checkRegions }] = await Promise.all([
    import('../../storage/directory/engine-folder.ts'),
    import('../../kv/machine/kv-check.ts'),
    import('../../kv/regions/regions-check.ts'),
  ])
  const root = await openFound(world, `${dir}/${KV_ENGINE_FOLDER}`)
  if (!root)
    throw new InputError(
      `${dir} has no key-value store, or the store will be rebuilt from the log on the next start`,
    )
  const report = (problem: string) => problems.push(problem)
  let others: KeyValueEngine | undefined
  try {
    const summary = await checkKv(root, report)
    if (!summary) return undefined
    const { shard, ...whole } = summary
    if (!shard) return whole
    others = await openFound(world, `${dir}/${REGIONS_ENGINE_FOLDER}`)
    return { regions: await checkRegions(root, summary, others, report) }
  } catch (error) {
    problems.push(errorMessageOf(error))
    return undefined
  } finally {
    await root.close()
    await others?.close()
  }
}

async function openFound({ disk, clock }: World, folder: string): Promise<KeyValueEngine | undefined> {
  const [{ openEngine }, { findEngine }] = await Promise.all([
    import('../../storage/directory/engine-folder.ts'),
    import('../../storage/directory/engine-kind.ts'),
  ])
  const kind = (await disk.exists(folder)) ? await findEngine(disk, folder) : undefined
  return kind && openEngine(kind, { disk, clock, folder, memoryBytes: ENGINE_MEMORY_BYTES })
}

function linesOf(summary: Summary): string[] {
  if ('regions' in summary)
    return summary.regions.map(
      ({ id, keys, revision }) => `region ${id}: ${keysText(keys)} at revision ${revision}`,
    )
  const { keys, revision, compactedRevision, hash } = summary
  return [`${keysText(keys)} at revision ${revision}, compacted at ${compactedRevision}, hash ${hash}`]
}
